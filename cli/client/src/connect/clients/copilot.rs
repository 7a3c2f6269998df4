//! Copilot CLI. JSON, `mcp-config.json` in `$COPILOT_HOME` (default `~/.copilot`), `.github/mcp.json` for a project:
//! `mcpServers.NAME = {type, url, headers, tools}`; `${NAME}` is replaced from the environment. `copilot mcp add` writes the same form.

use std::path::PathBuf;

use serde_json::json;

use super::{Client, common, with_first};
use crate::connect::entry::Entry;
use crate::connect::places::Places;
use crate::connect::target::{Reference, Target, Way};

pub(crate) const CLIENT: Client = Client {
    id: "copilot",
    name: "Copilot CLI",
    // The directory alone may be that of an editor's extension.
    signs: |places| {
        ["config.json", "mcp-config.json"]
            .map(|name| home(places).join(name))
            .into()
    },
    files: |places| vec![home(places).join("mcp-config.json")],
    project_files: &[".github/mcp.json"],
    reference: Reference::Braces,
    entry,
    rules_file: "AGENTS.md",
    afterwards: "start a new session; `/mcp` shows the connection",
};

pub(crate) fn home(places: &Places) -> PathBuf {
    places.or_home("COPILOT_HOME", ".copilot")
}

fn entry(target: &Target, _text: &str) -> Entry {
    let mut entry = common(target, "url", CLIENT.reference);
    let kind = if target.way == Way::Bridge { "local" } else { "http" };
    entry.value = with_first("type", json!(kind), entry.value);
    entry.value["tools"] = json!(["*"]);
    entry
}
