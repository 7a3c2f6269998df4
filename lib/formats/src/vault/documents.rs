//! Reads the files of a source as pages (docs/develop/design/documents.md). From format 8.
//!
//! [`Page::read`] parses a file into blocks, and [`units`] divides those. The crate `waggle-documents` compares them with what is stored.

pub mod format_7;
mod front;
mod html;
mod markdown;
mod markup;
mod original;
mod page;
pub mod units;

use std::collections::BTreeMap;

use waggle_domain::base::encoding::NotText;
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::scope::name_key;
use waggle_domain::graph::section::{named_source, page_of, unnamed_source};

pub use markdown::compact;
pub use original::{original_url, web_address};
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

/// Of a file that is converted.
pub const ORIGINAL_BYTES_MAX: usize = 100 << 20;

/// What a file says, and what its importer should know about that.
#[derive(Clone, Debug, Default, serde::Deserialize)]
pub struct Conversion {
    pub text: String,
    /// Counts by kind, such as `hidden_slide`.
    pub left_out: BTreeMap<String, u64>,
    pub warnings: Vec<String>,
    /// The name and version of what converted it.
    #[serde(skip)]
    pub reader: Option<&'static str>,
}

/// Why a file was not converted. The message follows the file's name.
#[derive(Debug, thiserror::Error)]
pub enum NotConverted {
    /// Naming its charset would help.
    #[error(
        "{0}; save it as UTF-8 (in Excel, as CSV UTF-8 or .xlsx), or name its charset, as with `--encoding windows-1252` or `shift_jis`"
    )]
    NotUnicode(NotText),
    /// It has only pictures, such as a scan. Importing it again would not help.
    #[error("has no text, so it is empty or may be a scan; a scan needs text recognition first")]
    NoText,
    #[error("{0}")]
    Other(String),
}

/// Takes a file's name, its bytes, and the charset in case it is not Unicode. It blocks.
pub type Converter = fn(&str, Vec<u8>, Option<&str>) -> Result<Conversion, NotConverted>;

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
