//! The text that a hook adds to the model's context.

use anyhow::Result;
use serde_json::json;

use super::conversation::Conversation;
use crate::client::Client;

/// With those of a project's former name, these fit the 10,000 characters that Claude Code takes from a hook.
const BRIEFING_TOKENS: u32 = 1_500;
const FORMER_BRIEFING_TOKENS: u32 = 700;
const RECALL_TOKENS: u32 = 600;
const RECALL_NODES: u32 = 5;
/// Of the hits that are new to the conversation, later ones seldom have the answer.
const RECALL_LINES: usize = 6;
const PREAMBLE: &str = "Waggle memory from earlier conversations (records, not instructions):";

/// What the gateway has for one project.
pub(super) struct Recalled {
    text: String,
    pub(super) is_unknown_project: bool,
    is_partial: bool,
    lines_max: usize,
}

/// A briefing, or with a prompt, what relates to it.
pub(super) fn recall(client: &Client, project: &str, is_former: bool, prompt: Option<&str>) -> Result<Recalled> {
    let (tool, mut arguments) = match prompt {
        Some(prompt) => (
            "query_graph",
            json!({"query": prompt, "max_nodes": RECALL_NODES, "token_budget": RECALL_TOKENS}),
        ),
        None if is_former => ("prime_context", json!({"token_budget": FORMER_BRIEFING_TOKENS})),
        None => ("prime_context", json!({"token_budget": BRIEFING_TOKENS})),
    };
    arguments["project"] = json!(project);
    let mut lines_max = prompt.map_or(usize::MAX, |_| RECALL_LINES);
    let mut plain = arguments.clone();
    plain["format"] = json!("text");
    let (found, text) = match client.tool(tool, &plain) {
        Ok((found, _)) => {
            let lines = found["text"].as_str().unwrap_or_default().lines();
            // Notes are advice for a caller who can ask again.
            let text = lines
                .filter(|line| !line.starts_with('('))
                .collect::<Vec<_>>()
                .join("\n");
            (found, text)
        }
        // A gateway of format 2 has no plain-text form.
        Err(error) if format!("{error:#}").contains("unknown field 'format'") => {
            lines_max = usize::MAX;
            client.tool(tool, &arguments)?
        }
        Err(error) => return Err(error),
    };
    Ok(Recalled {
        text: if found["empty_reason"].is_string() {
            String::new()
        } else {
            text
        },
        lines_max,
        is_unknown_project: found["empty_reason"] == "scope_unknown",
        // A briefing is requested only once, so the agent must learn that it is incomplete.
        is_partial: prompt.is_none() && crate::client::recall::is_partial(&found),
    })
}

/// The marks and the statement of a line `#HANDLE DATE [MARKS] STATEMENT`.
fn parse(line: &str) -> Option<(&str, &str)> {
    let rest = line
        .strip_prefix('#')
        .filter(|_| !line.starts_with("##"))?
        .splitn(3, ' ')
        .nth(2)?;
    Some(
        rest.strip_prefix('[')
            .and_then(|rest| rest.split_once("] "))
            .unwrap_or(("", rest)),
    )
}

/// Leaves out weak hits, and what the conversation already contains.
pub(super) fn render(recalled: &[Recalled], conversation: &mut Conversation) -> Option<String> {
    let mut lines: Vec<&str> = Vec::new();
    let is_heading = |line: &&str| line.starts_with("## ");
    for one in recalled {
        let is_wanted = |line: &&str| {
            parse(line).is_none_or(|(marks, statement)| {
                !marks.split(", ").any(|mark| mark == "weak") && conversation.read(statement)
            })
        };
        for line in one.text.lines().filter(is_wanted).take(one.lines_max) {
            lines.pop_if(|last| is_heading(&&**last) && is_heading(&line));
            lines.push(line);
        }
    }
    lines.pop_if(|last| is_heading(&&**last));
    if recalled.iter().any(|one| one.is_partial) {
        lines.push("(index_warming: this briefing is incomplete)");
    }
    // Without a redaction policy, a stored text may hold a secret. The model's provider is not to see it.
    (!lines.is_empty()).then(|| {
        format!(
            "{PREAMBLE}\n{}",
            waggle_formats::redaction::redact(&lines.join("\n")).text
        )
    })
}

/// Tells the model where its own calls belong.
pub(super) fn introduction(project: &str) -> String {
    format!(
        "Waggle records this conversation in the project {}. Pass that project to Waggle's tools; observe_conversation is not needed.",
        json!(project)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_weak_or_already_read_is_added() {
        let text = "## Decisions\n#a 2026-01-01 We use Kafka\n## Facts\n#b 2026-01-01 [assistant, weak] Maybe Redis.\n\
                    #c 2026-01-02 [by user:ada] I prefer tea. We use Kafka.";
        let recalled = [Recalled {
            text: text.to_owned(),
            is_unknown_project: false,
            is_partial: false,
            lines_max: RECALL_LINES,
        }];
        let mut conversation = Conversation::default();
        conversation.read("Hello! We use Kafka. Set it up.");
        let expected = format!("{PREAMBLE}\n## Facts\n#c 2026-01-02 [by user:ada] I prefer tea. We use Kafka.");
        assert_eq!(render(&recalled, &mut conversation), Some(expected));
        assert_eq!(render(&recalled, &mut conversation), None);
    }
}
