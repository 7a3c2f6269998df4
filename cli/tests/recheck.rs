//! `waggle memory recheck` against a running server.

use std::path::Path;

use serde_json::Value;
use waggle_domain::graph::memory::Alias;
use waggle_domain::graph::record::Record;
use waggle_formats::backup::{Options, Reader, Writer};

use crate::common::{run, stderr, stdout};
use crate::dev::start_dev;

const LOST: &str = "Retry when status != 503";

fn succeed(home: &Path, arguments: &[&str]) -> String {
    let output = run(home, arguments);
    assert!(output.status.success(), "{arguments:?}: {}", stderr(&output));
    stdout(&output)
}

/// A backup in which a statement was merged into its opposite.
fn backup_with_wrong_merge() -> Vec<u8> {
    let home = tempfile::tempdir().expect("temporary directory");
    let _server = start_dev(home.path());
    for _ in 0..2 {
        succeed(home.path(), &["memory", "add", "Retry when status == 503"]);
    }
    let export = succeed(home.path(), &["export", "--format", "json"]);
    let mut reader = Reader::open(export.as_bytes(), Options::default()).expect("a backup");
    let mut bytes = Vec::new();
    let mut writer = Writer::new(&mut bytes, reader.header()).expect("write");
    while let Some(mut record) = reader.next_record().expect("read") {
        if let Record::Memory(record) = &mut record {
            let alias = Alias {
                text: LOST.to_owned(),
                author: record.memory.author.clone(),
                added_at: record.memory.updated_at,
                exact: Some(record.memory.statement.reading()),
            };
            record.memory.aliases.push(alias);
        }
        writer.record(&record).expect("write");
    }
    writer.finish().expect("write");
    bytes
}

#[test]
fn a_wrong_merge_is_listed_and_undone_on_request() {
    let home = tempfile::tempdir().expect("temporary directory");
    let file = home.path().join("backup.json");
    std::fs::write(&file, backup_with_wrong_merge()).expect("write");
    let _server = start_dev(home.path());
    let json = |arguments: &[&str]| -> Value { serde_json::from_str(&succeed(home.path(), arguments)).expect("JSON") };
    succeed(home.path(), &["import", file.to_str().expect("a path")]);

    assert!(succeed(home.path(), &["memory", "recheck"]).contains(LOST));
    let report = json(&["memory", "recheck", "--undo", "--json"]);
    assert_eq!(report["undone"], 1, "{report}");
    assert_eq!(json(&["memory", "recheck", "--json"])["found"], 0);
    let repeat = json(&["memory", "add", LOST, "--json"]);
    assert_eq!(repeat["id"], report["findings"][0]["restored_id"]);
}
