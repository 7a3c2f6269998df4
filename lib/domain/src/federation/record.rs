//! A record and its merge: a multi-value register with a tombstone that is final for its generation.

use std::collections::BTreeSet;

use super::{RecordKey, Value};
use crate::base::id::{ErasedId, MemoryId};
use crate::base::order::Order as _;
use crate::base::time::Stamp;

/// Identifies a revision within its record, and orders revisions: by hybrid clock, then by site.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RevisionId {
    pub stamp: Stamp,
    /// The site that wrote it.
    pub site: String,
}

impl RevisionId {
    /// Set in the logical clock of a revision that is dated from a memory's history instead of by its log entry.
    pub(crate) const BACKDATED: u32 = 1 << 31;

    pub(crate) const fn is_backdated(&self) -> bool {
        self.stamp.logical >= Self::BACKDATED
    }

    /// The id of the memory that keeps this revision of `original` visible after it lost to a concurrent edit.
    pub(crate) fn conflict_copy(&self, original: MemoryId) -> MemoryId {
        let parts: [&[u8]; 3] = [
            &original.bytes(),
            &self.stamp.logical.to_be_bytes(),
            self.site.as_bytes(),
        ];
        MemoryId::from_bytes(crate::base::id::derived_uuid(self.stamp.wall, &parts))
    }
}

/// One write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revision {
    pub id: RevisionId,
    pub value: Value,
    /// Added by the origin when sending, so that it can authenticate the revision if it ever needs it back.
    pub mac: Option<[u8; 16]>,
}

/// The replicated state of one thing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub key: RecordKey,
    /// The keys of the projects that a policy must allow: one, or two for a link between projects.
    pub projects: BTreeSet<String>,
    /// The concurrent revisions, in id order. Empty once the thing is deleted.
    pub heads: Vec<Revision>,
    /// The newest revisions that were overwritten. Explicit ids stay right when a restored site forks its own history,
    /// which a version vector would not.
    pub superseded: BTreeSet<RevisionId>,
    /// How often a memory or turn was brought back. A part of a memory has the memory's number, and a link the sum of its
    /// ends'. A higher generation replaces a lower one whole. From format 4.
    pub generation: u32,
}

impl Record {
    /// Size of `superseded`. Once it is full, every older revision counts as overwritten too.
    pub const SUPERSEDED_MAX: usize = 1_000;
    /// Maximum number of concurrent revisions.
    pub const HEADS_MAX: usize = 64;
    /// Maximum size of a record that crosses between sites.
    pub const BYTES_MAX: usize = 2 << 20;

    pub const fn tombstone(key: RecordKey, projects: BTreeSet<String>) -> Self {
        Self {
            key,
            projects,
            heads: Vec::new(),
            superseded: BTreeSet::new(),
            generation: 0,
        }
    }

    /// The tombstone of this generation.
    pub(crate) fn deleted(self) -> Self {
        Self {
            generation: self.generation,
            ..Self::tombstone(self.key, self.projects)
        }
    }

    pub const fn is_deleted(&self) -> bool {
        self.heads.is_empty()
    }

    /// The mark that says that its deletion was an erasure, if it is the tombstone of a memory, a turn or evidence.
    pub(crate) fn erasure_mark(&self) -> Option<ErasedId> {
        self.key.item().filter(|_| self.is_deleted()).map(ErasedId::on_request)
    }

    /// Whether it is a tombstone that each site derives from a deleted memory. Those never cross: for a live memory, one
    /// would void every later change.
    pub(crate) const fn is_derived_tombstone(&self) -> bool {
        self.is_deleted()
            && !matches!(
                self.key,
                RecordKey::Memory(_) | RecordKey::Turn(_) | RecordKey::Evidence(_)
            )
    }

    /// Merges two states of one record. Commutative, associative and idempotent.
    ///
    /// In a valid record every superseded id is below the newest head, so the newest head of all always survives.
    #[must_use]
    pub fn merge(mut self, other: Self) -> Self {
        if self.generation != other.generation {
            return std::cmp::max_by_key(self, other, |record| record.generation);
        }
        if self.is_deleted() || other.is_deleted() {
            return self.deleted();
        }
        self.superseded.extend(other.superseded);
        while self.superseded.len() > Self::SUPERSEDED_MAX {
            self.superseded.pop_first();
        }
        let mut heads = std::mem::take(&mut self.heads);
        heads.extend(other.heads);
        heads.retain(|head| !self.supersedes(&head.id));
        heads.order_by(|a, b| a.id.cmp(&b.id));
        heads.dedup_by(|repeated, kept| repeated.id == kept.id);
        Self { heads, ..self }
    }

    fn supersedes(&self, id: &RevisionId) -> bool {
        let is_full = self.superseded.len() >= Self::SUPERSEDED_MAX;
        self.superseded.contains(id) || (is_full && self.superseded.first().is_some_and(|oldest| id < oldest))
    }

    /// Whether merging that revision would add nothing.
    pub fn knows(&self, id: &RevisionId) -> bool {
        self.is_deleted() || self.supersedes(id) || self.heads.iter().any(|head| head.id == *id)
    }

    /// Whether a revision is another site's copy of a state that has been overwritten, as after importing an export.
    pub(crate) fn is_stale_copy(&self, id: &RevisionId) -> bool {
        id.is_backdated() && self.superseded.iter().any(|old| old.stamp.wall == id.stamp.wall)
    }

    /// Whether a site wrote the thing, and nobody else has changed it.
    pub(crate) fn belongs_to(&self, site: &str) -> bool {
        let is_its = |head: &Revision| head.id.site == site && head.value.author_site() == Some(site);
        !self.is_deleted() && self.heads.iter().all(is_its)
    }

    /// The revision that the graph shows: a removal, else a resolved conflict, else the newest.
    pub fn winner(&self) -> Option<&Revision> {
        self.heads.iter().max_by_key(|head| {
            let resolved = matches!(&head.value, Value::Link(link) if !link.is_open_conflict());
            (head.value == Value::Removed, resolved, &head.id)
        })
    }

    /// The winner's value.
    pub fn value(&self) -> Option<&Value> {
        self.winner().map(|winner| &winner.value)
    }

    /// The memories that it refers to, other than the one that it is a part of.
    pub fn references(&self) -> Vec<MemoryId> {
        if let RecordKey::Link(source, _, target) = self.key {
            return vec![source, target];
        }
        let referenced = |head: &Revision| match head.value {
            Value::Evidence(memory, _) | Value::Merged { into: memory, .. } => Some(memory),
            _ => None,
        };
        self.heads.iter().filter_map(referenced).collect()
    }
}
