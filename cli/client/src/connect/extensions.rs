//! Pi and OpenCode load a TypeScript file instead of running commands. It passes their events to the same hook command. Pure.

use serde_json::json;

use super::malformed::Malformed;

pub(super) const PI: &str = include_str!("extensions/pi.ts");
pub(super) const OPENCODE: &str = include_str!("extensions/opencode.ts");
const SHARED: &str = include_str!("extensions/hook.ts");
const HEADER: &str =
    "// Written by `waggle connect --hooks`, which also replaces it. `waggle disconnect` removes it.\n";
const COMMAND_LINE: &str = "const COMMAND = ";

/// One file, with the shared module in place of its import. OpenCode takes every export for a plugin.
pub(super) fn render(source: &str, command: &str) -> String {
    let shared = SHARED.replace("\nexport ", "\n");
    let shared = shared.replacen(
        &format!("{COMMAND_LINE}\"\""),
        &format!("{COMMAND_LINE}{}", json!(command)),
        1,
    );
    // Windows has no such shell, and needs none.
    let shared = match super::powershell::words(command).as_deref() {
        Some([program, args @ ..]) => shared.replacen(
            r#""/bin/sh", ["-c", COMMAND], {"#,
            &format!("{}, {}, {{ windowsHide: true,", json!(program), json!(args)),
            1,
        ),
        _ => shared,
    };
    let (_import, own) = source.split_once('\n').unwrap_or_default();
    format!("{HEADER}{shared}{own}")
}

/// `None` for a missing or empty file.
pub(super) fn command_in(text: &str) -> Result<Option<String>, Malformed> {
    let mut lines = text
        .lines()
        .filter_map(|line| line.strip_prefix(COMMAND_LINE)?.strip_suffix(';'));
    match lines.next().and_then(|quoted| serde_json::from_str(quoted).ok()) {
        Some(command) if text.contains(HEADER.trim_end()) => Ok(Some(command)),
        _ if text.trim().is_empty() => Ok(None),
        _ => Err(Malformed::at(text, 0, "another extension has this name; rename it")),
    }
}
