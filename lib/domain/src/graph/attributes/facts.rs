//! The facts about a line that format 7 stores when they change. Versions, counters and message IDs are local to a site, so
//! nothing that is inferred from those is the same everywhere. Read them through `TenantRows::line`.
//!
//! A memory keeps them as [`Facts`], and [`LineFacts`] are those that hold. The two differ because a site of format 6 keeps facts
//! without updating them, and unites concurrent lists. So each fact either names the text or the end that it belongs to, or is
//! checked against its row.

mod spelling;

use std::collections::BTreeSet;

pub(super) use spelling::OWNER;
pub(crate) use spelling::{format_time, from_letters, is_sentence, parse_time, to_letters};
pub use spelling::{is_fact, remove, without};

use super::{Annotated, extension};
use crate::base::id::{MemoryId, Principal};
use crate::base::statement::Fingerprint;
use crate::base::time::Millis;
use crate::graph::memory::Memory;

/// The most tags and entries that an import or a peer accepts.
const ENTRIES_MAX: usize = 256;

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

/// Who may replace or end an imported memory by importing again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    /// The file with this digest of its name, which is its only source.
    File(String),
    /// Somebody else has repeated or changed it.
    Nobody,
}

/// One stored fact. The field of [`LineFacts`] with the same name says what it means.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fact {
    /// A digest of the label and content to which the next four belong.
    Wording(String),
    Sentence(String),
    Writer(Principal),
    Owner(Owner),
    ContinuedIn(MemoryId),
    CopyOf(MemoryId),
    CopiedWriter(Principal),
    CopiedWording(String),
    AlsoFor(MemoryId),
    Shortened,
    StatedAt(Millis),
    Standing(Standing),
    DismissedAt(Millis),
    PinChangedAt(Millis),
    /// An entry that this release cannot read, as it is stored.
    Unknown(String),
}

impl Fact {
    /// What redaction and erasure search. A file or a peer can put any words where a digest belongs.
    pub(super) fn text(&self) -> Option<&str> {
        match self {
            Self::Sentence(sentence) => Some(sentence),
            Self::Wording(digest) | Self::CopiedWording(digest) => from_letters(digest).is_none().then_some(digest),
            Self::Owner(Owner::File(file)) => (!is_digest(file)).then_some(file),
            Self::Unknown(stored) => Some(extension::text(stored)),
            Self::Writer(_)
            | Self::Owner(Owner::Nobody)
            | Self::ContinuedIn(_)
            | Self::CopyOf(_)
            | Self::CopiedWriter(_)
            | Self::AlsoFor(_)
            | Self::Shortened
            | Self::StatedAt(_)
            | Self::Standing(_)
            | Self::DismissedAt(_)
            | Self::PinChangedAt(_) => None,
        }
    }
}

/// The facts that a memory stores, also outdated ones.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Facts(BTreeSet<Fact>);

impl std::fmt::Debug for Facts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl Facts {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }

    pub(super) fn insert(&mut self, fact: Fact) {
        self.0.insert(fact);
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = &Fact> {
        self.0.iter()
    }

    /// Those that hold for a memory with this text.
    pub(crate) fn for_text(&self, label: &str, content: &str) -> LineFacts {
        let mut facts = LineFacts::default();
        let mut wordings = Vec::new();
        for fact in &self.0 {
            match fact {
                Fact::Wording(digest) => wordings.push(digest.as_str()),
                Fact::Sentence(sentence) => facts.sentence = Some(sentence.clone()),
                Fact::Writer(writer) => facts.writer = Some(writer.clone()),
                Fact::Owner(_) if facts.owner.is_some() => facts.owner = Some(Owner::Nobody),
                Fact::Owner(owner) => facts.owner = Some(owner.clone()),
                Fact::ContinuedIn(id) => facts.continued_in = Some(*id),
                Fact::CopyOf(id) => facts.copy_of = Some(*id),
                Fact::CopiedWriter(writer) => facts.copied_writer = Some(writer.clone()),
                Fact::CopiedWording(digest) => facts.copied_wording = Some(digest.clone()),
                Fact::AlsoFor(id) => facts.also_for.extend([*id]),
                Fact::Shortened => facts.is_shortened = true,
                // The set is sorted, so the latest time and the highest standing come last.
                Fact::StatedAt(at) => facts.stated_at = Some(*at),
                Fact::Standing(standing) => facts.standing = Some(*standing),
                Fact::DismissedAt(at) => facts.dismissed_at = Some(*at),
                Fact::PinChangedAt(at) => facts.pin_changed_at = Some(*at),
                Fact::Unknown(_) => {}
            }
        }
        if facts.is_shortened {
            facts.sentence = None;
        }
        if wordings.is_empty() {
            // A node of format 6 stored the owner as a later gateway gave it.
            facts.owner.take_if(|owner| *owner != Owner::Nobody);
            facts.lapse();
        } else if wordings != [wording(label, content)] {
            facts.lapse();
        }
        facts
    }

    pub(crate) fn has_sentence(&self) -> bool {
        self.0.iter().any(|fact| matches!(fact, Fact::Sentence(_)))
    }

    pub(crate) fn remove_sentence(&mut self) {
        self.0.retain(|fact| !matches!(fact, Fact::Sentence(_)));
    }

    /// Who is named as the writer of the present words.
    pub(crate) fn writers(&self) -> Vec<Principal> {
        let mut writers = Vec::new();
        for fact in &self.0 {
            if let Fact::Writer(writer) = fact {
                writers.push(writer.clone());
            }
        }
        writers
    }

    /// Names local writers as other sites see them.
    pub(crate) fn qualify_writers(&mut self, site: &str) {
        self.map_writers(|writer| match writer.0.starts_with("site:") {
            true => Some(writer),
            false => Some(Principal(format!("site:{site}/{writer}"))),
        });
    }

    /// Replaces or removes the writers, also those of copied words.
    pub(crate) fn map_writers(&mut self, map: impl Fn(Principal) -> Option<Principal>) {
        for fact in std::mem::take(&mut self.0) {
            self.0.extend(match fact {
                Fact::Writer(writer) => map(writer).map(Fact::Writer),
                Fact::CopiedWriter(writer) => map(writer).map(Fact::CopiedWriter),
                other => Some(other),
            });
        }
    }
}

/// The facts that hold for one memory. An absent fact has never changed, or its row is older than format 7.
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
        memory.facts.for_text(&memory.label, &memory.content)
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

    /// What a memory with this text stores.
    fn to_facts(&self, label: &str, content: &str) -> Facts {
        let mut all = BTreeSet::new();
        all.extend(self.sentence.clone().map(Fact::Sentence));
        all.extend(self.writer.clone().map(Fact::Writer));
        all.extend(self.continued_in.map(Fact::ContinuedIn));
        if !all.is_empty() || matches!(self.owner, Some(Owner::File(_))) {
            all.insert(Fact::Wording(wording(label, content)));
        }
        all.extend(self.owner.clone().map(Fact::Owner));
        all.extend(self.also_for.iter().copied().map(Fact::AlsoFor));
        all.extend(self.copied_writer.clone().map(Fact::CopiedWriter));
        all.extend(self.copied_wording.clone().map(Fact::CopiedWording));
        all.extend(self.is_shortened.then_some(Fact::Shortened));
        all.extend(self.copy_of.map(Fact::CopyOf));
        all.extend(self.standing.map(Fact::Standing));
        all.extend(self.stated_at.map(Fact::StatedAt));
        all.extend(self.dismissed_at.map(Fact::DismissedAt));
        all.extend(self.pin_changed_at.map(Fact::PinChangedAt));
        Facts(all)
    }

    /// Replaces those of a memory. One whose tags leave no room is read like an older row.
    pub fn store(&self, memory: &mut Memory) {
        memory.facts = self.to_facts(&memory.label, &memory.content);
        memory.facts.0.retain(|fact| !matches!(fact, Fact::CopiedWording(_)));
        if memory.annotation_count() > ENTRIES_MAX {
            memory.facts.clear();
        }
        if !memory.facts.is_empty() {
            memory.attributes.forget_order();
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

fn is_digest(text: &str) -> bool {
    text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Whether two states of a memory differ in nothing but their facts.
pub(crate) fn are_only_difference(one: &Memory, other: &Memory) -> bool {
    let with_same_facts = Memory {
        facts: other.facts.clone(),
        ..one.clone()
    };
    with_same_facts == *other
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::attributes::is_bookkeeping;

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
        assert!(!is_bookkeeping(&extension::entry("line_stated_at", "a password")));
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
