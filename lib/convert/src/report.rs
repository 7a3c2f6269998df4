//! What a conversion left out, what it doubts, and why it failed.

use std::collections::{BTreeMap, BTreeSet};

use anydoc::ConvertError;

/// Of a spreadsheet, in all its visible sheets.
pub const ROWS_MAX: usize = 5_000;
/// Of all the XML in an archive.
pub(crate) const XML_BYTES_MAX: usize = 64 << 20;
/// Of elements in elements.
pub(crate) const DEPTH_MAX: usize = 256;
/// Merged cells and footnotes are repeated, so a small file could make far more.
pub(crate) const TEXT_BYTES_MAX: usize = 8 << 20;

#[derive(Debug, Default, serde::Serialize)]
pub struct Report {
    /// Counts by kind, such as `hidden_slide`.
    pub left_out: BTreeMap<&'static str, u64>,
    /// Where the text may differ from what a reader sees.
    pub warnings: BTreeSet<String>,
}

impl Report {
    pub(crate) fn leave_out(&mut self, kind: &'static str, count: usize) {
        if count > 0 {
            *self.left_out.entry(kind).or_default() += count as u64;
        }
    }

    pub(crate) fn warn(&mut self, warning: impl Into<String>) {
        self.warnings.insert(warning.into());
    }
}

/// Each message follows the file's name.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "needs a password, or has an older format under a newer name; save a copy in the newer format, without a password"
    )]
    Locked,
    #[error("is damaged, or is not what its name says: {0}")]
    Damaged(String),
    #[error("has more than {ROWS_MAX} rows, so it is data and not a document")]
    TooManyRows,
    #[error("unpacks to more than {} MiB of XML; split it", XML_BYTES_MAX >> 20)]
    Swollen,
    #[error("has elements that are nested more than {DEPTH_MAX} deep")]
    TooDeep,
    #[error(
        "may hide text by the CSS selector {0:?}, which cannot be evaluated; print the page to PDF, and import that"
    )]
    UnknownSelector(String),
    #[error("has too much text or too many cells; split it")]
    TooLong,
}

impl From<ConvertError> for Error {
    fn from(error: ConvertError) -> Self {
        match error {
            ConvertError::Encrypted => Self::Locked,
            ConvertError::ResourceLimit { .. } => Self::TooLong,
            other => Self::Damaged(other.to_string()),
        }
    }
}

impl From<zip::result::ZipError> for Error {
    fn from(error: zip::result::ZipError) -> Self {
        Self::Damaged(error.to_string())
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        Self::Damaged(error.to_string())
    }
}
