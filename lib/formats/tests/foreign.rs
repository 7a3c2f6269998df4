//! Files of other products: what is detected, what is converted, and what is skipped.

use std::io::{Cursor, Write as _};

use serde_json::{Value, json};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::record::Record;
use waggle_domain::state::handoff::MESSAGE_BYTES_MAX;
use waggle_formats::error::ReadError;
use waggle_formats::foreign::{self, Conversation, Format};
use waggle_formats::waggle_json;

use crate::containers::importer;

const NOW: Millis = Millis(1_800_000_000_000);

fn lines(records: &[Value]) -> String {
    records.iter().map(|record| format!("{record}\n")).collect()
}

struct Converted {
    conversations: Vec<Conversation>,
    messages: Vec<Value>,
    report: Value,
}

impl Converted {
    fn of(text: &str) -> Self {
        let mut input = Cursor::new(text);
        let detected = foreign::detect(&mut input).unwrap().unwrap();
        let mut out: Vec<u8> = Vec::new();
        let (conversations, skipped) = foreign::convert_conversations(&mut input, detected, NOW, &mut out).unwrap();
        let mut report = json!({});
        skipped.report(&mut report);
        let out = String::from_utf8(out).unwrap();
        Self {
            conversations,
            messages: out.lines().map(|line| serde_json::from_str(line).unwrap()).collect(),
            report,
        }
    }

    fn said(&self) -> Vec<String> {
        let text = |message: &Value, name: &str| message[name].as_str().unwrap().to_owned();
        let line = |message: &Value| format!("{}: {}", text(message, "role"), text(message, "content"));
        self.messages.iter().map(line).collect()
    }
}

#[test]
fn formats_are_detected_by_content() {
    for (text, format) in [
        (
            r#"{"messages": [{"role": "user", "content": " "}]}"#,
            Some(Format::Transcript),
        ),
        (
            "{\"project\": \"p\"}\n{\"role\": \"user\", \"content\": \"a\"}",
            Some(Format::Transcript),
        ),
        (
            r#"{"messages": [{"role": "user", "content": "a"}, {"role": "developer"}]}"#,
            Some(Format::Messages),
        ),
        (r#"[{"role": "user", "content": "a"}]"#, Some(Format::Messages)),
        (
            "cut off\n{\"type\": \"summary\", \"leafUuid\": \"a\"}",
            Some(Format::ClaudeCode),
        ),
        (r#"{"type": "session_meta", "payload": {}}"#, Some(Format::Codex)),
        (
            r#"{"title": "t", "mapping": {"a": {"message": null}}}"#,
            Some(Format::ChatGpt),
        ),
        (r#"{"type": "entity", "name": "a"}"#, Some(Format::McpMemory)),
        (r#"[{"memory": "a"}]"#, Some(Format::Mem0)),
        (
            r#"{"schema_version": 2, "memories": [{"content": "a"}]}"#,
            Some(Format::AiMemory),
        ),
        (r#"{"schema_version": 7, "nodes": [{"id": "a"}]}"#, Some(Format::Backup)),
        ("{\"history\": [\n{\"role\": \"developer\"}\n]}", None),
        ("# A note", None),
        ("[[A link]]", None),
        ("", None),
    ] {
        let detected = foreign::detect(&mut Cursor::new(text)).unwrap();
        assert_eq!(detected.map(|detected| detected.format), format, "{text}");
    }
}

#[test]
fn a_claude_code_log_keeps_the_user_apart_from_tools_and_names_a_cut_line() {
    let record = |kind: &str, id: &str, content: Value| json!({"type": kind, "uuid": id, "sessionId": "s1", "message": {"content": content}});
    let mut side = record("user", "d", json!("Search the tree."));
    side["isSidechain"] = json!(true);
    let result = json!({"type": "tool_result", "content": [{"type": "text", "text": "3 files"}]});
    let log = lines(&[
        record("user", "a", json!("Use tabs.")),
        record("user", "a", json!("Use tabs.")),
        record("assistant", "b", json!([{"type": "thinking", "thinking": "hm"}])),
        record("user", "c", json!([result, {"type": "text", "text": "Go on."}])),
        side,
    ]) + "{\"type\": \"assis";
    let read = Converted::of(&log);
    assert_eq!(
        read.said(),
        [
            "user: Use tabs.",
            "tool: 3 files",
            "user: Go on.",
            "tool: Search the tree."
        ]
    );
    assert_eq!(read.messages[2]["message_id"], "c#1");
    assert_eq!(read.conversations[0].session_id, "s1");
    assert_eq!(read.report["skipped"][0]["place"], "line 6");
    assert_eq!(read.report["left_out"]["thinking"], 1);
}

#[test]
fn a_codex_message_is_kept_once_per_time_it_was_said() {
    let event = |text: &str| json!({"type": "event_msg", "payload": {"type": "user_message", "message": text}});
    let item = |text: &str| json!({"type": "response_item", "payload": {"type": "message", "role": "user", "content": [{"text": text}]}});
    let context = "<environment_context>sh</environment_context>";
    let log = lines(&[
        item(context),
        item("yes"),
        event("yes"),
        event("yes"),
        item("yes"),
        event("no"),
    ]);
    let system = format!("system: {context}");
    assert_eq!(
        Converted::of(&log).said(),
        [system.as_str(), "user: yes", "user: yes", "user: no"]
    );
}

#[test]
fn a_chatgpt_export_follows_the_shown_branch_of_each_conversation() {
    let node = |parent: &str, role: &str, text: &str, at: u32| {
        let message = json!({"author": {"role": role}, "create_time": at, "content": {"parts": [text]}});
        json!({"parent": parent, "message": message})
    };
    let mapping = json!({
        "new": node("ask", "assistant", "Second try.", 30),
        "old": node("ask", "assistant", "First try.", 20),
        "ask": node("", "user", "Name it.", 10),
    });
    let parts = [
        json!([{"id": "one", "mapping": mapping, "current_node": "old"}, 7]),
        json!([{"conversation_id": "two", "mapping": mapping}]),
    ];
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (number, part) in parts.iter().enumerate() {
        zip.start_file(
            format!("conversations-00{number}.json"),
            zip::write::SimpleFileOptions::default(),
        )
        .unwrap();
        zip.write_all(part.to_string().as_bytes()).unwrap();
    }
    let mut text: Vec<u8> = Vec::new();
    assert!(foreign::unpack_chatgpt(zip.finish().unwrap(), &mut text).unwrap());

    let read = Converted::of(&String::from_utf8(text).unwrap());
    let said = [
        "user: Name it.",
        "assistant: First try.",
        "user: Name it.",
        "assistant: Second try.",
    ];
    assert_eq!(read.said(), said);
    let sessions: Vec<&str> = read.conversations.iter().map(|one| one.session_id.as_str()).collect();
    assert_eq!(sessions, ["one", "two"]);
    assert_eq!(read.messages[0]["timestamp"], "1970-01-01T00:00:10.000Z");
    assert_eq!(read.report["skipped"][0]["place"], "[1]");
    assert_eq!(read.report["left_out"]["messages_of_other_branches"], 2);
}

#[test]
fn a_long_message_is_split_and_a_bad_time_dropped() {
    let long = "€".repeat(MESSAGE_BYTES_MAX / 2);
    let read = Converted::of(&json!([{"role": "tool", "content": long, "timestamp": "soon"}]).to_string());
    let pieces: Vec<&str> = read
        .messages
        .iter()
        .map(|one| one["content"].as_str().unwrap())
        .collect();
    assert!(pieces.len() == 2 && pieces.concat() == long);
    assert_eq!(read.report["skipped_count"], 1);
}

/// The contents of the memories, the relationships and reasons of the links, and the report.
fn memories(text: &str) -> (Vec<String>, Vec<String>, Value) {
    let mut input = Cursor::new(text);
    let detected = foreign::detect(&mut input).unwrap().unwrap();
    let mut backup: Vec<u8> = Vec::new();
    let skipped = foreign::convert_memories(&mut input, detected, &importer(), None, &mut backup).unwrap();
    let (mut contents, mut links, mut report) = (Vec::new(), Vec::new(), json!({}));
    skipped.report(&mut report);
    let sink = |record: Record| {
        match record {
            Record::Memory(record) => contents.push(record.memory.content),
            Record::Link(link) => links.push(format!("{} {}", link.relationship, link.reason)),
            _ => {}
        }
        Ok::<(), ReadError>(())
    };
    let mut reader = waggle_json::Reader::open(Cursor::new(backup)).unwrap();
    reader.records(&importer(), false, sink).unwrap();
    links.sort();
    (contents, links, report)
}

#[test]
fn observations_get_their_subject_and_relations_keep_their_words() {
    let (contents, links, _) = memories(&lines(&[
        json!({"type": "relation", "from": "Mill", "to": "Flour", "relationType": "makes"}),
        json!({"type": "relation", "from": "Mill", "to": "Flour", "relationType": "updates"}),
        json!({"type": "entity", "name": "Mill", "entityType": "plant", "observations": ["Runs at night"]}),
    ]));
    assert_eq!(contents, ["Mill (plant)", "Mill: Runs at night", "Flour"]);
    assert_eq!(
        links,
        ["relates_to ", "relates_to 'makes', 'updates' in the imported file"]
    );
}

#[test]
fn an_unreadable_memory_is_skipped_with_its_links() {
    let export = json!({
        "memories": [
            {"id": 1, "content": "Ship on Monday."},
            {"id": 2, "content": "Ship on Friday."},
            {"id": 3, "content": "Undated.", "created_at": "once"},
        ],
        "links": [
            {"source_id": 2, "target_id": 1, "relation": "supersedes"},
            {"source_id": 3, "target_id": 1, "relation": "related_to"},
        ],
    });
    let (contents, links, report) = memories(&export.to_string());
    assert_eq!(contents, ["Ship on Monday.", "Ship on Friday."]);
    assert_eq!(links, ["updates 'supersedes' in the imported file"]);
    assert_eq!(report["skipped"][0]["place"], "memories[2]");
    assert_eq!(report["skipped"][1]["place"], "links[1]");
}

#[test]
fn other_clients_logs_give_the_typed_words_once() {
    let (asked, answered) = (
        json!([{"type": "text", "text": "Use pnpm.<private>pin</private>"}]),
        json!([{"type": "text", "text": "Noted."}]),
    );
    let gemini = [
        json!({"id": "0", "type": "user", "content": "<session_context>Linux</session_context>"}),
        json!({"id": "1", "type": "user", "content": [{"text": "Use pnpm."}, {"text": "--- Content from referenced files ---"}]}),
        json!({"id": "2", "type": "gemini", "content": "Noted."}),
        json!({"id": "3", "type": "info", "content": "Update available"}),
    ];
    let chat = |id: &str, parent: &str, sender: &str, text: &str| json!({"uuid": id, "parent_message_uuid": parent, "sender": sender, "text": text});
    let claude = json!({"uuid": "s", "chat_messages": [
        chat("1", "0", "human", "Use pnpm."), chat("2", "1", "assistant", "No."), chat("3", "1", "assistant", "Noted."),
    ]});
    let header = json!({"sessionId": "s", "projectHash": "ab"});
    for (text, session, directory) in [
        (
            format!(
                "{:#}",
                json!({"sessionId": "s", "projectHash": "ab", "messages": gemini})
            ),
            "s",
            "",
        ),
        (
            lines(&[&[header], &gemini[..], &[json!({"$set": {"messages": gemini}})]].concat()),
            "s",
            "",
        ),
        (
            lines(&[
                json!({"role": "user", "message": {"content": [{"type": "text", "text": "<files>x</files><user_query>\nUse pnpm.\n</user_query>"}]}}),
                json!({"role": "assistant", "message": {"content": answered}}),
            ]),
            "",
            "",
        ),
        (
            lines(&[
                json!({"type": "session", "id": "s", "cwd": "/w/shop"}),
                json!({"type": "message", "id": "1", "message": {"role": "user", "content": asked}}),
                json!({"type": "custom_message", "id": "2", "content": "Waggle memory"}),
                json!({"type": "message", "id": "3", "message": {"role": "assistant", "content": answered}}),
            ]),
            "s",
            "/w/shop",
        ),
        (claude.to_string(), "s", ""),
        (json!([claude]).to_string(), "s", ""),
    ] {
        let converted = Converted::of(&text);
        assert_eq!(converted.said(), ["user: Use pnpm.", "assistant: Noted."], "{text}");
        let conversation = &converted.conversations[0];
        assert_eq!(
            (
                conversation.session_id.as_str(),
                conversation.directories.concat().as_str()
            ),
            (session, directory)
        );
    }
}
