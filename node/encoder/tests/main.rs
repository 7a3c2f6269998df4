//! The integration tests of this crate, linked as one binary.

mod embedding;
mod golden_encoder;
mod golden_reranker;
