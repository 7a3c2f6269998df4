//! Gemini CLI. JSON with comments, `~/.gemini/settings.json` for the user, `.gemini/settings.json` for a project:
//! `mcpServers.NAME = {httpUrl, headers}` (`url` would mean the older event-stream transport); `$NAME` and `${NAME}` are
//! replaced from the environment. Documented at <https://geminicli.com/docs/tools/mcp-server> and
//! <https://geminicli.com/docs/cli/configuration>.

use serde_json::json;

use super::{Client, common};
use crate::connect::entry::Entry;
use crate::connect::target::{Reference, Target};

/// The gateway's own default for a call. Without it, Gemini CLI waits ten minutes at startup for an unresponsive gateway.
const TIMEOUT_MILLIS: u32 = 30_000;

pub(crate) const CLIENT: Client = Client {
    id: "gemini",
    name: "Gemini CLI",
    // The directory alone may be Antigravity's.
    signs: |places| vec![places.or_home("GEMINI_CLI_HOME", "").join(".gemini/settings.json")],
    files: |places| vec![places.or_home("GEMINI_CLI_HOME", "").join(".gemini/settings.json")],
    project_files: &[".gemini/settings.json"],
    reference: Reference::Braces,
    entry,
    rules_file: "GEMINI.md",
    afterwards: "start a new session; `/mcp` shows the connection",
};

/// An existing entry keeps its timeout, or its lack of one.
fn entry(target: &Target, text: &str) -> Entry {
    let mut entry = common(target, "httpUrl", Reference::Braces);
    let timeout = match entry.place.read(text) {
        Ok(Some(found)) => found.get("timeout").cloned(),
        _ => Some(json!(TIMEOUT_MILLIS)),
    };
    if let Some(timeout) = timeout {
        entry.value["timeout"] = timeout;
    }
    entry
}
