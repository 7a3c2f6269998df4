//! Tells what a text repeats of earlier ones. Only whole sentences count: "Son is vegetarian" does not say "Is vegetarian".

use std::collections::BTreeSet;

use unicode_segmentation::UnicodeSegmentation as _;
use waggle_domain::graph::speaker::NAME_BYTES_MAX;

/// A sentence of up to so many words, such as "Yes.", may mean something else in each place.
const SHORT_WORDS_MAX: usize = 2;
const OMISSION: &str = "… ";

/// The sentences that a reader has been given.
#[derive(Clone, Debug, Default)]
pub struct Shown(BTreeSet<String>);

impl Shown {
    /// Notes the sentences of a text.
    pub fn add(&mut self, text: &str) {
        let (heading, rest) = split_heading(text);
        self.0
            .extend(rest.split_sentence_bounds().map(|sentence| key(heading, sentence)));
    }

    /// A text without the sentences that were shown. `None` if they all were.
    pub fn remainder(&self, text: &str) -> Option<String> {
        let (heading, rest) = split_heading(text);
        let mut kept = heading.to_owned();
        let mut has_news = false;
        for sentence in rest.split_sentence_bounds() {
            let is_new = !self.0.contains(&key(heading, sentence));
            has_news |= is_new;
            if is_new || sentence.split_whitespace().count() <= SHORT_WORDS_MAX {
                kept.push_str(sentence);
            } else if !kept.ends_with(OMISSION) {
                kept.push_str(OMISSION);
            }
        }
        has_news.then_some(kept)
    }
}

/// A speaker's name or a label before a colon belongs to each sentence after it.
fn split_heading(text: &str) -> (&str, &str) {
    match text.split_once(':') {
        Some((heading, rest))
            if heading.len() <= NAME_BYTES_MAX && rest.starts_with(char::is_whitespace) && !rest.trim().is_empty() =>
        {
            text.split_at(text.len() - rest.trim_start().len())
        }
        _ => ("", text),
    }
}

/// Case, spacing and closing punctuation do not count. Signs do: "O+" is not "O-".
fn key(heading: &str, sentence: &str) -> String {
    let mut key = String::from(" ");
    for word in heading.split_whitespace().chain(sentence.split_whitespace()) {
        key.push_str(&word.trim_end_matches(['.', ',', ';', '!', '。', '！']).to_lowercase());
        key.push(' ');
    }
    key.replace('’', "'").replace(" i'm ", " i am ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_sentence_of_the_same_speaker_is_a_repetition() {
        for (earlier, text, expected) in [
            ("Brother plays chess", "Plays chess", Some("Plays chess")),
            ("Blood type O+", "Blood type O-", Some("Blood type O-")),
            ("Hello. I'm a nurse!", "I am a nurse", None),
            (
                "Ada: Hello. I am a nurse.",
                "Ben: I am a nurse.",
                Some("Ben: I am a nurse."),
            ),
            ("Ben: I am a nurse", "Ben: I am a nurse. I row.", Some("Ben: … I row.")),
        ] {
            let mut shown = Shown::default();
            shown.add(earlier);
            assert_eq!(shown.remainder(text).as_deref(), expected);
        }
    }
}
