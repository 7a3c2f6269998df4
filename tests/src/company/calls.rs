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

/// How the history test covers a route.
#[derive(Clone, Copy)]
pub enum InHistories {
    /// This operation calls the route, or another route with the same handler.
    Step(&'static str),
    /// The same for a way of reading.
    Reader(&'static str),
    /// Why it is left out.
    Exempt(&'static str),
}

use Effect::{Changes, Reads, Shows, ShowsAdministrator};
use InHistories::{Exempt, Reader, Step};

const NO_TEXT: InHistories = Exempt("It neither changes nor returns the text of a note or turn.");
const LINKS: InHistories =
    Exempt("The model has no links or merged notes. The random commands of waggle-domain have them.");
const MODEL: InHistories = Exempt("Only a curator calls it, which needs a language model.");
const APPROVALS: InHistories = Exempt("The model has no writes that wait.");
const END_USERS: InHistories = Exempt("The model has no end users.");
const ARCHIVE: InHistories = Exempt("It manages a program's archive of turns, whose text the list of turns returns.");
const OTHER_WRITE: InHistories =
    Exempt("It proposes the commands of an operation, for more items or from another input.");
const OTHER_FORM: InHistories = Exempt("It gives what a search, list or export gives, in another form.");

/// The route, what follows its path, the body, the effect, and its place in the history test.
/// Administrators may clear and erase, so those are dry runs.
#[rustfmt::skip]
pub(super) const CALLS: &[(&str, &str, &str, Effect, InHistories)] = &[
    ("POST /api/tools/canonicalize_node", "", r#"{"canonical_id": "$NODE", "node_ids": ["$RIVAL"]}"#, Changes, LINKS),
    ("POST /api/tools/clear_all", "", r#"{"dry_run": true}"#, Reads, OTHER_WRITE),
    ("POST /api/tools/clear_project", "", r#"{"project": "$PROJECT", "dry_run": true}"#, Reads, Step("clear_project")),
    ("POST /api/tools/clear_session", "", r#"{"session_id": "$SESSION", "confirm": true}"#, Changes, Step("clear_session")),
    ("POST /api/tools/decompose_and_store", "", r#"{"project": "$PROJECT", "content": "Bands rise. Bonuses fall."}"#, Changes, OTHER_WRITE),
    ("POST /api/tools/dedup_candidates", "", r#"{"project": "$PROJECT"}"#, Reads, LINKS),
    ("POST /api/tools/delete_node", "", r#"{"node_id": "$NODE"}"#, Changes, Step("forget")),
    ("POST /api/tools/export_context_bundle", "", r#"{"project": "$PROJECT", "mode": "query", "query": "salary band"}"#, Shows, Reader("bundle")),
    ("POST /api/tools/export_graph_backup", "", r#"{"project": "$PROJECT", "token_budget": 20000}"#, Shows, Step("export")),
    ("POST /api/tools/export_graph_html", "", r#"{"project": "$PROJECT"}"#, Reads, OTHER_FORM),
    ("POST /api/tools/export_markdown_vault", "", r#"{"project": "$PROJECT"}"#, Reads, OTHER_FORM),
    ("POST /api/tools/get_node_history", "", r#"{"node_id": "$NODE"}"#, Shows, Reader("replay")),
    ("POST /api/tools/get_related", "", r#"{"node_id": "$OPEN"}"#, Shows, LINKS),
    ("POST /api/tools/get_stats", "", r#"{"project": "$PROJECT"}"#, Shows, OTHER_FORM),
    ("POST /api/tools/get_topics", "", r#"{"project": "$PROJECT"}"#, Shows, OTHER_FORM),
    ("POST /api/tools/graph_diff", "", r#"{"project": "$PROJECT"}"#, Shows, Reader("changes")),
    ("POST /api/tools/import_graph_backup", "", r#"{"project": "$PROJECT", "content": $FILE}"#, Changes, Step("import_export")),
    ("POST /api/tools/import_markdown_vault", "", r#"{"content": "{\"pay.md\": \"---\\nproject: $PROJECT\\n---\\nBands rise.\"}"}"#, Changes, OTHER_WRITE),
    ("POST /api/tools/list_conflicts", "", r#"{"project": "$PROJECT"}"#, Shows, LINKS),
    ("POST /api/tools/list_context_scopes", "", r#"{"project": "$PROJECT"}"#, Shows, NO_TEXT),
    ("POST /api/tools/memory_capabilities", "", "{}", Reads, NO_TEXT),
    ("POST /api/tools/memory_replay", "", r#"{"memory_id": "$SAID", "full": true}"#, Shows, Reader("replay")),
    ("POST /api/tools/observe_conversation", "", r#"{"project": "$PROJECT", "user_message": "We decided to pay more.", "assistant_response": "Fine."}"#, Changes, Step("talk")),
    ("POST /api/tools/prime_context", "", r#"{"project": "$PROJECT", "query": "salary band"}"#, Shows, Reader("briefing")),
    ("POST /api/tools/query_graph", "", r#"{"project": "$PROJECT", "query": "salary band"}"#, Shows, Reader("search")),
    ("POST /api/tools/resolve_conflict", "", r#"{"edge_id": "$EDGE", "winner": "$NODE"}"#, Changes, LINKS),
    ("POST /api/tools/store_edge", "", r#"{"source_id": "$OPEN", "target_id": "$NODE", "relationship": "updates"}"#, Changes, LINKS),
    ("POST /api/tools/store_node", "", r#"{"project": "$PROJECT", "label": "Band", "content": "Bands rise", "node_type": "fact", "supersedes": ["$NODE"]}"#, Changes, Step("store")),
    ("POST /api/tools/timeline", "", r#"{"project": "$PROJECT"}"#, Shows, Reader("changes")),
    ("POST /api/tools/query_graph", "", r#"{"project": "$PROJECT", "since": "2 days ago"}"#, Reads, Reader("search")),
    ("POST /api/tools/query_graph", "", r#"{"project": "$PROJECT", "in": "no such channel"}"#, Reads, Reader("places")),
    ("POST /api/tools/query_graph", "", r#"{"project": "$PROJECT", "by": "me", "since": "2 days ago"}"#, Reads, Reader("writers")),
    ("POST /api/tools/update_node", "", r#"{"node_id": "$NODE", "content": "Bands rise"}"#, Changes, Step("edit")),
    ("POST /api/tools/search", "", r#"{"query": "salary band"}"#, Shows, Reader("research")),
    ("POST /api/tools/fetch", "", r#"{"id": "turn:$TURN:sales"}"#, Shows, Reader("research")),

    ("GET /api/approvals", "", "{}", ShowsAdministrator, APPROVALS),
    ("GET /api/approvals/stream", "", "{}", Reads, APPROVALS),
    ("GET /api/approvals/{id}", "", "{}", ShowsAdministrator, APPROVALS),
    ("POST /api/approvals/{id}", "", r#"{"decision": "approve"}"#, Changes, APPROVALS),
    ("GET /api/authors", "?authors=key:unknown", "{}", Reads, NO_TEXT),
    ("POST /api/context", "", r#"{"project": "$PROJECT", "query": "salary band"}"#, Shows, OTHER_FORM),
    ("GET /api/context/turns", "?project=$PROJECT", "{}", Reads, END_USERS),
    ("POST /api/conversions", "?project=$PROJECT", "{}", Reads, OTHER_FORM),
    ("POST /api/curation", "", r#"{"project": "$PROJECT", "session_id": "$SESSION", "from": 0, "to": 2, "retire": ["$NODE"]}"#, Changes, MODEL),
    ("GET /api/curation/sessions", "?project=$PROJECT&idle_seconds=0", "{}", Reads, MODEL),
    ("POST /api/curation/turns", "", r#"{"project": "$PROJECT", "session_id": "$SESSION"}"#, Shows, MODEL),
    ("POST /api/curation/undo", "", r#"{"project": "$PROJECT"}"#, Changes, MODEL),
    ("GET /api/exports/{link}", "", "{}", Reads, OTHER_FORM),
    ("GET /api/graph", "?project=$PROJECT", "{}", Shows, OTHER_FORM),
    ("GET /api/graph/diff", "?project=$PROJECT", "{}", Shows, Reader("changes")),
    ("GET /api/graph/edges", "?project=$PROJECT", "{}", Reads, LINKS),
    ("POST /api/graph/edges", "", r#"{"source_id": "$NODE", "target_id": "$SAID", "relationship": "updates"}"#, Changes, LINKS),
    ("GET /api/graph/edges/{edge_id}", "", "{}", Reads, LINKS),
    ("PATCH /api/graph/edges/{edge_id}", "", r#"{"weight": 0.1}"#, Changes, LINKS),
    ("DELETE /api/graph/edges/{edge_id}", "", "{}", Changes, LINKS),
    ("GET /api/graph/export", "?project=$PROJECT&format=json", "{}", Shows, Reader("export")),
    ("POST /api/graph/import", "?project=$PROJECT", "$EXPORT", Changes, Step("import_export")),
    ("GET /api/graph/nodes", "?project=$PROJECT&include_invalidated=true", "{}", Shows, Reader("notes")),
    ("POST /api/graph/nodes", "", r#"{"project": "$PROJECT", "label": "Band", "content": "Bands rise", "node_type": "fact"}"#, Changes, Step("store")),
    ("GET /api/graph/nodes/{node_id}", "", "{}", Shows, OTHER_FORM),
    ("PATCH /api/graph/nodes/{node_id}", "", r#"{"valid_to": "now"}"#, Changes, Step("retire")),
    ("DELETE /api/graph/nodes/{node_id}", "", "{}", Changes, Step("delete")),
    ("POST /api/graph/nodes/{node_id}/scope", "", r#"{"project": "sales"}"#, Changes, Step("move")),
    ("POST /api/graph/query", "", r#"{"project": "$PROJECT", "query": "what happened today"}"#, Reads, OTHER_FORM),
    ("POST /api/graph/retrieval-debug", "", r#"{"project": "$PROJECT", "query": "salary band", "agent_id": "zebracor-bot"}"#, Reads, OTHER_FORM),
    ("POST /api/graph/split-alias", "", r#"{"node_id": "$NODE", "alias": "Pay"}"#, Changes, LINKS),
    ("GET /api/graph/transcripts", "?project=$PROJECT", "{}", Shows, Reader("turns")),
    ("GET /api/graph/transcripts", "?project=$PROJECT&without_session=true", "{}", Reads, Reader("turns")),
    ("POST /api/list", "", r#"{"project": "$PROJECT", "order": "newest"}"#, Shows, OTHER_FORM),
    ("GET /api/me", "", "{}", Reads, NO_TEXT),
    ("GET /api/me/projects", "", "{}", Reads, NO_TEXT),
    ("POST /api/me/erasures", "", r#"{"project": "$PROJECT", "session_id": "$SESSION", "dry_run": true}"#, Reads, Step("erase_session")),
    ("POST /api/memory_replay", "", r#"{"memory_id": "$TURN", "around": 2}"#, Shows, Reader("replay")),
    ("GET /api/page", "?project=$PROJECT&personal=true&include_others=true", "{}", Shows, OTHER_FORM),
    ("GET /api/people", "", "{}", Reads, NO_TEXT),
    ("GET /api/people/names", "", "{}", Reads, NO_TEXT),
    ("POST /api/prompt-context", "", r#"{"project": "$PROJECT", "prompt": "Why is the salary band so low?", "first": true}"#, Reads, OTHER_FORM),
    ("POST /api/recalled", "", r#"{"project": "$PROJECT", "handles": ["$HANDLE"]}"#, Reads, NO_TEXT),
    ("POST /api/search", "", r#"{"project": "$PROJECT", "query": "salary band"}"#, Shows, OTHER_FORM),
    ("GET /api/sources", "?project=$PROJECT", "{}", Shows, NO_TEXT),
    ("POST /api/sources/convert", "?project=$PROJECT&source=wiki&path=a.csv", "{}", Reads, NO_TEXT),
    ("POST /api/sources/import", "", r#"{"project": "$PROJECT", "source": "wiki", "files": [{"path": "pay.md", "text": "Bands rise."}]}"#, Changes, Step("add_page")),
    ("GET /api/sources/pages", "?project=$PROJECT&source=wiki", "{}", Shows, Step("import_again")),
    ("GET /api/sources/sections", "?project=$PROJECT&source=wiki&page=$PAGE", "{}", Shows, OTHER_FORM),
    ("POST /api/sources/remove", "", r#"{"project": "$PROJECT", "source": "wiki", "pages": ["$PAGE"]}"#, Changes, Step("remove_source")),
    ("GET /api/transcripts", "", "{}", Reads, ARCHIVE),
    ("POST /api/transcripts", "", r#"{"project": "$PROJECT", "text": "Bands rise", "links": [{"memory_id": "$NODE"}]}"#, Changes, ARCHIVE),
    ("POST /api/transcripts/batch", "", r#"{"project": "$PROJECT", "turns": [{"text": "Bands rise"}]}"#, Changes, ARCHIVE),
    ("POST /api/transcripts/handoff", "", r#"{"project": "$PROJECT", "session_id": "$SESSION", "messages": [{"role": "user", "content": "Bands rise"}]}"#, Changes, Step("talk")),
    ("POST /api/transcripts/matches", "", r#"{"policy": "[redaction]\nflag = [\"credentials\"]", "transcript_ids": ["$TURN"]}"#, Reads, NO_TEXT),
("GET /api/transcripts/stats", "", "{}", Reads, NO_TEXT),
    ("POST /api/transcripts/sweep", "", r#"{"dry_run": true}"#, Reads, ARCHIVE),
    ("DELETE /api/transcripts/{transcript_id}", "", "{}", Changes, Step("delete_message")),
    ("GET /api/trash", "?project=$PROJECT&with_texts=true", "{}", ShowsAdministrator, Reader("trash")),
    ("POST /api/trash/empty", "", r#"{"id": "$TRASHED", "confirm": true}"#, Changes, Step("empty_trash")),
    ("POST /api/trash/restore", "", r#"{"id": "$TRASHED"}"#, Changes, Step("undo")),
    ("GET /api/usage", "", "{}", Reads, NO_TEXT),
    ("GET /api/users", "?project=$PROJECT", "{}", Reads, END_USERS),
    ("POST /api/users/delete", "", r#"{"project": "$PROJECT/users/ida", "dry_run": true}"#, Reads, END_USERS),
    ("POST /api/users/erase", "", r#"{"project": "$PROJECT/users/ida", "dry_run": true}"#, Reads, END_USERS),

    ("GET /api/admin/audit-chain", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("GET /api/admin/audit-events", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("GET /api/admin/cluster/busiest", "", "{}", Reads, NO_TEXT),
    ("GET /api/admin/erasures", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("POST /api/admin/erasures", "?tenant_id=dev", r#"{"pattern": "salary", "dry_run": true}"#, Reads, Step("erase_text")),
    ("GET /api/admin/erasures/texts", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("GET /api/admin/erasures/review", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("POST /api/admin/erasures/review", "?tenant_id=dev", r#"{"memory_ids": []}"#, Reads, NO_TEXT),
    ("GET /api/admin/people", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("GET /api/admin/policy", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("GET /api/admin/projects", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("POST /api/admin/projects", "?tenant_id=dev", r#"{"changes": [{"action": "rename", "name": "$PROJECT", "new_name": "staff"}], "dry_run": true}"#, Reads, Step("rename")),
    ("POST /api/admin/projects/members", "?tenant_id=dev", r#"{"name": "$PROJECT", "add": ["Ben"], "dry_run": true}"#, Reads, Step("restrict")),
    ("POST /api/admin/projects/open", "?tenant_id=dev", r#"{"name": "$PROJECT"}"#, Changes, Step("open")),
    ("POST /api/admin/projects/confirm", "?tenant_id=dev", r#"{"name": "$PROJECT"}"#, Changes, OTHER_WRITE),
    ("GET /api/admin/quotas", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("GET /api/admin/retention/runs", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("GET /api/admin/team", "?tenant_id=dev", "{}", Reads, NO_TEXT),
    ("GET /api/admin/team/end-user-notes", "?tenant_id=dev", "{}", Reads, END_USERS),
    ("DELETE /api/admin/team/end-user-notes/{id}", "?tenant_id=dev", "{}", Changes, END_USERS),
    ("PUT /api/admin/team/repositories", "?tenant_id=dev", r#"{"repositories": ["sales"], "dry_run": true}"#, Reads, Step("rename")),
    ("GET /api/admin/team/sites", "?tenant_id=dev", "{}", Reads, NO_TEXT),
];

/// Why a route needs no call, its place in the history test, and the routes, separated by commas.
#[rustfmt::skip]
pub(super) const EXEMPT: &[(&str, InHistories, &str)] = &[
    ("It is about the caller's credential, or takes a file without reading the tenant.", NO_TEXT,
     "GET /api/me/grants, DELETE /api/me/grants/{id}, POST /api/me/claim, POST /api/uploads"),
    ("It manages people and credentials, which the audit log records, and returns no row of a project.", NO_TEXT,
     "POST /api/people, PATCH /api/people/{id}, DELETE /api/people/{id}, POST /api/admin/people, POST /api/admin/people/{id}, \
      DELETE /api/admin/people/{id}, POST /api/admin/invitations, GET /api/admin/keys, POST /api/admin/keys, \
      DELETE /api/admin/keys/{id}, POST /api/admin/keys/{id}/rotate, POST /api/admin/service-keys, \
      PUT /api/admin/team/administrators/{id}, DELETE /api/admin/team/administrators/{id}"),
    ("It has a tenant's settings, and at most counts for the whole tenant.", Step("prune"),
     "GET /api/admin/audit-retention, PUT /api/admin/audit-retention, POST /api/admin/policy, PUT /api/admin/quotas, \
      GET /api/admin/retention, PUT /api/admin/retention, PATCH /api/admin/retention, POST /api/admin/retention/prune, \
      GET /api/admin/tenants, POST /api/admin/tenants, GET /api/admin/tenants/{id}, DELETE /api/admin/tenants/{id}"),
    ("It ends the masking of an erased text, and returns no row of a project.", Step("lift_text"),
     "DELETE /api/admin/erasures/texts/{receipt}"),
    ("An operator restores a backup with it. `after_a_restore` covers the result.", Step("roll_back"),
     "POST /api/admin/tenants/{id}/restore, POST /api/admin/tenants/{id}/restore/erasures, POST /api/admin/tenants/{id}/restore/pages"),
    ("An operator manages links with it. `at_a_peer` covers what they carry.", Step("disconnect"),
     "GET /api/admin/sites, POST /api/admin/sites, GET /api/admin/sites/{peer}, DELETE /api/admin/sites/{peer}, POST /api/admin/site-key, \
      POST /api/admin/sites/{peer}/drop, POST /api/admin/sites/{peer}/evict, POST /api/admin/sites/{peer}/invite, \
      POST /api/admin/sites/{peer}/names, POST /api/admin/sites/{peer}/pause, POST /api/admin/sites/{peer}/quarantine, \
      POST /api/admin/sites/{peer}/resume, POST /api/admin/sites/{peer}/retry, POST /api/admin/sites/{peer}/share, \
      POST /api/admin/sites/{peer}/trust, POST /api/admin/sites/{peer}/unshare, POST /api/admin/sites/{peer}/verify, \
      POST /api/admin/sites/{peer}/transit"),
    ("It is about nodes and shards.", NO_TEXT,
     "GET /api/admin/cluster, GET /api/admin/cluster/conditions, GET /api/admin/cluster/load, POST /api/admin/cluster/finalize-upgrade, \
      POST /api/admin/cluster/plan, POST /api/admin/join-tokens, GET /api/admin/moves, POST /api/admin/moves, DELETE /api/admin/moves/{id}, \
      POST /api/admin/nodes/{node}/state, GET /api/admin/shards/{shard}/digests, POST /api/admin/shards/{shard}/leader"),
    ("It reports on a process, without a tenant.", NO_TEXT,
     "GET /health/live, GET /health/ready, GET /health/shards, GET /healthz, GET /livez, GET /metrics, GET /readyz, GET /startupz, \
      GET /status"),
    ("It is the same for everybody, and takes no credential.", NO_TEXT,
     "GET /, GET /api/auth/config, GET /api/openapi.json, GET /assets/page.css, GET /install.ps1, GET /install.sh, \
      GET /plugin/marketplace.json, GET /plugin/waggle.zip, GET /studio, GET /.well-known/oauth-authorization-server, \
      GET /.well-known/openid-configuration, GET /.well-known/oauth-protected-resource, GET /.well-known/oauth-protected-resource/mcp, \
      GET /.well-known/oauth-protected-resource/mcp/agent, GET /.well-known/oauth-protected-resource/mcp/core, \
      GET /.well-known/oauth-protected-resource/mcp/readonly, GET /.well-known/oauth-protected-resource/mcp/research"),
    ("It signs somebody in, and reads no project.", NO_TEXT,
     "GET /oauth/activate, GET /oauth/authorize, GET /oauth/callback, GET /oauth/keys, POST /oauth/consent, POST /oauth/device, \
      POST /oauth/browser, POST /oauth/register, POST /oauth/revoke, POST /oauth/sign-out, POST /oauth/token"),
    ("It is the endpoint without `/k` under another path.", Step("store"),
     "POST /k/mcp, POST /k/mcp/agent, POST /k/mcp/core, POST /k/mcp/readonly, POST /k/mcp/research"),
];

/// Every route, or list of routes, with its place in the history test.
pub fn in_histories() -> Vec<(&'static str, InHistories)> {
    let mut all = Vec::from_iter(CALLS.iter().map(|(route, .., place)| (*route, *place)));
    all.extend(EXEMPT.iter().map(|(_, place, routes)| (*routes, *place)));
    all
}
