//! The lifecycle hooks of each client: their events, and our entries in the client's configuration. Pure.
//!
//! Documented at <https://code.claude.com/docs/en/hooks>, <https://developers.openai.com/codex/hooks>,
//! <https://docs.github.com/en/copilot/reference/copilot-cli-reference/cli-hooks-reference>,
//! <https://geminicli.com/docs/hooks/reference> and <https://cursor.com/docs/hooks>.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::malformed::Malformed;
use super::places::Places;
use super::powershell;
use super::target::Target;
use super::{extensions, jsonc};

/// The client's own limit, well above that of the hook command.
const TIMEOUT_SECONDS: u64 = 15;

/// A point in a conversation at which a client runs a hook.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Start,
    Prompt,
    Response,
    Compaction,
    End,
    /// A subagent starts.
    Subagent,
}

const EVENTS: [Event; 5] = [
    Event::Start,
    Event::Prompt,
    Event::Response,
    Event::Compaction,
    Event::End,
];
pub(crate) const SUBAGENT_START: &str = "SubagentStart";
/// Hooks without this flag send only prompts and answers.
pub(crate) const EPISODES_FLAG: &str = " --episodes";
/// Hooks without this flag send nothing that the agent says between its calls.
pub(crate) const EXPLANATIONS_FLAG: &str = " --explanations";
pub(crate) const CURATOR_FLAG: &str = " --curator ";

/// How a client writes its configuration and reads a hook's output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Dialect {
    /// Handlers are in groups, with timeouts in seconds.
    Claude,
    /// The same, with timeouts in milliseconds.
    Gemini,
    /// Handlers are listed directly, and only the start of a session takes context.
    Cursor,
    /// Handlers are listed directly. With the event names of Claude Code, it sends most of that client's payloads.
    Copilot,
    /// A file of ours with this source, which sends the payloads of Claude Code.
    Extension(&'static str),
}

/// The hooks of one client.
#[derive(Debug)]
pub(crate) struct Hooks {
    pub(crate) client: &'static str,
    /// The client's names for [`EVENTS`].
    names: [&'static str; 5],
    dialect: Dialect,
    user_file: fn(&Places) -> PathBuf,
    project_file: &'static str,
    /// What makes the client run them.
    pub(crate) afterwards: &'static str,
}

static ALL: [Hooks; 7] = [
    Hooks {
        client: "claude-code",
        names: ["SessionStart", "UserPromptSubmit", "Stop", "PreCompact", "SessionEnd"],
        dialect: Dialect::Claude,
        user_file: |places| places.or_home("CLAUDE_CONFIG_DIR", ".claude").join("settings.json"),
        // The command holds paths of this machine, so it goes into the file that is not committed.
        project_file: ".claude/settings.local.json",
        afterwards: "start a new session; `/hooks` lists the hooks",
    },
    Hooks {
        client: "codex",
        names: ["SessionStart", "UserPromptSubmit", "Stop", "PreCompact", "SessionEnd"],
        dialect: Dialect::Claude,
        user_file: |places| places.or_home("CODEX_HOME", ".codex").join("hooks.json"),
        project_file: ".codex/hooks.json",
        afterwards: "start a new session and trust the hooks in `/hooks`",
    },
    Hooks {
        client: "copilot",
        names: ["SessionStart", "UserPromptSubmit", "Stop", "PreCompact", "SessionEnd"],
        dialect: Dialect::Copilot,
        // VS Code would also run what is in the folder `hooks`.
        user_file: |places| super::clients::copilot::home(places).join("settings.json"),
        project_file: ".github/copilot/settings.local.json",
        afterwards: "start a new session; a project's hooks run once you trust its folder",
    },
    Hooks {
        client: "cursor",
        names: [
            "sessionStart",
            "beforeSubmitPrompt",
            "afterAgentResponse",
            "preCompact",
            "sessionEnd",
        ],
        dialect: Dialect::Cursor,
        user_file: |places| places.home(".cursor/hooks.json"),
        project_file: ".cursor/hooks.json",
        afterwards: "start a new chat to run the hooks",
    },
    Hooks {
        client: "gemini",
        names: ["SessionStart", "BeforeAgent", "AfterAgent", "PreCompress", "SessionEnd"],
        dialect: Dialect::Gemini,
        user_file: |places| places.or_home("GEMINI_CLI_HOME", "").join(".gemini/settings.json"),
        project_file: ".gemini/settings.json",
        afterwards: "start a new session to run the hooks",
    },
    Hooks {
        client: "opencode",
        names: ["SessionStart", "UserPromptSubmit", "Stop", "PreCompact", "SessionEnd"],
        dialect: Dialect::Extension(extensions::OPENCODE),
        user_file: |places| super::clients::opencode::dir(places).join("plugins/waggle.ts"),
        project_file: ".opencode/plugins/waggle.ts",
        afterwards: "restart OpenCode to load the plugin",
    },
    Hooks {
        client: "pi",
        names: ["SessionStart", "UserPromptSubmit", "Stop", "PreCompact", "SessionEnd"],
        dialect: Dialect::Extension(extensions::PI),
        user_file: |places| {
            places
                .or_home("PI_CODING_AGENT_DIR", ".pi/agent")
                .join("extensions/waggle.ts")
        },
        project_file: ".pi/extensions/waggle.ts",
        afterwards: "start a new session, or run `/reload`",
    },
];

impl Hooks {
    pub(crate) fn find(client: &str) -> Option<&'static Self> {
        ALL.iter().find(|hooks| hooks.client == client)
    }

    pub(crate) fn all() -> &'static [Self] {
        &ALL
    }

    pub(crate) fn file(&self, places: &Places, project: Option<&Path>) -> PathBuf {
        project.map_or_else(|| (self.user_file)(places), |dir| dir.join(self.project_file))
    }

    pub(crate) fn event(&self, name: &str) -> Option<Event> {
        self.events().find(|(known, _)| *known == name).map(|(_, event)| event)
    }

    /// Only Claude Code, Codex and Copilot CLI say when a subagent starts.
    fn events(&self) -> impl Iterator<Item = (&'static str, Event)> {
        let subagent =
            matches!(self.dialect, Dialect::Claude | Dialect::Copilot).then_some((SUBAGENT_START, Event::Subagent));
        self.names.into_iter().zip(EVENTS).chain(subagent)
    }

    /// Whether the client passes a hook's text to the model at this event.
    pub(crate) fn takes_context(&self, event: Event) -> bool {
        event == Event::Start || (event == Event::Prompt && self.dialect != Dialect::Cursor)
    }

    /// Whether the model has lost what it read before. Gemini CLI announces a compression before every request.
    pub(crate) fn replaces_context(&self, event: Event) -> bool {
        event == Event::Start || (event == Event::Compaction && self.dialect != Dialect::Gemini)
    }

    /// Whether a resumed conversation still has what hooks added to it. Only Claude Code and Codex restore all of that.
    pub(crate) fn resumes_with_context(&self) -> bool {
        self.dialect == Dialect::Claude
    }

    /// Whether the client shows a hook's notice to the user.
    pub(crate) fn shows_notices(&self) -> bool {
        !matches!(self.dialect, Dialect::Cursor | Dialect::Copilot)
    }

    /// What a hook prints for the event of this name. The client shows the `notice` to the user.
    pub(crate) fn output(&self, name: &str, context: Option<&str>, notice: Option<&str>) -> Value {
        // Gemini CLI would attach the local file that a stored text names as `@path`.
        let escaped = context
            .filter(|_| self.dialect == Dialect::Gemini)
            .map(|text| text.replace('@', "\\@"));
        let mut output = match (self.dialect, escaped.as_deref().or(context)) {
            (Dialect::Cursor, Some(context)) => json!({"additional_context": context}),
            (Dialect::Cursor, None) if self.event(name) == Some(Event::Prompt) => json!({"continue": true}),
            (Dialect::Copilot, Some(context)) => json!({"additionalContext": context}),
            (_, Some(context)) => json!({"hookSpecificOutput": {"hookEventName": name, "additionalContext": context}}),
            (_, None) => json!({}),
        };
        if let Some(notice) = notice.filter(|_| self.dialect != Dialect::Cursor) {
            output["systemMessage"] = json!(notice);
        }
        output
    }

    /// The shell command. It cannot fail, even if the program is gone or older: exit code 2 would block the agent.
    pub(crate) fn command(&self, target: &Target, flags: &str) -> String {
        if cfg!(windows) {
            let given = target
                .bridge
                .arguments
                .iter()
                .skip(1)
                .map(String::as_str)
                .chain(flags.split_whitespace());
            return powershell::line(
                [target.bridge.program.as_str(), "agent-hook", self.client]
                    .into_iter()
                    .chain(given),
            );
        }
        // The bridge's arguments after `mcp` name the gateway and the key file.
        let arguments: Vec<String> = target
            .bridge
            .arguments
            .iter()
            .skip(1)
            .map(|word| quoted(word))
            .collect();
        let key = if target.variable == "WAGGLE_KEY" {
            String::new()
        } else {
            format!("WAGGLE_KEY=\"${}\" ", target.variable)
        };
        let (program, arguments) = (quoted(&target.bridge.program), arguments.join(" "));
        format!("{key}{program} agent-hook {} {arguments}{flags} || true", self.client)
    }

    /// Only the curator needs to know that a conversation has ended.
    fn names_for(&self, command: &str) -> Vec<&'static str> {
        let wanted = self
            .events()
            .filter(|(_, event)| *event != Event::End || command.contains(CURATOR_FLAG));
        wanted.map(|(name, _)| name).collect()
    }

    /// Our commands in a file, in the order of the events.
    pub(crate) fn installed(&self, text: &str) -> Result<Vec<String>, Malformed> {
        if let Dialect::Extension(_) = self.dialect {
            return Ok(Vec::from_iter(extensions::command_in(text)?));
        }
        let mut commands = Vec::new();
        for (name, _) in self.events() {
            for item in items(text, name)? {
                let handlers = item["hooks"]
                    .as_array()
                    .map_or(std::slice::from_ref(&item), Vec::as_slice);
                let ours = handlers.iter().filter(|handler| self.is_ours(handler));
                commands.extend(ours.filter_map(command_of));
            }
        }
        Ok(commands)
    }

    /// The program that our hooks in a file run, if this machine does not have it.
    pub(crate) fn missing_program(&self, text: &str) -> Option<PathBuf> {
        let commands = self.installed(text).ok()?;
        let mut programs = commands
            .iter()
            .filter_map(|command| program_of(command).map(PathBuf::from));
        programs.find(|program| program.is_absolute() && !program.exists())
    }

    pub(crate) fn is_installed(&self, text: &str, command: &str) -> Result<bool, Malformed> {
        match self.dialect {
            Dialect::Extension(source) => {
                Ok(!self.installed(text)?.is_empty() && text == extensions::render(source, command))
            }
            Dialect::Claude | Dialect::Gemini | Dialect::Cursor | Dialect::Copilot => {
                Ok(self.installed(text)? == vec![command; self.names_for(command).len()])
            }
        }
    }

    /// The text with our hooks after the user's own.
    pub(crate) fn install(&self, text: &str, command: &str) -> Result<String, Malformed> {
        if self.is_installed(text, command)? {
            return Ok(text.to_owned());
        }
        // Claude Code needs no shell. On Windows it would choose between two.
        let words = powershell::words(command)
            .filter(|_| self.client == "claude-code")
            .unwrap_or_default();
        let grouped = |timeout: u64| match words.split_first() {
            Some((program, args)) => {
                json!({"hooks": [{"type": "command", "command": program, "args": args, "timeout": timeout}]})
            }
            None => json!({"hooks": [{"type": "command", "command": command, "timeout": timeout}]}),
        };
        let item = match self.dialect {
            Dialect::Claude => grouped(TIMEOUT_SECONDS),
            Dialect::Gemini => grouped(TIMEOUT_SECONDS * 1000),
            Dialect::Cursor => json!({"command": command, "timeout": TIMEOUT_SECONDS}),
            Dialect::Copilot => json!({"type": "command", "command": command, "timeout": TIMEOUT_SECONDS}),
            Dialect::Extension(source) => return Ok(extensions::render(source, command)),
        };
        let mut text = self.remove(text)?;
        if self.dialect == Dialect::Cursor && jsonc::get(&text, &["version"])?.is_none() {
            text = jsonc::set(&text, &["version"], &json!(1))?;
        }
        for name in self.names_for(command) {
            text = jsonc::push(&text, &["hooks", name], &item)?;
        }
        Ok(text)
    }

    /// The text without our hooks; `None` if the file was made for them. A backup (newest first) is restored if nothing
    /// else has changed since.
    pub(crate) fn uninstall(&self, text: &str, backups: &[String]) -> Result<Option<String>, Malformed> {
        let commands = self.installed(text)?;
        let Some(command) = commands.first() else {
            return Ok(Some(text.to_owned()));
        };
        if let Dialect::Extension(_) = self.dialect {
            return Ok(None);
        }
        let is_origin = |before: &str| {
            self.installed(before).is_ok_and(|found| found.is_empty())
                && self.install(before, command).is_ok_and(|made| made == text)
        };
        match backups.iter().find(|before| is_origin(before)) {
            Some(before) => Ok(Some(before.clone())),
            None if is_origin("") => Ok(None),
            None => self.remove(text).map(Some),
        }
    }

    fn remove(&self, text: &str) -> Result<String, Malformed> {
        let mut text = text.to_owned();
        for (name, _) in self.events() {
            let path = ["hooks", name];
            let before = items(&text, name)?;
            for (index, item) in before.iter().enumerate().rev() {
                let handlers = item["hooks"]
                    .as_array()
                    .map_or(std::slice::from_ref(item), Vec::as_slice);
                let others: Vec<&Value> = handlers.iter().filter(|handler| !self.is_ours(handler)).collect();
                if others.len() == handlers.len() {
                    continue;
                }
                text = jsonc::remove_at(&text, &path, index)?;
                // The user added handlers to our group.
                if !others.is_empty() {
                    let mut group = item.clone();
                    group["hooks"] = json!(others);
                    text = jsonc::push(&text, &path, &group)?;
                }
            }
            if !before.is_empty() && items(&text, name)?.is_empty() {
                text = jsonc::remove(&text, &path)?;
            }
        }
        Ok(text)
    }

    fn is_ours(&self, handler: &Value) -> bool {
        let mark = format!(" agent-hook {} ", self.client);
        command_of(handler).is_some_and(|command| command.contains(&mark))
    }
}

/// A handler's command as one line, also where it is a program with arguments.
fn command_of(handler: &Value) -> Option<String> {
    let command = handler["command"].as_str()?;
    let with = |args: &Vec<Value>| powershell::line([command].into_iter().chain(args.iter().filter_map(Value::as_str)));
    Some(handler["args"].as_array().map_or_else(|| command.to_owned(), with))
}

/// The first word of a command that [`Hooks::command`] made.
fn program_of(command: &str) -> Option<String> {
    if let Some(words) = powershell::words(command) {
        return words.into_iter().next();
    }
    let (start, _) = command.split_once(" agent-hook ")?;
    let word = start
        .strip_prefix("WAGGLE_KEY=")
        .and_then(|rest| rest.split_once(' '))
        .map_or(start, |(_, word)| word);
    Some(match word.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\'')) {
        Some(inside) => inside.replace(r"'\''", "'"),
        None => Some(word).filter(|word| !word.contains([' ', '$', '"']))?.to_owned(),
    })
}

fn items(text: &str, event: &str) -> Result<Vec<Value>, Malformed> {
    Ok(match jsonc::get(text, &["hooks", event])? {
        Some(Value::Array(items)) => items,
        _ => Vec::new(),
    })
}

/// One word for a POSIX shell.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-:".contains(&byte);
    if !word.is_empty() && word.bytes().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_root_page_has_the_hooks_that_connect_installs() {
        let page = include_str!("../../../../gateway/assets/index.html");
        for client in ["claude-code", "codex"] {
            let command = format!("agent-hook {client} --url {{{{url}}}}{EPISODES_FLAG}{EXPLANATIONS_FLAG} || true");
            let lines = page
                .lines()
                .filter(|line| line.contains(&command) && line.contains(&format!(" {TIMEOUT_SECONDS},")));
            let events =
                Vec::from_iter(lines.map(|line| line.split([' ', '"']).find(|word| !word.is_empty()).unwrap()));
            assert_eq!(events, Hooks::find(client).unwrap().names_for(&command));
        }
    }

    #[test]
    fn hooks_are_added_once_and_removed_without_touching_others() {
        let in_json = ALL
            .iter()
            .filter(|hooks| !matches!(hooks.dialect, Dialect::Extension(_)));
        for (hooks, on_windows) in in_json.flat_map(|hooks| [(hooks, false), (hooks, true)]) {
            let command = |url: &str| {
                if on_windows {
                    powershell::line([r"C:\A B\waggle.exe", "agent-hook", hooks.client, "--url", url])
                } else {
                    format!("/bin/waggle agent-hook {} --url {url} || true", hooks.client)
                }
            };
            let mine = json!({"version": 1, "hooks": {hooks.names[0]: [{"command": "mine"}]}});
            let before = format!("// note\n{mine:#}\n");
            let after = hooks.install(&before, &command("a")).expect("JSON");
            assert!(hooks.is_installed(&after, &command("a")).expect("JSON"), "{after}");
            assert_eq!(hooks.install(&after, &command("a")).expect("JSON"), after);
            let backups = [after.clone(), before.clone()];
            assert_eq!(hooks.uninstall(&after, &backups).expect("JSON"), Some(before));

            let moved = hooks.install(&after, &command("b")).expect("JSON");
            assert!(hooks.is_installed(&moved, &command("b")).expect("JSON"), "{moved}");
            let rest = hooks.uninstall(&moved, &[]).expect("JSON").expect("a file");
            assert!(rest.starts_with("// note"), "{rest}");
            assert_eq!(jsonc::get(&rest, &[]).expect("JSON"), Some(mine));

            let made = hooks.install("", &command("a")).expect("JSON");
            assert_eq!(hooks.uninstall(&made, &[]).expect("JSON"), None);
        }
    }

    #[test]
    fn the_program_of_a_command_is_found_in_each_form() {
        let program = "/it's here/waggle";
        for command in [
            format!("{} agent-hook pi || true", quoted(program)),
            format!("WAGGLE_KEY=\"$KEY\" {} agent-hook pi || true", quoted(program)),
            powershell::line([program, "agent-hook", "pi"]),
        ] {
            assert_eq!(program_of(&command).as_deref(), Some(program), "{command}");
        }
    }

    #[test]
    fn an_extension_is_replaced_whole_and_another_one_never() {
        for hooks in ["pi", "opencode"].map(|client| Hooks::find(client).expect("hooks")) {
            let command = "'/it\"s\n/waggle' agent-hook pi || true";
            let made = hooks
                .install(&hooks.install("", "older").expect("ours"), command)
                .expect("ours");
            assert_eq!(hooks.installed(&made).expect("ours"), [command]);
            assert!(hooks.is_installed(&made, command).expect("ours") && !made.contains("./hook.ts"));
            assert_eq!(hooks.uninstall(&made, &[]).expect("ours"), None);
            assert!(hooks.install("export default () => {};", command).is_err());
        }
    }

    #[test]
    fn stored_text_makes_gemini_attach_no_file() {
        let output = Hooks::find("gemini")
            .expect("hooks")
            .output("SessionStart", Some("see @.env"), None);
        assert_eq!(output["hookSpecificOutput"]["additionalContext"], r"see \@.env");
    }

    #[test]
    fn a_path_stays_one_shell_word() {
        assert_eq!(quoted("/usr/bin/waggle"), "/usr/bin/waggle");
        assert_eq!(quoted("/it's $HOME/w"), r"'/it'\''s $HOME/w'");
    }
}
