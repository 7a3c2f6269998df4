//! What recall returns.

use std::collections::BTreeSet;

use waggle_domain::base::id::{LinkId, MemoryId};
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::transcript::Turn;

use super::Empty;
use crate::index::{Hit, IndexAnswer};

/// One page of results.
#[derive(Debug, Default)]
pub struct Recall {
    /// Best first.
    pub entries: Vec<Entry>,
    /// The best few items when nothing matches.
    pub closest: Vec<Entry>,
    /// Whether further hits exist.
    pub more: bool,
    /// The hits that were not read, because the reply has no room for their lines.
    pub unread: Unread,
    /// Even the best entries are probably unrelated to the query.
    pub weak: bool,
    /// Why a first page has no entries.
    pub empty: Option<Empty>,
    /// Nothing matches in the query's period, so the entries are from outside it.
    pub period_empty: bool,
    /// The query's one other word matches nothing, so the entries are everything from its period.
    pub period_only: bool,
    /// Memories in scope that were not closed.
    pub total_in_scope: u64,
    /// The counts of the search, without its hits.
    pub search: IndexAnswer,
    /// Set if the entries are the start of a list.
    pub total: Option<Total>,
    pub groups: Vec<Group>,
}

/// All that a list has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Total {
    pub notes: usize,
    pub sections: usize,
    pub turns: usize,
}

/// Many memories of one writer in one project, of which a reply may have room for only some.
#[derive(Debug)]
pub struct Group {
    pub kind: GroupKind,
    pub members: BTreeSet<MemoryId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupKind {
    /// Hits that differ only in their numbers.
    Repetitions,
    Notes,
    Sections,
}

/// Numbers of hits, within the request's limit.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unread {
    pub memories: usize,
    pub turns: usize,
}

/// A memory or an exchange.
#[derive(Debug)]
pub struct Entry {
    /// Its score is positive, and not above that of the entry before.
    pub hit: Hit,
    /// What is shown.
    pub body: Body,
    /// A later hit shows that it has changed.
    pub possibly_outdated: bool,
    /// It is from another time than the query asks about.
    pub outside_period: bool,
}

/// What an entry shows.
#[derive(Debug)]
pub enum Body {
    /// A memory.
    Memory(Box<MemoryHit>),
    /// The turn that matches, and the other side of its exchange.
    Turn(Box<TurnHit>, Option<Box<TurnHit>>),
}

/// A memory in a result.
#[derive(Debug)]
pub struct MemoryHit {
    /// With the wording and validity of the time that was asked about.
    pub memory: Memory,
    /// Its conflicts that were open then.
    pub conflicts: Vec<Link>,
    /// It was recorded after that time, and has its first wording.
    pub learned_later: bool,
    /// False for the other side of a conflict and for a supporting memory.
    pub matches: bool,
    /// For a supporting memory, the links that lead to it from a hit.
    pub path: Option<Vec<LinkId>>,
    /// Where the passage begins that matches by meaning, in a long memory that shares few words with the query.
    pub passage_start: Option<usize>,
    /// The label of the replaced note in whose place it stands.
    pub replaces: Option<String>,
}

/// A turn in a result.
#[derive(Debug)]
pub struct TurnHit {
    /// Its text may be an excerpt.
    pub turn: Turn,
    /// Whether it is.
    pub truncated: bool,
    /// What the excerpt was cut from; empty if the text is whole.
    pub uncut: String,
    /// It is so long that only some parts of it were kept to cut from.
    pub(super) is_condensed: bool,
    /// The branch on which its episode worked. It is set only for a hit's own turn, and for the first of a thread.
    pub branch: String,
    /// What matches in it was extracted into a memory that has ended.
    pub superseded: bool,
    /// Its memories that the result may name.
    pub memories: Vec<MemoryId>,
}

impl TurnHit {
    pub(super) fn cut_to(&mut self, excerpt: String) {
        let text = std::mem::replace(&mut self.turn.text, excerpt);
        if self.uncut.is_empty() {
            self.uncut = text;
        }
        self.truncated = true;
    }
}

impl Entry {
    pub(super) fn new(hit: Hit, body: Body) -> Self {
        Self {
            hit,
            body,
            possibly_outdated: false,
            outside_period: false,
        }
    }
}
