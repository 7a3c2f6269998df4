//! What may be kept of a shell command and its output: no secret, and no content of a file.

use std::sync::LazyLock;

use regex::Regex;
use waggle_language::extract::secrets::find_secrets;

use super::events::Verdict;
use super::prompt::without_element;
use crate::redaction::redact;

const TEXT_BYTES_MAX: usize = 240;
const ERROR_LINES_MAX: usize = 3;
/// A longer quotation in a tool's error is probably a part of a file.
const QUOTED_BYTES_MAX: usize = 80;
/// Of a longer output, only the end is read.
const OUTPUT_BYTES_MAX: usize = 64 << 10;

macro_rules! patterns {
    ($($(#[$doc:meta])* $name:ident = $pattern:expr;)*) => {
        $($(#[$doc])* static $name: LazyLock<Regex> = LazyLock::new(|| Regex::new($pattern).expect("a valid pattern"));)*
    };
}

patterns! {
    /// A program that prints files or names, and changes nothing.
    READER = r"^\s*(cat|head|tail|sed|awk|nl|less|bat|grep|rg|jq|diff|ls|find|tree|wc|sort|pwd|cd|echo|env|printenv|Get-Content|git (-C \S+ )?(diff|show|log|status|blame|grep))(\s|$)";
    QUOTED = r#"'[^']*'|"(\\.|[^"\\])*""#;
    /// Text that a command passes to a file or another program, and that may be content or a password.
    WRITTEN = r#"(\b(?:echo|printf|Set-Content|Add-Content)\s|<<<|\bsecrets? (?:set|put) \w+)(?:'[^']*'?|"(?:\\.|[^"\\])*"?|[^|;&>'"])*"#;
    /// A reader at the start of a step, or behind a wrapper such as `sudo` or `ssh`. After a pipe, it only filters.
    PRINTS = r#"(^|[;&\n("']|\|\||[^|\s]\s)\s*(cat|head|tail|sed|awk|nl|bat|grep|rg|jq|diff|show|blame|printenv|Get-Content)\s"#;
    /// Passwords in options that have no telling name.
    PASSWORD = r#"(\b(?:mysql\w*|mariadb|sshpass|login)\b[^|;&]*?\s-p ?|\bredis-cli\b[^|;&]*?\s-a |\bcurl\b[^|;&]*?\s(?:-u ?|--user[ =])|\s--(?:password|passwd|token|secret|api-key)[ =])('[^']*'|"[^"]*"|[^\s-]\S*)"#;
    COLOUR = r"\x1b\[[0-9;?]*[A-Za-z]";
    EXIT = r"(?m)^(?:Exit [cC]ode:?|(?:Process|Command) exited with code|Command failed with exit code|Command executed in .*Exit code:|<(?:shellId: \S+ completed|(?:command with id: \S+ )?exited) with exit code) (-?[0-9]+)[.>]?\r?$";
    /// A pipe, behind which the exit code is that of the last program.
    PIPE = r"(^|[^|])\|($|[^|])";
    /// A command that keeps the exit code of a pipe, or that prints the errors of some other run.
    NO_GUESS = r"pipefail|[ -]logs?\b|journalctl";
    /// A line that looks like an error and is none.
    WARNING = r"(?i)^\S+:[0-9]+:[0-9]+: (warning|note|info)";
    /// The last line of a run that went well.
    SUCCESS = r"^(ok|PASS|OK)\b|^test result: ok|^\s*Finished |^[= ]*[0-9]+ passed";
    /// What clients write around the output.
    FRAME = r"^(Chunk ID|Wall time|Original token count|Command|Directory|Signal|Process Group PGID|Background PIDs):|\((none|empty)\)$|^Output:$|^</?untrusted_context>$";
    DIAGNOSIS = r"(?i)error|fatal|fail|panic|exception|denied|refused|rejected|cannot|could not|unable|not found|no such|unknown|invalid|undefined|missing|timed out";
    /// An error, or a compiler's or linter's finding, that a pipe may have kept out of the exit code.
    HIDDEN = r"(?m)^([Ee]rror(\[E[0-9]+\])?|fatal|panic): |^--- FAIL|^(FAIL|FAILED|ERROR)\s+\S*[./]\w|^[= ]*[1-9][0-9]* (failed|errors?)\b|^test result: FAILED|^npm (ERR!|error) |^\S+:[0-9]+:[0-9]+: |: command not found$|\(HTTP [45][0-9][0-9]\)$";
    /// A line of source, as compilers, test runners and diffs print it.
    SOURCE = r"^(\s*>?\s*[0-9]*\s*[|│]|[+>]|-[^-]|\t|    )";
    /// `program: message`.
    COMPLAINT = r"^([A-Za-z/()-]+): ";
    COMMIT = r"(?m)^(?:Output: )?\[[^\]\n]+ ([0-9a-f]{7,40})\] (.*)$";
}

/// Masks first, because a secret that is cut is no longer recognised.
pub(super) fn bounded(text: &str) -> String {
    cut(&masked(text), TEXT_BYTES_MAX)
}

fn cut(text: &str, bytes_max: usize) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match text.split_at(text.floor_char_boundary(bytes_max)) {
        (_, "") => text,
        (start, _) => format!("{start}…"),
    }
}

fn masked(text: &str) -> String {
    let text = without_element(text, "private", false);
    redact(&PASSWORD.replace_all(&text, "${1}[secret:password]")).text
}

/// A prompt or an answer with its secrets masked. In prose, a plain word after `--token` is no value.
pub fn without_secrets(text: &str) -> String {
    let text = redact(text).text;
    let masked = PASSWORD.replace_all(&text, |found: &regex::Captures<'_>| {
        let is_word = found[2]
            .trim_end_matches(['.', ',', '`'])
            .chars()
            .all(char::is_alphabetic);
        match found[1].contains('\n')
            || found[2].contains("[secret:")
            || (is_word && found[1].trim_start().starts_with("--") && found[1].ends_with(' '))
        {
            true => found[0].to_owned(),
            false => format!("{}[secret:password]", &found[1]),
        }
    });
    masked.into_owned()
}

/// The values that [`without_secrets`] may mask.
pub(super) fn secret_candidates(text: &str) -> Vec<&str> {
    let mut values = Vec::new();
    for secret in find_secrets(text) {
        values.extend(text.get(secret.start..secret.end));
    }
    for found in PASSWORD.captures_iter(text) {
        values.extend(found.get(2).map(|value| value.as_str()));
    }
    values
}

/// The first line. Later ones are mostly a here-document or a script.
pub(super) fn command(command: &str) -> String {
    let joined = masked(command).replace("\\\n", " ");
    let mut lines = joined
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    let first = WRITTEN.replace_all(lines.next().unwrap_or_default(), "$1 … ");
    if lines.next().is_none() {
        return bounded(&first);
    }
    let closed = QUOTED.find_iter(&first).last().map_or(0, |quoted| quoted.end());
    let end = first[closed..]
        .find(['"', '\''])
        .map_or(first.len(), |open| closed + open);
    bounded(&format!("{} …", &first[..end]))
}

/// Whether a command only looks around, so that its output is a file's content.
pub(super) fn only_reads(command: &str) -> bool {
    let bare = QUOTED.replace_all(command, "").replace("2>&1", "");
    bare.split(['|', ';', '&', '\n'])
        .all(|step| step.trim().is_empty() || READER.is_match(step))
}

pub(super) fn has_failed(output: &str, verdict: Verdict) -> bool {
    match verdict {
        Verdict::InOutput => EXIT.captures(output).is_some_and(|exit| &exit[1] != "0"),
        verdict => verdict == Verdict::Failed,
    }
}

/// Codex reports a patch that does not apply in words alone.
pub(super) fn is_refused_patch(output: &str) -> bool {
    ["apply_patch verification failed", "patch rejected"]
        .iter()
        .any(|start| output.starts_with(start))
}

pub(super) fn has_exit_code(output: &str) -> bool {
    EXIT.is_match(output)
}

/// Whether a pipe has kept a failure out of the exit code.
fn hides_failure(command: &str, output: &str) -> bool {
    let bare = QUOTED.replace_all(command.split("<<").next().unwrap_or_default(), "");
    let mut lines = output.lines().filter(|line| !line.trim().is_empty());
    PIPE.is_match(&bare)
        && !NO_GUESS.is_match(&bare)
        && !PRINTS.is_match(command)
        && lines.clone().next_back().is_some_and(|last| !SUCCESS.is_match(last))
        && lines.any(|line| HIDDEN.is_match(line) && !WARNING.is_match(line))
}

/// The first line of another tool's error. Later ones often quote the file. `None` if the call only fell with another.
pub(super) fn tool_error(output: &str) -> Option<String> {
    let output = masked(&output[..output.floor_char_boundary(OUTPUT_BYTES_MAX)]);
    let output = output.replace("<tool_use_error>", "").replace("</tool_use_error>", "");
    let is_message = |line: &&str| line.contains(char::is_alphabetic) && !EXIT.is_match(line) && !FRAME.is_match(line);
    let line = output.lines().find(is_message).unwrap_or_default();
    let line = QUOTED.replace_all(line, |quoted: &regex::Captures<'_>| match &quoted[0] {
        long if long.len() > QUOTED_BYTES_MAX || long.contains("\\n") => "…".to_owned(),
        short => short.to_owned(),
    });
    (!line.starts_with("Sibling tool call errored") && !line.starts_with("Cancelled: parallel")).then(|| bounded(&line))
}

/// An excerpt of the error, if the command failed.
pub(super) fn error(command: &str, output: &str, is_failure: bool) -> Option<String> {
    let only_reads = only_reads(command);
    if !is_failure && (only_reads || !hides_failure(command, &COLOUR.replace_all(output, ""))) {
        return None;
    }
    let output = masked(&COLOUR.replace_all(output, ""));
    let end = &output[output.floor_char_boundary(output.len().saturating_sub(OUTPUT_BYTES_MAX))..];
    let prints_files = only_reads || PRINTS.is_match(command);
    let is_message = |line: &&str| {
        !line.trim().is_empty()
            && ![&EXIT, &FRAME, &SOURCE].iter().any(|pattern| pattern.is_match(line))
            && (!prints_files
                || COMPLAINT
                    .captures(line)
                    .is_some_and(|program| HIDDEN.is_match(line) || command.contains(&program[1])))
    };
    let unframed = end.lines().map(|line| line.strip_prefix("Output: ").unwrap_or(line));
    let messages = unframed.filter(is_message).rev();
    let mut lines: Vec<&str> = messages
        .clone()
        .filter(|line| DIAGNOSIS.is_match(line) || HIDDEN.is_match(line))
        .take(ERROR_LINES_MAX)
        .collect();
    if lines.is_empty() && !prints_files {
        lines.extend(messages.take(2));
    }
    // Each line gets a share, so that the last one is never cut off.
    let share = TEXT_BYTES_MAX * 2 / (lines.len() + 1);
    let shown: Vec<String> = lines.iter().rev().map(|line| cut(line, share)).collect();
    // A search without a match is no failure.
    (!only_reads || !lines.is_empty()).then(|| shown.join(" "))
}

/// The hashes and subjects that Git reported.
pub(super) fn commits(output: &str) -> impl Iterator<Item = String> {
    COMMIT
        .captures_iter(output)
        .map(|commit| bounded(&format!("{} {}", &commit[1], &commit[2])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pipe_hides_no_test_runners_verdict() {
        let has_failed = |output| error("pytest 2>&1 | tail", output, false).is_some();
        let outputs = [
            "FAILED tests/tide.py::ebb\n1 failed, 3 passed in 2s",
            "=== 1 error in 2s ===",
            "0 failed, 4 passed",
        ];
        assert_eq!(outputs.map(has_failed), [true, true, false]);
    }

    #[test]
    fn prose_loses_only_its_secrets() {
        let prose = "Make it a single-pass `countOpenBerths` scan, and document the --token option.";
        assert_eq!(without_secrets(prose), prose);
        let masked = without_secrets("Run curl -u skipper:Bw7x2kQp9 https://h.org");
        assert!(
            !masked.contains("Bw7x") && masked.matches("[secret:").count() == 1,
            "{masked}"
        );
    }

    #[test]
    fn a_command_keeps_no_secret_and_no_content() {
        for given in [
            "mysql -u root -pzebra42 tides",
            "curl -u ops:zebra42 https://tides.example.org",
            "PGPASSWORD=zebra42Xq9 psql tides",
            "tides migrate postgres://ops:zebra42@db/main",
            "tides login --password 'zebra 42'",
            "cat > tides.txt <<EOF\nzebra\nEOF",
            "echo 'zebra crossing' >> tides.txt",
            "make tides; printf \"zebra\nstripes\" > a",
            "echo \"<b>a b</b> zebra\" > \"$HOME/tides\"",
            "echo zebra | sudo -S tides",
            "gh secret set tides --body zebra",
            "cat > tides <<< zebra",
            "tides <private>zebra</private>",
        ] {
            let kept = command(given);
            assert!(kept.contains("tides") && !kept.contains("zebra"), "{kept}");
        }
        assert_eq!(command("# build\nmkdir -p out \\\n && make"), "mkdir -p out && make");
    }

    #[test]
    fn an_error_is_its_message_without_the_source() {
        let compiler = "Exit code 1\nerror: no field `tide`\n 4 | let error = zebra.tide;";
        assert_eq!(
            error("cargo build", compiler, true).as_deref(),
            Some("error: no field `tide`")
        );
        assert_eq!(
            error("make | tail", "fatal: no port", false).as_deref(),
            Some("fatal: no port")
        );
        let listing = "on error, call the zebra\ncat: b: No such file";
        assert_eq!(error("cat a b", listing, true).as_deref(), Some("cat: b: No such file"));
        for script in ["cat a && false", "cd app\ncat a\nfalse", "sudo cat a && false"] {
            assert_eq!(
                error(script, "level: error\nzebra", true).as_deref(),
                Some(""),
                "{script}"
            );
        }
        assert_eq!(
            (error("grep 'a|b' c", "", true), error("cat log", "error: old", false)),
            (None, None)
        );
    }
}
