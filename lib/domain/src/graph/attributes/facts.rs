//! The facts about a line that format 7 stores when they change. Versions, counters and message IDs are local to a site, so
//! nothing that is inferred from those is the same everywhere. Read them through `TenantRows::line`.
//!
//! They are entries of the [`extension`]. A site of format 6 keeps them without updating them, so each fact either names the
//! text or the end that it belongs to, or is checked against its row.

use std::collections::BTreeSet;

use super::extension;
use crate::base::id::{MemoryId, Principal};
use crate::base::statement::Fingerprint;
use crate::base::time::Millis;
use crate::graph::memory::Memory;
use crate::graph::section::SectionLocation;

const PREFIX: &str = "\0line_";
/// A digest of the label and content to which the next four belong.
const WORDING: &str = "line_wording";
const SENTENCE: &str = "line_sentence";
const WRITER: &str = "line_writer";
pub(super) const OWNER: &str = "line_owner";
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
/// The most tags and entries that an import or a peer accepts.
const ENTRIES_MAX: usize = 256;
/// The longest value of an entry that they accept.
const ENTRY_BYTES_MAX: usize = 1_024;
/// The most lines that one memory stands for. A further one stays a line of its own.
const ORIGINALS_MAX: usize = 64;

/// How far somebody has vouched for a memory that nobody stored directly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Standing {
    /// It was typed in an episode.
    Suggested,
    /// It was said outside any episode, under a coding client's name.
    Said,
    Confirmed,
}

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

/// Who may replace or end an imported memory by importing again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Owner {
    /// The file with this digest of its name, which is its only source.
    File(String),
    /// Somebody else has repeated or changed it.
    Nobody,
}

/// What one memory stores. An absent fact has never changed, or its row is older than format 7.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LineFacts {
    /// The sentence of which a confirmed suggestion is a clause.
    pub sentence: Option<String>,
    /// Who wrote the present words, if they are not its author's first ones.
    pub writer: Option<Principal>,
    pub owner: Option<Owner>,
    /// The memory that says the same in its place: an agent's rule, or a copy with a wider scope.
    pub continued_in: Option<MemoryId>,
    /// The line of another scope that it was made from.
    pub copy_of: Option<MemoryId>,
    /// Who wrote the content that was copied. It outlasts edits, because a version keeps those words.
    pub copied_writer: Option<Principal>,
    /// In a command only: the text that the original had when the copy was asked for.
    copied_wording: Option<String>,
    /// The lines of other scopes whose copies were merged into this one.
    pub(crate) also_for: BTreeSet<MemoryId>,
    /// It had a sentence, of which a clause has ended or was erased.
    is_shortened: bool,
    pub(crate) stated_at: Option<Millis>,
    pub(crate) standing: Option<Standing>,
    /// The end that a dismissal gave it.
    pub(crate) dismissed_at: Option<Millis>,
    /// When it was last pinned or unpinned, which decides between concurrent changes.
    pub(crate) pin_changed_at: Option<Millis>,
}

impl LineFacts {
    /// Those that still hold for a memory's text.
    pub fn of(memory: &Memory) -> Self {
        Self::read(&memory.tags, &memory.label, &memory.content)
    }

    /// Those that a memory takes to another project. The others refer to memories or a file of the one that it leaves.
    #[must_use]
    pub fn for_move(self) -> Self {
        Self {
            owner: None,
            continued_in: None,
            copy_of: None,
            also_for: BTreeSet::new(),
            ..self
        }
    }

    pub(crate) fn read(tags: &[String], label: &str, content: &str) -> Self {
        let mut facts = Self::default();
        let mut wordings = Vec::new();
        // A site of format 6 unites concurrent lists, so a key can have several values.
        for (key, value) in tags.iter().filter_map(|tag| extension::parse(tag)) {
            match key {
                WORDING => wordings.push(value),
                SENTENCE => facts.sentence = Some(value.to_owned()),
                WRITER => facts.writer = Some(parse_writer(value)),
                OWNER if value == NOBODY || facts.owner.is_some() => facts.owner = Some(Owner::Nobody),
                OWNER => facts.owner = Some(Owner::File(value.to_owned())),
                CONTINUED_IN => facts.continued_in = value.parse().ok(),
                COPY_OF => facts.copy_of = value.parse().ok(),
                COPIED_WRITER => facts.copied_writer = Some(parse_writer(value)),
                COPIED_WORDING => facts.copied_wording = Some(value.to_owned()),
                ALSO_FOR => facts.also_for.extend(value.parse::<MemoryId>()),
                SHORTENED => facts.is_shortened = true,
                STATED_AT => facts.stated_at = facts.stated_at.max(parse_time(value)),
                STANDING => facts.standing = facts.standing.max(Standing::parse(value)),
                DISMISSED_AT => facts.dismissed_at = facts.dismissed_at.max(parse_time(value)),
                PIN_CHANGED_AT => facts.pin_changed_at = facts.pin_changed_at.max(parse_time(value)),
                _ => {}
            }
        }
        facts.sentence.take_if(|_| facts.is_shortened);
        if wordings.is_empty() {
            // A node of format 6 stored the owner as a later gateway gave it.
            facts.owner.take_if(|owner| *owner != Owner::Nobody);
            facts.lapse();
        } else if wordings != [wording(label, content)] {
            facts.lapse();
        }
        facts
    }

    /// Removes the entries of facts from a caller's attributes. Only an import's claim to own its memory counts.
    pub fn take_from_caller(tags: &mut Vec<String>) -> Self {
        let mut facts = Self::default();
        for entry in tags.extract_if(.., |tag| is_fact(tag)) {
            if let Some((OWNER, file)) = extension::parse(&entry)
                && is_digest(file)
            {
                facts.owner = Some(Owner::File(file.to_owned()));
            }
        }
        facts
    }

    /// Those with which a copy of this line is asked for.
    pub fn for_copy(original: &Memory) -> Self {
        Self {
            copy_of: Some(original.id),
            copied_wording: Some(wording(&original.label, &original.content)),
            ..Self::default()
        }
    }

    /// Whether the original still has the text from which the copy was made.
    pub(crate) fn is_copy_of(&self, original: &Memory) -> bool {
        self.copied_wording == Some(wording(&original.label, &original.content))
    }

    /// Every line that was copied into this one.
    pub(crate) fn originals(&self) -> Vec<MemoryId> {
        self.copy_of.iter().chain(&self.also_for).copied().collect()
    }

    /// Notes a further original. False if there is no room for it.
    pub(crate) fn add_original(&mut self, id: MemoryId) -> bool {
        self.originals().contains(&id) || (self.also_for.len() < ORIGINALS_MAX && self.also_for.insert(id))
    }

    /// Removes the sentence, so that no concurrent change brings it back.
    pub(crate) fn shorten(&mut self) {
        self.is_shortened |= self.sentence.take().is_some();
    }

    /// Drops what belonged to a text that has been edited.
    pub(crate) fn lapse(&mut self) {
        self.sentence = None;
        self.writer = None;
        self.continued_in = None;
        if self.owner.is_some() {
            self.owner = Some(Owner::Nobody);
        }
    }

    /// Their stored form for a memory with this text.
    pub fn entries(&self, label: &str, content: &str) -> Vec<String> {
        let mut pairs = vec![
            (SENTENCE, self.sentence.clone()),
            (WRITER, self.writer.as_ref().map(format_writer)),
            (CONTINUED_IN, self.continued_in.map(|id| id.to_string())),
        ];
        if let Some(Owner::File(file)) = &self.owner {
            pairs.push((OWNER, Some(file.clone())));
        }
        if pairs.iter().any(|(_, value)| value.is_some()) {
            pairs.push((WORDING, Some(wording(label, content))));
        }
        if self.owner == Some(Owner::Nobody) {
            pairs.push((OWNER, Some(NOBODY.to_owned())));
        }
        pairs.extend(self.also_for.iter().map(|id| (ALSO_FOR, Some(id.to_string()))));
        pairs.extend([
            (COPIED_WRITER, self.copied_writer.as_ref().map(format_writer)),
            (COPIED_WORDING, self.copied_wording.clone()),
            (SHORTENED, self.is_shortened.then(|| true.to_string())),
            (COPY_OF, self.copy_of.map(|id| id.to_string())),
            (STANDING, self.standing.map(|standing| standing.word().to_owned())),
            (STATED_AT, self.stated_at.map(format_time)),
            (DISMISSED_AT, self.dismissed_at.map(format_time)),
            (PIN_CHANGED_AT, self.pin_changed_at.map(format_time)),
        ]);
        let present = pairs
            .into_iter()
            .filter_map(|(key, value)| Some(extension::entry(key, &value?)));
        present.collect()
    }

    /// Replaces those of a memory. One whose tags leave no room is read like an older row.
    pub fn store(&self, memory: &mut Memory) {
        remove(&mut memory.tags);
        let stored = Self {
            copied_wording: None,
            ..self.clone()
        };
        let entries = stored.entries(&memory.label, &memory.content);
        if !entries.is_empty() && memory.tags.len() + entries.len() <= ENTRIES_MAX {
            memory.tags.extend(entries);
            memory.tags.sort();
        }
    }

    /// The one result of two concurrent changes, of which `self` is the newer.
    pub(crate) fn united(self, older: Self) -> Self {
        // A sentence may have been removed because a part of it was erased.
        let is_shortened = self.is_shortened || older.is_shortened;
        Self {
            sentence: self.sentence.or(older.sentence).filter(|_| !is_shortened),
            is_shortened,
            copied_writer: self.copied_writer.or(older.copied_writer),
            copied_wording: None,
            also_for: self
                .also_for
                .union(&older.also_for)
                .copied()
                .take(ORIGINALS_MAX)
                .collect(),
            writer: self.writer.or(older.writer),
            owner: match (self.owner, older.owner) {
                (Some(one), Some(other)) if one != other => Some(Owner::Nobody),
                (one, other) => one.or(other),
            },
            continued_in: self.continued_in.or(older.continued_in),
            copy_of: self.copy_of.or(older.copy_of),
            stated_at: self.stated_at.max(older.stated_at),
            standing: self.standing.max(older.standing),
            dismissed_at: self.dismissed_at.or(older.dismissed_at),
            pin_changed_at: self.pin_changed_at.max(older.pin_changed_at),
        }
    }
}

fn wording(label: &str, content: &str) -> String {
    to_letters(Fingerprint::of("wording", &format!("{label}\0{content}")).0)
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

fn is_digest(text: &str) -> bool {
    text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Whether an element of a memory's tags stores a fact.
pub fn is_fact(stored: &str) -> bool {
    stored.starts_with(PREFIX)
}

pub(crate) fn is_sentence(stored: &str) -> bool {
    matches!(extension::parse(stored), Some((SENTENCE, _)))
}

/// Whether an entry holds an ID, a time or a fixed word. Redaction and an erasure by text pass over those, as over an author.
pub fn is_bookkeeping(stored: &str) -> bool {
    match extension::parse(stored) {
        Some((WORDING | COPIED_WORDING | STATED_AT | DISMISSED_AT | PIN_CHANGED_AT, value)) => {
            from_letters(value).is_some()
        }
        Some((CONTINUED_IN | COPY_OF | ALSO_FOR, value)) => value.parse::<MemoryId>().is_ok(),
        Some((OWNER, value)) => value == NOBODY || is_digest(value),
        Some((super::SECTION, value)) => SectionLocation::parse(value).is_some(),
        Some((STANDING, value)) => Standing::parse(value).is_some(),
        Some((WRITER | COPIED_WRITER, _) | (SHORTENED, "true")) => true,
        _ => false,
    }
}

/// Removes the facts from a list of tags.
pub fn remove(tags: &mut Vec<String>) {
    tags.retain(|tag| !is_fact(tag));
}

/// A list of tags without the facts.
pub fn without(tags: &[String]) -> Vec<String> {
    tags.iter().filter(|tag| !is_fact(tag)).cloned().collect()
}

/// Whether two states of a memory differ in nothing else.
pub(crate) fn are_only_difference(one: &Memory, other: &Memory) -> bool {
    let bare = |memory: &Memory| Memory {
        tags: without(&memory.tags),
        ..memory.clone()
    };
    bare(one) == bare(other)
}

/// The writers that a list of tags names.
pub(crate) fn writers(tags: &[String]) -> Vec<Principal> {
    let entries = tags.iter().filter_map(|tag| extension::parse(tag));
    entries
        .filter(|(key, _)| *key == WRITER)
        .map(|(_, writer)| parse_writer(writer))
        .collect()
}

/// Names local writers as other sites see them.
pub(crate) fn qualify_writers(tags: &mut Vec<String>, site: &str) {
    map_writer(tags, |writer| match writer.0.starts_with("site:") {
        true => Some(writer),
        false => Some(Principal(format!("site:{site}/{writer}"))),
    });
}

/// Replaces or removes the writers in a list of tags.
pub(crate) fn map_writer(tags: &mut Vec<String>, map: impl Fn(Principal) -> Option<Principal>) {
    tags.retain_mut(|tag| {
        let Some((key @ (WRITER | COPIED_WRITER), writer)) = extension::parse(tag) else {
            return true;
        };
        let Some(mapped) = map(parse_writer(writer)) else {
            return false;
        };
        *tag = extension::entry(key, &format_writer(&mapped));
        true
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn full() -> LineFacts {
        LineFacts {
            sentence: Some("Never anchor here, except in a storm.".to_owned()),
            writer: Some(Principal("key:a".to_owned())),
            owner: Some(Owner::File("0123456789abcdef".to_owned())),
            continued_in: Some(MemoryId::from_bytes([1; 16])),
            copy_of: Some(MemoryId::from_bytes([2; 16])),
            copied_writer: Some(Principal("key:b".to_owned())),
            copied_wording: None,
            also_for: [MemoryId::from_bytes([3; 16])].into(),
            is_shortened: false,
            stated_at: Some(Millis(-5)),
            standing: Some(Standing::Confirmed),
            dismissed_at: Some(Millis(1_800_000_000_000)),
            pin_changed_at: Some(Millis(7)),
        }
    }

    #[test]
    fn facts_round_trip_and_only_the_sentence_is_searched() {
        let entries = full().entries("label", "content");
        assert_eq!(LineFacts::read(&entries, "label", "content"), full());
        assert!(
            entries
                .iter()
                .all(|entry| is_fact(entry) && is_bookkeeping(entry) != is_sentence(entry))
        );
        assert!(!entries.concat().contains("key:"));
        assert!(!is_bookkeeping(&extension::entry(STATED_AT, "a password")));
    }

    #[test]
    fn an_edit_by_a_release_that_only_keeps_the_entries_ends_those_of_the_text() {
        let entries = full().entries("label", "content");
        for (label, content) in [("label", "edited"), ("edited", "content")] {
            let facts = LineFacts::read(&entries, label, content);
            assert_eq!((facts.sentence, facts.writer, facts.continued_in), (None, None, None));
            assert_eq!((facts.owner, facts.stated_at), (Some(Owner::Nobody), full().stated_at));
        }
    }

    #[test]
    fn a_removed_sentence_stays_removed_beside_a_concurrent_change() {
        let without_turn = LineFacts {
            sentence: None,
            ..full()
        };
        assert_eq!(without_turn.united(full()), full());
        let mut removed = full();
        removed.shorten();
        assert_eq!(full().united(removed.clone()), removed);
        assert_eq!(removed.clone().united(full()), removed);
        assert_eq!(LineFacts::default().united(full()), full());
    }
}
