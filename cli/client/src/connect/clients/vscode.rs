//! VS Code (Copilot). JSON with comments, `mcp.json` in the user's profile (`Code/User`), `.vscode/mcp.json` for a project:
//! `servers.NAME = {type: "http", url, headers}`; `${env:NAME}` is replaced from the environment. A prompt (`${input:ID}`)
//! is no option: VS Code does not forward such servers to Copilot's harness.
//! Documented at <https://code.visualstudio.com/docs/agents/reference/mcp-configuration>.

use serde_json::json;

use super::{Client, common, with_first};
use crate::connect::entry::{Entry, Place};
use crate::connect::target::{Reference, Target, Way};

pub(crate) const CLIENT: Client = Client {
    id: "vscode",
    name: "VS Code",
    signs: |places| vec![places.application("Code"), places.home(".vscode")],
    files: |places| vec![places.application("Code").join("User/mcp.json")],
    project_files: &[".vscode/mcp.json"],
    reference: Reference::EnvBraces,
    entry,
    rules_file: "AGENTS.md",
    afterwards: "restart VS Code; `MCP: List Servers` shows the server",
};

fn entry(target: &Target, _text: &str) -> Entry {
    let common = common(target, "url", CLIENT.reference);
    let kind = if target.way == Way::Bridge { "stdio" } else { "http" };
    Entry {
        place: Place::Json(&["servers"]),
        value: with_first("type", json!(kind), common.value),
    }
}
