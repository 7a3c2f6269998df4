//! How a stored list spells a [`Fact`]: as an entry of the [`extension`].

use super::{Fact, Facts, LineFacts, Owner, Standing};
use crate::base::id::Principal;
use crate::base::time::Millis;
use crate::graph::attributes::extension;

const PREFIX: &str = "\0line_";
const WORDING: &str = "line_wording";
const SENTENCE: &str = "line_sentence";
const WRITER: &str = "line_writer";
pub(in crate::graph::attributes) const OWNER: &str = "line_owner";
const CONTINUED_IN: &str = "line_continued_in";
const STATED_AT: &str = "line_stated_at";
const STANDING: &str = "line_state";
const DISMISSED_AT: &str = "line_dismissed_at";
const PIN_CHANGED_AT: &str = "line_pin_changed_at";
const COPY_OF: &str = "line_copy_of";
const COPIED_WRITER: &str = "line_copied_writer";
const COPIED_WORDING: &str = "line_copied_wording";
const ALSO_FOR: &str = "line_also_for";
const SHORTENED: &str = "line_shortened";
const NOBODY: &str = "none";
/// The longest value of an entry that an import or a peer accepts.
const ENTRY_BYTES_MAX: usize = 1_024;

impl Standing {
    const fn word(self) -> &'static str {
        match self {
            Self::Suggested => "suggested",
            Self::Said => "said",
            Self::Confirmed => "confirmed",
        }
    }

    fn parse(word: &str) -> Option<Self> {
        let all = [Self::Suggested, Self::Said, Self::Confirmed];
        all.into_iter().find(|standing| standing.word() == word)
    }
}

impl Fact {
    /// `None` for an element of a stored list that is no fact.
    pub(in crate::graph::attributes) fn parse(stored: &str) -> Option<Self> {
        if !is_fact(stored) {
            return None;
        }
        Some(Self::parse_known(stored).unwrap_or_else(|| Self::Unknown(stored.to_owned())))
    }

    fn parse_known(stored: &str) -> Option<Self> {
        let (key, value) = extension::parse(stored)?;
        Some(match key {
            WORDING => Self::Wording(value.to_owned()),
            SENTENCE => Self::Sentence(value.to_owned()),
            WRITER => Self::Writer(parse_writer(value)),
            OWNER if value == NOBODY => Self::Owner(Owner::Nobody),
            OWNER => Self::Owner(Owner::File(value.to_owned())),
            CONTINUED_IN => Self::ContinuedIn(value.parse().ok()?),
            COPY_OF => Self::CopyOf(value.parse().ok()?),
            COPIED_WRITER => Self::CopiedWriter(parse_writer(value)),
            COPIED_WORDING => Self::CopiedWording(value.to_owned()),
            ALSO_FOR => Self::AlsoFor(value.parse().ok()?),
            SHORTENED if value == "true" => Self::Shortened,
            STATED_AT => Self::StatedAt(parse_time(value)?),
            STANDING => Self::Standing(Standing::parse(value)?),
            DISMISSED_AT => Self::DismissedAt(parse_time(value)?),
            PIN_CHANGED_AT => Self::PinChangedAt(parse_time(value)?),
            _ => return None,
        })
    }

    pub(in crate::graph::attributes) fn spelling(&self) -> String {
        let (key, value) = match self {
            Self::Wording(digest) => (WORDING, digest.clone()),
            Self::Sentence(sentence) => (SENTENCE, sentence.clone()),
            Self::Writer(writer) => (WRITER, format_writer(writer)),
            Self::Owner(Owner::Nobody) => (OWNER, NOBODY.to_owned()),
            Self::Owner(Owner::File(file)) => (OWNER, file.clone()),
            Self::ContinuedIn(id) => (CONTINUED_IN, id.to_string()),
            Self::CopyOf(id) => (COPY_OF, id.to_string()),
            Self::CopiedWriter(writer) => (COPIED_WRITER, format_writer(writer)),
            Self::CopiedWording(digest) => (COPIED_WORDING, digest.clone()),
            Self::AlsoFor(id) => (ALSO_FOR, id.to_string()),
            Self::Shortened => (SHORTENED, true.to_string()),
            Self::StatedAt(at) => (STATED_AT, format_time(*at)),
            Self::Standing(standing) => (STANDING, standing.word().to_owned()),
            Self::DismissedAt(at) => (DISMISSED_AT, format_time(*at)),
            Self::PinChangedAt(at) => (PIN_CHANGED_AT, format_time(*at)),
            Self::Unknown(stored) => return stored.clone(),
        };
        extension::entry(key, &value)
    }
}

impl LineFacts {
    /// Those of a command's stored list that hold for this text.
    pub(crate) fn read(stored: &[String], label: &str, content: &str) -> Self {
        let facts = Facts(stored.iter().filter_map(|one| Fact::parse(one)).collect());
        facts.for_text(label, content)
    }

    /// Their entries in a command that gives a memory this text.
    pub fn entries(&self, label: &str, content: &str) -> Vec<String> {
        self.to_facts(label, content).iter().map(Fact::spelling).collect()
    }

    /// Removes the entries of facts from a caller's attributes. Only an import's claim to own its memory counts.
    pub fn take_from_caller(stored: &mut Vec<String>) -> Self {
        let mut facts = Self::default();
        for entry in stored.extract_if(.., |one| is_fact(one)) {
            if let Some((OWNER, file)) = extension::parse(&entry)
                && super::is_digest(file)
            {
                facts.owner = Some(Owner::File(file.to_owned()));
            }
        }
        facts
    }
}

/// Whether an element of a stored list is a fact.
pub fn is_fact(stored: &str) -> bool {
    stored.starts_with(PREFIX)
}

pub(crate) fn is_sentence(stored: &str) -> bool {
    matches!(extension::parse(stored), Some((SENTENCE, _)))
}

/// Removes the facts from a stored list.
pub fn remove(stored: &mut Vec<String>) {
    stored.retain(|one| !is_fact(one));
}

/// A stored list without the facts.
pub fn without(stored: &[String]) -> Vec<String> {
    stored.iter().filter(|one| !is_fact(one)).cloned().collect()
}

/// Numbers are written with the letters `a` to `p` as hexadecimal digits. A site of format 6 searches every entry as if a user
/// had written it, and its rules for card or telephone numbers must not match.
pub(crate) fn to_letters(number: u64) -> String {
    let digits = (0..16).rev().map(|place| ((number >> (4 * place)) & 0xf) as u8);
    digits.map(|digit| char::from(b'a' + digit)).collect()
}

pub(crate) fn from_letters(text: &str) -> Option<u64> {
    if text.len() != 16 || !text.bytes().all(|letter| (b'a'..=b'p').contains(&letter)) {
        return None;
    }
    Some(
        text.bytes()
            .fold(0, |number, letter| (number << 4) | u64::from(letter - b'a')),
    )
}

/// In those letters too, because a site of format 6 takes `key:` and an ID for a password, and then refuses to export.
fn format_writer(writer: &Principal) -> String {
    if 2 * writer.0.len() > ENTRY_BYTES_MAX {
        return writer.0.clone();
    }
    let digits = writer.0.bytes().flat_map(|byte| [byte >> 4, byte & 0xf]);
    digits.map(|digit| char::from(b'a' + digit)).collect()
}

/// A name whose letters would not fit in a tag is stored plainly.
fn parse_writer(text: &str) -> Principal {
    let mut bytes = Vec::new();
    for pair in text.as_bytes().chunks(2) {
        let &[high @ b'a'..=b'p', low @ b'a'..=b'p'] = pair else {
            return Principal(text.to_owned());
        };
        bytes.push(((high - b'a') << 4) | (low - b'a'));
    }
    Principal(String::from_utf8_lossy(&bytes).into_owned())
}

pub(crate) fn format_time(at: Millis) -> String {
    to_letters(at.0.cast_unsigned())
}

pub(crate) fn parse_time(text: &str) -> Option<Millis> {
    // Year 1 to year 9999, like every other time.
    let millis = from_letters(text)?.cast_signed();
    (-62_135_596_800_000..=253_402_300_799_999)
        .contains(&millis)
        .then_some(Millis(millis))
}
