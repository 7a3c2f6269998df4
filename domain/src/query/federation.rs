//! What a site sends to its peers, and what it accepts from them.

pub mod admission;
pub mod feed;
pub(crate) mod rows;
pub(crate) mod wording;
