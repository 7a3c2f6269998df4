//! How an exported turn says which of its passages belong to deleted memories.
//!
//! Each one is a placeholder among the turn's memory IDs. Earlier releases skip an ID that names no memory, whereas they would
//! refuse a file with a new field. No placeholder is ever stored in a turn.

use crate::base::id::MemoryId;
use crate::base::statement::Fingerprint;
use crate::graph::transcript::Turn;

/// The first half of a placeholder, but for its last byte. It sets the UUID version 8.
const PREFIX: [u8; 7] = [0xde, 0x1e, 0x7e, 0xd0, 0x00, 0x00, 0x80];
/// Sets the variant of a UUID in the second half, for programs that validate the IDs of a file.
const VARIANT: u64 = 1 << 63;

/// A part of a turn that recall leaves out. Files and the log keep the encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeletedSource {
    /// No passage is known, as when the memory was in other words.
    WholeTurn,
    /// A range of bytes. Files have these, because a statement depends on the author, whom an import may change.
    Span(u32, u32),
    /// What the importing node has read in such a range. Apply hides it from format 7 on.
    Statement(Fingerprint),
    /// The turn's ranges were stored by format 8, so nothing is extracted again. Earlier releases skip this as an unknown memory.
    Stored,
}

impl DeletedSource {
    /// Adds placeholders to a turn. Memories make room for them if need be, since their evidence names the turn as well.
    pub fn attach(turn: &mut Turn, sources: &[Self]) {
        let sources = if sources.len() > Turn::MEMORIES_MAX {
            &[Self::WholeTurn]
        } else {
            sources
        };
        turn.memories.truncate(Turn::MEMORIES_MAX - sources.len());
        turn.memories.extend(sources.iter().map(|source| source.placeholder()));
    }

    /// Takes the placeholders out of a turn.
    pub fn detach(turn: &mut Turn) -> Vec<Self> {
        let sources = Self::of(turn);
        turn.memories.retain(|id| Self::parse(*id).is_none());
        sources
    }

    pub(crate) fn of(turn: &Turn) -> Vec<Self> {
        turn.memories.iter().copied().filter_map(Self::parse).collect()
    }

    fn placeholder(self) -> MemoryId {
        let (kind, value) = match self {
            Self::WholeTurn => (0, VARIANT),
            Self::Span(start, end) => (1, VARIANT | u64::from(start) << 32 | u64::from(end)),
            Self::Statement(statement) => (2, statement.0),
            Self::Stored => (3, VARIANT),
        };
        let mut bytes = u128::from(value).to_be_bytes();
        bytes[..7].copy_from_slice(&PREFIX);
        bytes[7] = kind;
        MemoryId::from_bytes(bytes)
    }

    fn parse(id: MemoryId) -> Option<Self> {
        let bytes = id.bytes();
        let (kind, value) = bytes.strip_prefix(&PREFIX)?.split_first()?;
        let value = u64::from_be_bytes(value.try_into().ok()?);
        match kind {
            0 => Some(Self::WholeTurn),
            1 => Some(Self::Span(((value & !VARIANT) >> 32) as u32, value as u32)),
            2 => Some(Self::Statement(Fingerprint(value))),
            3 => Some(Self::Stored),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_keep_their_encoding() {
        for (source, id) in [
            (DeletedSource::WholeTurn, "de1e7ed0-0000-8000-8000-000000000000"),
            (DeletedSource::Stored, "de1e7ed0-0000-8003-8000-000000000000"),
            (DeletedSource::Span(16, 47), "de1e7ed0-0000-8001-8000-00100000002f"),
            (
                DeletedSource::Statement(Fingerprint(u64::MAX)),
                "de1e7ed0-0000-8002-ffff-ffffffffffff",
            ),
        ] {
            assert_eq!(source.placeholder().to_string(), id);
            assert_eq!(DeletedSource::parse(source.placeholder()), Some(source));
        }
        assert_eq!(DeletedSource::parse(MemoryId::from_bytes([0; 16])), None);
    }
}
