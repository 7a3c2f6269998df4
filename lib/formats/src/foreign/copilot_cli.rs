//! The `events.jsonl` of a session of Copilot CLI.

use std::io;

use serde_json::Value;
use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::USER_REFUSAL;

use super::events::Verdict;
use super::messages::{Writer, bounded_id};
use super::string;

/// The families of events. Those that are not read hold no message.
const FAMILIES: &str = "abort agent assistant auto_mode_switch capabilities command commands elicitation exit_plan_mode external_tool \
                        hook human_response mcp mcp_app model pending_messages permission prompt_cache_break sampling sandbox session \
                        session_limits_exhausted skill subagent system tool tool_search ui user_input workflow";

pub(super) fn is_event(record: &Value) -> bool {
    record["type"].is_string() && record["data"].is_object()
}

pub(super) fn read(event: &Value, writer: &mut Writer<'_>) -> io::Result<()> {
    let (data, id, time) = (&event["data"], string(event, "id"), &event["timestamp"]);
    if event["agentId"].is_string() || data["parentToolCallId"].is_string() {
        writer.skipped.leave_out("subagent");
        return Ok(());
    }
    match string(event, "type") {
        kind @ ("session.start" | "session.resume" | "session.context_changed") => {
            if kind == "session.start" && writer.current.session_id.is_empty() {
                writer.current.session_id = bounded_id(string(data, "sessionId").to_owned());
            }
            let context = data.get("context").unwrap_or(data);
            writer.note_directory(context);
            writer.note_branch(&context["branch"]);
        }
        "user.message" => {
            let is_typed = matches!(string(data, "source"), "" | "user") && data["isAutopilotContinuation"] != true;
            writer.message(
                if is_typed { Role::User } else { Role::System },
                &data["content"],
                id,
                time,
            )?;
        }
        "assistant.message" => {
            writer.note_response(id);
            writer.message(Role::Assistant, &data["content"], id, time)?;
        }
        "session.task_complete" => writer.message(Role::Assistant, &data["summary"], id, time)?,
        "system.notification" => writer.message(Role::System, &data["content"], id, time)?,
        "tool.execution_start" => {
            writer.call(string(data, "toolCallId"), string(data, "toolName"), &data["arguments"])?
        }
        "tool.execution_complete" => {
            let (output, verdict) = match data["shellExecution"]["exitCode"].as_i64() {
                _ if data["success"] == false => (string(&data["error"], "message"), Verdict::Failed),
                code => (
                    string(&data["result"], "content"),
                    code.map_or(Verdict::InOutput, |code| Verdict::of(code != 0)),
                ),
            };
            let is_refused = matches!(string(&data["error"], "code"), "rejected" | "denied");
            let output = if is_refused { USER_REFUSAL } else { output };
            writer.detailed_result(string(data, "toolCallId"), output, verdict, &Value::Null, time)?;
        }
        kind => writer
            .skipped
            .other_record(kind.split('.').next().unwrap_or_default(), FAMILIES),
    }
    Ok(())
}
