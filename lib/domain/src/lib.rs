//! The memory domain: memories, links, evidence, transcripts, and what every command does to them.
//!
//! Pure: no IO, no async, no clock, no randomness, no serde. Time, ids, vectors and extracted drafts are arguments, so
//! the same entries give the same state on every replica.
//!
//! Each module imports only those that are declared before it. A tidy test enforces that.

pub mod base;

pub mod governance;

pub mod graph;

pub mod cluster;

pub mod federation;

pub mod state;

pub mod query;

pub mod apply;
