//! What travels between gateway, node and administrator, and its conversion from and to the domain.

mod convert;
mod members;
mod permissions;

#[allow(unused_qualifications, clippy::all, reason = "generated code")]
mod generated {
    tonic::include_proto!("waggle.wire.v1");
}

pub use convert::{
    BadField, key_info, key_of, link, link_id, memory, memory_id, move_of_unit, node_info, node_info_of, node_state_of,
    optional_memory_id, placement, placement_of, scope, scope_of, short_hash, unit, unit_of,
};
pub use generated::*;

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn released_messages_remain_usable_as_keys() {
        let messages: (federation::Invitation, site::Invited, TimelineItem) = Default::default();
        assert_eq!(HashSet::from([messages.clone(), messages]).len(), 1);
    }
}
