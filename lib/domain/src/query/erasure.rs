//! Finds what an erasure or a retention run removes, and what it left behind.

pub(crate) mod contribution;
mod copies;
pub mod derived;
pub mod edits;
pub(crate) mod episode;
pub mod expiry;
mod notes;
pub mod records;
pub mod residue;
pub mod retention;
pub mod review;
pub mod search;
mod sections;
pub mod select;
mod texts;
