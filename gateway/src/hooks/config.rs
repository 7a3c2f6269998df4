//! Parses hooks.toml.

use std::cmp::Reverse;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use toml::{Table, Value};
use waggle_domain::base::order::Order as _;
use waggle_domain::governance::policy::Pattern;

use super::extractor::Attach;

const HOOKS_MAX: usize = 64;
const TIMEOUT_MS_DEFAULT: u64 = 2_000;
const TIMEOUT_MS_MAX: u64 = 30_000;
const EXTRACTOR: &str = "builtin:transcript-extractor";

#[derive(Debug)]
pub(super) struct Hook {
    pub(super) name: String,
    pub(super) program: Program,
    pub(super) timeout: Duration,
    /// Whether the write continues when the hook fails.
    pub(super) fails_open: bool,
    pub(super) failures_in_a_row: AtomicU32,
    /// Whether the hook sees the text before redaction.
    pub(super) raw: bool,
    priority: i64,
    namespace: Option<Pattern>,
}

#[derive(Debug)]
pub(super) enum Program {
    Extractor(Attach),
    Exec { path: PathBuf, args: Vec<String> },
}

impl Hook {
    pub(super) fn covers(&self, namespace: &str) -> bool {
        self.namespace
            .as_ref()
            .is_none_or(|own| Pattern::covering(namespace).any(|pattern| pattern == *own))
    }
}

/// The enabled hooks, by descending priority and then in file order, or all problems of the file.
pub(super) fn parse(text: &str) -> Result<Vec<Hook>, Vec<String>> {
    let mut document: Table = toml::from_str(text).map_err(|error| vec![error.to_string()])?;
    let (mut hooks, mut problems) = (Vec::new(), Vec::new());
    let entries = match document.remove("hook") {
        None => Vec::new(),
        Some(Value::Array(entries)) => entries,
        Some(_) => {
            problems.push("write each hook as a [[hook]] table".to_owned());
            Vec::new()
        }
    };
    problems.extend(
        document
            .keys()
            .map(|key| format!("unknown key {key:?} outside [[hook]]")),
    );
    if entries.len() > HOOKS_MAX {
        problems.push(format!(
            "the file has {} hooks; the limit is {HOOKS_MAX}",
            entries.len()
        ));
    }
    for (index, entry) in entries.into_iter().enumerate() {
        let number = index + 1;
        let Value::Table(table) = entry else {
            problems.push(format!("hook {number}: must be a table"));
            continue;
        };
        let mut fields = Fields {
            table,
            problems: Vec::new(),
        };
        hooks.extend(fields.hook(number));
        problems.extend(fields.problems.iter().map(|why| format!("hook {number}: {why}")));
    }
    hooks.order_by_key(|hook: &Hook| Reverse(hook.priority));
    if problems.is_empty() { Ok(hooks) } else { Err(problems) }
}

/// The keys of one `[[hook]]` that have not been read yet.
struct Fields {
    table: Table,
    problems: Vec<String>,
}

impl Fields {
    /// `None` if the hook is disabled or has no valid command.
    fn hook(&mut self, number: usize) -> Option<Hook> {
        for key in ["event", "command"] {
            if !self.table.contains_key(key) {
                self.problems.push(format!("{key} is missing"));
            }
        }
        self.word("event", &["pre_store"]);
        self.word("mode", &["exec"]);
        let fails_open = self.word("fail_mode", &["closed", "open"]) == Some("open");
        let enabled = self.take("enabled", "true or false", Value::as_bool).unwrap_or(true);
        let raw = self.take("raw", "true or false", Value::as_bool).unwrap_or(false);
        let priority = self.take("priority", "an integer", Value::as_integer).unwrap_or(0);
        let timeout_ms = self.take(
            "timeout_ms",
            &format!("an integer from 1 to {TIMEOUT_MS_MAX}"),
            |value| {
                let millis = u64::try_from(value.as_integer()?).ok()?;
                (1..=TIMEOUT_MS_MAX).contains(&millis).then_some(millis)
            },
        );
        let namespace = self.take("namespace", "NAME, PREFIX/* or *", |value| {
            value.as_str()?.parse::<Pattern>().ok()
        });
        let name = self.take("name", "1 to 64 letters, digits, '-' or '_'", |value| {
            let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
            string(value).filter(|name| (1..=64).contains(&name.len()) && name.bytes().all(is_allowed))
        });
        let args = self.take("args", "an array of strings", |value| {
            value.as_array()?.iter().map(string).collect::<Option<Vec<String>>>()
        });
        let command = self.take("command", "a string", string);
        self.problems
            .extend(self.table.keys().map(|key| format!("unknown key {key:?}")));
        let program = match program(command?, args.unwrap_or_default(), enabled) {
            Ok(program) => program,
            Err(why) => {
                self.problems.push(why);
                return None;
            }
        };
        enabled.then(|| Hook {
            name: name.unwrap_or_else(|| format!("hook-{number}")),
            program,
            timeout: Duration::from_millis(timeout_ms.unwrap_or(TIMEOUT_MS_DEFAULT)),
            fails_open,
            failures_in_a_row: AtomicU32::new(0),
            raw,
            priority,
            namespace,
        })
    }

    fn take<T>(&mut self, key: &str, expected: &str, read: impl FnOnce(&Value) -> Option<T>) -> Option<T> {
        let value = read(&self.table.remove(key)?);
        if value.is_none() {
            self.problems.push(format!("{key} must be {expected}"));
        }
        value
    }

    fn word(&mut self, key: &str, words: &[&'static str]) -> Option<&'static str> {
        self.take(key, &words.join(" or "), |value| {
            words.iter().copied().find(|word| value.as_str() == Some(*word))
        })
    }
}

fn string(value: &Value) -> Option<String> {
    value.as_str().filter(|text| !text.contains('\0')).map(str::to_owned)
}

/// The file of a disabled hook need not exist.
fn program(command: String, args: Vec<String>, enabled: bool) -> Result<Program, String> {
    if command == EXTRACTOR {
        return match args.join("=").as_str() {
            "" | "--attach=all" => Ok(Program::Extractor(Attach::All)),
            "--attach=flagged" => Ok(Program::Extractor(Attach::Flagged)),
            _ => Err(format!("{EXTRACTOR} takes only --attach all or --attach flagged")),
        };
    }
    let path = PathBuf::from(&command);
    if !path.is_absolute() {
        return Err(format!("command {command:?} must be an absolute path or {EXTRACTOR}"));
    }
    let is_executable = path
        .metadata()
        .is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0);
    if enabled && !is_executable {
        return Err(format!(
            "command {command:?} is not an executable file; arguments go in args"
        ));
    }
    Ok(Program::Exec { path, args })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hook(keys: &str) -> String {
        format!("[[hook]]\r\nevent = 'pre_store'\r\ncommand = '{EXTRACTOR}'\r\n{keys}\r\n")
    }

    #[test]
    fn enabled_hooks_are_ordered_by_priority_and_then_by_position() {
        let keys = [
            "",
            "priority = 5\nnamespace = 'team/*'",
            "enabled = false",
            "priority = 5",
        ];
        let hooks = parse(&keys.map(hook).concat()).unwrap();
        let names: Vec<&str> = hooks.iter().map(|hook| hook.name.as_str()).collect();
        assert_eq!(names, ["hook-2", "hook-4", "hook-1"]);
        assert!(hooks[0].covers("team") && !hooks[0].covers("teams") && hooks[1].covers("teams"));
    }

    #[test]
    fn all_problems_are_reported() {
        let text = [
            "colour = 1\n[[hook]]\nevent = 'pre_archive'\ncommand = 'relative'\nmode = 'daemon'\n[[hook]]\n",
            &hook("timeout_ms = 0\nnamespace = 'te*m'\nretries = 3\nargs = ['-x']"),
        ]
        .concat();
        let problems = parse(&text).unwrap_err();
        let expected = [
            "unknown key \"colour\"",
            "hook 1: event must be pre_store",
            "hook 1: mode must be exec",
            "hook 1: command \"relative\" must be an absolute path",
            "hook 2: event is missing",
            "hook 2: command is missing",
            "hook 3: timeout_ms must be",
            "hook 3: namespace must be",
            "hook 3: unknown key \"retries\"",
            "hook 3: builtin:transcript-extractor takes only",
        ];
        assert_eq!(problems.len(), expected.len(), "{problems:?}");
        for (problem, start) in problems.iter().zip(expected) {
            assert!(problem.starts_with(start), "{problem}");
        }
    }
}
