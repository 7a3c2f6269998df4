//! Reads of a tenant's links, conflicts and scopes that recall shares with the other tools.

mod conflicts;
mod names;
mod scope;
mod walk;

pub use conflicts::conflicts_at;
pub(crate) use conflicts::conflicts_known_by;
pub use names::similar_names;
pub use scope::Wanted;
pub use walk::{Projects, Reached, Walk};

/// Most links of one memory that are looked at for a response.
pub const LINKS_READ_MAX: usize = 1_000;
