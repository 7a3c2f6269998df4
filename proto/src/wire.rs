//! What travels between gateway, node and administrator, and its conversion from and to the domain.

mod convert;
mod members;
mod permissions;

#[allow(unused_qualifications, clippy::all, reason = "generated code")]
mod generated {
    tonic::include_proto!("waggle.wire.v1");
}

use std::hash::{Hash, Hasher};

pub use convert::{
    BadField, format_of, key_info, key_of, link, link_id, memory, memory_id, move_of_unit, node_info, node_info_of,
    node_state_of, optional_memory_id, placement, placement_of, scope, scope_of, short_hash, unit, unit_of,
};
pub use generated::*;

impl import_pages_reply::Result {
    /// Whether the page's held text gets rows. It does not if the page is refused, or is held whole.
    pub fn is_compared(&self) -> bool {
        self.refusal.is_empty() && self.held.as_ref().is_none_or(|held| !held.keeps_page)
    }
}

// `DeleteMemoryReply` contains this, and was released with both traits. The scores of its hits prevent a derive, but are never NaN.
impl Eq for Forgotten {}

impl Hash for Forgotten {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.batch, &self.texts).hash(state);
    }
}
