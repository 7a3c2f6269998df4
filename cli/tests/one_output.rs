//! A command prints the same to a terminal and to a pipe, and asks only at a terminal.

use std::fs::Permissions;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Output, Stdio};

use serde_json::Value;

use crate::common::{run, stderr, stdout};
use crate::dev::start_dev;

/// Runs a command whose standard output is a terminal. With an answer, its standard input and error are that terminal too.
const TERMINAL: &str = "
import contextlib, os, pty, subprocess, sys
ours, theirs = pty.openpty()
asked = theirs if sys.argv[1] else subprocess.DEVNULL
child = subprocess.Popen(sys.argv[2:], stdin=asked, stdout=theirs, stderr=asked)
os.close(theirs)
if sys.argv[1]:
    os.write(ours, sys.argv[1].encode() + b'\\n')
with contextlib.suppress(OSError):
    while part := os.read(ours, 65536):
        sys.stdout.buffer.write(part.replace(b'\\r', b''))
sys.exit(child.wait())
";

fn at_terminal(home: &Path, answer: &str, words: &[&str]) -> Output {
    let mut python = waggle_launcher::isolated("python3".as_ref(), home);
    python.env("PATH", std::env::var_os("PATH").unwrap_or_default());
    python.args(["-c", TERMINAL, answer, env!("CARGO_BIN_EXE_waggle")]);
    python.args(words).current_dir(home).output().expect("start Python")
}

fn with_stdin(home: &Path, text: &str, words: &[&str]) -> Output {
    let mut command = waggle_launcher::isolated(env!("CARGO_BIN_EXE_waggle").as_ref(), home);
    command.args(words).current_dir(home);
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().expect("start the binary");
    let mut input = child.stdin.take().expect("a pipe");
    input.write_all(text.as_bytes()).expect("write");
    drop(input);
    child.wait_with_output().expect("wait")
}

fn must(home: &Path, words: &[&str]) -> String {
    let output = run(home, words);
    assert!(output.status.success(), "{words:?}: {}", stderr(&output));
    stdout(&output)
}

/// The ID in "Stored ID in PROJECT."
fn id_in(stored: &str) -> &str {
    stored.split(' ').nth(1).expect("an ID")
}

/// Without what differs between two servers: IDs, times and the padding that follows them.
fn comparable(output: &str, id: &str) -> Vec<Vec<String>> {
    let is_variable = |word: &str| {
        let word = word.trim_matches(['.', ':', '`']);
        word == id || word.len() >= 12 && word.contains(|c: char| c.is_ascii_digit() || c.is_ascii_uppercase())
    };
    let words = |line: &str| {
        line.split_whitespace()
            .filter(|word| !is_variable(word))
            .map(str::to_owned)
            .collect()
    };
    output.lines().map(words).collect()
}

#[test]
fn a_pipe_gets_what_a_terminal_gets() {
    let homes = [(); 2].map(|()| tempfile::tempdir().expect("temporary directory"));
    let [terminal, pipe] = homes.each_ref().map(|home| home.path());
    let _servers = [terminal, pipe].map(start_dev);
    let add = [
        "memory",
        "add",
        "Discounts need approval",
        "--project",
        "sales",
        "--kind",
        "rule",
    ];
    let stored = [stdout(&at_terminal(terminal, "", &add)), must(pipe, &add)];
    let ids = stored.each_ref().map(|stored| id_in(stored));
    for (stored, id) in stored.iter().zip(ids) {
        assert_eq!(*stored, format!("Stored {id} in sales. Everybody can read it.\n"));
    }
    for home in [terminal, pipe] {
        std::fs::create_dir(home.join("wiki")).expect("a folder");
        std::fs::write(home.join("wiki/leave.md"), "# Leave\n\nAsk early.\n").expect("write");
    }
    for command in [
        "memory list",
        "memory search discounts",
        "memory edit ID Discounts",
        "memory show ID",
        "page pin ID",
        "page unpin ID",
        "page confirm ID",
        "page retire ID",
        "memory search discounts",
        "memory search discounts --all",
        "page restore ID",
        "page export --project sales",
        "memory recheck",
        "memory delete ID",
        "trash list",
        "trash restore ID",
        "trash list",
        "export --output HOME/all.json",
        "import HOME/all.json",
        "import --documents --project handbook --source wiki HOME/wiki",
        "source list",
        "source show wiki --project handbook",
        "transcript stats",
        "person add Ana --tenant-id dev",
        "person edit Ana --groups legal --tenant-id dev",
        "person demote Ana --tenant-id dev",
        "person remove Ana --tenant-id dev",
        "project add sales support --tenant-id dev",
        "project rename sales revenue --tenant-id dev",
        "project describe revenue Prices --tenant-id dev",
        "project list --tenant-id dev",
        "project remove support --tenant-id dev",
        "erase --memory ID --dry-run --tenant-id dev",
    ] {
        let [one, other] = [(terminal, ids[0]), (pipe, ids[1])].map(|(home, id)| {
            let command = command.replace("ID", id).replace("HOME", &home.to_string_lossy());
            let words = Vec::from_iter(command.split(' '));
            let output = if home == terminal {
                at_terminal(home, "", &words)
            } else {
                run(home, &words)
            };
            assert!(output.status.success(), "{command}: {output:?}");
            comparable(&stdout(&output).replace(&*home.to_string_lossy(), "HOME"), id)
        });
        assert!(!one.is_empty() && one == other, "{command}: {one:?} and {other:?}");
    }

    // These promise JSON to a pipe.
    let create = ["tenant", "create", "--tenant-id", "a"];
    assert!(stdout(&at_terminal(terminal, "", &create)).starts_with("The tenant a is ready."));
    assert!(must(pipe, &create).starts_with('{'));
    assert!(must(pipe, &["memory", "show", ids[1], "--verbose"]).starts_with('{'));
}

#[test]
fn a_pipe_gets_whole_texts_and_a_dash_reads_standard_input() {
    let home = tempfile::tempdir().expect("temporary directory");
    let home = home.path();
    let _server = start_dev(home);
    let long = format!("The ferry{} leaves at noon", " that crosses the bay".repeat(60));
    let stored = stdout(&with_stdin(
        home,
        &format!("{long}\n"),
        &["memory", "add", "-", "--kind", "rule"],
    ));
    for words in [&["memory", "list"][..], &["memory", "search", "ferry"]] {
        assert!(must(home, words).contains(&long));
        assert!(stdout(&at_terminal(home, "", words)).contains('…'));
    }
    for query in ["ferry", ""] {
        let found = must(home, &["memory", "search", query, "--since", "this week"]);
        assert!(found.contains("  rule  "), "{found}");
    }
    let listed: Value = serde_json::from_str(&must(home, &["memory", "list", "--json"])).expect("JSON");
    assert_eq!(
        [&listed["nodes"][0]["content"], &listed["nodes"][0]["kind"]],
        [long.as_str(), "rule"]
    );

    let old = id_in(&stored);
    must(home, &["memory", "add", "The ferry leaves at one", "--supersedes", old]);
    let refused = with_stdin(home, "The ferry leaves at two", &["memory", "edit", old, "-"]);
    assert_eq!(refused.status.code(), Some(5));
    assert!(
        stderr(&refused).contains("leaves at one") && !stderr(&refused).contains('#'),
        "{refused:?}"
    );

    let message = r#"[{"role": "user", "content": "When does the ferry leave?"}, {"role": "assistant", "content": "The ferry? At one."}]"#;
    let imported = with_stdin(
        home,
        message,
        &["import", "-", "--project", "port", "--session-id", "s"],
    );
    assert!(stdout(&imported).contains("Messages: 2 new"), "{imported:?}");
    assert_eq!(
        must(home, &["memory", "search", "ferry", "--limit", "1"])
            .lines()
            .count(),
        2
    );

    let found = must(
        home,
        &["memory", "search", "when does the ferry leave", "--project", "port"],
    );
    let row = found.lines().find(|row| row.contains(" message ")).expect("a message");
    let id = row.split(' ').next().expect("an ID");
    assert!(must(home, &["memory", "show", id]).contains("ferry"));
    let erased = run(home, &["erase", "--memory", id, "--tenant-id", "dev"]);
    assert!(stderr(&erased).contains("--session s"), "{erased:?}");
    must(home, &["memory", "delete", id]);
    assert!(must(home, &["trash", "list"]).contains(id));
}

#[test]
fn an_erasure_asks_at_a_terminal_and_fails_until_it_is_reviewed() {
    let home = tempfile::tempdir().expect("temporary directory");
    let home = home.path();
    let _server = start_dev(home);
    let stored = must(
        home,
        &["memory", "add", "Buoy 7 drifts in winter", "--project", "buoys"],
    );
    let erase = ["erase", "--memory", id_in(&stored), "--tenant-id", "dev"];
    let declined = at_terminal(home, "n", &erase);
    assert!(
        declined.status.code() == Some(2) && stdout(&declined).contains("MEMORIES"),
        "{declined:?}"
    );
    must(home, &["memory", "delete", id_in(&stored)]);
    assert!(must(home, &["trash", "list"]).contains("Buoy 7"));
    assert!(at_terminal(home, "y", &erase).status.success());
    assert!(!must(home, &["trash", "list"]).contains("Buoy 7"));

    let stored = must(home, &["memory", "add", "The doors open at six", "--project", "buoys"]);
    let id = id_in(&stored);
    let created = must(home, &["key", "create", "--tenant-id", "dev", "--name", "Cara"]);
    let created: Value = serde_json::from_str(&created).expect("JSON");
    let key = home.join("cara");
    std::fs::write(&key, created["raw_api_key"].as_str().expect("a key")).expect("write");
    std::fs::set_permissions(&key, Permissions::from_mode(0o600)).expect("change the mode");
    must(
        home,
        &[
            "memory",
            "edit",
            id,
            "The doors open at nine",
            "--key-file",
            &key.to_string_lossy(),
        ],
    );
    let remove = ["person", "remove", "Cara", "--erase", "--tenant-id", "dev"];
    assert_eq!(at_terminal(home, "n", &remove).status.code(), Some(2));
    assert!(!must(home, &["person", "list", "--tenant-id", "dev"]).contains("removed"));

    let status = ["erase", "--status", "--tenant-id", "dev"];
    for words in [&["erase", "--author", "Cara", "--tenant-id", "dev"][..], &status] {
        let unfinished = run(home, words);
        assert!(
            unfinished.status.code() == Some(8) && stdout(&unfinished).contains(id),
            "{unfinished:?}"
        );
    }
    must(home, &["erase", "--reviewed", id, "--tenant-id", "dev"]);
    assert!(!must(home, &status).contains(id));
}
