//! waggle-recall

pub mod briefing;
pub mod cache;
pub mod durability;
pub mod encoder;
pub mod graph;
pub mod index;
mod lexical;
pub mod pipeline;
pub mod text;
mod vectors;
