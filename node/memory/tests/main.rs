//! The integration tests of this crate, linked as one binary.

mod erasure;
mod extraction_table;
mod handoff;
mod history;
mod import;
mod moves;
mod pair_table;
mod random_commands;
mod rules_properties;
mod safety;
mod secrets;
mod stored_pairs;
