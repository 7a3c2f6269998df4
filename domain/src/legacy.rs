//! What serves only clusters in an earlier data format. Apply keeps its own tests of the format, so that every log replays.

pub(crate) mod erasure;
