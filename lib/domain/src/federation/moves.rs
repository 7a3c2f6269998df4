//! What connects a moved note with its original. From format 9.

use super::RevisionId;
use crate::base::id::MemoryId;

/// Stored beside the original's removal record, and sent beside its tombstone. It has no text, and names no project.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    pub original: MemoryId,
    pub copy: MemoryId,
    /// Of the original's record. If that returns from the trash, its next deletion is no move.
    pub generation: u32,
    /// Each site's newest revision of the original's text or validity that the mover had.
    pub seen: Vec<RevisionId>,
    /// Fewer people read the copy, so the replies that repeat the note lose its words.
    pub is_narrowed: bool,
}

impl Move {
    pub(crate) fn has_seen(&self, revision: &RevisionId) -> bool {
        self.seen
            .iter()
            .any(|seen| seen.site == revision.site && seen.stamp >= revision.stamp)
    }
}
