//! The tasks of Cline and Roo Code. Their user messages are mostly tool results and editor state, so only what is in one of a
//! few elements, at a place where the client puts it, counts as typed.

use std::io;

use serde_json::{Value, json};
use waggle_domain::base::kind::Role;

use super::events::Verdict;
use super::messages::Writer;
use super::prompt::{inside, without_element};
use super::{string, text_of};

const TYPED_ELEMENTS: [&str; 4] = ["task", "user_message", "feedback", "answer"];
/// How a block begins in which the client passes on what the user typed.
const INTRODUCTIONS: [&str; 5] = [
    "The user ",
    "New instructions for task",
    "New message to respond to",
    "[TASK RESUMPTION]",
    "You seem to be having trouble",
];
/// The tools by which the agent speaks to the user, and their arguments.
const SPEAKING: [(&str, &str); 3] = [
    ("attempt_completion", "result"),
    ("plan_mode_respond", "response"),
    ("ask_followup_question", "question"),
];
const WORKING: [&str; 6] = [
    "execute_command",
    "write_to_file",
    "replace_in_file",
    "apply_diff",
    "search_and_replace",
    "insert_content",
];

pub(super) fn is_task(message: &Value) -> bool {
    let text = text_of(&message["content"]);
    message["role"] == "user"
        && text.contains("<environment_details>")
        && TYPED_ELEMENTS.iter().any(|name| inside(&text, name).is_some())
}

#[derive(Default)]
pub(super) struct Cline {
    /// The last call was one that the user answers.
    awaits_user: bool,
}

impl Cline {
    pub(super) fn read(&mut self, message: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
        if writer.current.session_id.is_empty() {
            // The file does not name its task. Its first message has the time of day.
            let start = crate::waggle::fields::derived(&text_of(&message["content"]));
            writer.current.session_id = format!("cline {start}");
        }
        let plain = [json!({"text": message["content"].as_str()})];
        let blocks = message["content"].as_array().map_or(&plain[..], Vec::as_slice);
        let (role, texts) = match string(message, "role") {
            _ if message["isSummary"] == true || message["isTruncationMarker"] == true => (Role::System, Vec::new()),
            "user" => (Role::User, self.typed(blocks, writer)?),
            _ => (Role::Assistant, self.said(blocks, writer)?),
        };
        writer.message(role, &json!(texts), "", &message["ts"])
    }

    fn typed(&self, blocks: &[Value], writer: &mut Writer<'_>) -> io::Result<Vec<String>> {
        let (mut typed, mut announced) = (Vec::new(), None);
        for block in blocks {
            let text = text_of(block.get("text").unwrap_or(&block["content"]));
            if let Some(state) = inside(&text, "environment_details") {
                let heading = state
                    .lines()
                    .filter(|line| line.starts_with("# Current Work"))
                    .find_map(|line| line.split_once('('));
                let directory = heading.and_then(|(_, rest)| Some(rest.rsplit_once(')')?.0));
                writer.note_directory(&json!({"cwd": directory.filter(|path| path.contains(['/', '\\']))}));
            }
            // `[TOOL for 'ARGUMENT'] Result:` precedes the output, which may be the next block.
            let heading = text.strip_prefix('[').and_then(|rest| rest.split_once("] Result:"));
            let body = heading.map_or(text.as_str(), |(_, body)| body).trim();
            let tool = announced
                .take()
                .or(heading.and_then(|(call, _)| Some(call.split(' ').next()?.to_owned())));
            if body.is_empty() {
                announced = tool;
                continue;
            }
            let is_output = match &tool {
                Some(tool) => SPEAKING.iter().all(|(name, _)| name != tool),
                None => block["type"] == "tool_result" && !self.awaits_user,
            };
            let is_denied = body.starts_with("The user denied this operation");
            if is_output && tool.is_none_or(|tool| WORKING.contains(&tool.as_str())) {
                let is_failure = is_denied || body.starts_with("The tool execution failed");
                writer.result("", body, if is_failure { Verdict::Failed } else { Verdict::InOutput })?;
            }
            let is_introduced = INTRODUCTIONS.iter().any(|start| body.starts_with(start));
            let first_element = body
                .split_once('<')
                .filter(|(before, _)| before.is_empty() || is_introduced);
            let name = first_element.and_then(|(_, rest)| Some(rest.split_once('>')?.0));
            match name.filter(|name| TYPED_ELEMENTS.contains(name) && (!is_output || is_denied)) {
                Some(name) => typed.extend(inside(body, name).map(str::to_owned)),
                None => writer
                    .skipped
                    .leave_out(if is_output { "tool_result" } else { "editor_state" }),
            }
        }
        Ok(typed)
    }

    fn said(&mut self, blocks: &[Value], writer: &mut Writer<'_>) -> io::Result<Vec<String>> {
        let (mut remarks, mut answers, mut calls) = (Vec::new(), Vec::new(), 0);
        for block in blocks.iter().filter(|block| block["type"] != "reasoning") {
            let text = without_element(string(block, "text"), "thinking", true);
            // A call in the text may hold a whole file.
            let is_call = |rest: &str| {
                rest.split_once('>')
                    .is_some_and(|(name, _)| name.contains('_') && !name.contains(' '))
            };
            let end = text
                .match_indices('<')
                .take(64)
                .find(|(at, _)| is_call(&text[*at..]))
                .map_or(text.len(), |(at, _)| at);
            writer.remark(&text[..end]);
            calls += usize::from(block["type"] == "tool_use");
            writer.call("", string(block, "name"), &block["input"])?;
            for (tool, call) in WORKING.iter().filter_map(|tool| Some((tool, inside(&text, tool)?))) {
                let arguments = json!({"command": inside(call, "command"), "path": inside(call, "path")});
                writer.call("", tool, &arguments)?;
            }
            for (tool, argument) in SPEAKING {
                let native = block["input"][argument].as_str().filter(|_| block["name"] == tool);
                answers.extend(
                    native
                        .or_else(|| inside(inside(&text, tool)?, argument))
                        .map(str::to_owned),
                );
            }
            remarks.push(text[..end].trim().to_owned());
        }
        self.awaits_user = !answers.is_empty() && calls <= answers.len();
        Ok(if answers.is_empty() { remarks } else { answers })
    }
}
