//! The integration tests of this crate, linked as one binary.

mod agent_hook;
mod archive;
mod backup;
mod bootstrap;
mod bridge;
mod commands;
mod common;
mod connect;
#[path = "common/dev.rs"]
mod dev;
mod handoff;
mod import;
mod import_again;
mod import_history;
mod manual;
mod memory;
mod migrate;
mod models;
mod older;
mod one_output;
mod recheck;
mod remote;
mod setup;
mod two_processes;
