//! Races for one memory: two clients replace it, and a third edits it, each through its own gateway and all at once.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::client::Client;
use super::texts;
use crate::checker::Verdict;

/// Apart from the other clients' memories, whose judges expect every one to stay current.
pub(super) const PROJECT: &str = "rivals";
/// Beyond the numbers of the other clients' memories.
const FIRST_NUMBER: u64 = 1 << 30;

/// What the clients of one race were told.
#[derive(Clone, Debug, Default)]
pub(super) struct Race {
    tag: String,
    old: String,
    /// The IDs of the replacements that were acknowledged.
    winners: Vec<String>,
    /// The text of the edit, if that was acknowledged.
    edit: Option<String>,
}

async fn acknowledged(client: &Client, tool: &str, arguments: Value) -> Option<String> {
    let result = client.call(tool, &arguments, None).await.ok()?;
    let id = result["structuredContent"]["id"].as_str()?;
    (result["isError"] != true).then(|| id.to_owned())
}

/// `None` if the memory to race for was not stored in time.
pub(super) async fn run(clients: &[Client; 3], round: u64) -> Option<Race> {
    let tag = format!("race-{round}");
    let note = |offset: u64, supersedes: &[&str]| {
        let (label, content) = texts::fact(FIRST_NUMBER + 4 * round + offset, 0);
        json!({"label": label, "content": content, "node_type": "fact", "project": PROJECT, "tags": [tag], "supersedes": supersedes})
    };
    let old = acknowledged(&clients[0], "store_node", note(0, &[])).await?;
    let text = note(3, &[])["content"].take();
    let (one, other, edited) = tokio::join!(
        acknowledged(&clients[0], "store_node", note(1, &[&old])),
        acknowledged(&clients[1], "store_node", note(2, &[&old])),
        acknowledged(&clients[2], "update_node", json!({"node_id": old, "content": text})),
    );
    Some(Race {
        winners: one.into_iter().chain(other).collect(),
        edit: edited.and(text.as_str().map(str::to_owned)),
        tag,
        old,
    })
}

/// Judges the races by the memories of an export.
pub(super) fn check(races: &[Race], nodes: &[Value]) -> Verdict {
    if races.is_empty() {
        return Verdict::unknown("no race took place");
    }
    let mut by_tag: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for node in nodes {
        for tag in node["tags"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            by_tag.entry(tag).or_default().push(node);
        }
    }
    let mut violations = Vec::new();
    for Race {
        tag,
        old,
        winners,
        edit,
    } in races
    {
        let all = by_tag.remove(tag.as_str()).unwrap_or_default();
        let current = Vec::from_iter(
            all.iter()
                .filter(|node| node["valid_to"].is_null())
                .map(|node| &node["id"]),
        );
        if current.len() != 1 || winners.iter().any(|winner| current[0] != winner) {
            violations.push(format!(
                "{tag}: {current:?} are current, and {winners:?} were acknowledged"
            ));
        }
        let Some(text) = edit else { continue };
        let held_while_current = |state: &Value| state["content"] == *text && state["superseded_by"].is_null();
        let has_edit = |node: &&Value| {
            let mut versions = node["versions"].as_array().into_iter().flatten();
            node["id"] == *old && (held_while_current(node) || versions.any(held_while_current))
        };
        if !all.iter().any(has_edit) {
            violations.push(format!("{tag}: the acknowledged edit of {old} was never current"));
        }
    }
    Verdict::of(violations)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_successors_and_a_late_edit_are_violations() {
        let race = Race {
            tag: "race-1".to_owned(),
            old: "a".to_owned(),
            winners: vec!["b".to_owned()],
            edit: Some("edited".to_owned()),
        };
        let old = |before: &str| {
            json!({"id": "a", "tags": ["race-1"], "content": "edited", "valid_to": "2027", "superseded_by": "b",
                   "versions": [{"content": before}]})
        };
        let [winner, rival] = ["b", "c"].map(|id| json!({"id": id, "tags": ["race-1"]}));
        let verdict = |nodes: &[Value]| check(std::slice::from_ref(&race), nodes).word();
        assert_eq!(verdict(&[old("edited"), winner.clone()]), "pass");
        assert_eq!(verdict(&[old("edited"), winner.clone(), rival.clone()]), "fail");
        assert_eq!(verdict(&[old("edited"), rival]), "fail");
        assert_eq!(verdict(&[old("first"), winner]), "fail");
    }
}
