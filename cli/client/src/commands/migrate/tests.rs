//! Databases that are refused, and how: nothing is sent, and nothing beside the file is touched.

use std::fs;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use rusqlite::Connection;
use serde_json::Value;
use tempfile::TempDir;

use super::error::SourceError;
use super::spool::{Spooled, spool};

const NODES: &str =
    "CREATE TABLE nodes (id TEXT PRIMARY KEY, label TEXT, content TEXT, node_type TEXT, created_at TEXT)";
const A_NODE: &str = "INSERT INTO nodes VALUES ('a', 'Label', 'Content', 'fact', '2026-01-01T00:00:00+00:00')";

struct Place {
    folder: TempDir,
    path: PathBuf,
}

/// A database that these statements make.
fn database(statements: &[&str]) -> Place {
    let folder = tempfile::tempdir().expect("a folder");
    // A name that an address would understand otherwise.
    let path = folder.path().join("mem?ory #1%41.db");
    let connection = Connection::open(&path).expect("a database");
    for statement in statements {
        connection
            .execute_batch(statement)
            .unwrap_or_else(|error| panic!("{statement}: {error}"));
    }
    Place { folder, path }
}

impl Place {
    fn spool(&self) -> Result<Spooled, SourceError> {
        let before = files(self.folder.path());
        let spooled = spool(&self.path, None);
        assert_eq!(files(self.folder.path()), before, "the folder is as it was");
        spooled
    }
}

/// The files of a folder with what is in them.
fn files(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let entries = fs::read_dir(folder)
        .expect("a folder")
        .map(|entry| entry.expect("an entry").path());
    let mut found: Vec<_> = entries
        .map(|path| (path.clone(), fs::read(path).expect("a file")))
        .collect();
    found.sort();
    found
}

fn content(spooled: Spooled) -> Value {
    serde_json::from_reader(BufReader::new(spooled.file)).expect("JSON")
}

fn ids(spooled: Spooled) -> Vec<String> {
    let nodes = content(spooled)["nodes"].as_array().cloned().unwrap_or_default();
    nodes
        .iter()
        .map(|node| node["id"].as_str().unwrap_or_default().to_owned())
        .collect()
}

#[test]
fn a_database_is_refused_by_name() {
    let huge = format!(
        "INSERT INTO nodes VALUES ('b', 'x', CAST(zeroblob({}) AS TEXT), 'fact', '2026')",
        super::database::ROW_BYTES_MAX + 1
    );
    let versions = "CREATE TABLE schema_migrations (version INTEGER, applied_at TEXT)";
    for (statements, expect) in [
        (
            vec!["CREATE TABLE other (id)"],
            "not a Waggle database: it has no table nodes",
        ),
        (
            vec!["CREATE TABLE nodes (id, label)"],
            "its nodes has no column content",
        ),
        (
            vec!["CREATE TABLE n (id)", "CREATE VIEW nodes AS SELECT id FROM n"],
            "its nodes is not a regular table",
        ),
        (
            vec!["CREATE VIRTUAL TABLE nodes USING fts5(id, label)"],
            "its nodes is not a regular table",
        ),
        // What the database would compute is no column of Waggle's.
        (
            vec!["CREATE TABLE nodes (id, label, node_type, created_at, content AS (hex(zeroblob(1000000000))))"],
            "its nodes has no column content",
        ),
        (
            vec![NODES, A_NODE, "CREATE TABLE edges (id)"],
            "its edges has no column source_id",
        ),
        (
            vec![NODES, versions, "INSERT INTO schema_migrations VALUES (8, '')"],
            "has schema version 8",
        ),
        (vec![NODES, A_NODE, &huge], "nodes contains a row larger than"),
        (
            vec![NODES, "INSERT INTO nodes VALUES ('a', x'00', 'c', 'fact', '2026')"],
            "nodes[0]: label: expected text, found a blob",
        ),
        (
            vec![NODES, A_NODE, "INSERT INTO nodes VALUES ('b', 'l', 'c', 'fact', '')"],
            "nodes[1]: created_at: a time is missing",
        ),
    ] {
        let refused = database(&statements).spool().expect_err(expect).to_string();
        assert!(refused.contains(expect), "{refused:?} and not {expect:?}");
    }
}

#[test]
fn what_is_no_database_is_refused_before_sqlite_sees_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("file");
    for bytes in [&b""[..], b"{}", b"SQLite format 4\0 and more"] {
        fs::write(&path, bytes).expect("write");
        let refused = spool(&path, None).expect_err("no database");
        assert!(matches!(refused, SourceError::NotADatabase(_)), "{refused}");
    }
    let refused = spool(folder.path(), None).expect_err("a folder");
    assert!(matches!(refused, SourceError::NotADatabase(_)), "{refused}");
    let refused = spool(&folder.path().join("none"), None).expect_err("nothing there");
    assert!(matches!(refused, SourceError::Io { .. }), "{refused}");
    // The first bytes alone do not make one.
    fs::write(&path, [b"SQLite format 3\0".as_slice(), &[7; 4_000]].concat()).expect("write");
    let refused = spool(&path, None).expect_err("no database");
    assert!(
        matches!(refused, SourceError::NotADatabase(_) | SourceError::Damaged(_)),
        "{refused}"
    );
}

#[test]
fn a_database_that_was_cut_or_changed_gives_nothing() {
    let rows: Vec<String> = (0..2_000)
        .map(|number| {
            let words = format!("Row {number} of many, long enough that the table has many pages.");
            format!("INSERT INTO nodes VALUES ('{number}', 'Label', '{words}', 'fact', '2026-01-01T00:00:00Z');")
        })
        .collect();
    let place = database(&[NODES, "BEGIN", &rows.concat(), "COMMIT"]);
    let whole = fs::read(&place.path).expect("read");
    assert_eq!(ids(place.spool().expect("whole")).len(), 2_000);
    let mut found = 0;
    for cut in [whole.len() / 3, whole.len() - 4_096, whole.len() - 10] {
        fs::write(&place.path, &whole[..cut]).expect("write");
        let refused = place.spool().expect_err("a part");
        assert!(matches!(refused, SourceError::Damaged(_)), "{cut}: {refused}");
        found += 1;
    }
    // Bytes that stand for nothing may change anything; whatever comes out is a refusal or a file that can be read.
    for at in (100..whole.len()).step_by(whole.len() / 60) {
        let mut changed = whole.clone();
        for byte in changed.iter_mut().skip(at).take(24) {
            *byte ^= 0x5a;
        }
        fs::write(&place.path, &changed).expect("write");
        match place.spool() {
            Ok(spooled) => assert!(content(spooled)["nodes"].is_array()),
            Err(_) => found += 1,
        }
    }
    assert!(found > 10, "most changes are found: {found}");
}

#[test]
fn what_stands_in_the_log_counts_and_nothing_is_made_beside_the_file() {
    let place = database(&["PRAGMA journal_mode = WAL", NODES, A_NODE]);
    assert_eq!(files(place.folder.path()).len(), 1, "closed, it is one file");
    assert_eq!(ids(place.spool().expect("closed")), ["a"]);

    let writer = Connection::open(&place.path).expect("open");
    writer.execute_batch(&A_NODE.replace("'a'", "'b'")).expect("write");
    let names: Vec<PathBuf> = files(place.folder.path()).into_iter().map(|(path, _)| path).collect();
    assert_eq!(
        names.len(),
        3,
        "while it is used, there is a log and its index: {names:?}"
    );
    assert_eq!(ids(place.spool().expect("in use")), ["a", "b"]);
    // Not written to its end: what was committed before counts.
    writer
        .execute_batch(&format!("BEGIN; {}", A_NODE.replace("'a'", "'c'")))
        .expect("write");
    assert_eq!(ids(place.spool().expect("in use")), ["a", "b"]);
}

#[test]
fn a_write_that_was_broken_off_is_for_waggle_to_repair() {
    let place = database(&[NODES, A_NODE]);
    let journal = place.folder.path().join("mem?ory #1%41.db-journal");
    fs::write(&journal, [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7, 0, 0, 0, 1]).expect("write");
    let refused = place.spool().expect_err("a journal");
    assert!(matches!(refused, SourceError::UnfinishedWrite), "{refused}");
    // One that was finished has an empty head, or is empty.
    for finished in [&[0; 512][..], &[]] {
        fs::write(&journal, finished).expect("write");
        assert_eq!(ids(place.spool().expect("finished")), ["a"]);
    }
}

#[test]
fn rows_of_strange_databases_come_out_as_they_are_or_not_at_all() {
    let place = database(&[
        "PRAGMA encoding = 'UTF-16'",
        // More columns, another order, no rowid, a trigger and an index that are none of our business.
        "CREATE TABLE nodes (extra, created_at, node_type, content, label, id PRIMARY KEY, tags) WITHOUT ROWID",
        "CREATE INDEX i ON nodes (lower(content))",
        "CREATE TRIGGER t AFTER INSERT ON nodes BEGIN SELECT 1; END",
        "CREATE TABLE edges (id, source_id, target_id, relationship, created_at)",
        "INSERT INTO nodes VALUES (1, '2026', 'fact', 'Zoë 🐝', 'waggle-cluster-backup', 17, '[\"a\"]')",
        "INSERT INTO edges VALUES ('e', 17, 17, 'x', '2026')",
    ]);
    let spooled = place.spool().expect("rows");
    assert_eq!(spooled.columns_ignored, ["nodes.extra"]);
    let content = content(spooled);
    assert_eq!(content["nodes"][0]["id"], "17");
    assert_eq!(content["nodes"][0]["content"], "Zoë 🐝");
    assert_eq!(content["edges"][0]["source_id"], "17");
    assert_eq!(content["tenant_id"], "local-default");
}
