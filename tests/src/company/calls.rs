//! A call or an exemption for every released and new route. A tool's call is that of its route under `/api/tools`.
//!
//! `$PROJECT`, `$NODE` and the like stand for the rows of a restricted project.

/// What a call does for a member.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// Every member gets the mark.
    Shows,
    /// An administrator who is a member gets it.
    ShowsAdministrator,
    /// It reads, and its result need not have the mark.
    Reads,
    /// It would change the project, so members do not make it.
    Changes,
}

use Effect::{Changes, Reads, Shows, ShowsAdministrator};

/// The route, what follows its path, the body, and the effect. Administrators may clear and erase, so those are dry runs.
#[rustfmt::skip]
pub(super) const CALLS: &[(&str, &str, &str, Effect)] = &[
    ("POST /api/tools/canonicalize_node", "", r#"{"canonical_id": "$NODE", "node_ids": ["$RIVAL"]}"#, Changes),
    ("POST /api/tools/clear_all", "", r#"{"dry_run": true}"#, Reads),
    ("POST /api/tools/clear_project", "", r#"{"project": "$PROJECT", "dry_run": true}"#, Reads),
    ("POST /api/tools/clear_session", "", r#"{"session_id": "$SESSION", "confirm": true}"#, Changes),
    ("POST /api/tools/decompose_and_store", "", r#"{"project": "$PROJECT", "content": "Bands rise. Bonuses fall."}"#, Changes),
    ("POST /api/tools/dedup_candidates", "", r#"{"project": "$PROJECT"}"#, Reads),
    ("POST /api/tools/delete_node", "", r#"{"node_id": "$NODE"}"#, Changes),
    ("POST /api/tools/export_context_bundle", "", r#"{"project": "$PROJECT", "mode": "query", "query": "salary band"}"#, Shows),
    ("POST /api/tools/export_graph_backup", "", r#"{"project": "$PROJECT", "token_budget": 20000}"#, Shows),
    ("POST /api/tools/export_graph_html", "", r#"{"project": "$PROJECT"}"#, Reads),
    ("POST /api/tools/export_markdown_vault", "", r#"{"project": "$PROJECT"}"#, Reads),
    ("POST /api/tools/get_node_history", "", r#"{"node_id": "$NODE"}"#, Shows),
    ("POST /api/tools/get_related", "", r#"{"node_id": "$OPEN"}"#, Shows),
    ("POST /api/tools/get_stats", "", r#"{"project": "$PROJECT"}"#, Shows),
    ("POST /api/tools/get_topics", "", r#"{"project": "$PROJECT"}"#, Shows),
    ("POST /api/tools/graph_diff", "", r#"{"project": "$PROJECT"}"#, Shows),
    ("POST /api/tools/import_graph_backup", "", r#"{"project": "$PROJECT", "content": $FILE}"#, Changes),
    ("POST /api/tools/import_markdown_vault", "", r#"{"content": "{\"pay.md\": \"---\\nproject: $PROJECT\\n---\\nBands rise.\"}"}"#, Changes),
    ("POST /api/tools/list_conflicts", "", r#"{"project": "$PROJECT"}"#, Shows),
    ("POST /api/tools/list_context_scopes", "", r#"{"project": "$PROJECT"}"#, Shows),
    ("POST /api/tools/memory_capabilities", "", "{}", Reads),
    ("POST /api/tools/memory_replay", "", r#"{"memory_id": "$SAID", "full": true}"#, Shows),
    ("POST /api/tools/observe_conversation", "", r#"{"project": "$PROJECT", "user_message": "We decided to pay more.", "assistant_response": "Fine."}"#, Changes),
    ("POST /api/tools/prime_context", "", r#"{"project": "$PROJECT", "query": "salary band"}"#, Shows),
    ("POST /api/tools/query_graph", "", r#"{"project": "$PROJECT", "query": "salary band"}"#, Shows),
    ("POST /api/tools/resolve_conflict", "", r#"{"edge_id": "$EDGE", "winner": "$NODE"}"#, Changes),
    ("POST /api/tools/store_edge", "", r#"{"source_id": "$OPEN", "target_id": "$NODE", "relationship": "updates"}"#, Changes),
    ("POST /api/tools/store_node", "", r#"{"project": "$PROJECT", "label": "Band", "content": "Bands rise", "node_type": "fact", "supersedes": ["$NODE"]}"#, Changes),
    ("POST /api/tools/timeline", "", r#"{"project": "$PROJECT"}"#, Shows),
    ("POST /api/tools/query_graph", "", r#"{"project": "$PROJECT", "since": "2 days ago"}"#, Reads),
    ("POST /api/tools/update_node", "", r#"{"node_id": "$NODE", "content": "Bands rise"}"#, Changes),
    ("POST /api/tools/search", "", r#"{"query": "salary band"}"#, Shows),
    ("POST /api/tools/fetch", "", r#"{"id": "turn:$TURN:sales"}"#, Shows),

    ("GET /api/approvals", "", "{}", ShowsAdministrator),
    ("GET /api/approvals/stream", "", "{}", Reads),
    ("GET /api/approvals/{id}", "", "{}", ShowsAdministrator),
    ("POST /api/approvals/{id}", "", r#"{"decision": "approve"}"#, Changes),
    ("GET /api/authors", "?authors=key:unknown", "{}", Reads),
    ("POST /api/context", "", r#"{"project": "$PROJECT", "query": "salary band"}"#, Shows),
    ("POST /api/conversions", "?project=$PROJECT", "{}", Reads),
    ("POST /api/curation", "", r#"{"project": "$PROJECT", "session_id": "$SESSION", "from": 0, "to": 2, "retire": ["$NODE"]}"#, Changes),
    ("GET /api/curation/sessions", "?project=$PROJECT&idle_seconds=0", "{}", Reads),
    ("POST /api/curation/turns", "", r#"{"project": "$PROJECT", "session_id": "$SESSION"}"#, Shows),
    ("POST /api/curation/undo", "", r#"{"project": "$PROJECT"}"#, Changes),
    ("GET /api/exports/{link}", "", "{}", Reads),
    ("GET /api/graph", "?project=$PROJECT", "{}", Shows),
    ("GET /api/graph/diff", "?project=$PROJECT", "{}", Shows),
    ("GET /api/graph/edges", "?project=$PROJECT", "{}", Reads),
    ("POST /api/graph/edges", "", r#"{"source_id": "$NODE", "target_id": "$SAID", "relationship": "updates"}"#, Changes),
    ("GET /api/graph/edges/{edge_id}", "", "{}", Reads),
    ("PATCH /api/graph/edges/{edge_id}", "", r#"{"weight": 0.1}"#, Changes),
    ("DELETE /api/graph/edges/{edge_id}", "", "{}", Changes),
    ("GET /api/graph/export", "?project=$PROJECT&format=json", "{}", Shows),
    ("POST /api/graph/import", "?project=$PROJECT", "$EXPORT", Changes),
    ("GET /api/graph/nodes", "?project=$PROJECT&include_invalidated=true", "{}", Shows),
    ("POST /api/graph/nodes", "", r#"{"project": "$PROJECT", "label": "Band", "content": "Bands rise", "node_type": "fact"}"#, Changes),
    ("GET /api/graph/nodes/{node_id}", "", "{}", Shows),
    ("PATCH /api/graph/nodes/{node_id}", "", r#"{"valid_to": "now"}"#, Changes),
    ("DELETE /api/graph/nodes/{node_id}", "", "{}", Changes),
    ("POST /api/graph/nodes/{node_id}/scope", "", r#"{"project": "sales"}"#, Changes),
    ("POST /api/graph/query", "", r#"{"project": "$PROJECT", "query": "what happened today"}"#, Reads),
    ("POST /api/graph/retrieval-debug", "", r#"{"project": "$PROJECT", "query": "salary band", "agent_id": "zebracor-bot"}"#, Reads),
    ("POST /api/graph/split-alias", "", r#"{"node_id": "$NODE", "alias": "Pay"}"#, Changes),
    ("GET /api/graph/transcripts", "?project=$PROJECT", "{}", Shows),
    ("GET /api/graph/transcripts", "?project=$PROJECT&without_session=true", "{}", Reads),
    ("POST /api/list", "", r#"{"project": "$PROJECT", "order": "newest"}"#, Shows),
    ("GET /api/me", "", "{}", Reads),
    ("GET /api/me/projects", "", "{}", Reads),
    ("POST /api/me/erasures", "", r#"{"project": "$PROJECT", "session_id": "$SESSION", "dry_run": true}"#, Reads),
    ("POST /api/memory_replay", "", r#"{"memory_id": "$TURN", "around": 2}"#, Shows),
    ("GET /api/page", "?project=$PROJECT&personal=true&include_others=true", "{}", Shows),
    ("GET /api/people", "", "{}", Reads),
    ("GET /api/people/names", "", "{}", Reads),
    ("POST /api/prompt-context", "", r#"{"project": "$PROJECT", "prompt": "Why is the salary band so low?", "first": true}"#, Reads),
    ("POST /api/recalled", "", r#"{"project": "$PROJECT", "handles": ["$HANDLE"]}"#, Reads),
    ("POST /api/search", "", r#"{"project": "$PROJECT", "query": "salary band"}"#, Shows),
    ("GET /api/sources", "?project=$PROJECT", "{}", Shows),
    ("POST /api/sources/import", "", r#"{"project": "$PROJECT", "source": "wiki", "files": [{"path": "pay.md", "text": "Bands rise."}]}"#, Changes),
    ("GET /api/sources/pages", "?project=$PROJECT&source=wiki", "{}", Shows),
    ("GET /api/sources/sections", "?project=$PROJECT&source=wiki&page=$PAGE", "{}", Shows),
    ("POST /api/sources/remove", "", r#"{"project": "$PROJECT", "source": "wiki", "pages": ["$PAGE"]}"#, Changes),
    ("GET /api/transcripts", "", "{}", Reads),
    ("POST /api/transcripts", "", r#"{"project": "$PROJECT", "text": "Bands rise", "links": [{"memory_id": "$NODE"}]}"#, Changes),
    ("POST /api/transcripts/batch", "", r#"{"project": "$PROJECT", "turns": [{"text": "Bands rise"}]}"#, Changes),
    ("POST /api/transcripts/handoff", "", r#"{"project": "$PROJECT", "session_id": "$SESSION", "messages": [{"role": "user", "content": "Bands rise"}]}"#, Changes),
    ("GET /api/transcripts/stats", "", "{}", Reads),
    ("POST /api/transcripts/sweep", "", r#"{"dry_run": true}"#, Reads),
    ("DELETE /api/transcripts/{transcript_id}", "", "{}", Changes),
    ("GET /api/trash", "?project=$PROJECT&with_texts=true", "{}", ShowsAdministrator),
    ("POST /api/trash/empty", "", r#"{"id": "$TRASHED", "confirm": true}"#, Changes),
    ("POST /api/trash/restore", "", r#"{"id": "$TRASHED"}"#, Changes),
    ("GET /api/usage", "", "{}", Reads),
    ("GET /api/users", "?project=$PROJECT", "{}", Reads),
    ("POST /api/users/delete", "", r#"{"project": "$PROJECT/users/ida", "dry_run": true}"#, Reads),
    ("POST /api/users/erase", "", r#"{"project": "$PROJECT/users/ida", "dry_run": true}"#, Reads),

    ("GET /api/admin/audit-chain", "?tenant_id=dev", "{}", Reads),
    ("GET /api/admin/audit-events", "?tenant_id=dev", "{}", Reads),
    ("GET /api/admin/cluster/busiest", "", "{}", Reads),
    ("GET /api/admin/erasures", "?tenant_id=dev", "{}", Reads),
    ("POST /api/admin/erasures", "?tenant_id=dev", r#"{"pattern": "salary", "dry_run": true}"#, Reads),
    ("GET /api/admin/erasures/review", "?tenant_id=dev", "{}", Reads),
    ("GET /api/admin/people", "?tenant_id=dev", "{}", Reads),
    ("GET /api/admin/policy", "?tenant_id=dev", "{}", Reads),
    ("GET /api/admin/projects", "?tenant_id=dev", "{}", Reads),
    ("POST /api/admin/projects/members", "?tenant_id=dev", r#"{"name": "$PROJECT", "add": ["Ben"], "dry_run": true}"#, Reads),
    ("POST /api/admin/projects/open", "?tenant_id=dev", r#"{"name": "$PROJECT"}"#, Changes),
    ("POST /api/admin/projects/confirm", "?tenant_id=dev", r#"{"name": "$PROJECT"}"#, Changes),
    ("GET /api/admin/quotas", "?tenant_id=dev", "{}", Reads),
    ("GET /api/admin/retention/runs", "?tenant_id=dev", "{}", Reads),
    ("GET /api/admin/team", "?tenant_id=dev", "{}", Reads),
    ("GET /api/admin/team/end-user-notes", "?tenant_id=dev", "{}", Reads),
    ("DELETE /api/admin/team/end-user-notes/{id}", "?tenant_id=dev", "{}", Changes),
    ("PUT /api/admin/team/repositories", "?tenant_id=dev", r#"{"repositories": ["sales"], "dry_run": true}"#, Reads),
    ("GET /api/admin/team/sites", "?tenant_id=dev", "{}", Reads),
];

/// Why a route needs no call, and the routes, separated by commas.
#[rustfmt::skip]
pub(super) const EXEMPT: &[(&str, &str)] = &[
    ("It is about the caller's credential, or takes a file without reading the tenant.",
     "GET /api/me/grants, DELETE /api/me/grants/{id}, POST /api/me/claim, POST /api/uploads"),
    ("It manages people and credentials, which the audit log records, and returns no row of a project.",
     "POST /api/people, PATCH /api/people/{id}, DELETE /api/people/{id}, POST /api/admin/people, POST /api/admin/people/{id}, \
      DELETE /api/admin/people/{id}, POST /api/admin/invitations, GET /api/admin/keys, POST /api/admin/keys, \
      DELETE /api/admin/keys/{id}, POST /api/admin/keys/{id}/rotate, POST /api/admin/service-keys, \
      PUT /api/admin/team/administrators/{id}, DELETE /api/admin/team/administrators/{id}"),
    ("It has a tenant's settings, and at most counts for the whole tenant.",
     "GET /api/admin/audit-retention, PUT /api/admin/audit-retention, POST /api/admin/policy, PUT /api/admin/quotas, \
      GET /api/admin/retention, PUT /api/admin/retention, PATCH /api/admin/retention, POST /api/admin/retention/prune, \
      GET /api/admin/tenants, POST /api/admin/tenants, GET /api/admin/tenants/{id}, DELETE /api/admin/tenants/{id}"),
    ("An operator restores a backup with it. `after_a_restore` covers the result.",
     "POST /api/admin/tenants/{id}/restore, POST /api/admin/tenants/{id}/restore/erasures, POST /api/admin/tenants/{id}/restore/pages"),
    ("An operator manages links with it. `at_a_peer` covers what they carry.",
     "GET /api/admin/sites, POST /api/admin/sites, GET /api/admin/sites/{peer}, DELETE /api/admin/sites/{peer}, POST /api/admin/site-key, \
      POST /api/admin/sites/{peer}/drop, POST /api/admin/sites/{peer}/evict, POST /api/admin/sites/{peer}/invite, \
      POST /api/admin/sites/{peer}/names, POST /api/admin/sites/{peer}/pause, POST /api/admin/sites/{peer}/quarantine, \
      POST /api/admin/sites/{peer}/resume, POST /api/admin/sites/{peer}/retry, POST /api/admin/sites/{peer}/share, \
      POST /api/admin/sites/{peer}/trust, POST /api/admin/sites/{peer}/unshare, POST /api/admin/sites/{peer}/verify, \
      POST /api/admin/sites/{peer}/transit"),
    ("It is about nodes and shards.",
     "GET /api/admin/cluster, GET /api/admin/cluster/conditions, GET /api/admin/cluster/load, POST /api/admin/cluster/finalize-upgrade, \
      POST /api/admin/cluster/plan, POST /api/admin/join-tokens, GET /api/admin/moves, POST /api/admin/moves, DELETE /api/admin/moves/{id}, \
      POST /api/admin/nodes/{node}/state, GET /api/admin/shards/{shard}/digests, POST /api/admin/shards/{shard}/leader"),
    ("It reports on a process, without a tenant.",
     "GET /health/live, GET /health/ready, GET /health/shards, GET /healthz, GET /livez, GET /metrics, GET /readyz, GET /startupz, \
      GET /status"),
    ("It is the same for everybody, and takes no credential.",
     "GET /, GET /api/auth/config, GET /api/openapi.json, GET /assets/page.css, GET /install.ps1, GET /install.sh, \
      GET /plugin/marketplace.json, GET /plugin/waggle.zip, GET /studio, GET /.well-known/oauth-authorization-server, \
      GET /.well-known/openid-configuration, GET /.well-known/oauth-protected-resource, GET /.well-known/oauth-protected-resource/mcp, \
      GET /.well-known/oauth-protected-resource/mcp/agent, GET /.well-known/oauth-protected-resource/mcp/core, \
      GET /.well-known/oauth-protected-resource/mcp/readonly, GET /.well-known/oauth-protected-resource/mcp/research"),
    ("It signs somebody in, and reads no project.",
     "GET /oauth/activate, GET /oauth/authorize, GET /oauth/callback, GET /oauth/keys, POST /oauth/consent, POST /oauth/device, \
      POST /oauth/register, POST /oauth/revoke, POST /oauth/token"),
    ("It is the endpoint without `/k` under another path.",
     "POST /k/mcp, POST /k/mcp/agent, POST /k/mcp/core, POST /k/mcp/readonly, POST /k/mcp/research"),
];
