//! The sessions that `opencode export` writes.

use std::io;

use serde_json::{Value, json};
use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::ExplainedActivity;

use super::activity::Collector;
use super::events::{Sender, Verdict};
use super::messages::{Writer, bounded_id};
use super::{dialog, list, string, without_private};

pub(super) fn read(member: &str, record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    if member == "info" {
        writer.current.session_id = bounded_id(string(record, "id").to_owned());
        if record["parentID"].is_string() {
            (writer.is_subagent, writer.sender) = (true, Sender::Agent);
        } else if list(record, "permission")
            .iter()
            .any(|rule| rule["permission"] == "question" && rule["action"] == "deny")
        {
            // `opencode run` has nobody to ask.
            writer.sender = Sender::Program;
        }
        writer.note_directory(&json!({"cwd": record["directory"]}));
        return Ok(());
    }
    let (info, parts) = (&record["info"], list(record, "parts"));
    let role = match string(info, "role") {
        _ if info["summary"] == true => Role::System,
        "user" => Role::User,
        "assistant" => Role::Assistant,
        _ => {
            writer.skipped.other_record(member, "");
            return Ok(());
        }
    };
    // OpenCode marks what it adds itself, such as the contents of a file.
    let (own, others): (Vec<&Value>, _) = parts
        .iter()
        .partition(|part| part["type"] == "text" && part["synthetic"] != true && part["ignored"] != true);
    others
        .iter()
        .for_each(|part| writer.skipped.leave_out(string(part, "type")));
    let time = &info["time"]["created"];
    writer.message(role, &json!(own), string(info, "id"), time)?;
    writer.note_response(string(info, "id"));
    for part in tools(parts) {
        let (id, state) = (call_id(part), &part["state"]);
        let (output, verdict) = result(state);
        writer.call(id, string(part, "tool"), &state["input"])?;
        let ended = state["time"].get("end").unwrap_or(time);
        writer.detailed_result(id, output, verdict, &state["metadata"], ended)?;
    }
    Ok(())
}

fn tools(parts: &[Value]) -> impl Iterator<Item = &Value> {
    parts.iter().filter(|part| part["type"] == "tool")
}

fn call_id(part: &Value) -> &str {
    part["callID"].as_str().unwrap_or("call")
}

fn result(state: &Value) -> (&str, Verdict) {
    let is_failure = state["status"] == "error" || state["metadata"]["exit"].as_i64().is_some_and(|code| code != 0);
    let output = state["error"].as_str().unwrap_or(string(state, "output"));
    if matches!(string(state, "status"), "pending" | "running") {
        return (output, Verdict::Running);
    }
    (output, Verdict::of(is_failure))
}

/// The activity in the parts that OpenCode's plugin passes to a hook, with the agent's words between the calls.
pub fn opencode_activity(parts: &[Value], directory: &str) -> Option<ExplainedActivity> {
    let mut activity = Collector::default();
    directory.clone_into(&mut activity.directory);
    for part in parts {
        if part["type"] == "text" {
            activity.remark(string(part, "text"));
        } else if part["type"] == "tool" && !dialog::is_dialog(string(part, "tool")) {
            let (output, verdict) = result(&part["state"]);
            string(part, "messageID").clone_into(&mut activity.response);
            activity.call(call_id(part), string(part, "tool"), &part["state"]["input"]);
            activity.result(call_id(part), output, verdict);
        }
    }
    activity.finish()
}

/// What a person answered to the agent's questions in those parts.
pub fn opencode_answers(parts: &[Value]) -> Vec<String> {
    let dialogs = tools(parts).filter(|part| dialog::is_dialog(string(part, "tool")));
    let outcomes = dialogs.filter_map(|part| {
        let state = &part["state"];
        dialog::outcome(
            string(part, "tool"),
            &state["input"],
            result(state).0,
            &state["metadata"],
        )
    });
    outcomes.map(|(_, text)| without_private(&text)).collect()
}
