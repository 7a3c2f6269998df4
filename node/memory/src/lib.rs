//! The memory domain: memories, links, evidence, transcripts, and what every command does to them.
//!
//! Pure: no IO, no async, no clock, no randomness, no serde. Time, ids, vectors and extracted drafts are arguments, so
//! the same entries give the same state on every replica.

pub mod curation;
pub mod deleted;
pub mod encoding;
pub mod handle;
pub mod id;
pub mod kind;
pub mod time;

pub mod approval;
pub mod audit;
pub mod change;
pub mod clear;
pub mod erasure;
pub mod federation;
pub mod format;
pub mod link;
pub mod memory;
pub mod meta;
pub mod moving;
pub mod permissions;
pub mod placement;
pub mod policy;
pub mod quota;
pub mod redaction;
pub mod scope;
pub mod statement;
pub mod transcript;

pub mod command;
pub mod export;
pub mod guards;
pub mod import;
pub mod outcome;
pub mod tables;

pub mod apply;
pub mod chronology;
pub mod handoff;
pub mod invariant;

pub mod extract;
pub mod passage;
pub mod rank;
pub mod read;
pub mod recheck;
pub mod record;
pub mod repeats;
pub mod search_words;
pub mod time_words;
pub mod topics;
