//! Rewrites an office file before anydoc reads it: what is hidden goes, and what anydoc would drop becomes plain text.

pub(crate) mod open_document;
mod page_headers;
pub(crate) mod sheets;
pub(crate) mod slides;
pub(crate) mod word;
