//! The arithmetic and the constants of ranking. `waggle-recall` finds the candidates and runs the pipeline.
//!
//! The order of two hits depends on their scores, their times and their ids only, so one state has one answer.

pub mod durability;
pub mod fuse;
pub mod score;
pub mod tuning;
pub mod values;

pub use fuse::{Candidate, Fused, Lane, LaneBounds, Parts, fuse, matches, nothing_matches, order, strength_of_spread};
pub use tuning::Tuning;
