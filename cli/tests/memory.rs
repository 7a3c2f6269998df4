//! `waggle memory list`, `edit` and `delete` against a running server.

use serde_json::Value;

use crate::common::{run, stderr, stdout};
use crate::dev::start_dev;

#[test]
fn a_memory_is_listed_edited_retired_and_deleted() {
    let home = tempfile::tempdir().expect("temporary directory");
    let _server = start_dev(home.path());
    let memory = |arguments: &[&str]| {
        let output = run(home.path(), &[&["memory"], arguments, &["--json"]].concat());
        assert!(output.status.success(), "{arguments:?}: {}", stderr(&output));
        serde_json::from_str::<Value>(&stdout(&output)).expect("JSON")
    };
    let added = memory(&["add", "The lift is out of order", "--project", "R&D"]);
    let id = added["id"].as_str().expect("an id");
    memory(&["add", "Use the stairs", "--project", "R&D", "--kind", "decision"]);
    memory(&["add", "Tea is at four"]);
    let count = |arguments: &[&str]| {
        memory(&[&["list"], arguments].concat())["nodes"]
            .as_array()
            .map(Vec::len)
    };
    assert_eq!(count(&["--project", "R&D"]), Some(2));
    assert_eq!(count(&["--kind", "decision"]), Some(1));
    assert_eq!(memory(&["list", "--limit", "2"])["truncated"], true);

    let edited = memory(&["edit", id, "The lift works again"]);
    assert_eq!([&edited["content"], &edited["label"]], ["The lift works again"; 2]);
    assert!(stdout(&run(home.path(), &["memory", "list"])).contains("The lift works again"));
    assert_eq!(run(home.path(), &["memory", "edit", id]).status.code(), Some(2));
    memory(&["edit", id, "--valid-to", "now"]);
    assert_eq!((count(&[]), count(&["--all"])), (Some(2), Some(3)));
    assert_eq!(memory(&["delete", id])["deleted"], true);
    assert_eq!(count(&["--all"]), Some(2));
}

#[test]
fn a_terminal_gets_sentences_and_a_pipe_the_record() {
    let home = tempfile::tempdir().expect("temporary directory");
    let _server = start_dev(home.path());
    let at_terminal = |arguments: &[&str]| {
        let mut python = waggle_launcher::isolated("python3".as_ref(), home.path());
        python.args([
            "-c",
            "import pty, sys; pty.spawn(sys.argv[1:])",
            env!("CARGO_BIN_EXE_waggle"),
        ]);
        python.env("PATH", std::env::var_os("PATH").unwrap_or_default());
        let output = python
            .args(arguments)
            .current_dir(home.path())
            .output()
            .expect("start Python");
        stdout(&output).replace('\r', "")
    };
    let add = [
        "memory",
        "add",
        "Discounts need approval",
        "--project",
        "sales",
        "--kind",
        "rule",
    ];
    let stored = at_terminal(&add);
    let id = stored
        .strip_prefix("Stored #")
        .and_then(|rest| rest.strip_suffix(" in sales. Everybody can read it.\n"));
    let id = id.unwrap_or_else(|| panic!("{stored}"));
    assert!(stdout(&run(home.path(), &add)).contains("tenant_id"));
    let found = at_terminal(&["memory", "search", "discounts"]);
    assert!(found.contains(&format!("{id}  rule  sales    you")), "{found}");
    assert!(at_terminal(&["memory", "edit", id, "Discounts need two approvals"]).contains("Changed #"));
    let shown = at_terminal(&["memory", "show", id]);
    assert!(
        shown.contains("\nDiscounts need two approvals\n") && shown.contains("Discounts need approval"),
        "{shown}"
    );
    assert!(!shown.contains("tenant_id") && at_terminal(&["memory", "show", id, "--verbose"]).contains("tenant_id"));
    assert_eq!(at_terminal(&["page", "pin", id]), format!("#{id} is pinned.\n"));
    for words in [
        &["memory", "delete", id][..],
        &["trash", "restore", id],
        &["erase", "--tenant-id", "dev", "--memory", id],
    ] {
        let output = run(home.path(), words);
        assert!(output.status.success(), "{output:?}");
    }
    for (command, start) in [
        ("person add Ana", "Added Ana, who is in no group."),
        ("person edit Ana --groups legal", "Changed Ana, who is in legal."),
        ("person edit Ana --groups hr --verbose", "ID "),
        ("person demote Ana", "Ana was not promoted"),
        ("person remove Ana", "Removed Ana."),
        ("person add ana", "warning: somebody else is called"),
        ("project rename sales revenue", "Renamed \"sales\" to \"revenue\"."),
    ] {
        let said = at_terminal(&Vec::from_iter(command.split(' ').chain(["--tenant-id", "dev"])));
        assert!(said.starts_with(start), "{command}: {said}");
    }
    assert!(at_terminal(&["tenant", "create", "--tenant-id", "a"]).starts_with("The tenant a is ready."));
    assert!(at_terminal(&["tenant", "create", "--tenant-id", "b", "--json"]).starts_with('{'));
}
