//! The logs of Qwen Code: the envelope of Claude Code around the parts of Gemini's API.

use std::io;

use serde_json::{Value, json};
use waggle_domain::base::kind::Role;

use super::messages::{Writer, bounded_id};
use super::sessions::function_response;
use super::{list, string};

pub(super) fn read(record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    if writer.current.session_id.is_empty() {
        writer.current.session_id = bounded_id(string(record, "sessionId").to_owned());
    }
    writer.note_directory(record);
    let parts = list(&record["message"], "parts");
    let time = &record["timestamp"];
    for part in parts {
        function_response(string(&part["functionResponse"], "id"), part, time, writer)?;
    }
    let is_typed = matches!(string(record, "provenance"), "" | "real_user")
        && matches!(string(record, "subtype"), "" | "mid_turn_user_message");
    let role = match string(record, "type") {
        "user" | "assistant" if record["isSidechain"] == true => Role::Tool,
        "user" if is_typed => Role::User,
        "assistant" => Role::Assistant,
        other => {
            writer.skipped.other_record(other, "user tool_result system");
            return Ok(());
        }
    };
    let said = parts
        .iter()
        .filter(|part| part["thought"] != true)
        .filter_map(|part| part["text"].as_str());
    let said: Vec<&str> = match record["systemPayload"]["displayText"].as_str() {
        Some(typed) => vec![typed],
        None => said.filter(|text| !text.trim_start().starts_with("<qwen:")).collect(),
    };
    writer.message(role, &json!(said), string(record, "uuid"), time)?;
    for call in parts.iter().map(|part| &part["functionCall"]) {
        writer.call(string(call, "id"), string(call, "name"), &call["args"])?;
    }
    writer.note_branch(&record["gitBranch"]);
    Ok(())
}
