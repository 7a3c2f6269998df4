//! One command of an activity: what it is compared by, and how it is quoted.

use waggle_domain::graph::episode::{ExplainedActivity, USER_REFUSAL};
use waggle_language::text::cues::subject_terms;
use xxhash_rust::xxh3::xxh3_64;

/// Their complaints concern one file, so they are shown only with an explanation.
const FILE_TOOLS: [&str; 5] = ["read", "view", "edit", "write", "apply_patch"];
const ERROR_WORDS_MIN: usize = 3;
/// The words at the start of an error that identify it.
const ERROR_WORDS_MAX: usize = 14;
const EXPLANATION_TERMS_MIN: usize = 4;
/// A longer error says too little by its beginning.
const SHORT_BYTES_MAX: usize = 300;
const COMMAND_BYTES: usize = 45;
const ERROR_BYTES: usize = 150;
const EXPLAINED_ERROR_BYTES: usize = 60;
const EXPLANATION_BYTES: usize = 180;

pub(in crate::briefing) struct Attempt {
    /// `None` for a script of which only the first line is known.
    pub(super) command: Option<u64>,
    pub(super) has_failed: bool,
    /// `None` unless its failure may recur.
    pub(super) error: Option<u64>,
    /// The error can be shown without an explanation.
    pub(super) stands_alone: bool,
    /// The sorted terms of the explanation.
    pub(super) terms: Box<[u32]>,
}

impl Attempt {
    pub(in crate::briefing) fn all_of(text: &str) -> Vec<Self> {
        let whole = ExplainedActivity::parse(text).unwrap_or_default();
        let attempts = whole.activity.commands.iter().enumerate().map(|(position, run)| {
            let error = run.error.as_deref().unwrap_or_default();
            let terms = whole.explanations.get(&position).map(|said| subject_terms(said));
            let terms = terms
                .filter(|terms| terms.len() >= EXPLANATION_TERMS_MIN)
                .unwrap_or_default();
            let mut terms: Vec<u32> = terms.iter().map(|term| xxh3_64(term.as_bytes()) as u32).collect();
            terms.sort_unstable();
            let tool = run.command.strip_prefix("tool ").unwrap_or_default();
            Self {
                command: (!run.command.ends_with('…')).then(|| xxh3_64(core(&run.command).as_bytes())),
                has_failed: run.error.is_some(),
                error: signature(error),
                stands_alone: error.len() <= SHORT_BYTES_MAX
                    && !FILE_TOOLS.iter().any(|name| name.eq_ignore_ascii_case(tool)),
                terms: terms.into(),
            }
        });
        attempts.collect()
    }
}

/// A command without a change of directory before it, and without what filters its output.
fn core(command: &str) -> &str {
    let after_cd = command.strip_prefix("cd ").and_then(|rest| rest.split_once(" && "));
    let command = after_cd.map_or(command, |(_, rest)| rest);
    let end = [" 2>&1", " | "].iter().filter_map(|filter| command.find(filter)).min();
    &command[..end.unwrap_or(command.len())]
}

/// A hash of an error without its numbers, IDs and directories.
fn signature(error: &str) -> Option<u64> {
    let names = error
        .split_whitespace()
        .filter_map(|word| word.rsplit(['/', '\\']).next());
    let is_id = |word: &str| word.contains(|c: char| c.is_ascii_digit()) && word.chars().all(|c| c.is_ascii_hexdigit());
    let words = names.flat_map(|name| name.split(|c: char| !c.is_alphanumeric()));
    let words = words.filter(|word| !word.is_empty() && !word.starts_with(char::is_numeric) && !is_id(word));
    let words: Vec<&str> = words.take(ERROR_WORDS_MAX).collect();
    let is_telling = words.len() >= ERROR_WORDS_MIN || words.iter().any(|word| !word.is_ascii());
    (is_telling && !error.contains(USER_REFUSAL)).then(|| xxh3_64(words.join(" ").to_lowercase().as_bytes()))
}

/// The command, the error and the explanation, each shortened.
pub(super) fn quote(whole: &ExplainedActivity, position: usize, is_explained: bool) -> Option<[String; 3]> {
    let run = whole.activity.commands.get(position)?;
    let said = whole.explanations.get(&position).filter(|_| is_explained);
    Some([
        shortened(core(&run.command), COMMAND_BYTES),
        shortened(
            run.error.as_deref()?,
            if is_explained {
                EXPLAINED_ERROR_BYTES
            } else {
                ERROR_BYTES
            },
        ),
        shortened(said.map_or("", String::as_str), EXPLANATION_BYTES),
    ])
}

fn shortened(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    let start = &text[..text.floor_char_boundary(bytes_max)];
    let end = start
        .rfind(' ')
        .filter(|end| *end > bytes_max / 2)
        .unwrap_or(start.len());
    format!("{}…", &start[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_ids_and_directories_do_not_tell_errors_apart() {
        let one = signature("/home/a/tide.ts:14: cannot bind 0a1b2c3d to port 8080");
        assert_eq!(one, signature(r"C:\b\tide.ts:9: Cannot bind 77ffe001 to port 3000"));
        assert!(one.is_some() && one != signature("ebb.ts:9: cannot bind to port 3000"));
        assert_eq!([signature(USER_REFUSAL), signature("exit 2")], [None, None]);
    }
}
