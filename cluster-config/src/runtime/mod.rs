//! What crates above need to run: time, queues and tasks.

pub mod clock;
pub mod fair_queue;
pub mod gate;
pub mod latency;
pub mod memory;
pub mod places;
pub mod tasks;
