//! What serves only data that an earlier format has stored.

pub(crate) mod deleted_passages;
