//! What a tenant keeps of an erasure: a keyed hash of its selector, and its time. From format 5.

use sha2::{Digest as _, Sha256};

use crate::base::id::{ErasedId, MemoryId};
use crate::base::time::Millis;

/// The numbers are persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SelectorKind {
    /// An author, session, project or memory. An item shows by itself whether it was meant.
    Name = 1,
    /// A literal or a pattern, which only somebody who knows it can search for again.
    Text = 2,
    /// A peer has erased some text.
    PeerText = 3,
    /// A peer's data was evicted from a project. That peer's files may have what was erased here.
    Eviction = 4,
    /// Items were erased that only their tombstones name, as by a peer or before format 5. Those end with the tenant.
    Unnamed = 5,
}

impl SelectorKind {
    pub fn from_number(number: u8) -> Option<Self> {
        [Self::Name, Self::Text, Self::PeerText, Self::Eviction, Self::Unnamed]
            .into_iter()
            .find(|kind| *kind as u8 == number)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErasureRecord {
    pub kind: SelectorKind,
    pub digest: ErasedId,
    /// The key of a name's digest, which is the same throughout a tenant. The key for texts is in no row or backup.
    pub key: [u8; 16],
    /// Apply sets it.
    pub at: Millis,
}

impl ErasureRecord {
    pub const fn new(kind: SelectorKind, digest: ErasedId, key: [u8; 16], at: Millis) -> Self {
        Self { kind, digest, key, at }
    }

    /// Stands for the searches before format 5, whose selectors nobody kept.
    pub const fn unknown(at: Millis) -> Self {
        Self::new(SelectorKind::Text, ErasedId::from_bytes([0; 16]), [0; 16], at)
    }
}

/// What a record of [`SelectorKind::Name`] is the hash of.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Name {
    Author(String),
    /// By its key.
    Project(String),
    /// Optionally in one project, and optionally only what one author wrote in it.
    Session {
        id: String,
        project: Option<String>,
        author: Option<String>,
    },
    Memory(MemoryId),
}

impl Name {
    pub(crate) fn digest(&self, key: [u8; 16]) -> ErasedId {
        match self {
            Self::Author(author) => digest(key, &["author", author]),
            Self::Project(project) => digest(key, &["project", project]),
            Self::Memory(id) => digest(key, &["memory", &id.to_string()]),
            Self::Session { id, project, author } => {
                let [project, author] =
                    [project, author].map(|part| part.as_ref().map(|name| format!("={name}")).unwrap_or_default());
                digest(key, &["session", id, &project, &author])
            }
        }
    }
}

/// Keeping only half of the hash rules out length extension.
pub(crate) fn digest(key: [u8; 16], parts: &[&str]) -> ErasedId {
    let mut hasher = Sha256::new_with_prefix(key);
    for part in parts {
        hasher.update((part.len() as u64).to_be_bytes());
        hasher.update(part);
    }
    ErasedId::from_bytes(hasher.finalize().first_chunk().copied().unwrap_or_default())
}
