//! What a process is told before it starts: configuration, limits, identity, certificates and the TLS that uses them; and the four things that
//! crates above need to run: the clock, the kinds of tasks, the gate of shutdown, and places for long work.
//!
//! Configuration goes one way: [`raw`] collects what the file, the environment and the flags say, [`checked`] proves
//! it by one pure function that reports all problems at once. No setting is a global, and nothing here is a secret:
//! secrets are files that the configuration only names.

pub mod limits;

pub mod keys;
pub mod raw;

pub mod checked;
pub mod explain;
pub mod policy_file;
pub mod problem;
mod redaction_section;

pub mod certificates;
pub mod format;
pub mod identity;
pub mod peer_tls;
pub mod release;

pub mod runtime;

pub use checked::{GatewayConfig, NodeConfig};
pub use problem::Problem;
