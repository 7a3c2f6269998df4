//! The integration tests of this crate, linked as one binary.

mod analysers;
mod any_text;
mod briefing;
mod briefing_summaries;
mod index_cache;
mod index_equals_rebuild;
mod index_large;
mod index_search;
mod index_stored;
mod pipeline;
mod project;
mod tenant;
