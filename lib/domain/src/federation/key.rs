//! Keys of records and of federation rows. Their bytes are persisted, and sort as the keys do.

use std::fmt;

use crate::base::id::{ErasedId, EvidenceId, MemoryId, TurnId};
use crate::base::kind::Relationship;

/// What a record describes. A memory has several records, so that changes to different parts never conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordKey {
    Turn(TurnId),
    /// The existence and text of a memory.
    Memory(MemoryId),
    /// Its kind, tags and aliases, once they have changed.
    Attributes(MemoryId),
    /// Its period of validity, once that has changed.
    Validity(MemoryId),
    /// The memory that it was merged into.
    Merge(MemoryId),
    Evidence(EvidenceId),
    /// Keyed by its ends, so that two sites that draw the same link write the same record.
    Link(MemoryId, Relationship, MemoryId),
}

impl RecordKey {
    /// The lowest key.
    pub const FIRST: Self = Self::Turn(TurnId::from_bytes([0; 16]));
    /// The highest key.
    pub const LAST: Self = Self::Link(
        MemoryId::from_bytes([0xff; 16]),
        Relationship::ReflectsOn,
        MemoryId::from_bytes([0xff; 16]),
    );

    /// The key of a link. Both directions of a symmetric link have the same one.
    pub fn link(source: MemoryId, relationship: Relationship, target: MemoryId) -> Self {
        if relationship.is_symmetric() && target < source {
            Self::Link(target, relationship, source)
        } else {
            Self::Link(source, relationship, target)
        }
    }

    /// The ID of what the record's deletion removes, unless each site derives that deletion itself.
    pub(crate) fn item(self) -> Option<ErasedId> {
        match self {
            Self::Memory(id) => Some(id.into()),
            Self::Turn(id) => Some(id.into()),
            Self::Evidence(id) => Some(id.into()),
            _ => None,
        }
    }

    /// The memory that this record is a part of.
    pub const fn memory(self) -> Option<MemoryId> {
        match self {
            Self::Memory(id) | Self::Attributes(id) | Self::Validity(id) | Self::Merge(id) => Some(id),
            Self::Turn(_) | Self::Evidence(_) | Self::Link(..) => None,
        }
    }

    pub fn to_bytes(self) -> Vec<u8> {
        let (tag, id) = match self {
            Self::Turn(id) => (1, id.bytes()),
            Self::Memory(id) => (2, id.bytes()),
            Self::Attributes(id) => (3, id.bytes()),
            Self::Validity(id) => (4, id.bytes()),
            Self::Merge(id) => (5, id.bytes()),
            Self::Evidence(id) => (6, id.bytes()),
            Self::Link(source, relationship, target) => {
                return [&[7][..], &source.bytes(), &[relationship.number()], &target.bytes()].concat();
            }
        };
        [&[tag][..], &id].concat()
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (tag, rest) = bytes.split_first()?;
        let (id, rest) = rest.split_first_chunk::<16>()?;
        let memory = MemoryId::from_bytes(*id);
        Some(match (tag, rest) {
            (1, []) => Self::Turn(TurnId::from_bytes(*id)),
            (2, []) => Self::Memory(memory),
            (3, []) => Self::Attributes(memory),
            (4, []) => Self::Validity(memory),
            (5, []) => Self::Merge(memory),
            (6, []) => Self::Evidence(EvidenceId::from_bytes(*id)),
            (7, [relationship, target @ ..]) => Self::Link(
                memory,
                Relationship::from_number(*relationship)?,
                MemoryId::from_bytes(target.try_into().ok()?),
            ),
            _ => return None,
        })
    }
}

impl fmt::Display for RecordKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Turn(id) => write!(f, "turn/{id}"),
            Self::Memory(id) => write!(f, "memory/{id}"),
            Self::Attributes(id) => write!(f, "attributes/{id}"),
            Self::Validity(id) => write!(f, "validity/{id}"),
            Self::Merge(id) => write!(f, "merge/{id}"),
            Self::Evidence(id) => write!(f, "evidence/{id}"),
            Self::Link(source, relationship, target) => write!(f, "link/{source}/{relationship}/{target}"),
        }
    }
}

/// A federation row of one tenant. Site names contain no NUL.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FederationKey {
    State,
    Record(RecordKey),
    /// The change feed, by sequence from 1.
    Feed(u64),
    /// Index: the records to project again when the memory or turn with this id appears or disappears.
    Dependent([u8; 16], RecordKey),
    Peer(String),
    Quarantine(String, RecordKey),
    /// The peers that a record's deletion is for. From format 3, like the following.
    Reach(RecordKey),
    View(String),
    /// The site's earlier name, while its records are taken over.
    FormerName,
    /// This site has erased a record of its own, and the peer may still have it. From format 8.
    OwedErasure(String, RecordKey),
    /// A hub has deleted another site's record, and may still have to pass that site's erasure on. From format 8.
    FormerWriter(RecordKey),
}

impl FederationKey {
    pub fn to_bytes(&self) -> Vec<u8> {
        match self {
            Self::State => vec![1],
            Self::Record(key) => [&[2][..], &key.to_bytes()].concat(),
            Self::Feed(sequence) => [&[3][..], &sequence.to_be_bytes()].concat(),
            Self::Dependent(id, key) => [&[4][..], id, &key.to_bytes()].concat(),
            Self::Peer(site) => [&[5], site.as_bytes()].concat(),
            Self::Quarantine(site, key) => [&[6], site.as_bytes(), &[0], &key.to_bytes()].concat(),
            Self::Reach(key) => [&[7][..], &key.to_bytes()].concat(),
            Self::View(site) => [&[8], site.as_bytes()].concat(),
            Self::FormerName => vec![9],
            Self::FormerWriter(key) => [&[11][..], &key.to_bytes()].concat(),
            Self::OwedErasure(site, key) => [&[10], site.as_bytes(), &[0], &key.to_bytes()].concat(),
        }
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).ok();
        Some(match bytes.split_first()? {
            (1, []) => Self::State,
            (2, key) => Self::Record(RecordKey::from_bytes(key)?),
            (3, sequence) => Self::Feed(u64::from_be_bytes(sequence.try_into().ok()?)),
            (4, rest) => {
                let (id, key) = rest.split_first_chunk::<16>()?;
                Self::Dependent(*id, RecordKey::from_bytes(key)?)
            }
            (5, site) => Self::Peer(text(site)?),
            (6, rest) => {
                let mut parts = rest.splitn(2, |byte| *byte == 0);
                Self::Quarantine(text(parts.next()?)?, RecordKey::from_bytes(parts.next()?)?)
            }
            (7, key) => Self::Reach(RecordKey::from_bytes(key)?),
            (8, site) => Self::View(text(site)?),
            (9, []) => Self::FormerName,
            (11, key) => Self::FormerWriter(RecordKey::from_bytes(key)?),
            (10, rest) => {
                let mut parts = rest.splitn(2, |byte| *byte == 0);
                Self::OwedErasure(text(parts.next()?)?, RecordKey::from_bytes(parts.next()?)?)
            }
            _ => return None,
        })
    }
}
