//! Removes what a person put between `<private>` tags where the agent repeats it.

use std::collections::BTreeSet;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::ExplainedActivity;
use waggle_domain::state::handoff::content_of;
use waggle_language::text::word_terms;

use super::prompt::{private_elements, without_private};
use super::shell::secret_candidates;
use super::without_secrets;

const MARK: &str = "[private]";
/// Of a text up to this many words, every word counts that says anything. Of a longer one, only names, numbers and runs do.
const SHORT_WORDS_MAX: usize = 30;
const SECRET_BYTES_MIN: usize = 6;
const RUN_WORDS: usize = 3;
/// The digit groups of one number, as in 187,500 or a card's number.
const DIGIT_GROUPS_MAX: usize = 5;
/// A word also counts with an ending of up to this many letters, if enough of it remains to tell it from other words.
const ENDING_CHARS_MAX: usize = 2;
const STEM_CHARS_MIN: usize = 4;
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

/// The hash of a number without the separators between its groups.
fn number_hash(text: &str, run: &[Range<usize>]) -> Option<u64> {
    let mut digits = String::new();
    for word in run {
        let group = &text[word.clone()];
        if !group.chars().all(char::is_numeric) {
            return None;
        }
        digits += group;
    }
    Some(content_of(Role::User, &digits).0)
}

/// The parts of a camel-case identifier, and its digits apart from its letters.
fn identifier_parts(text: &str, word: &Range<usize>) -> Vec<Range<usize>> {
    let chars: Vec<(usize, char)> = text[word.clone()].char_indices().collect();
    let mut parts = Vec::new();
    let mut start = word.start;
    for (index, &(offset, c)) in chars.iter().enumerate().skip(1) {
        let previous = chars[index - 1].1;
        let precedes_lowercase = chars.get(index + 1).is_some_and(|(_, next)| next.is_lowercase());
        let is_initial = c.is_uppercase() && (previous.is_lowercase() || precedes_lowercase);
        if is_initial || c.is_numeric() != previous.is_numeric() {
            parts.push(start..word.start + offset);
            start = word.start + offset;
        }
    }
    parts.push(start..word.end);
    parts
}

/// What else a word may repeat: itself without an ending, or neighbouring parts of an identifier.
fn inner_words(text: &str, word: &Range<usize>) -> Vec<Range<usize>> {
    let mut inner = Vec::new();
    for (offset, c) in text[word.clone()].char_indices().rev().take(ENDING_CHARS_MAX) {
        if !c.is_alphabetic() {
            break;
        }
        inner.push(word.start..word.start + offset);
    }
    let parts = identifier_parts(text, word);
    for length in 1..parts.len().min(RUN_WORDS + 1) {
        inner.extend(parts.windows(length).map(|run| run[0].start..run[length - 1].end));
    }
    inner.retain(|part| text[part.clone()].chars().count() >= STEM_CHARS_MIN);
    inner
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
            let mut hashes: Vec<u64> = runs.map(|run| hash(text, run)).collect();
            for length in 2..=DIGIT_GROUPS_MAX {
                for run in all.windows(length) {
                    // Few digits, as of a version, are too common.
                    if run.iter().map(Range::len).sum::<usize>() >= STEM_CHARS_MIN {
                        hashes.extend(number_hash(text, run));
                    }
                }
            }
            self.add_unless_public(hashes, &public);
        }
    }

    /// Notes the words that masking takes from a prompt, as far as they look like no ordinary word.
    pub fn note_secrets(&mut self, prompt: &str) {
        let open = without_secrets(prompt);
        if open == prompt {
            return;
        }
        let public: BTreeSet<u64> = words(&open).chunks(1).map(|word| hash(&open, word)).collect();
        let mut hashes = Vec::new();
        for word in words(prompt) {
            let text = &prompt[word.clone()];
            let is_odd = text.contains(char::is_numeric) || identifier_parts(prompt, &word).len() > 1;
            if is_odd && text.len() >= SECRET_BYTES_MIN {
                hashes.push(hash(prompt, &[word]));
            }
        }
        // Punctuation divides a password into pieces that are too short to count alone.
        for value in secret_candidates(prompt) {
            if value.len() >= SECRET_BYTES_MIN && !value.contains('\n') && !open.contains(value) {
                let pieces = words(value);
                let runs = pieces.windows(pieces.len().clamp(2, RUN_WORDS));
                hashes.extend(runs.map(|run| hash(value, run)));
            }
        }
        self.add_unless_public(hashes, &public);
    }

    fn add_unless_public(&mut self, mut hashes: Vec<u64>, public: &BTreeSet<u64>) {
        hashes.retain(|hash| !public.contains(hash));
        hashes.truncate(HASHES_MAX.saturating_sub(self.0.len()));
        self.0.extend(hashes);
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

    fn matches(&self, text: &str, run: &[Range<usize>]) -> bool {
        let is_noted = |run: &[Range<usize>]| self.0.contains(&hash(text, run));
        if run.len() <= RUN_WORDS && is_noted(run) {
            return true;
        }
        match run {
            [word] => inner_words(text, word).chunks(1).any(is_noted),
            _ => number_hash(text, run).is_some_and(|number| self.0.contains(&number)),
        }
    }

    fn masked(&self, text: &str) -> String {
        let all = words(text);
        let mut is_private = vec![false; all.len()];
        for length in 1..=RUN_WORDS.max(DIGIT_GROUPS_MAX) {
            for (first, run) in all.windows(length).enumerate() {
                let is_mark = text[..run[0].start].ends_with('[') && text[run[0].start..].starts_with(&MARK[1..]);
                if !is_mark && self.matches(text, run) {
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
    fn a_password_with_punctuation_is_removed_whole() {
        for (prompt, password) in [
            ("Set API_PASSWORD=\"h7$Kd2!w#q\" there", "h7$Kd2!w#q"),
            ("The password is T1de-Rock-42. Try it.", "T1de-Rock-42"),
            ("Run mysql -u root -pab1.cd2 now", "ab1.cd2"),
            ("Set API_PASSWORD=xKqpLmzTwR there", "xKqpLmzTwR"),
        ] {
            let mut secrets = PrivateWords::default();
            secrets.note_secrets(prompt);
            let said = format!("The rock took {password} on try 42");
            assert_eq!(secrets.remove_from(&said), "The rock took [private] on try 42");
        }
    }

    #[test]
    fn endings_identifiers_and_digit_groups_do_not_hide_a_private_word() {
        let mut private = PrivateWords::default();
        private.note("Pay <private>Sören and Ada of RedHeron 93250 or 1.204.000 for 1.2</private>");
        for said in [
            "Sörens",
            "newRedHeronClient",
            "HTTPRedheron2",
            "93,250",
            "1204000",
            "EUR93250",
        ] {
            assert_eq!(private.remove_from(said), "[private]", "{said}");
        }
        for said in ["adapt", "RedClient", "932501", "93 or 250", "12", "[private]"] {
            assert_eq!(private.remove_from(said), said);
        }
    }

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
