//! Removes what a person put between `<private>` tags where the agent repeats it.

use std::collections::BTreeSet;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::ExplainedActivity;
use waggle_domain::state::handoff::content_of;
use waggle_language::text::word_terms;

use super::prompt::{private_elements, without_private};
use super::without_secrets;

const MARK: &str = "[private]";
/// Of a text up to this many words, every word counts that says anything. Of a longer one, only names, numbers and runs do.
const SHORT_WORDS_MAX: usize = 30;
const SECRET_BYTES_MIN: usize = 6;
const RUN_WORDS: usize = 3;
const RARE_WORD_BYTES_MIN: usize = 12;
/// Beyond this, a conversation's further private words are removed only from their prompts.
const HASHES_MAX: usize = 100_000;

/// Hashes of the words, and of the runs of words, in the private text of one conversation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrivateWords(BTreeSet<u64>);

/// Each character of a script without spaces is a word of its own.
fn words(text: &str) -> Vec<Range<usize>> {
    let mut words: Vec<Range<usize>> = Vec::new();
    let mut is_open = false;
    for (at, c) in text.char_indices() {
        let is_spaced = c.is_alphanumeric() && c < '\u{2e80}';
        match words.last_mut().filter(|_| is_open && is_spaced) {
            Some(word) => word.end = at + c.len_utf8(),
            None => words.extend(c.is_alphanumeric().then(|| at..at + c.len_utf8())),
        }
        is_open = is_spaced;
    }
    words
}

fn hash(text: &str, run: &[Range<usize>]) -> u64 {
    let words: Vec<&str> = run.iter().map(|word| &text[word.clone()]).collect();
    content_of(Role::User, &words.join(" ").to_lowercase()).0
}

impl PrivateWords {
    /// Notes the private text of a prompt. A word that the prompt also has in the open is no secret.
    pub fn note(&mut self, prompt: &str) {
        let open = without_private(prompt);
        if open.len() == prompt.len() {
            return;
        }
        let public: BTreeSet<u64> = words(&open).chunks(1).map(|word| hash(&open, word)).collect();
        for text in private_elements(prompt) {
            let all = words(text);
            let is_unspaced = |word: &Range<usize>| text[word.clone()].starts_with(|c| c >= '\u{2e80}');
            let is_telling = |word: &&[Range<usize>]| {
                let word = &text[word[0].clone()];
                let is_rare =
                    word.len() >= RARE_WORD_BYTES_MIN || word.contains(|c: char| c.is_numeric() || c.is_uppercase());
                (all.len() == 1 || word.chars().count() >= 3)
                    && (is_rare || all.len() <= SHORT_WORDS_MAX)
                    && !word_terms(word).is_empty()
            };
            let pairs = all.windows(2).filter(|pair| pair.iter().all(is_unspaced));
            let runs = all
                .chunks(1)
                .filter(is_telling)
                .chain(pairs)
                .chain(all.windows(RUN_WORDS.min(all.len()).max(2)));
            let hashes = runs.map(|run| hash(text, run)).filter(|hash| !public.contains(hash));
            self.0.extend(hashes.take(HASHES_MAX.saturating_sub(self.0.len())));
        }
    }

    /// Notes the words that masking takes from a prompt, as far as they look like no ordinary word.
    pub fn note_secrets(&mut self, prompt: &str) {
        let open = without_secrets(prompt);
        if open == prompt {
            return;
        }
        let public: BTreeSet<u64> = words(&open).chunks(1).map(|word| hash(&open, word)).collect();
        let is_odd =
            |word: &Range<usize>| word.len() >= SECRET_BYTES_MIN && prompt[word.clone()].contains(char::is_numeric);
        let hashes = words(prompt)
            .into_iter()
            .filter(is_odd)
            .map(|word| hash(prompt, &[word]));
        let room = HASHES_MAX.saturating_sub(self.0.len());
        self.0.extend(hashes.filter(|hash| !public.contains(hash)).take(room));
    }

    /// Adds the words of `other`, and returns those that were new.
    pub fn merge(&mut self, other: &Self) -> Self {
        let room = HASHES_MAX.saturating_sub(self.0.len());
        let added: BTreeSet<u64> = other.0.difference(&self.0).copied().take(room).collect();
        self.0.extend(&added);
        Self(added)
    }

    /// An agent's text or activity, with a mark in place of each repetition.
    pub fn remove_from(&self, text: &str) -> String {
        if self.0.is_empty() {
            return text.to_owned();
        }
        let Some(mut whole) = ExplainedActivity::parse(text) else {
            return self.masked(text);
        };
        let activity = &mut whole.activity;
        let runs = activity
            .commands
            .iter_mut()
            .flat_map(|run| run.error.iter_mut().chain([&mut run.command]));
        for value in runs
            .chain(whole.explanations.values_mut())
            .chain(&mut activity.commits)
            .chain(&mut activity.edited)
            .chain([&mut activity.branch])
        {
            *value = self.masked(value);
        }
        whole.to_string()
    }

    fn masked(&self, text: &str) -> String {
        let all = words(text);
        let mut is_private = vec![false; all.len()];
        for length in 1..=RUN_WORDS {
            for (first, run) in all.windows(length).enumerate() {
                let is_mark = text[..run[0].start].ends_with('[') && text[run[0].start..].starts_with(&MARK[1..]);
                if !is_mark && self.0.contains(&hash(text, run)) {
                    is_private[first..first + length].fill(true);
                }
            }
        }
        let (mut masked, mut from) = (String::new(), 0);
        for (at, word) in all.iter().enumerate().filter(|(at, _)| is_private[*at]) {
            if at == 0 || !is_private[at - 1] {
                masked.extend([&text[from..word.start], MARK]);
            }
            from = word.end;
        }
        masked + &text[from..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_of_the_private_text_is_removed_wherever_it_returns() {
        let mut private = PrivateWords::default();
        private
            .note("Refund the skipper <private>the skipper is Ilse Marrow, berth 4411</private> and <PRIVATE>山田太郎");
        for (said, kept) in [
            ("I refunded the skipper MARROW.", "I refunded the skipper [private]."),
            ("山田さんに返金しました", "[private]さんに返金しました"),
            (
                "Activity:\ncommand: refund --id=4411\nedited: ilse.csv",
                "Activity:\ncommand: refund --id=[private]\nedited: [private].csv",
            ),
        ] {
            assert_eq!(private.remove_from(said), kept);
            assert_eq!(private.remove_from(kept), kept);
        }
    }
}
