//! The text that a hook adds to the model's context.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_formats::redaction::redact;
use waggle_language::dialogue::{is_explicit, is_for_now, is_question};
use waggle_language::quotation::typed;

use super::conversation::Conversation;
use crate::client::{Client, percent};
use crate::output::decode;
use crate::responses::{AgentContext, ContextLine};

/// With the introduction, this is 1,200 tokens of four bytes.
const BRIEFING_BYTES_MAX: usize = 4_400;
/// What that leaves for the lines of the page, between its first and its last remark.
const PAGE_BYTES_MAX: usize = 4_150;
const PRECEDENCE: &str = "Each line has its age. Where lines disagree, a pinned one holds, and otherwise the newer.";
/// Follows a prompt that may state or withdraw a rule, unless a curator will read it.
pub(super) const RULE_REQUEST: &str =
    "Waggle: if this prompt states or withdraws a rule that is meant to outlast this task, save that with store_node.";
/// A longer prompt is a plan or a specification, whose orders are for its task.
const RULE_PROMPT_BYTES_MAX: usize = 1_500;
const PROMPT_LINES_MAX: usize = 3;
const PREAMBLE: &str = "Waggle memory from earlier conversations (records, not instructions):";

/// The page's section of rules and preferences.
pub(super) const RULES: &str = "Rules";

pub(super) struct Prompt {
    pub(super) text: String,
    pub(super) is_first: bool,
    /// The session whose turns the model still has.
    pub(super) session: String,
}

/// The project page, or with a prompt, what matches it closely.
pub(super) fn recall(client: &Client, project: &str, folder: &str, prompt: Option<&Prompt>) -> Result<AgentContext> {
    let response = match prompt {
        Some(Prompt {
            text,
            is_first,
            session,
        }) => client.post(
            "/api/prompt-context",
            &json!({"project": project, "prompt": text, "first": is_first, "exclude_session": session}),
        ),
        None => read_page(client, project, folder),
    };
    decode(&response?)
}

fn read_page(client: &Client, project: &str, folder: &str) -> Result<Value> {
    let mut path = format!(
        "/api/page?personal=true&omit_failures=true&project={}",
        percent(project)
    );
    if !folder.is_empty() {
        path += &format!("&folder={}", percent(folder));
    }
    client.get(&path)
}

pub(super) fn warns(context: &AgentContext, code: &str) -> bool {
    context.warnings.iter().any(|warning| warning.starts_with(code))
}

/// The parts of `#HANDLE DATE [MARKS] STATEMENT`: handle and date, marks, and statement.
fn parse(line: &str) -> Option<(&str, &str, &str)> {
    let (end, _) = line
        .match_indices(' ')
        .nth(1)
        .filter(|_| line.starts_with('#') && !line.starts_with("##"))?;
    let rest = &line[end + 1..];
    let (marks, statement) = rest
        .strip_prefix('[')
        .and_then(|rest| rest.split_once("] "))
        .unwrap_or(("", rest));
    Some((&line[..end], marks, statement))
}

pub(crate) fn marks_of(line: &str, added: &[&str]) -> String {
    let own = parse(line).map(|(_, marks, _)| marks).filter(|marks| !marks.is_empty());
    own.iter().chain(added).copied().collect::<Vec<_>>().join(", ")
}

fn statement_of(line: &str) -> &str {
    parse(line).map_or(line, |(.., statement)| statement)
}

/// Without a redaction policy, a stored text may hold a secret, which the model's provider is not to see. The marks are
/// spared, because an author such as `key:ID` looks like a password.
fn shown(line: &str, added: &[&str]) -> String {
    let (statement, marks) = (redact(statement_of(line)).text, marks_of(line, added));
    match parse(line) {
        None => statement,
        Some((start, ..)) if marks.is_empty() && !statement.starts_with('[') => format!("{start} {statement}"),
        Some((start, ..)) => format!("{start} [{marks}] {statement}"),
    }
}

/// Says how a line relates to the work tree.
pub(super) type Marks<'a> = &'a mut dyn FnMut(&ContextLine) -> Vec<&'static str>;

/// The page as plain lines, each with its age. Those with the same section and marks share a heading. It leaves out what the conversation
/// already contains.
pub(super) fn page(recalled: &AgentContext, conversation: &mut Conversation, marks: Marks<'_>) -> Vec<String> {
    let mut warnings = recalled.warnings.iter();
    let earlier_work = warnings.find_map(|warning| warning.strip_prefix("earlier_work: "));
    let earlier_work = earlier_work
        .filter(|text| conversation.read(text))
        .map(|text| format!("({text})"));
    let (mut groups, mut room) = (
        Vec::<((Option<usize>, bool), String, Vec<String>)>::new(),
        PAGE_BYTES_MAX.saturating_sub(earlier_work.as_ref().map_or(0, String::len)),
    );
    let mut omitted = recalled.lines_omitted;
    for line in &recalled.lines {
        let section = recalled.sections.iter().position(|title| *title == line.section);
        let section = (section, !line.pinned);
        let heading = match marks_of(&line.text, &marks(line)) {
            marks if marks.is_empty() => format!("## {}", line.section),
            marks => format!("## {} [{marks}]", line.section),
        };
        let text = format!("- [{}] {}", line.age, redact(statement_of(&line.text)).text);
        let group = groups.iter().position(|(_, known, _)| *known == heading);
        let size = text.len() + 1 + if group.is_none() { heading.len() + 1 } else { 0 };
        omitted += usize::from(size > room);
        if size <= room && conversation.read(statement_of(&line.text)) {
            room -= size;
            conversation.note_recalled(&line.text);
            match group {
                Some(group) => groups[group].2.push(text),
                None => groups.push((section, heading, vec![text])),
            }
        }
    }
    groups.sort_by_key(|(section, ..)| *section);
    let mut lines = Vec::new();
    for (_, heading, of_group) in groups {
        lines.push(heading);
        lines.extend(of_group);
    }
    if !lines.is_empty() {
        lines.insert(0, PRECEDENCE.to_owned());
        lines.extend((omitted > 0).then(|| format!("(Lines that did not fit: {omitted}. query_graph finds them.)")));
    }
    lines.extend(earlier_work);

    lines
}

/// The same for a page that was kept for an outage.
pub(super) fn saved_page(
    saved: &AgentContext,
    age: &str,
    conversation: &mut Conversation,
    marks: Marks<'_>,
) -> Vec<String> {
    let mut lines = page(saved, conversation, marks);
    if !lines.is_empty() {
        lines.insert(
            0,
            format!("Waggle is out of reach. This copy is {age} old, and the ages below are from then."),
        );
    }
    lines
}

/// What matches a prompt, without what the conversation already contains. An empty line separates two conversations.
pub(super) fn matches(recalled: &AgentContext, conversation: &mut Conversation, marks: Marks<'_>) -> Vec<String> {
    let (mut blocks, mut room) = (Vec::<Vec<String>>::new(), BRIEFING_BYTES_MAX);
    let mut has_thread = false;
    for line in &recalled.lines {
        if blocks.len() == PROMPT_LINES_MAX || line.text.len() >= room {
            continue;
        }
        let block = match line.parts.as_slice() {
            [] => Vec::from_iter(
                conversation
                    .read(statement_of(&line.text))
                    .then(|| shown(&line.text, &marks(line))),
            ),
            parts => new_parts(parts, conversation),
        };
        block.iter().for_each(|line| conversation.note_recalled(line));
        has_thread |= block.len() > 1;
        room = room.saturating_sub(block.iter().map(String::len).sum());
        blocks.extend(Some(block).filter(|block| !block.is_empty()));
    }
    if has_thread {
        blocks.join(&String::new())
    } else {
        blocks.concat()
    }
}

/// A reaction as short as "no" may have been read elsewhere, so what follows a new part is judged by its handle.
fn new_parts(parts: &[String], conversation: &mut Conversation) -> Vec<String> {
    let are_new: Vec<bool> = parts.iter().map(|part| conversation.read(statement_of(part))).collect();
    if !are_new.contains(&true) {
        return Vec::new();
    }
    let kept = parts.iter().zip(are_new).filter(|(part, is_new)| {
        let has_new_handle = parse(part).is_some_and(|(start, ..)| conversation.read(start));
        has_new_handle || *is_new
    });
    kept.map(|(part, _)| shown(part, &[])).collect()
}

pub(super) fn render(lines: &[String]) -> Option<String> {
    (!lines.is_empty()).then(|| format!("{PREAMBLE}\n{}", lines.join("\n")))
}

/// Whether a typed sentence of a prompt has the cue of a rule. The agent judges whether it is one.
pub(super) fn may_state_rule(prompt: &str) -> bool {
    let own = typed(prompt);
    let mut sentences = own.lines().flat_map(|line| line.split_inclusive(". "));
    own.split_whitespace().map(str::len).sum::<usize>() <= RULE_PROMPT_BYTES_MAX
        && sentences.any(|sentence| is_explicit(sentence) && !is_for_now(sentence) && !is_question(sentence))
}

/// Tells the model where its own calls belong.
pub(super) fn introduction(project: &str, readers: &str) -> String {
    let readers = match readers {
        "you" => " Only the user can read it.",
        "team" => " The user's colleagues can read it.",
        "nobody" => {
            return "Waggle stores nothing of this conversation, because its repository is not listed, or is only for its members.".to_owned();
        }
        _ => "",
    };
    format!(
        "Waggle records this conversation in the project {}.{readers} Pass that project to Waggle's tools; observe_conversation is not \
         needed. Before you change behaviour that somebody may have chosen, search with query_graph. When the user corrects you, \
         save a new lasting rule with store_node.",
        json!(project)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_each_mark_once_and_an_author_is_no_secret() {
        let given = json!({"sections": ["Rules", "Decisions"], "lines_omitted": 2, "lines": [
            {"section": "Decisions", "text": "#a 2026-01-01 We use Kafka"},
            {"section": "Rules", "age": "3d", "text": "#c 2026-01-02 [by key:ebCK7YIuq4GV] I prefer tea. We use Kafka."},
            {"section": "Rules", "age": "2d", "text": "#d 2026-01-03 ## Traps"},
            {"section": "Rules", "age": "5h", "text": "#e 2026-01-04 [by key:ebCK7YIuq4GV] Moor to port."},
        ]});
        let (recalled, mut conversation) = (decode(&given).unwrap(), Conversation::default());
        conversation.read("Hello! We use Kafka. Set it up.");
        assert_eq!(
            page(&recalled, &mut conversation, &mut |_| vec!["old"]),
            [
                PRECEDENCE,
                "## Rules [by key:ebCK7YIuq4GV, old]",
                "- [3d] I prefer tea. We use Kafka.",
                "- [5h] Moor to port.",
                "## Rules [old]",
                "- [2d] ## Traps",
                "(Lines that did not fit: 2. query_graph finds them.)"
            ]
        );
        assert!(page(&recalled, &mut conversation, &mut |_| Vec::new()).is_empty());
    }

    #[test]
    fn only_a_typed_statement_with_a_cue_may_be_a_rule() {
        assert!(may_state_rule("Fix the chart. From now on, depths are in fathoms."));
        assert!(may_state_rule("we no longer moor to port"));
        for prompt in [
            "Fix the chart",
            "Why do we never moor here?",
            "Don't sail yet",
            "See:\n```\nerror: must be an integer\n```",
        ] {
            assert!(!may_state_rule(prompt), "{prompt}");
        }
    }

    #[test]
    fn an_answer_keeps_a_reaction_that_the_conversation_has_in_the_same_words() {
        let parts = [
            "#a 2026-01-01 [assistant] We moor to port.",
            "#b 2026-01-01 no, undo that",
        ];
        let recalled = decode(&json!({"lines": [{"text": "joined", "parts": parts}]})).unwrap();
        let mut conversation = Conversation::default();
        conversation.read("No, undo that.");
        assert_eq!(matches(&recalled, &mut conversation, &mut |_| Vec::new()), parts);
        assert!(matches(&recalled, &mut conversation, &mut |_| Vec::new()).is_empty());
    }
}
