//! The integration tests of this crate, linked as one binary.

mod erasure;
mod handoff;
mod history;
mod import;
mod moves;
mod random_commands;
mod selector;
