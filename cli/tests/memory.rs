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
