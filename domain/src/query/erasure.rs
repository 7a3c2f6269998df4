//! Finds what an erasure or a retention run removes, and what it left behind.

pub mod derived;
pub mod edits;
pub mod expiry;
pub mod residue;
pub mod retention;
pub mod select;
