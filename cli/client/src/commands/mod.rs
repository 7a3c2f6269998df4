//! One module for each command.

pub mod agent_hook;
pub mod audience;
pub mod connect;
pub mod curate;
pub mod doctor;
pub mod erase;
pub mod handoff;
pub mod key;
pub mod login;
pub mod mcp;
pub mod memory;
#[cfg(feature = "sqlite")]
pub mod migrate;
pub mod page;
pub mod person;
pub mod project;
pub mod serve;
pub mod source;
pub mod transfer;
pub mod trash;
pub mod whoami;
