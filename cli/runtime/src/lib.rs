//! The parts of the `waggle` binary that requests pass through. They are a crate of their own because `make run` does not optimise
//! the command line, and generic code takes the optimisation level of the crate that instantiates it.
//!
//! Only the binary may use this crate, which sets the global allocator.

pub mod allocator;
pub mod channel;
pub mod logging;
pub mod metrics_listener;
pub mod observe;
