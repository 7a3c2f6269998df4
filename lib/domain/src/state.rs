//! The commands of a shard's log, their outcomes, and the tables that they change. These types refer to each other: a row
//! can hold a command that waits for approval, and a command can carry the rows of a move.

pub mod clear;
pub mod command;
pub mod curation;
pub mod federation_rows;
pub mod forget;
pub mod guards;
pub mod handoff;
pub mod import;
pub mod min_format;
pub mod moving;
pub mod outcome;
pub mod recovery;
pub(crate) mod retries;
pub mod sections;
pub mod tables;
