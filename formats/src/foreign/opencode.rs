//! The sessions that `opencode export` writes.

use std::io;

use serde_json::{Value, json};
use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::Activity;

use super::activity::Collector;
use super::messages::{Writer, bounded_id};
use super::{list, string};

pub(super) fn read(member: &str, record: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    if member == "info" {
        writer.current.session_id = bounded_id(string(record, "id").to_owned());
        writer.is_subagent = record["parentID"].is_string();
        writer.note_directory(&json!({"cwd": record["directory"]}));
        return Ok(());
    }
    let (info, parts) = (&record["info"], list(record, "parts"));
    let role = match string(info, "role") {
        _ if info["summary"] == true => Role::System,
        "user" => Role::User,
        "assistant" => Role::Assistant,
        _ => {
            writer.skipped.leave_out(member);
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
    collect(parts, &mut writer.activity);
    writer.message(role, &json!(own), string(info, "id"), &info["time"]["created"])
}

fn collect(parts: &[Value], activity: &mut Collector) {
    for part in parts.iter().filter(|part| part["type"] == "tool") {
        let (id, state) = (string(part, "callID"), &part["state"]);
        let is_failure = state["status"] == "error" || state["metadata"]["exit"].as_i64().is_some_and(|code| code != 0);
        activity.call(id, string(part, "tool"), &state["input"]);
        activity.result(
            id,
            state["error"].as_str().unwrap_or(string(state, "output")),
            is_failure,
        );
    }
}

/// The activity in the tool parts that OpenCode's plugin passes to a hook.
pub fn opencode_activity(parts: &[Value], directory: &str) -> Option<Activity> {
    let mut activity = Collector::default();
    directory.clone_into(&mut activity.directory);
    collect(parts, &mut activity);
    activity.finish()
}
