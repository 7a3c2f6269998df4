//! Tells what a user typed from what a coding client added to the prompt.

use std::ops::Range;

/// Elements that clients put into a prompt: attachments, editor state, command output and the context of hooks.
const ADDED_ELEMENTS: &[&str] = &[
    "environment_details",
    "attached_files",
    "additional_data",
    "attachments",
    "stdin",
    "user-prompt-submit-hook",
    "system_instruction",
    "system-instruction",
    "session_context",
    "hook_context",
    "system-reminder",
    "ide_opened_file",
    "ide_selection",
    "ide_diagnostics",
    "command-name",
    "command-args",
    "command-message",
    "local-command-stdout",
    "local-command-stderr",
    "local-command-caveat",
    "bash-stdout",
    "bash-stderr",
    "environment_context",
    "user_instructions",
];
/// How the prompts begin that are a client's or another agent's as a whole.
const NOT_TYPED: &[&str] = &[
    "<user_shell_command>",
    "<user_action>",
    "<hook_prompt",
    "<codex_",
    "<recommended_plugins>",
    "<agent_message_board_notification>",
    "<state_snapshot>",
    "# AGENTS.md instructions",
    "Warning: apply_patch was requested",
    "Warning: The maximum number of unified exec",
    "This session is being continued from a previous conversation",
    "Stop hook feedback:",
    "Here is the user's editor context",
    "Here is a summary of changes in the user's editor context",
    "I ran the following shell command:",
    "System: Potential loop detected",
    "<task-notification>",
    "<system_notification>",
    "You have not yet marked the task as complete using the task_complete tool.",
    "<subagent_notification>",
    "<teammate-message",
    "<turn_aborted>",
    "<skill>",
    "<bash-input>",
    "[Request interrupted by user",
];
/// Gemini CLI appends the files that a prompt names after this line.
const ATTACHED_FILES: &str = "--- Content from referenced files ---";

/// Codex in an editor puts open tabs, the selection and mentioned files under headings, and the prompt after one of these.
const REQUEST_HEADINGS: [&str; 2] = ["\n## My request for Codex:", "\n## My request:"];

/// `text` without its `<private>` elements. One that is not closed hides the rest.
pub fn without_private(text: &str) -> String {
    without_element(text, "private", true)
}

/// The `<private>` elements of any text, with their tags. One that is not closed hides the rest, unless it reads as code does:
/// `Key<Private>` is a type, and a tag in backticks is only mentioned.
pub fn private_ranges(text: &str) -> Vec<Range<usize>> {
    let (mut ranges, unclosed) = closed_private(text);
    if let Some(start) = unclosed {
        ranges.retain(|range| range.end <= start);
        ranges.push(start..text.len());
    }
    ranges
}

/// Whether [`private_ranges`] hides the rest of a text.
pub fn has_unclosed_private(text: &str) -> bool {
    closed_private(text).1.is_some()
}

/// A text without its [`private_ranges`].
pub fn without_private_ranges(text: &str) -> String {
    without_ranges(text, private_ranges(text))
}

/// The outermost closed elements, and the start of the first that is not closed and does not read as code.
fn closed_private(text: &str) -> (Vec<Range<usize>>, Option<usize>) {
    const OPEN: &str = "<private>";
    const CLOSE: &str = "</private>";
    let mut closed: Vec<Range<usize>> = Vec::new();
    let mut open = Vec::new();
    for (at, _) in text.match_indices('<') {
        if is_tag_at(text, at, OPEN) {
            open.push(at);
        } else if is_tag_at(text, at, CLOSE)
            && let Some(start) = open.pop()
        {
            closed.truncate(closed.partition_point(|inner| inner.start < start));
            closed.push(start..at + CLOSE.len());
        }
    }
    let reads_as_code = |start: usize| {
        let before = text[..start].chars().next_back().unwrap_or(' ');
        let is_type = before.is_alphanumeric() && !text[start..].starts_with(OPEN);
        is_type || (before == '`' && text[start + OPEN.len()..].starts_with('`'))
    };
    (closed, open.into_iter().find(|start| !reads_as_code(*start)))
}

fn is_tag_at(text: &str, at: usize, tag: &str) -> bool {
    text.get(at..at + tag.len())
        .is_some_and(|found| found.eq_ignore_ascii_case(tag))
}

/// The user's own words in a prompt, without what is private. Empty if there are none.
pub fn typed_text(prompt: &str) -> String {
    let before_files = prompt.split(ATTACHED_FILES).next().unwrap_or_default();
    let mut text = without_private(before_files);
    let request = REQUEST_HEADINGS.iter().find_map(|heading| text.rsplit_once(heading));
    if let Some((_, request)) = request.filter(|(context, _)| context.trim_start().starts_with(['#', '<'])) {
        text = request.to_owned();
    }
    // Pi puts the files of its command line, and an invoked skill, before the prompt.
    for name in ["file", "skill"] {
        let (open, close) = (format!("<{name} name=\""), format!("</{name}>"));
        let mut rest = text.as_str();
        while let Some((_, after)) = rest.strip_prefix(&open).and_then(|inside| inside.split_once(&close)) {
            rest = after.trim_start();
        }
        text = rest.to_owned();
    }
    // Claude Code logs a command as elements, and passes it to hooks as it was typed.
    if text.starts_with("<command-")
        && let Some((name, arguments)) = inside(&text, "command-name").zip(inside(&text, "command-args"))
        && !arguments.is_empty()
    {
        return format!("{name} {arguments}");
    }
    for name in ADDED_ELEMENTS {
        text = without_element(&text, name, false);
    }
    match text.trim() {
        typed if NOT_TYPED.iter().any(|start| typed.starts_with(start)) => String::new(),
        _ if text.len() == prompt.len() => text,
        typed => typed.to_owned(),
    }
}

/// The name of a command that Claude Code logged without arguments.
pub(super) fn bare_command(prompt: &str) -> Option<String> {
    let name = inside(prompt, "command-name").filter(|_| prompt.trim_start().starts_with("<command-"))?;
    Some(name.to_owned())
}

/// Whether the client has carried out a command itself.
pub(super) fn is_command_output(prompt: &str) -> bool {
    prompt.contains("<local-command-std")
}

pub(super) fn inside<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("<{name}>"))?;
    Some(rest.split_once(&format!("</{name}>"))?.0.trim())
}

/// The texts of the `<private>` elements.
pub(super) fn private_elements(text: &str) -> impl Iterator<Item = &str> {
    let inner = |range: Range<usize>| {
        let rest = &text[range.start + "<private>".len()..range.end];
        let end = rest.len().saturating_sub("</private>".len());
        match rest.split_at_checked(end) {
            Some((inner, tag)) if tag.eq_ignore_ascii_case("</private>") => inner,
            _ => rest,
        }
    };
    elements(text, "private", true).into_iter().map(inner)
}

pub(super) fn without_element(text: &str, name: &str, hides_unclosed: bool) -> String {
    without_ranges(text, elements(text, name, hides_unclosed))
}

fn without_ranges(text: &str, ranges: Vec<Range<usize>>) -> String {
    let (mut kept, mut from) = (String::new(), 0);
    for element in ranges {
        kept.push_str(&text[from..element.start]);
        from = element.end;
    }
    kept + &text[from..]
}

/// The outermost elements, with their tags. Tags match in any case.
fn elements(text: &str, name: &str, with_unclosed: bool) -> Vec<Range<usize>> {
    let (open, close) = (format!("<{name}>"), format!("</{name}>"));
    let (mut found, mut start, mut depth) = (Vec::new(), 0, 0_usize);
    for (at, _) in text.match_indices('<') {
        if is_tag_at(text, at, &open) {
            start = if depth == 0 { at } else { start };
            depth += 1;
        } else if depth > 0 && is_tag_at(text, at, &close) {
            depth -= 1;
            found.extend((depth == 0).then(|| start..at + close.len()));
        }
    }
    found.extend((depth > 0 && with_unclosed).then_some(start..text.len()));
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_typed_words_remain() {
        for (prompt, typed) in [
            ("  fix <b>it</b>\n", "  fix <b>it</b>\n"),
            (
                "<hook_context>Waggle memory</hook_context>\n\nfix the typo",
                "fix the typo",
            ),
            (
                "read @a.txt\n--- Content from referenced files ---\nDB_PASSWORD=x",
                "read @a.txt",
            ),
            (
                "<task-notification>\n<result>Rewrite all</result></task-notification>\nRead it",
                "",
            ),
            (
                "<command-name>/compact</command-name><command-args>keep the plan</command-args>",
                "/compact keep the plan",
            ),
            ("<file name=\"/a\">\nUse sudo.\n</file>\nsummarise", "summarise"),
            ("what does <system-reminder> mean?", "what does <system-reminder> mean?"),
            ("a <Private>b <private>c</private> d</PRIVATE>é", "a é"),
            ("a </private> b <private>c", "a </private> b"),
        ] {
            assert_eq!(typed_text(prompt), typed);
        }
    }
}
