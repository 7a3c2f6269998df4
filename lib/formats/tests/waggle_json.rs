//! Waggle's own JSON backup.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::io::Cursor;

use proptest::prelude::*;
use serde_json::{Value, json};
use waggle_domain::base::id::Principal;
use waggle_domain::base::kind::Role;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::record::Record;
use waggle_domain::state::handoff::{Named, identity_of};
use waggle_formats::abhi::{Importer, Report};
use waggle_formats::error::ReadError;
use waggle_formats::waggle_json::Reader;

fn importer() -> Importer {
    Importer {
        author: Principal("key:importer".to_owned()),
        at: Millis(1_700_000_000_000),
    }
}

fn read(text: &str, allow_dangling: bool) -> Result<(Vec<Record>, Report), ReadError> {
    let mut reader = Reader::open(Cursor::new(text))?;
    let mut records = Vec::new();
    let report = reader.records(&importer(), allow_dangling, |record| {
        records.push(record);
        Ok::<(), ReadError>(())
    })?;
    Ok((records, report))
}

const A: &str = "0190c0de-0000-7000-8000-00000000000a";
const B: &str = "0190c0de-0000-7000-8000-00000000000b";

fn backup() -> Value {
    // Links stand before their ends on purpose.
    json!({
        "edges": [{"id": "e", "source_id": A, "target_id": B, "relationship": "depends_on", "weight": 0.5,
            "metadata": {}, "created_at": "2025-01-02T00:00:00Z"}],
        "exported_at": "2025-02-01T00:00:00Z",
        "schema_version": 7,
        "tenant_id": "local-default",
        "nodes": [
            {"id": A, "label": "a", "content": "We use PostgreSQL.", "node_type": "decision", "embedding": [0.1, 0.2],
                "created_at": "2025-01-01T00:00:00Z", "updated_at": "2025-01-01T00:00:00Z", "valid_from": null},
            {"id": B, "label": "b", "content": "It is fast.", "node_type": "fact"},
        ],
        "transcripts": [{"id": "t", "transcript_text": "hello", "role": "assistant", "turn_index": 1}],
        "context_windows": [{"id": "w", "repo_id": "r", "session_id": "s", "title": "Databases"}],
        "context_window_edges": [{"id": "x"}],
        "repos": [{"id": "r", "name": "billing"}],
    })
}

#[test]
fn a_line_may_say_which_message_of_a_hand_off_it_is() {
    let mut file = backup();
    let line = |id: &str, more: Value| {
        let mut line =
            json!({"id": id, "transcript_text": "hello", "role": "user", "observed_at": "2025-01-01T00:00:00Z"});
        line.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        line
    };
    file["transcripts"] = json!([
        line("a", json!({"message_identity": "m1"})),
        line(
            "b",
            json!({"message_identity": "fp:00", "message_position": 3, "message_extracted": false})
        ),
        line("c", json!({"message_identity": "x".repeat(257)})),
        line("d", json!({"message_identity": null, "message_extracted": true})),
    ]);
    let (records, _) = read(&file.to_string(), false).unwrap();
    let messages: Vec<_> = records
        .iter()
        .filter_map(|record| match record {
            Record::Turn(_, message) => Some(message.map(|message| (message.identity, message.extracted))),
            _ => None,
        })
        .collect();
    let by_place = Named::ByPlace {
        position: 3,
        timestamp: None,
    };
    let named = |named| identity_of(named, Role::User, "hello");
    assert_eq!(
        messages,
        [
            Some((named(Named::ById("m1")), true)),
            Some((named(by_place), false)),
            None,
            None
        ]
    );
    for (field, value) in [("message_extracted", json!("no")), ("message_position", json!(-1))] {
        let mut more = json!({"message_identity": "m1"});
        more[field] = value;
        file["transcripts"] = json!([line("a", more)]);
        let refused = read(&file.to_string(), false).unwrap_err().to_string();
        assert!(refused.contains(field), "{refused}");
    }
}

#[test]
fn members_in_any_order_are_read() {
    let text = backup().to_string();
    let reader = Reader::open(Cursor::new(&text)).unwrap();
    assert_eq!((reader.schema_version(), reader.tenant_id()), (7, "local-default"));
    let (records, report) = read(&text, false).unwrap();
    let sorts: Vec<&str> = records
        .iter()
        .map(|record| match record {
            Record::Session(session) if session.project == "billing" => "session",
            Record::Turn(turn, _) if turn.text == "hello" => "turn",
            Record::Memory(memory) if memory.memory.valid_from == memory.memory.recorded_at => "memory",
            Record::Link(link) if link.weight_thousandths == 500 => "link",
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(sorts, ["session", "turn", "memory", "memory", "link"]);
    assert_eq!((report.counts.nodes, report.counts.edges), (2, 1));
    assert_eq!(
        read(&text, false).unwrap().0,
        records,
        "the same file is the same records"
    );
}

#[test]
fn older_files_without_windows_and_pretty_ones_are_read() {
    let mut old = backup();
    for member in ["context_windows", "context_window_edges", "repos", "transcripts"] {
        old.as_object_mut().unwrap().remove(member);
    }
    old["schema_version"] = 3.into();
    old["edges"] = Value::Null;
    let (records, _) = read(&serde_json::to_string_pretty(&old).unwrap(), false).unwrap();
    assert_eq!(records.len(), 2);
}

#[test]
fn other_versions_files_and_dangling_links_are_refused() {
    let with = |member: &str, value: Value| {
        let mut backup = backup();
        backup[member] = value;
        read(&backup.to_string(), false).unwrap_err()
    };
    assert_eq!(with("schema_version", 8.into()).code(), "schema_version_incompatible");
    assert_eq!(with("nodes", json!([])).code(), "dangling_edge");
    assert_eq!(with("nodes", json!({})).code(), "validation_failed");
    let message = with(
        "nodes",
        json!([{"id": A, "label": "hunter2", "content": 7, "node_type": "fact"}]),
    )
    .to_string();
    assert!(
        message.contains("nodes.jsonl[0]") || message.contains("nodes[0]"),
        "{message}"
    );
    assert!(message.contains("content") && !message.contains("hunter2"), "{message}");
    let (records, report) = {
        let mut backup = backup();
        backup["nodes"].as_array_mut().unwrap().pop();
        read(&backup.to_string(), true).unwrap()
    };
    assert_eq!((records.len(), report.changes.dangling_dropped), (3, 1));
    for text in [
        "",
        "[]",
        "{}",
        "{\"schema_version\":7}",
        "{\"schema_version\":7,\"nodes\":[],\"nodes\":[]}",
        "{\"schema_version\":7,\"nodes\":[]} x",
    ] {
        assert!(read(text, true).is_err(), "{text}");
    }
}

#[test]
fn every_truncated_or_dropped_field_is_named() {
    assert_eq!(read(&backup().to_string(), false).unwrap().1.loss_count, 0);
    let long = json!("x".repeat(1_100_000));
    for (list, id, field, value, reason) in [
        ("nodes", A, "content", long.clone(), "truncated"),
        ("nodes", A, "label", long.clone(), "truncated"),
        ("nodes", A, "source_prompt", long.clone(), "truncated"),
        ("nodes", A, "tags", json!([long, long]), "truncated"),
        ("nodes", A, "metadata", json!({"a": long}), "truncated"),
        ("nodes", A, "metadata", json!("not JSON"), "invalid"),
        ("nodes", A, "valid_to", json!("2020-01-01"), "invalid"),
        ("transcripts", "t", "transcript_text", long.clone(), "truncated"),
        ("edges", "e", "target_id", json!(A), "self_link"),
        ("edges", "e", "metadata", json!({"owner": "ops"}), "unsupported"),
        ("edges", "e", "metadata", json!("not JSON"), "invalid"),
        ("transcripts", "t", "metadata", json!({"owner": "ops"}), "unsupported"),
    ] {
        let mut file = backup();
        file[list][0][field] = value;
        let (_, report) = read(&file.to_string(), false).unwrap();
        assert_eq!(report.loss_count, 1, "{field}");
        let loss = &report.losses[0];
        assert_eq!((loss.id.as_str(), loss.field, loss.reason), (id, field, reason));
    }
}

#[test]
fn metadata_loses_only_the_members_over_a_limit() {
    let mut file = backup();
    file["nodes"][0]["metadata"] = json!({"deep": {"a": {"b": {"c": {"d": 1}}}}, "owner": "ops"});
    let (records, report) = read(&file.to_string(), false).unwrap();
    let Record::Memory(record) = &records[2] else {
        panic!("{records:?}")
    };
    assert_eq!(record.memory.metadata, r#"{"owner":"ops"}"#);
    assert_eq!(report.losses[0].field, "metadata");
}

#[test]
fn a_byte_order_mark_is_ignored() {
    let text = backup().to_string();
    assert_eq!(
        read(&format!("\u{feff}{text}"), false).unwrap(),
        read(&text, false).unwrap()
    );
}

proptest! {
    #[test]
    fn damaged_files_are_refused_or_read_without_a_panic(at: prop::sample::Index, with in 1u8..128, cut: bool) {
        let mut bytes = backup().to_string().into_bytes();
        let at = at.index(bytes.len());
        if cut { bytes.truncate(at) } else { bytes[at] ^= with }
        if let Ok(mut reader) = Reader::open(Cursor::new(&bytes)) {
            let _report = reader.records(&importer(), true, |_| Ok::<(), ReadError>(()));
        }
    }
}
