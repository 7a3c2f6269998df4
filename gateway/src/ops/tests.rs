//! The registry's rules, and arguments as its operations take them.

use serde_json::{Value, json};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::KeyScopes;

use super::registry;
use crate::arguments::{Label, fingerprint, normalize, validate};

const ID: &str = "0197c1f2-7a64-7000-8000-2f1d3c5e7a90";

fn prepare(tool: &str, given: &Value) -> Result<Value, String> {
    let (fields, mut arguments) = (
        &registry::find(tool).unwrap().fields,
        given.as_object().unwrap().clone(),
    );
    normalize(fields, &mut arguments);
    let checked = validate(fields, &arguments, Millis(1_700_000_000_000));
    checked.map(Value::from).map_err(|fault| fault.text())
}

fn check(tool: &str, given: Value, expect: &str) {
    let got = prepare(tool, &given).err().unwrap_or("ok".to_owned());
    assert!(
        got.starts_with(expect),
        "{tool} {given}\n  got    {got}\n  expect {expect}"
    );
}

#[test]
fn names_are_unique_and_every_write_needs_a_write_scope() {
    assert!(registry::tools().is_sorted_by_key(|tool| tool.name));
    for entry in registry::all() {
        for name in entry.aliases.iter().chain([&entry.name]) {
            assert!(std::ptr::eq(registry::find(name).unwrap(), entry), "{name}");
            assert!(
                name.len() <= 40 && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_'),
                "{name}"
            );
        }
        let write = if entry.is_admin() || entry.name.ends_with("_person") {
            KeyScopes::ADMIN_WRITE
        } else {
            KeyScopes::GRAPH_WRITE
        };
        // Whoever can sign in can sign out.
        assert_ne!(
            entry.is_read_only() || entry.name == "end_grant",
            entry.scopes().contains(write),
            "{}",
            entry.name
        );
    }
}

#[test]
fn arguments_are_read_as_clients_send_them() {
    for (sent, meant) in [
        (
            json!({"as_of": null, "cursor": "", "max_nodes": null, "tags": "", "retrieval_mode": ""}),
            json!({}),
        ),
        (
            json!({"max_nodes": " 5", "max_depth": "1.0", "explain": "True"}),
            json!({"max_nodes": 5, "max_depth": 1, "explain": true}),
        ),
        (
            json!({"tags": "[\"a\", \"b\"]", "node_types": "['Fact']"}),
            json!({"tags": ["a", "b"], "node_types": ["fact"]}),
        ),
        (
            json!({"tags": "a, b", "retrieval_mode": "VERBATIM"}),
            json!({"tags": ["a", "b"], "retrieval_mode": "replay"}),
        ),
        (
            json!({"toolCallId": "c", "action": "sendMessage", "sessionId": "s", "chatInput": "x"}),
            json!({}),
        ),
        (json!({"wait_for_previous": true}), json!({})),
    ] {
        let [sent, meant] = [sent, meant].map(|mut arguments| {
            arguments["query"] = "q".into();
            prepare("query_graph", &arguments).unwrap()
        });
        assert_eq!(sent, meant);
    }
    let misspelt = "validation_failed: unknown field 'sessionId'; did you mean 'session_id'?";
    check("query_graph", json!({"query": "q", "sessionId": "s"}), misspelt);
    let import = prepare("import_graph_backup", &json!({"project": "", "content": ""})).unwrap();
    assert_eq!((import.get("project"), import.get("content")), (Some(&json!("")), None));
    let update = prepare("update_node", &json!({"node_id": ID, "tags": ""})).unwrap();
    assert_eq!(update.get("tags"), None, "only a list clears the tags");
}

#[test]
fn every_wrong_argument_is_named_before_anything_runs() {
    check(
        "observe_conversation",
        json!({"user_text": "x", "assistant_response": "y"}),
        "validation_failed: unknown field 'user_text'; did you mean 'user_message'? Allowed: user_message, \
         assistant_response, project, agent_id, session_id, observed_at",
    );
    check(
        "query_graph",
        json!({"query": "x", "zzzzzzzzzzzz": 1}),
        "validation_failed: unknown field 'zzzzzzzzzzzz'; Allowed:",
    );
    check("query_graph", json!({}), "validation_failed: field 'query' is missing");
    check(
        "query_graph",
        json!({"query": 5}),
        "validation_failed: field 'query' must be a string, not a number",
    );
    check(
        "query_graph",
        json!({"query": null}),
        "validation_failed: field 'query' must be a string, not null",
    );
    check(
        "query_graph",
        json!({"query": "x", "max_nodes": 0}),
        "validation_failed: field 'max_nodes' is 0; the limit is 1 to 200",
    );
    check(
        "query_graph",
        json!({"query": "x", "max_nodes": 201}),
        "validation_failed: field 'max_nodes' is 201;",
    );
    check(
        "query_graph",
        json!({"query": "x", "max_nodes": "five"}),
        "validation_failed: field 'max_nodes' must be an integer",
    );
    check(
        "query_graph",
        json!({"query": "x", "max_nodes": 5.5}),
        "validation_failed: field 'max_nodes' must be an integer",
    );
    check("query_graph", json!({"query": "x", "max_nodes": 5.0}), "ok");
    check(
        "query_graph",
        json!({"query": "x", "token_budget": 199}),
        "validation_failed: field 'token_budget' is 199;",
    );
    check("query_graph", json!({"query": "x", "retrieval_mode": "hybrid"}), "ok");
    check(
        "query_graph",
        json!({"query": "x", "retrieval_mode": "fuzion"}),
        "validation_failed: field 'retrieval_mode' is 'fuzion'; did you mean 'fusion'?",
    );
    check(
        "query_graph",
        json!({"query": "x", "node_types": ["fact", "fct"]}),
        "validation_failed: field 'node_types' is 'fct'",
    );
    check(
        "query_graph",
        json!({"query": "x", "tags": "[a"}),
        "validation_failed: field 'tags' must be an array",
    );
    check(
        "query_graph",
        json!({"query": "x", "tags": [1]}),
        "validation_failed: field 'tags' must be a string",
    );
    check(
        "query_graph",
        json!({"query": "x", "tags": vec!["t"; 33]}),
        "validation_failed: field 'tags' has 33 entries; the limit is 32",
    );
    check(
        "query_graph",
        json!({"query": "x", "as_of": "garbage"}),
        "validation_failed: field 'as_of' is 'garbage', which is not a time; write it as 2026-07-28T09:30:00Z",
    );
    check(
        "query_graph",
        json!({"query": "x".repeat(8193)}),
        "payload_too_large: field 'query' has 8193 bytes; the limit is 8192",
    );
    check(
        "query_graph",
        json!({"query": "a\u{0}b"}),
        "validation_failed: field 'query' has a NUL",
    );
    check(
        "query_graph",
        json!({"query": "x", "explain": "yes"}),
        "validation_failed: field 'explain' must be true or false",
    );
    check(
        "store_node",
        json!({"label": "l", "content": "c", "node_type": "thing"}),
        "validation_failed: field 'node_type' is 'thing'",
    );
    check(
        "store_node",
        json!({"label": "l", "content": "c".repeat(65_537), "node_type": "fact"}),
        "payload_too_large: field 'content' has 65537 bytes; the limit is 65536; store one statement",
    );
    check(
        "store_node",
        json!({"label": "l".repeat(801), "content": "c", "node_type": "fact"}),
        "payload_too_large: field 'label'",
    );
    check(
        "store_node",
        json!({"label": "l", "content": "c", "node_type": "fact", "project": "p".repeat(257)}),
        "payload_too_large: field 'project'",
    );
    check(
        "store_edge",
        json!({"source_id": "x", "target_id": ID, "relationship": "updates"}),
        "validation_failed: field 'source_id' is 'x', not an id",
    );
    check(
        "store_edge",
        json!({"source_id": ID, "target_id": ID, "relationship": "updates", "weight": 1.5}),
        "validation_failed: field 'weight' is 1.5; the limit is 0 to 1",
    );
    check(
        "delete_node",
        json!({"node_id": ID.replace('-', "")}),
        "validation_failed: field 'node_id'",
    );
    check("delete_node", json!({"node_id": ID}), "ok");
    check(
        "prime_context",
        json!({"depth": 3, "max_subqueries": 2, "mode": "fast"}),
        "ok",
    );
    check("memory_capabilities", json!({}), "ok");
}

#[test]
fn labels_lose_control_characters() {
    assert_eq!(Label::from(" a\nb\u{7}c\td ".to_owned()).0, "a bc d");
}

#[test]
fn fingerprints_ignore_order_and_cursor() {
    let query = registry::find("query_graph").expect("a tool");
    let print = |value: Value| fingerprint(query.name, &query.fields, value.as_object().expect("object"));
    assert_eq!(
        print(json!({"a": 1, "b": "x"})),
        print(json!({"b": "x", "a": 1, "cursor": "c"}))
    );
    assert_ne!(print(json!({"a": 1})), print(json!({"a": 2})));
    assert_eq!(
        print(json!({"query": "q"})),
        print(json!({"query": "q", "max_nodes": 20, "project": "", "tags": [], "strict_scope": false})),
        "a default that is spelled out changes nothing"
    );
    assert_ne!(
        print(json!({"query": "q"})),
        print(json!({"query": "q", "max_nodes": 21}))
    );
}

#[test]
fn what_programs_may_say_agents_may_not() {
    let memory = |metadata: Value| json!({"label": "a", "content": "b", "node_type": "fact", "metadata": metadata});
    let check_metadata = |metadata: Value, expect: &str| check("store_node", memory(metadata), expect);
    check_metadata(json!({"ticket": 7, "a": {"b": {"c": {}}}}), "ok");
    check_metadata(json!({}), "ok");
    check_metadata(
        json!("text"),
        "validation_failed: field 'metadata' must be an object, not a string",
    );
    check_metadata(
        json!({"a": {"b": {"c": {"d": {}}}}}),
        "validation_failed: field 'metadata': metadata is nested deeper than 4",
    );
    check_metadata(
        json!({"a": "x".repeat(16_384)}),
        "payload_too_large: field 'metadata' has 16392 bytes; the limit is 16384;",
    );
    check_metadata(
        json!({"a": "b\u{0}"}),
        "validation_failed: field 'metadata' has a NUL character",
    );
    check(
        "update_edge",
        json!({"edge_id": ID, "weight": 1.5}),
        "validation_failed: field 'weight' is 1.5; the limit is 0 to 1",
    );
    check(
        "update_edge",
        json!({"edge_id": ID, "weight": 1, "relationship": "updates"}),
        "validation_failed: unknown field 'relationship'; Allowed: edge_id, weight, expected_version",
    );
}
