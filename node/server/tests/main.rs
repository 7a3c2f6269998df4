//! The integration tests of this crate, linked as one binary.

mod facts_over_time;
mod handoff;
mod history;
mod late_vector;
mod restored_turns;
mod shutdown;
mod support;
mod tenants;
mod transcripts;
