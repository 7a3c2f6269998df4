//! The integration tests of this crate, linked as one binary.

mod bridge;
mod commands;
mod common;
mod connect;
#[path = "common/dev.rs"]
mod dev;
mod handoff;
mod migrate;
mod older;
mod recheck;
mod two_processes;
