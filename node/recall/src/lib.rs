//! waggle-recall

pub mod briefing;
pub mod cache;
pub mod durability;
pub mod episode;
pub mod graph;
pub mod index;
mod lexical;
pub mod pipeline;
pub mod project;
pub mod rank;
pub mod stored;
pub mod topics;
pub mod turns;
