//! What a tenant stores: memories, links, evidence and turns.

pub mod attributes;
pub mod change;
pub mod chronology;
pub mod deleted_source;
pub mod episode;
pub mod hidden;
pub mod link;
pub mod memory;
pub mod metadata;
pub mod record;
pub mod removal;
pub mod section;
pub mod speaker;
pub mod transcript;
