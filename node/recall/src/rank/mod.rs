//! The arithmetic and the constants of ranking.
//!
//! The order of two hits depends on their scores, their times and their ids only, so one state has one answer.

pub mod durability;
pub mod score;
pub mod tuning;

pub use tuning::Tuning;
