//! The integration tests of this crate, linked as one binary.

mod checkers;
mod cut_gateway;
mod short;
mod slow_snapshot;
