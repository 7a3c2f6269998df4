//! Reads the files of a source as pages (docs/develop/design/documents.md). From format 8.
//!
//! [`Page::read`] parses a file into blocks, and [`units`] divides those. The crate `waggle-documents` compares them with what is stored.

pub mod format_7;
mod front;
mod html;
mod markdown;
mod markup;
mod page;
pub mod units;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::scope::name_key;
use waggle_domain::graph::section::{named_source, page_of, unnamed_source};

pub use markdown::compact;
pub use page::without_colours;
pub use page::{Page, Syntax, has_words, is_converted, is_draft, is_page};

/// The ID that every site derives from this name.
pub fn derived_id(name: &str) -> MemoryId {
    MemoryId::from_uuid(crate::waggle::fields::derived(name))
}

/// Longest name of a source.
pub const SOURCE_NAME_BYTES_MAX: usize = 128;

/// Why a file is not imported as one note.
pub const HAS_ERASED_TEXT: &str =
    "has text that was erased from a document, or is held there; import it with --documents, which leaves that out";

/// Where an import's pages belong.
#[derive(Clone, Debug, Default)]
pub struct Source {
    pub project: String,
    /// Empty if it has none.
    pub name: String,
    /// What stands for the folder on the importing machine. A source without a name is known by it.
    pub folder: String,
}

impl Source {
    pub const fn is_named(&self) -> bool {
        !self.name.is_empty()
    }

    /// The digest under which a file's sections are stored.
    pub fn page_of(&self, path: &str) -> u64 {
        page_of(path, self.is_named())
    }

    pub fn digest(&self) -> u64 {
        if self.is_named() {
            named_source(&self.name)
        } else {
            unnamed_source(&self.folder)
        }
    }

    pub fn project_key(&self) -> String {
        name_key(&self.project)
    }
}
