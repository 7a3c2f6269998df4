//! `waggle push`, `pull` and `share` between two real servers, through a directory and a mock of Google Drive.

mod mock;

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};

use crate::common::{run, stderr, stdout, waggle};
use crate::dev::start_dev;
use mock::{CODE, FILE_ID, Mock, parameters};

const TEXT: &str = "The billing service deploys on Fridays";

/// Every command names the mock, and none opens a browser.
fn command(home: &Path, mock: &Mock, line: &str) -> Command {
    let mut command = waggle(home);
    command.args(line.split(' ')).current_dir(home);
    command.args(["--json", "--no-open-browser", "--drive-url", &mock.url]);
    command
}

fn finished(command: &mut Command) -> Output {
    command.output().expect("start the binary")
}

fn report(output: &Output) -> Value {
    assert!(output.status.success(), "{}", stderr(output));
    serde_json::from_slice(&output.stdout).expect("JSON")
}

fn assert_fails(output: &Output, exit: i32, naming: &str) {
    assert_eq!(output.status.code(), Some(exit), "{}", stderr(output));
    assert!(stderr(output).contains(naming), "{}", stderr(output));
}

fn assert_recalls(home: &Path) {
    assert!(stdout(&run(home, &["memory", "search", "billing deploys"])).contains(TEXT));
}

/// Runs a command and plays the browser, which returns with `answer`.
fn signing_in(mut command: Command, mock: &Mock, answer: &str) -> Output {
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("start the binary");
    let mut errors = BufReader::new(child.stderr.take().expect("its stderr"));
    let mut lines = errors.by_ref().lines().map_while(Result::ok);
    let url = lines.find(|line| line.starts_with(&mock.url)).expect("a sign-in URL");
    let asked = parameters(url.split_once('?').expect("a query").1);
    mock.google().challenge.clone_from(&asked["code_challenge"]);
    let address = asked["redirect_uri"]
        .trim_start_matches("http://")
        .trim_end_matches('/');
    assert!(address.starts_with("127.0.0.1:"), "{address}");
    let visit = |state: &str| {
        let mut stream = TcpStream::connect(address).expect("the callback listens");
        let request = format!("GET /?{answer}&state={state} HTTP/1.0\r\n\r\n");
        stream.write_all(request.as_bytes()).expect("send");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("receive");
        response
    };
    assert!(visit("stale").contains(" 400 "));
    visit(&asked["state"]);
    let mut rest = Vec::new();
    errors.read_to_end(&mut rest).expect("read");
    Output {
        stderr: rest,
        ..child.wait_with_output().expect("its end")
    }
}

#[test]
fn a_graph_travels_through_drive_despite_faults() {
    let (one, two) = (tempfile::tempdir().expect("home"), tempfile::tempdir().expect("home"));
    let (one, two, mock) = (one.path(), two.path(), Mock::start());
    let _servers = (start_dev(one), start_dev(two));
    assert!(run(one, &["memory", "add", TEXT]).status.success());
    let push = "push --no-encrypt --remote-name ann's.abhi --folder-id team";
    assert_fails(&finished(&mut command(one, &mock, push)), 78, "--client-secret-path");

    let client = json!({"installed": {
        "client_id": "test", "client_secret": "test-secret",
        "auth_uri": format!("{}/auth", mock.url), "token_uri": format!("{}/token", mock.url),
    }});
    for home in [one, two] {
        fs::create_dir_all(home.join(".waggle")).expect("create");
        let saved = format!("\u{feff}{client}\r\n");
        fs::write(home.join(".waggle/google-client-secret.json"), saved).expect("write");
    }
    let denied = signing_in(command(one, &mock, push), &mock, "error=access_denied");
    assert_fails(&denied, 4, "access_denied");

    // Two rate limits, the session, a chunk that breaks off, and an expired token.
    mock.google().faults = vec![Some(401), Some(503), None, Some(403), Some(429)];
    let code = format!("code={CODE}");
    let pushed = report(&signing_in(command(one, &mock, push), &mock, &code));
    assert_eq!(pushed["remote_file_id"], FILE_ID);
    assert_eq!(pushed["bytes"], mock.google().content.len());
    assert_eq!(mock.google().metadata["parents"], json!(["team"]));
    assert!(mock.google().faults.is_empty());
    let token = fs::metadata(one.join(".waggle/google-drive-token.json")).expect("a saved sign-in");
    assert_eq!(token.permissions().mode() & 0o777, 0o600);

    let shared = report(&finished(&mut command(one, &mock, "share ann's.abhi")));
    assert_eq!(shared["web_view_link"], pushed["web_view_link"]);
    assert_eq!(mock.google().permission, json!({"type": "anyone", "role": "reader"}));

    // A revoked sign-in is replaced.
    let revoked = json!({"refresh_token": "revoked"}).to_string();
    fs::write(two.join(".waggle/google-drive-token.json"), revoked).expect("write");
    let pulled = report(&signing_in(command(two, &mock, "pull ann's.abhi"), &mock, &code));
    assert_eq!(pulled["nodes_created"], 1, "{pulled}");
    assert_recalls(two);
    mock.google().metadata["name"] = json!("a-name-that-could-be-an-id");
    for reference in ["a-name-that-could-be-an-id", FILE_ID] {
        report(&finished(&mut command(two, &mock, &format!("pull {reference}"))));
    }
    assert_fails(&finished(&mut command(two, &mock, "pull other.abhi")), 3, "other.abhi");
    mock.google().faults = vec![Some(429); 7];
    assert_fails(&finished(&mut command(two, &mock, "pull ann's.abhi")), 6, "gave up");
}

#[test]
fn a_push_is_encrypted_unless_told_otherwise() {
    let (one, two) = (tempfile::tempdir().expect("home"), tempfile::tempdir().expect("home"));
    let (one, two, mock) = (one.path(), two.path(), Mock::start());
    let _servers = (start_dev(one), start_dev(two));
    assert!(run(one, &["memory", "add", TEXT]).status.success());
    let mut push = command(one, &mock, "push --to out --remote-name team.abhi");
    assert_fails(&finished(&mut push), 2, "--no-encrypt");
    let pushed = report(&finished(push.env("WAGGLE_ABHI_PASSPHRASE", "open sesame")));
    assert_eq!(pushed["location"], "out/team.abhi");

    fs::copy(one.join("out/team.abhi"), two.join("team.abhi")).expect("copy");
    let mut pull = command(two, &mock, "pull team.abhi --passphrase-env PHRASE");
    assert_fails(&finished(pull.env_remove("PHRASE")), 2, "set PHRASE");
    assert_fails(&finished(pull.env("PHRASE", "wrong")), 1, "passphrase is wrong");
    report(&finished(pull.env("PHRASE", "open sesame")));
    assert_recalls(two);
    assert_fails(&finished(&mut command(one, &mock, "pull out/no.abhi")), 3, "no.abhi");
}
