//! The integration tests of this crate, linked as one binary.

mod extraction_table;
mod pair_table;
mod rules_properties;
mod safety;
mod secrets;
mod stored_pairs;
