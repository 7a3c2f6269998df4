//! No file makes a reader panic. `WAGGLE_SEED` chooses other changes; `make fuzz` searches for longer.

use serde_json::{Value, json};
use waggle_domain::base::time::Millis;
use waggle_formats::backup;

use crate::containers;
use crate::generate::Draw;
use crate::readers::read_all;

const TEXT: &str = "We decided to use Kafka 2 years ago.";
const NOTE: &str = "---\ntitle: Broker\ntype: decision\ncreated: 2024-03-01\nvalid_to: 2030-01-01\nconfidence: 0.5\ntags: [a, b]\n---\n\
    # Broker\n\nWe chose Kafka 2 years ago.\n\n## Relations\n\n- depends_on [[Zookeeper]]\n";

fn odd_values() -> Vec<Value> {
    let texts = [
        "",
        "é",
        "65,000 years ago",
        "9999-12-31T23:59:59-23:00",
        "-009999-01-01",
        "2024-02-30",
        "[[",
        "\0",
    ];
    let others = json!([
        null,
        true,
        [],
        {},
        [[]],
        -1,
        1e308,
        -1e308,
        0.5,
        u64::MAX,
        i64::MIN,
        253_402_300_800_u64
    ]);
    texts
        .into_iter()
        .map(Value::from)
        .chain(others.as_array().unwrap().clone())
        .collect()
}

fn json_files() -> Vec<Value> {
    let at = "2024-03-01T09:00:00Z";
    let message = json!({"id": "m", "author": {"role": "user"}, "create_time": 1.7e9,
        "content": {"content_type": "text", "parts": [TEXT]}});
    let (a, b) = (
        "0190c0de-0000-7000-8000-00000000000a",
        "0190c0de-0000-7000-8000-00000000000b",
    );
    vec![
        json!([{"id": "c", "title": "t", "create_time": 1.7e9, "current_node": "m",
            "mapping": {"m": {"id": "m", "parent": null, "children": [], "message": message}}}]),
        json!({"type": "user", "uuid": "u", "sessionId": "s", "timestamp": at, "message": {"role": "user", "content": TEXT}}),
        json!({"timestamp": at, "type": "response_item",
            "payload": {"type": "message", "role": "user", "content": [{"type": "input_text", "text": TEXT}]}}),
        json!([{"role": "user", "content": [{"type": "text", "text": TEXT}]}]),
        json!({"type": "entity", "name": "Kafka", "entityType": "tool", "observations": [TEXT]}),
        json!({"results": [{"id": a, "memory": TEXT, "hash": "h", "user_id": "u", "created_at": at, "metadata": {"k": 1}}]}),
        json!({"schema_version": 7, "tenant_id": "t", "exported_at": at,
            "nodes": [containers::node(a, TEXT), containers::node(b, "b")], "edges": [containers::edge(a, b, "updates")]}),
    ]
}

/// Pointers to a value and to everything in it.
fn places(value: &Value, path: &str) -> Vec<String> {
    let children: Vec<(String, &Value)> = match value {
        Value::Array(items) => items
            .iter()
            .enumerate()
            .map(|(at, item)| (at.to_string(), item))
            .collect(),
        Value::Object(fields) => fields.iter().map(|(name, item)| (name.clone(), item)).collect(),
        _ => Vec::new(),
    };
    let inner = children
        .into_iter()
        .flat_map(|(name, item)| places(item, &format!("{path}/{name}")));
    inner.chain([path.to_owned()]).collect()
}

#[test]
fn any_field_may_have_any_value() {
    for file in json_files() {
        assert!(read_all(file.to_string().as_bytes()) > 0, "{file}");
        for place in places(&file, "") {
            for odd in odd_values() {
                let mut changed = file.clone();
                *changed.pointer_mut(&place).unwrap() = odd;
                read_all(changed.to_string().as_bytes());
            }
        }
    }
}

#[test]
fn any_bytes_may_be_changed_or_cut() {
    let mut draw = Draw::new(std::env::var("WAGGLE_SEED").map_or(1, |seed| seed.parse().unwrap()));
    let header = backup::Header {
        erased_texts: Vec::new(),
        tenant_id: "acme".to_owned(),
        exported_at: Millis(0),
        read_at: String::new(),
        scope: draw.scope(),
        embedding_model_id: String::new(),
        rules_version: 1,
    };
    let mut exported = Vec::new();
    let mut writer = backup::Writer::new(&mut exported, &header).unwrap();
    draw.graph().iter().for_each(|record| writer.record(record).unwrap());
    writer.finish().unwrap();
    let mut files = vec![
        exported,
        NOTE.into(),
        containers::write(&containers::sample(), containers::info()).0,
        containers::zip(&[("note.md", NOTE.as_bytes())]),
    ];
    files.extend(json_files().iter().map(|file| file.to_string().into_bytes()));
    let odd: Vec<String> = odd_values()
        .iter()
        .map(|value| value.to_string().replace('"', ""))
        .collect();
    for file in files {
        assert!(read_all(&file) > 0, "{}", String::from_utf8_lossy(&file));
        for _ in 0..200 {
            let start = draw.below(file.len());
            let length = draw.pick(&[0, 1, 4, 12, file.len()]);
            let insert = if draw.flag() {
                draw.pick(&odd).into_bytes()
            } else {
                vec![draw.number() as u8]
            };
            let mut changed = file.clone();
            changed.splice(start..file.len().min(start + length), insert);
            read_all(&changed);
        }
    }
}
