//! Analyses a document into hashed terms: a short text as a whole, a long one passage by passage.

use std::hash::BuildHasher as _;

use waggle_domain::base::kind::Role;
use waggle_domain::graph::attributes::extension;
use waggle_domain::graph::attributes::tags::NEGATED;
use waggle_language::text::calendar::Day;
use waggle_language::text::{self, Context, Form, Limits};

use super::columns::flag;
use super::{Document, TenantIndex};
use crate::lexical::HashKey;

/// A passage ends with the first sentence that makes it this long.
const PASSAGE_BYTES_MIN: usize = 160;
/// A passage without the end of a sentence ends at the next space, and a text up to this long is not divided.
const PASSAGE_BYTES_MAX: usize = 400;

/// A document's terms. Finding them needs no access to the index, so several threads can prepare a load.
#[derive(Default)]
pub(crate) struct Words {
    /// Those of each passage, then those of the document as a whole; each run is sorted.
    hashes: Vec<u64>,
    /// Where each passage ends in `hashes`, and its length.
    passages: Vec<(usize, u16)>,
    pub(super) length: u16,
    pub(super) flags: u16,
}

impl Words {
    fn sort_last_run(&mut self) {
        let start = self.passages.last().map_or(0, |(end, _)| *end);
        self.hashes[start..].sort_unstable();
    }
}

/// Analyses documents for one index.
pub(crate) struct Analyzer {
    hasher: HashKey,
    /// The terms of the day of the last document, which is usually that of the next one.
    day_terms: (Option<Day>, Vec<u64>),
}

/// Reads the texts of one document, up to [`Limits::DOCUMENT`] terms for each.
struct Reader<'a> {
    hasher: &'a HashKey,
    context: Context,
    words: Words,
}

impl Reader<'_> {
    /// Notes at most `terms_left` terms, and returns the text's length.
    fn read(&mut self, text: &str, terms_left: &mut usize) -> u32 {
        let limits = Limits {
            terms: *terms_left,
            ..Limits::DOCUMENT
        };
        let seen = text::analyze(text, &self.context, &limits, &mut |term, _| {
            *terms_left -= 1;
            self.words.hashes.push(self.hasher.hash_one(term));
        });
        for (holds, bit) in [
            (seen.negated, flag::NEGATED),
            (seen.says_when, flag::SAYS_WHEN),
            (seen.says_number, flag::SAYS_NUMBER),
        ] {
            self.words.flags |= if holds { bit } else { 0 };
        }
        seen.length
    }

    fn read_whole(&mut self, text: &str) -> u32 {
        self.read(text, &mut { Limits::DOCUMENT.terms })
    }

    /// Returns the length of the average passage.
    fn read_passages(&mut self, text: &str) -> u32 {
        let (mut rest, mut terms_left) = (text, Limits::DOCUMENT.terms);
        let (mut count, mut total) = (0, 0);
        while !rest.is_empty() && terms_left > 0 {
            let (passage, later) = rest.split_at(passage_end(rest));
            let length = self.read(passage, &mut terms_left);
            self.words.sort_last_run();
            self.words.passages.push((self.words.hashes.len(), saturated(length)));
            (rest, count, total) = (later, count + 1, total + length);
        }
        total / u32::max(count, 1)
    }
}

impl TenantIndex {
    pub(crate) fn analyzer(&self) -> Analyzer {
        Analyzer {
            hasher: self.lexicon.hasher,
            day_terms: (None, Vec::new()),
        }
    }

    pub(super) fn post_words(&mut self, slot: u32, words: &Words) {
        let mut start = 0;
        for (end, length) in &words.passages {
            self.lexicon.commit_passage(slot, *length, &words.hashes[start..*end]);
            start = *end;
        }
        self.lexicon.commit(slot, &words.hashes[start..]);
    }
}

impl Analyzer {
    pub(crate) fn words(&mut self, document: &Document) -> Words {
        let day = Day::of_millis(document.when().0);
        let mut reader = Reader {
            hasher: &self.hasher,
            context: Context::said_on(Some(day)),
            words: Words::default(),
        };
        reader.words.hashes.reserve(document.text.len().min(1 << 16) / 4 + 16);
        let is_long = document.text.len() > PASSAGE_BYTES_MAX;
        let mut length = if is_long {
            reader.read_passages(&document.text)
        } else {
            reader.read_whole(&document.text)
        };
        // What follows adds to the best passage, so a label that repeats the first one would count twice.
        if !(is_long && document.text.starts_with(document.label.trim_end_matches(['…', '.']))) {
            length += reader.read_whole(&document.label);
        }
        let mut tags = extension::visible(document.memory_tags());
        tags.retain(|tag| !tag.starts_with(super::metadata::PREFIX));
        let others = document.aliases.iter().chain(&tags);
        for other in others.chain([&document.speaker]) {
            length = length.saturating_add(reader.read_whole(other));
        }
        let (mut words, is_by_tool) = (reader.words, document.is_turn_of(Role::Tool));
        for (holds, bit) in [
            (document.tags.iter().any(|tag| tag == NEGATED), flag::NEGATED),
            (document.is_secondary(), flag::SECONDARY),
            (ends_with_question(&document.text), flag::ENDS_WITH_QUESTION),
            (is_long, flag::LONG),
            (is_by_tool, flag::BY_TOOL),
            (
                is_by_tool && document.text.contains("\nfailed command: "),
                flag::HAS_FAILURE,
            ),
            (is_by_tool && document.text.contains("\ncommand: "), flag::HAS_SUCCESS),
            (document.is_turn_of(Role::System), flag::BY_SYSTEM),
        ] {
            words.flags |= if holds { bit } else { 0 };
        }
        // The date is the same for all of a session: it is no part of the length.
        if self.day_terms.0 != Some(day) {
            let mut terms = Vec::new();
            text::date_terms(day, &mut |term, form| {
                if form != Form::Written {
                    terms.push(self.hasher.hash_one(term));
                }
            });
            self.day_terms = (Some(day), terms);
        }
        words.hashes.extend(&self.day_terms.1);
        words.sort_last_run();
        words.length = saturated(length);
        words
    }
}

fn saturated(length: u32) -> u16 {
    u16::try_from(length).unwrap_or(u16::MAX)
}

/// A trailing note in brackets, such as an attachment's caption, is not the end of the message.
fn ends_with_question(text: &str) -> bool {
    let text = text.trim_end();
    let before_note = text.strip_suffix(']').and_then(|text| text.rsplit_once('['));
    let text = before_note.map_or(text, |(before, _)| before.trim_end());
    text.ends_with(['?', '？', '؟'])
}

/// Where the first passage of `text` ends; never inside a word, and never shortly before the end.
fn passage_end(text: &str) -> usize {
    let mut previous = ' ';
    let start = text.ceil_char_boundary(PASSAGE_BYTES_MIN);
    for (at, c) in text[start..].char_indices() {
        let at = start + at;
        let ends_sentence = c == '\n' || matches!(previous, '。' | '！' | '？');
        let is_break = c.is_whitespace() && (matches!(previous, '.' | '!' | '?') || at >= PASSAGE_BYTES_MAX);
        if ends_sentence || is_break {
            return if text.len() - at < PASSAGE_BYTES_MIN / 2 {
                text.len()
            } else {
                at
            };
        }
        previous = c;
    }
    text.len()
}
