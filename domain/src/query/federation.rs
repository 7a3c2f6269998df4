//! What a site sends to its peers, and what it accepts from them.

pub mod admission;
pub mod authors;
pub mod feed;
mod readership;
mod relayed;
pub(crate) mod rows;
pub(crate) mod wording;
