//! The integration tests of this crate, linked as one binary.

mod damaged_files;
mod damaged_log;
#[path = "../../../proto/tests/generate/mod.rs"]
mod generate;
mod moving;
mod open;
mod raft_crash;
mod raft_shards;
mod raft_suite;
mod raft_support;
mod tables;
mod three_replicas;
