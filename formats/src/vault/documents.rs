//! Keeps the sections of a document in step with its file (docs/develop/design/documents.md). From format 8.
//!
//! [`Page::read`] parses a file into blocks, and [`Import::plan`] compares those with what is stored.

mod earlier;
mod front;
mod html;
mod import;
mod inventory;
mod known;
mod markdown;
mod markup;
mod matching;
mod page;
mod units;
mod writes;

use waggle_domain::base::scope::name_key;
use waggle_domain::graph::section::{named_source, page_of, unnamed_source};

pub use import::{Departure, Import, Notice, NoticeKind, PagePlan, PageReport};
pub use inventory::{Inventory, StoredPage, StoredSource, corrected_pages, sources};
pub use markdown::compact;
pub use page::{Page, Syntax, has_words, is_draft, is_page};
pub use writes::{as_section, removals};

/// Longest name of a source.
pub const SOURCE_NAME_BYTES_MAX: usize = 128;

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

    fn digest(&self) -> u64 {
        if self.is_named() {
            named_source(&self.name)
        } else {
            unnamed_source(&self.folder)
        }
    }

    fn project_key(&self) -> String {
        name_key(&self.project)
    }
}
