//! The line that shows a person what their agent has read, and what the team has learned from them.

use std::collections::VecDeque;
use std::fs;

use waggle_config::identity::{self, Access};
use waggle_formats::redaction::redact;

use super::context::RULES;
use super::spool::Spool;
use super::warn;
use crate::responses::AgentContext;

/// Further new rules are only counted.
const QUOTED_MAX: usize = 3;
const QUOTED_CHARS_MAX: usize = 80;
/// The IDs of a person's own rules that are remembered as shown.
const SEEN_MAX: usize = 2_000;

/// Also notes the person's own rules as shown.
pub(super) fn of(spool: &Spool, page: &AgentContext) -> String {
    let file = spool.session_file("rules that were shown");
    let saved = fs::read(&file).unwrap_or_default();
    let mut seen: VecDeque<String> = serde_json::from_slice(&saved).unwrap_or_default();
    let line = line(page, &mut seen);
    // The file is written also when nothing is new, or it would be pruned.
    if !seen.is_empty() {
        let bytes = serde_json::to_vec(&seen).unwrap_or_default();
        identity::write(&file, &bytes, Access::Owner).unwrap_or_else(|error| warn(&error.into()));
    }
    line
}

/// For a page that the gateway has not just sent.
pub(super) fn of_copy(page: &AgentContext, age: &str) -> String {
    format!("Waggle: {}, from a copy that is {age} old.", count(page))
}

fn count(page: &AgentContext) -> String {
    match page.lines.iter().filter(|line| line.section == RULES).count() {
        0 => "no rules yet".to_owned(),
        1 => "1 rule".to_owned(),
        count => format!("{count} rules"),
    }
}

fn line(page: &AgentContext, seen: &mut VecDeque<String>) -> String {
    let mut new = Vec::new();
    for rule in page.lines.iter().filter(|line| line.section == RULES && line.from_you) {
        if !seen.contains(&rule.node_id) {
            new.push(quoted(&rule.content));
            seen.push_back(rule.node_id.clone());
        }
    }
    seen.drain(..seen.len().saturating_sub(SEEN_MAX));
    let mut line = format!("Waggle: {}.", count(page));
    if !new.is_empty() {
        line += &format!(" New from you: {}", new[..new.len().min(QUOTED_MAX)].join(", "));
    }
    if new.len() > QUOTED_MAX {
        line += &format!(" and {} more", new.len() - QUOTED_MAX);
    }
    line
}

fn quoted(rule: &str) -> String {
    let plain = redact(rule).text.replace(char::is_control, " ");
    let words = Vec::from_iter(plain.split_whitespace()).join(" ");
    match words.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => format!("\"{}…\"", &words[..end]),
        None => format!("\"{words}\""),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::output::decode;

    #[test]
    fn a_persons_own_rules_are_named_once_on_one_line() {
        let own =
            |id: &str, content: &str| json!({"section": "Rules", "node_id": id, "content": content, "from_you": true});
        let page = json!({"lines": [
            own("a", "Use uv,\n\u{1b}[2Jnot pip."), own("b", &"ö".repeat(90)), own("c", "C"), own("d", "D"),
            {"section": "Rules", "node_id": "e", "content": "A colleague's"},
            {"section": "Decisions", "node_id": "f", "content": "No rule", "from_you": true},
        ]});
        let page = decode(&page).unwrap();
        let mut seen = VecDeque::new();
        let long = "ö".repeat(80);
        assert_eq!(
            line(&page, &mut seen),
            format!("Waggle: 5 rules. New from you: \"Use uv, [2Jnot pip.\", \"{long}…\", \"C\" and 1 more")
        );
        assert_eq!(line(&page, &mut seen), "Waggle: 5 rules.");
        assert_eq!(line(&AgentContext::default(), &mut seen), "Waggle: no rules yet.");
    }
}
