//! What a site sends to its peers, and what it accepts from them.

pub mod admission;
pub mod authors;
pub mod erasures;
pub mod feed;
pub mod foreign;
mod moves;
mod readership;
mod relayed;
pub(crate) mod rows;
pub(crate) mod wording;
