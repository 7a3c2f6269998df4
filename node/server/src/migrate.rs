//! Brings what an earlier format has stored up to date.

pub(crate) mod raise;
pub(crate) mod sentences;
