//! Reads what an earlier format has stored as today's format would have stored it.

pub(crate) mod deleted_passages;
