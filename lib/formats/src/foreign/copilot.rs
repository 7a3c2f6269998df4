//! The chats of GitHub Copilot in VS Code: an export, a saved session, or the log of changes that newer versions keep.

use std::io;

use serde_json::{Value, json};
use waggle_domain::base::kind::Role;

use super::events::Verdict;
use super::messages::{Writer, bounded_id};
use super::{list, string};

/// A request with one of these is a button or the editor's own, and continues the prompt before it.
const NOT_TYPED: [&str; 5] = [
    "confirmation",
    "isSystemInitiated",
    "hiddenFromTranscript",
    "requestHiddenFromTranscript",
    "isHidden",
];
const PATH_DEPTH_MAX: usize = 16;

/// The session, as the records so far describe it.
#[derive(Default)]
pub(super) struct Copilot(Value);

impl Copilot {
    pub(super) fn read(&mut self, record: Value, writer: &mut Writer<'_>) {
        if record.get("requests").is_some() {
            self.0 = record;
        } else if self.change(&record).is_none() {
            writer.skip("the change does not fit the session before it");
        }
    }

    /// Kind 0 sets the session, 1 sets a member, 2 cuts and extends a list, and 3 deletes a member.
    fn change(&mut self, change: &Value) -> Option<()> {
        let path = Some(list(change, "k")).filter(|path| path.len() <= PATH_DEPTH_MAX)?;
        let place = path.iter().try_fold(&mut self.0, |place, key| match key.as_str() {
            Some(name) => Some(place.as_object_mut()?.entry(name).or_insert(Value::Null)),
            None => place.get_mut(usize::try_from(key.as_u64()?).ok()?),
        })?;
        match (change["kind"].as_u64()?, place) {
            (2, Value::Array(items)) => {
                items.truncate(change["i"].as_u64().map_or(usize::MAX, |length| length as usize));
                items.extend_from_slice(list(change, "v"));
            }
            (0..=3, place) => place.clone_from(&change["v"]),
            _ => return None,
        }
        Some(())
    }

    pub(super) fn finish(self, writer: &mut Writer<'_>) -> io::Result<()> {
        for request in list(&self.0, "requests") {
            let (id, time) = (string(request, "requestId"), &request["timestamp"]);
            // An export has no session ID, so a saved session goes by its first request too.
            if writer.current.session_id.is_empty() {
                writer.current.session_id = bounded_id(id.to_owned());
            }
            let is_typed = NOT_TYPED
                .iter()
                .all(|name| request[name].is_null() || request[name] == false);
            // After a button, the agent is still at its answer.
            if request["confirmation"].is_null() || is_typed || !writer.makes_episodes() {
                let role = if is_typed { Role::User } else { Role::System };
                writer.message(role, &request["message"]["text"], id, time)?;
            }
            let answer = response(list(request, "response"), writer)?;
            writer.message(Role::Assistant, &answer.into(), string(request, "responseId"), time)?;
        }
        Ok(())
    }
}

/// Notes the tool calls, and returns the last text.
fn response(parts: &[Value], writer: &mut Writer<'_>) -> io::Result<String> {
    let mut texts = vec![String::new()];
    for part in parts {
        writer.note_directory(&json!({"cwd": part["baseUri"]["path"]}));
        let (tool, reference) = (&part["toolSpecificData"], &part["inlineReference"]);
        let text = match string(part, "kind") {
            "" => string(part, "value"),
            "inlineReference" => reference["name"]
                .as_str()
                .or(string(reference, "path").rsplit('/').next())
                .unwrap_or_default(),
            kind @ ("textEditGroup" | "notebookEditGroup" | "toolInvocationSerialized") => {
                writer.remark(texts.last().map_or("", String::as_str));
                if tool["kind"] == "terminal" {
                    let line = &tool["commandLine"];
                    let command = [&line["userEdited"], &line["original"], &tool["command"]]
                        .into_iter()
                        .find(|text| text.is_string());
                    writer.call("", "shell", &json!({"command": command}))?;
                } else {
                    writer.call("", "edit", &part["uri"])?;
                }
                let verdict = match tool["terminalCommandState"]["exitCode"].as_i64() {
                    None if tool["isBackground"] == true => Verdict::Running,
                    code => Verdict::of(code.is_some_and(|code| code != 0)),
                };
                writer.result("", string(&tool["terminalCommandOutput"], "text"), verdict)?;
                writer.skipped.leave_out(kind);
                texts.push(String::new());
                continue;
            }
            other => {
                writer.skipped.leave_out(other);
                continue;
            }
        };
        // An edit is wrapped in an empty code block.
        if let Some(last) = texts
            .last_mut()
            .filter(|last| !last.is_empty() || text.contains(char::is_alphanumeric))
        {
            last.push_str(text);
        }
    }
    // The answer is reported after the calls, also if it was written before them.
    if texts.last().is_some_and(String::is_empty) {
        writer.leave_unexplained();
    }
    Ok(texts.into_iter().rfind(|text| !text.is_empty()).unwrap_or_default())
}
