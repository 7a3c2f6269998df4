//! Settings of a client that undo or double what `waggle connect` has set up, such as those of a managed laptop.

use std::path::{Path, PathBuf};

use super::hooks::Hooks;
use super::places::{Places, Platform};
use super::{file, jsonc};

pub(crate) struct Conflict {
    pub(crate) what: String,
    pub(crate) next: &'static str,
}

/// A setting, and the value with which a person's hooks do not run.
struct Switch {
    client: &'static str,
    path: &'static [&'static str],
    value: bool,
    /// It counts only in an administrator's file, and spares the hooks there.
    spares_managed: bool,
}

const fn switch(client: &'static str, path: &'static [&'static str], value: bool, spares_managed: bool) -> Switch {
    Switch {
        client,
        path,
        value,
        spares_managed,
    }
}

const SWITCHES: [Switch; 7] = [
    switch("claude-code", &["allowManagedHooksOnly"], true, true),
    switch("claude-code", &["disableAllHooks"], true, false),
    switch("codex", &["allow_managed_hooks_only"], true, true),
    switch("codex", &["features", "hooks"], false, false),
    switch("codex", &["features", "codex_hooks"], false, false),
    switch("copilot", &["disableAllHooks"], true, false),
    switch("gemini", &["hooksConfig", "enabled"], false, false),
];

struct Settings {
    path: PathBuf,
    text: String,
    is_managed: bool,
}

impl Settings {
    fn flag(&self, path: &[&str]) -> Option<bool> {
        if self.path.extension().is_some_and(|extension| extension == "toml") {
            let document = self.text.parse::<toml_edit::DocumentMut>().ok()?;
            return path
                .iter()
                .try_fold(document.as_item(), |item, name| item.get(name))?
                .as_bool();
        }
        jsonc::get(&self.text, path).ok()??.as_bool()
    }
}

/// The administrator's files of a client, the strongest first.
fn managed_files(client: &str, platform: Platform) -> Vec<PathBuf> {
    let folder = Path::new(match (client, platform) {
        ("claude-code", Platform::Linux) => "/etc/claude-code",
        ("claude-code", Platform::MacOs) => "/Library/Application Support/ClaudeCode",
        ("claude-code", Platform::Windows) => r"C:\Program Files\ClaudeCode",
        ("codex", Platform::Windows) => r"C:\ProgramData\OpenAI\Codex",
        ("codex", _) => "/etc/codex",
        ("gemini", Platform::Linux) => "/etc/gemini-cli",
        ("gemini", Platform::MacOs) => "/Library/Application Support/GeminiCli",
        ("gemini", Platform::Windows) => r"C:\ProgramData\gemini-cli",
        _ => return Vec::new(),
    });
    let parts = std::fs::read_dir(folder.join("managed-settings.d"))
        .into_iter()
        .flatten()
        .flatten();
    let mut files: Vec<_> = parts
        .map(|part| part.path())
        .filter(|path| path.extension().is_some_and(|end| end == "json"))
        .collect();
    files.sort_by(|one, other| other.cmp(one));
    let names: &[&str] = match client {
        "claude-code" => &["managed-settings.json"],
        "codex" => &["requirements.toml", "managed_config.toml"],
        _ => &["settings.json"],
    };
    files.extend(names.iter().map(|name| folder.join(name)));
    files
}

/// For a client that is connected.
pub(crate) fn find(client: &str, places: &Places) -> Vec<Conflict> {
    let Some(own) = Hooks::find(client).map(|hooks| hooks.file(places, None)) else {
        return Vec::new();
    };
    let beside = (client == "codex").then(|| own.with_file_name("config.toml"));
    let managed = managed_files(client, places.platform())
        .into_iter()
        .map(|path| (path, true));
    let files = managed.chain(beside.into_iter().chain([own]).map(|path| (path, false)));
    let read = |(path, is_managed): (PathBuf, bool)| {
        Some(Settings {
            text: file::read(&path).ok()??,
            path,
            is_managed,
        })
    };
    judge(client, &Vec::from_iter(files.filter_map(read)))
}

/// Whether a client that works in the current directory would run our hooks. A file that cannot be read may have them.
pub(crate) fn has_hooks_here() -> bool {
    let directory = std::env::current_dir().unwrap_or_default();
    let Some(places) = Places::here() else {
        return true;
    };
    for hooks in Hooks::all() {
        let mut files = managed_files(hooks.client, places.platform());
        files.push(hooks.file(&places, None));
        files.extend(directory.ancestors().map(|project| hooks.file(&places, Some(project))));
        for path in files.iter().filter(|path| path.is_file()) {
            let Ok(text) = file::read(path) else {
                return true;
            };
            if text.is_some_and(|text| text.contains("agent-hook") || text.contains("waggle@waggle")) {
                return true;
            }
        }
    }
    false
}

fn judge(client: &str, files: &[Settings]) -> Vec<Conflict> {
    let has_hooks = |is_managed| {
        files
            .iter()
            .any(|file| file.is_managed == is_managed && file.text.contains("agent-hook"))
    };
    let set_in = |path: &[&str], only_managed: bool| {
        files
            .iter()
            .filter(|file| file.is_managed || !only_managed)
            .find_map(|file| Some((file, file.flag(path)?)))
    };
    let mut found = Vec::new();
    for file in files {
        let missing = Hooks::find(client).and_then(|hooks| hooks.missing_program(&file.text));
        found.extend(missing.map(|program| Conflict {
            what: format!(
                "its hooks run {}, which is missing here, so nothing is recorded",
                program.display()
            ),
            next: "install it at that path, or connect again with --hooks",
        }));
    }
    for switch in SWITCHES.iter().filter(|switch| switch.client == client) {
        let matters = if switch.spares_managed {
            has_hooks(false) && !has_hooks(true)
        } else {
            has_hooks(false) || has_hooks(true)
        };
        if let Some((file, _)) =
            set_in(switch.path, switch.spares_managed).filter(|(_, value)| matters && *value == switch.value)
        {
            found.push(Conflict {
                what: format!(
                    "its hooks do not run, so nothing is recorded or recalled: see {} in {}",
                    switch.path.join("."),
                    file.path.display()
                ),
                next: match (file.is_managed, switch.spares_managed) {
                    (true, true) => "ask your administrator for the managed hooks on the gateway's root page",
                    (true, false) => "ask your administrator to allow hooks",
                    (false, _) => "remove that setting",
                },
            });
        }
    }
    if let Some((file, true)) = set_in(&["enabledPlugins", "waggle@waggle"], false) {
        found.push(Conflict {
            what: "the Waggle plugin is on too, so the agent has every tool twice".to_owned(),
            next: if file.is_managed {
                "turn the plugin's server off in `/mcp`"
            } else {
                "run `claude plugin disable waggle@waggle`"
            },
        });
    }
    found
}

#[test]
fn a_setting_is_reported_where_it_stops_our_hooks() {
    const OURS: &str = r#"{"hooks": "waggle agent-hook"}"#;
    for (client, name, is_managed, text, expected) in [
        (
            "claude-code",
            "a.json",
            true,
            r#"{"allowManagedHooksOnly": true}"#,
            "allowManagedHooksOnly",
        ),
        (
            "claude-code",
            "a.json",
            true,
            r#"{"allowManagedHooksOnly": true, "hooks": "agent-hook"}"#,
            "",
        ),
        ("claude-code", "a.json", false, r#"{"allowManagedHooksOnly": true}"#, ""),
        (
            "claude-code",
            "a.json",
            false,
            r#"{"disableAllHooks": true}"#,
            "disableAllHooks",
        ),
        ("claude-code", "a.json", true, r#"{"disableAllHooks": false}"#, ""),
        (
            "claude-code",
            "a.json",
            false,
            r#"{"enabledPlugins": {"waggle@waggle": true}}"#,
            "twice",
        ),
        (
            "codex",
            "a.toml",
            true,
            "allow_managed_hooks_only = true",
            "allow_managed_hooks_only",
        ),
        (
            "copilot",
            "a.json",
            false,
            r#"{"disableAllHooks": true}"#,
            "disableAllHooks",
        ),
        ("codex", "a.toml", false, "[features]\nhooks = false", "features.hooks"),
        (
            "gemini",
            "a.json",
            true,
            r#"{"hooksConfig": {"enabled": false}}"#,
            "hooksConfig.enabled",
        ),
    ] {
        let files = [(name, text, is_managed), ("own.json", OURS, false)].map(|(name, text, is_managed)| Settings {
            path: name.into(),
            text: text.to_owned(),
            is_managed,
        });
        let said: String = judge(client, &files)
            .into_iter()
            .map(|conflict| conflict.what)
            .collect();
        assert!(
            said.contains(expected) && said.is_empty() == expected.is_empty(),
            "{text}: {said}"
        );
    }
}
