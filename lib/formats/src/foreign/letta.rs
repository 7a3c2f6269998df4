//! The messages of a Letta agent file. Its memory blocks are read with the other memories.

use std::io;

use serde_json::Value;
use waggle_domain::base::kind::Role;

use super::messages::{Writer, bounded_id};
use super::text_of;
use super::{list, string};

/// A newer file lists agents. An older one is a single agent.
pub(super) fn read(member: &str, value: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    match member {
        "agents" => {
            for one in list(value, "messages") {
                message(one, writer)?;
            }
            writer.end_conversation();
            Ok(())
        }
        "messages" => message(value, writer),
        _ => Ok(()),
    }
}

fn message(message: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    let (text, time) = (text_of(&message["content"]), &message["created_at"]);
    if writer.current.session_id.is_empty() {
        // The IDs in a file are positions, which all files share.
        writer.current.session_id = bounded_id(format!("letta {}", string(message, "created_at")));
    }
    let parsed = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
    let calls = list(message, "tool_calls");
    let (role, said) = match string(message, "role") {
        // Heartbeats, logins and alerts are sent in the user's name.
        "user" => match parsed(&text) {
            event if event["type"] == "user_message" => (Role::User, text_of(&event["message"])),
            event if event["type"].is_string() && event["time"].is_string() => (Role::User, String::new()),
            _ => (Role::User, text),
        },
        "assistant" if calls.is_empty() => (Role::Assistant, text),
        // Beside a call, the text is the agent's reasoning.
        "assistant" => {
            let sent = calls.iter().map(|call| &call["function"]);
            let sent = sent.filter(|function| function["name"] == "send_message");
            let texts = sent.map(|function| text_of(&parsed(string(function, "arguments"))["message"]));
            (Role::Assistant, texts.collect::<Vec<_>>().join("\n\n"))
        }
        other => {
            writer.skipped.leave_out(other);
            return Ok(());
        }
    };
    writer.message(role, &said.into(), "", time)
}

/// Letta's web application saves an agent as one JSON string. Returns its content, or `None` for any other text.
pub fn unquoted(mut text: impl io::Read + io::Seek) -> Option<String> {
    let mut start = [0; 2];
    text.rewind()
        .and_then(|()| text.read_exact(&mut start))
        .and_then(|()| text.rewind())
        .ok()?;
    (start == *b"\"{").then(|| serde_json::from_reader(io::BufReader::new(text)).ok())?
}
