//! What the meta shard stores, and the decisions that change a placement.

pub mod meta;
pub mod people;
pub mod placement;
pub mod sign_in;
pub mod unit;
