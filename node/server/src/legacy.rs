//! What serves only clusters, peers and data in an earlier format.

pub(crate) mod erasure;
pub(crate) mod federation;
pub(crate) mod sentences;
