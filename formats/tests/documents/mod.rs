//! Documents: how a file is divided, and how its sections follow it.

mod histories;
mod imports;
mod reading;
mod shard;
mod takeover;
