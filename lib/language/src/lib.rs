//! The rules that read English: extraction, statements, dates, secrets and search terms.
//!
//! They run on the leader before a proposal, or for a query. Apply cannot reach them, so a release may change them without
//! making replicas diverge.

pub mod content_words;
pub mod correction;
pub mod deleted;
pub mod dialogue;
pub mod extract;
pub mod fragment;
mod migrate;
pub mod overlap;
pub mod passage;
pub mod quotation;
pub mod read;
pub mod recheck;
pub mod repeats;
pub mod revision;
pub mod search_words;
pub mod standing;
pub mod text;
pub mod time_words;
pub mod values;
pub mod wording;
