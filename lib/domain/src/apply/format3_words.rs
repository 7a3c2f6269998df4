//! How format 3 reads the words of a memory, when a clear or an erasure removes a curated one.
//!
//! This is part of a released format: its log entries must apply as they did. Never edit these files or their word lists.
//! The rules that evolve are in `waggle-language`.

mod contractions;
mod list;
mod numbers;
mod spelling;
mod technologies;
mod term;
mod token;
mod verbs;
mod words;

use std::collections::BTreeSet;

use list::list;

const WORDS_MAX: usize = 32;
const TEXT_BYTES_MAX: usize = 2_048;

/// Whether `new` has every content word of `old`.
pub(super) fn rewords(new: &str, old: &str) -> bool {
    words_of(old).is_subset(&words_of(new))
}

fn words_of(text: &str) -> BTreeSet<String> {
    let (text, _) = text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX));
    let choosing = list!("use uses using used choose chose chosen prefer need needs must");
    let all: BTreeSet<String> = term::terms(&token::tokens(text))
        .iter()
        .filter(|term| term.is_word() && words::is_content(&term.lower) && !choosing.has(&term.lower))
        .map(|term| words::singular(&words::spelling(&term.text)))
        .collect();
    all.into_iter().take(WORDS_MAX).collect()
}
