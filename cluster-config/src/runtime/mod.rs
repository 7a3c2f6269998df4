//! What crates above need to run: a closed list of four, not a place for odds and ends.

pub mod clock;
pub mod gate;
pub mod latency;
pub mod places;
pub mod tasks;
