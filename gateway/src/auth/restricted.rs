//! What a caller with namespace permissions may call and hand on. Nodes enforce the permissions themselves.

use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::governance::permissions::Permissions;
use waggle_proto::wire::KeyInfo;

use super::Caller;
use crate::fault::Fault;

/// The operations that respect namespace permissions. Any other refuses a restricted caller.
const OPERATIONS: &[&str] = &[
    "canonicalize_node",
    "claim_key",
    "clear_session",
    "convert_file",
    "create_key",
    "curate",
    "decompose_and_store",
    "dedup_candidates",
    "delete_edge",
    "delete_node",
    "delete_transcript",
    "delete_user",
    "download_export",
    "download_link",
    "erase_conversation",
    "erase_user",
    "export_context_bundle",
    "export_graph_backup",
    "export_graph_html",
    "export_markdown_vault",
    "get_edge",
    "end_grant",
    "get_me",
    "list_grants",
    "get_node",
    "get_node_history",
    "get_page",
    "get_related",
    "get_stats",
    "get_topics",
    "get_transcript_stats",
    "graph_diff",
    "handoff",
    "list_conflicts",
    "list_context_scopes",
    "list_edges",
    "list_graph",
    "list_keys",
    "list_nodes",
    "list_transcripts",
    "list_trash",
    "restore_trash",
    "empty_trash",
    "list_turns",
    "list_uncurated",
    "list_users",
    "memory_capabilities",
    "memory_replay",
    "name_authors",
    "observe_conversation",
    "prime_context",
    "put_transcript",
    "put_transcripts",
    "query_graph",
    "read_uncurated",
    "recall_for_prompt",
    "get_context",
    "search",
    "recent_memories",
    "resolve_conflict",
    "revoke_key",
    "rotate_key",
    "scope_names",
    "split_alias",
    "store_edge",
    "store_node",
    "timeline",
    "update_edge",
    "update_node",
];

/// Those of them that a request with `Waggle-User` cannot call.
const ABOUT_THE_TEAM: &[&str] = &[
    "claim_key",
    "create_key",
    "end_grant",
    "erase_conversation",
    "get_me",
    "list_grants",
    "list_keys",
    "list_users",
    "name_authors",
    "revoke_key",
    "rotate_key",
];

impl Caller {
    /// Whether the caller's namespace permissions leave it this operation. Scopes are checked separately.
    pub(crate) fn may_call(&self, operation: &str) -> bool {
        let is_for_user = || OPERATIONS.contains(&operation) && !ABOUT_THE_TEAM.contains(&operation);
        (self.permissions.is_none() || OPERATIONS.contains(&operation))
            && (self.identity.end_user.is_none() || is_for_user())
    }

    /// Whether scopes and namespace permissions allow an operation.
    pub(crate) fn is_allowed(&self, operation: &str, needed: KeyScopes) -> bool {
        self.scopes.contains(needed) && self.for_scopes(needed).may_call(operation)
    }

    pub(crate) fn require_operation(&self, operation: &str) -> Result<(), Fault> {
        if self.may_call(operation) {
            return Ok(());
        }
        let next = match self.identity.end_user {
            Some(_) => "leave out the header Waggle-User",
            None => "use a credential without namespace permissions",
        };
        let what = format!("{operation} acts on the whole tenant; {next}");
        Err(Fault::new("authorization_failed", what))
    }

    /// Whether a key reaches no further than the caller. Only such a key can be created, listed, rotated or revoked.
    pub(crate) fn covers(&self, key: &KeyInfo) -> bool {
        let is_within = |own: &Permissions| matches!(key.permissions(), Ok(Some(its)) if own.includes(&its));
        self.permissions.as_ref().is_none_or(is_within)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_listed_operation_exists() {
        for name in OPERATIONS {
            assert_eq!(crate::ops::registry::find(name).map(|entry| entry.name), Some(*name));
        }
    }
}
