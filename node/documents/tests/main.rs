//! Documents: how a file is divided, and how its sections follow it.

#![allow(clippy::unwrap_used, reason = "tests")]

mod example;
mod exports;
mod held;
mod histories;
mod imports;
mod reading;
mod shard;
mod takeover;
