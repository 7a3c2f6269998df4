//! Waggle's `setup`, `init` and `serve`, and the program name `waggle-mcp`.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::Stdio;

use crate::common::{run, stderr, waggle};
use crate::dev::{run_with, start_dev};

#[test]
fn setup_and_init_connect_clients_and_waggle_mcp_serves_them() {
    let home = tempfile::tempdir().expect("home");
    let home = home.path();
    let _server = start_dev(home);
    let (cursor, rules) = (home.join(".cursor/mcp.json"), home.join("AGENTS.md"));
    for (line, exit) in [
        ("setup --clients cursor", 2),
        ("setup --yes --clients cursor,nobody", 2),
        ("setup --dry-run --clients cursor", 0),
        ("init", 2),
    ] {
        let output = run_with(home, &line.split(' ').collect::<Vec<_>>(), "");
        assert_eq!(output.status.code(), Some(exit), "{line}: {}", stderr(&output));
        assert!(!cursor.exists() && !rules.exists(), "{line}");
    }

    let output = run_with(home, &["init", "--no-project-instructions"], "cursor\r\n");
    assert!(output.status.success(), "{}", stderr(&output));
    assert!(fs::read_to_string(&cursor).expect("read").contains("--key-file"));
    assert!(!rules.exists());
    let line = "setup --yes --clients cursor --no-hooks --no-run-doctor --db old.db";
    let output = run_with(home, &line.split(' ').collect::<Vec<_>>(), "");
    assert!(output.status.success() && stderr(&output).contains("--db is ignored"));
    assert!(fs::read_to_string(&rules).expect("read").contains("query_graph"));

    for arguments in ["", "serve --transport stdio"] {
        let mut command = waggle(home);
        command.arg0("bin/waggle-mcp").args(arguments.split_whitespace());
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().expect("start the bridge");
        let mut input = child.stdin.take().expect("its input");
        let request = b"{\"jsonrpc\": \"2.0\", \"id\": 1, \"method\": \"tools/list\"}\n";
        input.write_all(request).expect("write");
        let mut response = String::new();
        let mut output = BufReader::new(child.stdout.take().expect("its output"));
        output.read_line(&mut response).expect("read");
        drop(input);
        assert!(child.wait().expect("its end").success());
        assert!(response.contains("query_graph"), "{arguments}: {response}");
    }
    assert!(stderr(&run(home, &["serve", "--transport", "http"])).contains("waggle dev"));
}
