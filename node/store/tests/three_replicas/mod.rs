//! Shards of three replicas in one process, with links between the nodes that a test cuts.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "a test")]

mod cluster;
mod dormant;
mod left_behind;
mod links;
mod quorum;
