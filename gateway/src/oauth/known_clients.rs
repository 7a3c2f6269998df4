//! The published metadata of well-known clients, for a gateway that cannot or may not fetch it.

use super::clients::Client;

const LOOPBACK: &[&str] = &["http://127.0.0.1/callback", "http://localhost/callback"];
/// Each has an ID, a name and redirect URIs.
const CLIENTS: [(&str, &str, &[&str]); 5] = [
    (
        "https://claude.ai/oauth/claude-code-client-metadata",
        "Claude Code",
        LOOPBACK,
    ),
    (
        "https://claude.ai/oauth/mcp-oauth-client-metadata",
        "Claude",
        &["https://claude.ai/api/mcp/auth_callback"],
    ),
    ("https://chatgpt.com/oauth/codex/client.json", "Codex", LOOPBACK),
    (
        "https://chatgpt.com/oauth/client.json",
        "ChatGPT",
        &["https://chatgpt.com/connector_platform_oauth_redirect"],
    ),
    (
        "https://vscode.dev/oauth/client-metadata.json",
        "Visual Studio Code",
        &["http://127.0.0.1:33418/", "https://vscode.dev/redirect"],
    ),
];

pub(super) fn find(id: &str) -> Option<Client> {
    let (_, name, uris) = CLIENTS.into_iter().find(|(known, ..)| *known == id)?;
    Some(Client {
        name: name.to_owned(),
        redirect_uris: uris.iter().map(|uri| (*uri).to_owned()).collect(),
        secret_digest: None,
    })
}
