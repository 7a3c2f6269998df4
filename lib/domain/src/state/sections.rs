//! The command that brings one page of a document in step with its file. From format 8.

use crate::base::id::{LinkId, MemoryId};
use crate::graph::section::{SectionKey, SectionRow};
use crate::state::command::{Remember, UpdateMemory};

/// The leader has compared the file with what is stored. All of it concerns the project of `remember`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeSections {
    /// The new sections. None is merged into a duplicate, because each has a place of its own.
    pub remember: Remember,
    /// They come back from the trash.
    pub returned: Vec<MemoryId>,
    pub revised: Vec<Revision>,
    pub ended: Vec<Ending>,
    /// They go to the trash without the mark of a deletion, so a later import can bring them back.
    pub removed: Vec<MemoryId>,
    /// Rows of sections that have no memory, and the long digests of the others. `None` deletes one.
    pub rows: Vec<(SectionKey, Option<SectionRow>)>,
    /// The earlier batch that the removed sections join.
    pub batch: Option<u64>,
    /// The source whose whole folder is being imported, which retention then spares. Needs format 9, like the following.
    pub imported_folder: Option<u64>,
    /// The source whose whole folder has now been imported for the first time.
    pub compared_folder: Option<u64>,
    /// It stores text that was held.
    pub is_release: bool,
}

impl ChangeSections {
    pub const fn new(remember: Remember) -> Self {
        Self {
            remember,
            returned: Vec::new(),
            revised: Vec::new(),
            ended: Vec::new(),
            removed: Vec::new(),
            rows: Vec::new(),
            batch: None,
            imported_folder: None,
            compared_folder: None,
            is_release: false,
        }
    }

    /// The number of its changes.
    pub const fn size(&self) -> usize {
        self.remember.memories.len()
            + self.returned.len()
            + self.revised.len()
            + self.ended.len()
            + self.removed.len()
            + self.rows.len()
            + self.folder_notes()
    }

    const fn folder_notes(&self) -> usize {
        self.imported_folder.is_some() as usize + self.compared_folder.is_some() as usize
    }

    pub fn needs_format_9(&self) -> bool {
        let mut rows = self.rows.iter().filter_map(|(_, row)| row.as_ref());
        self.folder_notes() > 0 || self.is_release || rows.any(SectionRow::needs_format_9)
    }

    /// Whether it only removes sections, or changes no memory at all. No quota or approval then stands in its way.
    pub fn adds_nothing(&self) -> bool {
        let notes = self.rows.len() + self.folder_notes();
        self.size() == self.removed.len() || (self.size() == notes && self.needs_format_9())
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revision {
    /// Its tags replace all but the facts of the line.
    pub update: UpdateMemory,
    /// The file's text, if that is to become evidence.
    pub evidence: Option<String>,
}

/// A section's new text replaces the note that corrected its old one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ending {
    pub correction: MemoryId,
    pub section: MemoryId,
    pub link: LinkId,
}
