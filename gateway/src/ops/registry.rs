//! Every operation, with who may call it and where it is served. Tool lists, routes, OpenAPI and the tool reference are
//! generated from this table.

use std::sync::LazyLock;

use http::StatusCode;
use serde_json::Value;
use waggle_domain::cluster::meta::KeyScopes;

use super::admin::edit_projects;
use super::admin::*;
use super::operation::{Access, EndUsers, Entry, Operation, ProjectUse, Reach, Route};
use crate::arguments::Arguments;

const ANY_KEY: Access = Access::Tenant(KeyScopes::from_bits(0));
const READ: Access = Access::Tenant(KeyScopes::GRAPH_READ);
const WRITE: Access = Access::Tenant(KeyScopes::GRAPH_WRITE);
const READ_WRITE: Access = Access::Tenant(KeyScopes::GRAPH_READ.with(KeyScopes::GRAPH_WRITE));
/// Erasing more than a session takes an administrator.
const ERASE: Access = Access::Tenant(KeyScopes::GRAPH_WRITE.with(KeyScopes::ADMIN_WRITE));
const APPROVE: Access = ERASE;
const TEAM_READ: Access = Access::Tenant(KeyScopes::GRAPH_READ.with(KeyScopes::ADMIN_READ));
const TEAM_WRITE: Access = Access::Tenant(KeyScopes::ADMIN_WRITE);
const ADMIN_READ: Access = Access::Admin(KeyScopes::ADMIN_READ);
const ADMIN_WRITE: Access = Access::Admin(KeyScopes::ADMIN_WRITE);
/// Nobody gives a scope that they lack.
const PROMOTE: Access = Access::Admin(KeyScopes::ADMIN_READ.with(KeyScopes::ADMIN_WRITE));
const NOTES_READ: Access = Access::Admin(KeyScopes::ADMIN_READ.with(KeyScopes::GRAPH_READ));
const NOTES_WRITE: Access = Access::Admin(KeyScopes::ADMIN_WRITE.with(KeyScopes::GRAPH_WRITE));
const OPERATOR_READ: Access = Access::Operator(KeyScopes::ADMIN_READ);
const OPERATOR_WRITE: Access = Access::Operator(KeyScopes::ADMIN_WRITE);

// What a read leaves in the audit log, unless it is the default of `Entry::new`.
pub(super) const QUERIED: (&str, &str) = ("graph.query.executed", "node");
const DIFF_READ: (&str, &str) = ("graph.diff.read", "graph");
const SNAPSHOT_READ: (&str, &str) = ("graph.snapshot.read", "graph");
const TRANSCRIPT_READ: (&str, &str) = ("transcript.read", "transcript");
const TRASH_READ: (&str, &str) = ("trash.read", "graph");
const EDGE_READ: (&str, &str) = ("record.read", "edge");
const APPROVALS_READ: (&str, &str) = ("admin.read", "operation");
const EXPORTED: (&str, &str) = ("export.created", "graph");

#[rustfmt::skip]
static REGISTRY: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    use EndUsers::{Covered, ListedForAdministrators};
    use ProjectUse::{Erases, Groups, Imports, Removes, Stores};
    use Reach::{Namespaces, Team};
    use super::*;
    vec![
        // MCP tools, sorted by name.
        tool::<canonicalize_node::CanonicalizeNode>("canonicalize_node", WRITE).reach(Namespaces).aliases(&["canonicalize"]),
        tool::<clear::ClearAll>("clear_all", ERASE),
        tool::<clear::ClearProject>("clear_project", ERASE).project(Removes),
        tool::<clear::ClearSession>("clear_session", WRITE).project(Removes).reach(Namespaces),
        tool::<decompose_and_store::DecomposeAndStore>("decompose_and_store", WRITE).reach(Namespaces).project(Stores),
        tool::<dedup_candidates::DedupCandidates>("dedup_candidates", READ).reach(Namespaces),
        tool::<delete_node::DeleteNode>("delete_node", WRITE).reach(Namespaces).agent(&agent::DELETE_NODE).at("DELETE /api/graph/nodes/{node_id}"),
        tool::<export_context_bundle::ExportContextBundle>("export_context_bundle", READ).end_users(Covered).bundle().reach(Namespaces).audited(EXPORTED),
        tool::<export_file::ExportBackup>("export_graph_backup", READ).end_users(Covered).reach(Namespaces).audited(EXPORTED).aliases(&["commit", "export_abhi"]),
        tool::<export_file::ExportHtml>("export_graph_html", READ).end_users(Covered).reach(Namespaces).audited(EXPORTED),
        tool::<export_file::ExportVault>("export_markdown_vault", READ).end_users(Covered).reach(Namespaces).audited(EXPORTED),
        tool::<get_node_history::GetNodeHistory>("get_node_history", READ).reach(Namespaces).context(),
        tool::<get_related::GetRelated>("get_related", READ).reach(Namespaces).context(),
        tool::<get_stats::GetStats>("get_stats", READ).end_users(ListedForAdministrators).reach(Namespaces),
        tool::<get_topics::GetTopics>("get_topics", READ).reach(Namespaces),
        tool::<graph_diff::GraphDiff>("graph_diff", READ).reach(Namespaces).audited(DIFF_READ).context().at("GET /api/graph/diff"),
        tool::<import_backup::ImportBackup>("import_graph_backup", WRITE).project(Imports).aliases(&["import_abhi", "pull"]),
        tool::<import_vault::ImportVault>("import_markdown_vault", WRITE).project(Imports),
        tool::<list_conflicts::ListConflicts>("list_conflicts", READ).end_users(ListedForAdministrators).reach(Namespaces).context(),
        tool::<list_context_scopes::ListContextScopes>("list_context_scopes", READ).end_users(ListedForAdministrators).reach(Namespaces),
        tool::<memory_capabilities::MemoryCapabilities>("memory_capabilities", ANY_KEY).end_users(Covered).reach(Namespaces).core(),
        tool::<memory_replay::MemoryReplay>("memory_replay", READ).reach(Namespaces).audited(TRANSCRIPT_READ).context().agent(&agent::MEMORY_REPLAY).at("POST /api/memory_replay"),
        tool::<observe_conversation::ObserveConversation>("observe_conversation", WRITE).turns().reach(Namespaces).project(Stores).agent(&agent::OBSERVE_CONVERSATION).core(),
        tool::<prime_context::PrimeContext>("prime_context", READ).briefing().reach(Namespaces).audited(QUERIED).context().agent(&agent::PRIME_CONTEXT).core()
            .aliases(&["assemble_context", "build_context", "recursive_context", "rlm_context"]),
        tool::<query_graph::QueryGraph>("query_graph", READ).reach(Namespaces).audited(QUERIED).context().agent(&agent::QUERY_GRAPH).core().aliases(&["aggregate_graph", "debug_retrieval"])
            .at("POST /api/graph/query").at("POST /api/graph/retrieval-debug").called("debug_retrieval"),
        tool::<resolve_conflict::ResolveConflict>("resolve_conflict", WRITE).reach(Namespaces).agent(&agent::RESOLVE_CONFLICT).core(),
        tool::<store_edge::StoreEdge>("store_edge", WRITE).reach(Namespaces).core().at("POST /api/graph/edges"),
        tool::<store_node::StoreNode>("store_node", WRITE).reach(Namespaces).project(Stores).agent(&agent::STORE_NODE).core().at("POST /api/graph/nodes"),
        tool::<timeline::Timeline>("timeline", READ).reach(Namespaces).context(),
        tool::<update_node::UpdateNode>("update_node", WRITE).reach(Namespaces).agent(&agent::UPDATE_NODE).at("PATCH /api/graph/nodes/{node_id}"),

        // MCP resources and completion.
        op::<resources::RecentMemories>("recent_memories", READ).reach(Namespaces),
        op::<resources::ScopeNames>("scope_names", READ).reach(Namespaces),

        // REST.
        op::<list_graph::ListGraph>("list_graph", READ).end_users(ListedForAdministrators).reach(Namespaces).audited(SNAPSHOT_READ).at("GET /api/graph"),
        op::<list_graph::ListNodes>("list_nodes", READ).end_users(ListedForAdministrators).reach(Namespaces).audited(SNAPSHOT_READ).at("GET /api/graph/nodes"),
        op::<list_graph::FilterNodes>("filter_nodes", READ).end_users(ListedForAdministrators).reach(Namespaces).audited(SNAPSHOT_READ).at("POST /api/list"),
        op::<list_graph::ListEdges>("list_edges", READ).end_users(ListedForAdministrators).reach(Namespaces).audited(SNAPSHOT_READ).at("GET /api/graph/edges"),
        op::<list_graph::ListTurns>("list_turns", READ).end_users(ListedForAdministrators).reach(Namespaces).audited(TRANSCRIPT_READ).at("GET /api/graph/transcripts"),
        op::<get_node::GetNode>("get_node", READ).reach(Namespaces).at("GET /api/graph/nodes/{node_id}"),
        op::<change_scope::ChangeScope>("change_scope", READ_WRITE).reach(Namespaces).project(Stores).at("POST /api/graph/nodes/{node_id}/scope"),
        op::<split_alias::SplitAlias>("split_alias", WRITE).reach(Namespaces).at("POST /api/graph/split-alias"),
        op::<get_edge::GetEdge>("get_edge", READ).reach(Namespaces).audited(EDGE_READ).at("GET /api/graph/edges/{edge_id}"),
        op::<update_edge::UpdateEdge>("update_edge", WRITE).reach(Namespaces).at("PATCH /api/graph/edges/{edge_id}"),
        op::<delete_edge::DeleteEdge>("delete_edge", WRITE).reach(Namespaces).at("DELETE /api/graph/edges/{edge_id}"),
        op::<download::DownloadExport>("download_export", READ).end_users(Covered).reach(Namespaces).at("GET /api/graph/export"),
        op::<download::DownloadLink>("download_link", READ).end_users(Covered).reach(Namespaces).at("GET /api/exports/{link}"),
        op::<upload::Upload>("upload", WRITE).at("POST /api/uploads").status(StatusCode::CREATED),
        op::<import_file::ImportFile>("import_file", WRITE).project(Imports).at("POST /api/graph/import"),
        op::<sources::ListSources>("list_sources", READ).reach(Namespaces).at("GET /api/sources"),
        op::<sources::ListPages>("list_pages", READ).project(Imports).reach(Namespaces).at("GET /api/sources/pages"),
        op::<sources::ListSections>("list_sections", READ).project(Imports).reach(Namespaces).audited(SNAPSHOT_READ).at("GET /api/sources/sections"),
        op::<sources::ImportPages>("import_pages", WRITE).project(Imports).reach(Namespaces).at("POST /api/sources/import"),
        op::<sources::RemovePages>("remove_pages", READ_WRITE).project(Imports).reach(Namespaces).at("POST /api/sources/remove"),
        op::<convert_document::ConvertDocument>("convert_document", READ_WRITE).project(Imports).reach(Namespaces).at("POST /api/sources/convert"),
        op::<convert_file::ConvertFile>("convert_file", WRITE).reach(Namespaces).at("POST /api/conversions"),
        op::<authors::NameAuthors>("name_authors", READ).reach(Team).at("GET /api/authors"),
        op::<handoff::Handoff>("handoff", WRITE).reach(Namespaces).at("POST /api/transcripts/handoff"),
        op::<transcripts::PutTranscript>("put_transcript", WRITE).turns().reach(Namespaces).project(Stores).at("POST /api/transcripts").status(StatusCode::CREATED),
        op::<transcripts::PutTranscripts>("put_transcripts", WRITE).turns().reach(Namespaces).project(Stores).at("POST /api/transcripts/batch").status(StatusCode::CREATED),
        op::<transcripts::ListTranscripts>("list_transcripts", READ).end_users(ListedForAdministrators).reach(Namespaces).audited(TRANSCRIPT_READ).at("GET /api/transcripts"),
        op::<transcripts::GetTranscriptStats>("get_transcript_stats", READ).end_users(Covered).reach(Namespaces).at("GET /api/transcripts/stats"),
        op::<hidden_matches::CountMatches>("count_matches", READ).end_users(Covered).reach(Namespaces).audited(TRANSCRIPT_READ).at("POST /api/transcripts/matches"),
        op::<transcripts::SweepTranscripts>("sweep_transcripts", WRITE).at("POST /api/transcripts/sweep"),
        op::<transcripts::DeleteTranscript>("delete_transcript", WRITE).reach(Namespaces).at("DELETE /api/transcripts/{transcript_id}"),
        op::<application::GetContext>("get_context", READ).reach(Namespaces).audited(QUERIED).for_model().at("POST /api/context"),
        op::<application::ListContextTurns>("list_context_turns", READ).reach(Namespaces).audited(TRANSCRIPT_READ).at("GET /api/context/turns"),
        op::<application::Search>("search", READ).reach(Namespaces).audited(QUERIED).at("POST /api/search"),
        op::<page::GetPage>("get_page", READ).briefing().reach(Namespaces).audited(QUERIED).at("GET /api/page"),
        op::<page::RecallForPrompt>("recall_for_prompt", READ).briefing().reach(Namespaces).audited(QUERIED).at("POST /api/prompt-context"),
        op::<page::ShowRecalled>("show_recalled", READ).briefing().reach(Namespaces).at("POST /api/recalled"),
        op::<curation::ListUncurated>("list_uncurated", READ).end_users(Covered).reach(Namespaces).at("GET /api/curation/sessions"),
        op::<curation::ReadUncurated>("read_uncurated", READ).end_users(Covered).turns().reach(Namespaces).at("POST /api/curation/turns"),
        op::<curation::Curate>("curate", WRITE).turns().reach(Namespaces).at("POST /api/curation"),
        op::<curation::UndoCuration>("undo_curation", WRITE).at("POST /api/curation/undo"),
        op::<approvals::ListApprovals>("list_approvals", READ).end_users(Covered).audited(APPROVALS_READ).at("GET /api/approvals"),
        op::<approvals::StreamApprovals>("stream_approvals", READ).end_users(Covered).audited(APPROVALS_READ).at("GET /api/approvals/stream"),
        op::<approvals::GetApproval>("get_approval", READ).end_users(Covered).audited(APPROVALS_READ).at("GET /api/approvals/{id}"),
        op::<approvals::DecideApproval>("decide_approval", APPROVE).at("POST /api/approvals/{id}"),
        op::<trash::ListTrash>("list_trash", READ).end_users(Covered).reach(Namespaces).audited(TRASH_READ).at("GET /api/trash"),
        op::<trash::RestoreTrash>("restore_trash", WRITE).reach(Namespaces).at("POST /api/trash/restore"),
        op::<trash::EmptyTrash>("empty_trash", WRITE).project(Removes).reach(Namespaces).at("POST /api/trash/empty"),
        op::<me::GetMe>("get_me", ANY_KEY).reach(Team).at("GET /api/me"),
        op::<own_projects::ListOwnProjects>("list_own_projects", READ).reach(Namespaces).at("GET /api/me/projects"),
        op::<erase::EraseConversation>("erase_conversation", WRITE).project(Removes).reach(Team).at("POST /api/me/erasures"),
        op::<grants::ListGrants>("list_grants", ANY_KEY).reach(Team).at("GET /api/me/grants"),
        op::<grants::EndGrant>("end_grant", ANY_KEY).reach(Team).at("DELETE /api/me/grants/{id}"),
        op::<me::ClaimKey>("claim_key", WRITE).reach(Team).at("POST /api/me/claim"),
        op::<people::ListNames>("list_names", READ).at("GET /api/people/names"),
        op::<people::ListPeople>("list_people", TEAM_READ).at("GET /api/people"),
        op::<people::AddPerson>("add_person", TEAM_WRITE).at("POST /api/people").status(StatusCode::CREATED),
        op::<people::UpdatePerson>("update_person", TEAM_WRITE).at("PATCH /api/people/{id}"),
        op::<people::RemovePerson>("remove_person", TEAM_WRITE).at("DELETE /api/people/{id}"),
        op::<usage::GetUsage>("get_usage", TEAM_READ).end_users(Covered).at("GET /api/usage"),
        op::<users::ListUsers>("list_users", READ).end_users(Covered).project(Groups).reach(Team).at("GET /api/users"),
        op::<users::DeleteUser>("delete_user", WRITE).reach(Namespaces).at("POST /api/users/delete"),
        op::<users::EraseUser>("erase_user", ERASE).project(Erases).reach(Namespaces).at("POST /api/users/erase"),

        // Administration.
        op::<people::ListPeople>("admin_list_people", ADMIN_READ).for_laptops().at("GET /api/admin/people"),
        op::<people::AddPerson>("admin_add_person", ADMIN_WRITE).for_laptops().at("POST /api/admin/people").status(StatusCode::CREATED),
        op::<people::UpdatePerson>("admin_update_person", ADMIN_WRITE).for_laptops().at("POST /api/admin/people/{id}"),
        op::<people::RemovePerson>("admin_remove_person", ADMIN_WRITE).for_laptops().at("DELETE /api/admin/people/{id}"),
        op::<team::GetTeam>("get_team", ADMIN_READ).for_laptops().at("GET /api/admin/team"),
        op::<team::SetRepositories>("set_repositories", ADMIN_WRITE).for_laptops().with_all_projects().at("PUT /api/admin/team/repositories"),
        op::<projects::ListProjects>("list_projects", ADMIN_READ).for_laptops().at("GET /api/admin/projects"),
        op::<edit_projects::EditProjects>("edit_projects", ADMIN_WRITE).for_laptops().with_all_projects().at("POST /api/admin/projects"),
        op::<project_members::SetMembers>("set_project_members", ADMIN_WRITE).for_laptops().at("POST /api/admin/projects/members"),
        op::<project_members::OpenProject>("open_project", ADMIN_WRITE).for_laptops().at("POST /api/admin/projects/open"),
        op::<project_members::ConfirmProject>("confirm_project", ADMIN_WRITE).for_laptops().at("POST /api/admin/projects/confirm"),
        op::<end_user_notes::List>("list_end_user_notes", NOTES_READ).for_laptops().at("GET /api/admin/team/end-user-notes"),
        op::<end_user_notes::Withdraw>("withdraw_end_user_note", NOTES_WRITE).for_laptops().at("DELETE /api/admin/team/end-user-notes/{id}"),
        op::<team::Promote>("promote", PROMOTE).for_laptops().at("PUT /api/admin/team/administrators/{id}"),
        op::<team::Demote>("demote", ADMIN_WRITE).for_laptops().at("DELETE /api/admin/team/administrators/{id}"),
        op::<tenants::ListTenants>("list_tenants", ADMIN_READ).at("GET /api/admin/tenants"),
        op::<tenants::CreateTenant>("create_tenant", OPERATOR_WRITE).at("POST /api/admin/tenants").status(StatusCode::CREATED),
        op::<tenants::GetTenant>("get_tenant", ADMIN_READ).at("GET /api/admin/tenants/{id}"),
        op::<delete_tenant::DeleteTenant>("delete_tenant", OPERATOR_WRITE).at("DELETE /api/admin/tenants/{id}"),
        op::<restore_tenant::Step>("restore_tenant", OPERATOR_WRITE).at("POST /api/admin/tenants/{id}/restore"),
        op::<restore_tenant::ListErasures>("list_restore_erasures", OPERATOR_READ).at("POST /api/admin/tenants/{id}/restore/erasures"),
        op::<restore_tenant::SendPage>("send_restore_page", OPERATOR_WRITE).at("POST /api/admin/tenants/{id}/restore/pages"),
        op::<keys::ListKeys>("list_keys", ADMIN_READ).for_laptops().reach(Team).at("GET /api/admin/keys"),
        op::<create_key::CreateKey>("create_key", ADMIN_WRITE).reach(Team).at("POST /api/admin/keys").status(StatusCode::CREATED),
        op::<service_key::CreateServiceKey>("create_service_key", ADMIN_WRITE).for_laptops().at("POST /api/admin/service-keys").status(StatusCode::CREATED),
        op::<grants::Invite>("invite", ADMIN_WRITE).for_laptops().at("POST /api/admin/invitations").status(StatusCode::CREATED),
        op::<keys::RevokeKey>("revoke_key", ADMIN_WRITE).for_laptops().reach(Team).at("DELETE /api/admin/keys/{id}"),
        op::<erase::Erase>("erase", ADMIN_WRITE).for_laptops().searching_dry_run().at("POST /api/admin/erasures"),
        op::<erase::GetErasure>("get_erasure", ADMIN_READ).for_laptops().at("GET /api/admin/erasures"),
        op::<erase::ListToReview>("list_erasure_review", ADMIN_READ).for_laptops().at("GET /api/admin/erasures/review"),
        op::<erase::MarkReviewed>("mark_reviewed", ADMIN_WRITE).for_laptops().at("POST /api/admin/erasures/review"),
        op::<erased_texts::ListErasedTexts>("list_erased_texts", ADMIN_READ).for_laptops().at("GET /api/admin/erasures/texts"),
        op::<erased_texts::LiftErasedText>("lift_erased_text", ADMIN_WRITE).for_laptops().at("DELETE /api/admin/erasures/texts/{receipt}"),
        op::<retention::GetRetention>("get_retention", ADMIN_READ).at("GET /api/admin/retention"),
        op::<retention::SetRetention>("set_retention", ADMIN_WRITE).at("PUT /api/admin/retention").at("PATCH /api/admin/retention"),
        op::<retention::PruneRetention>("prune_retention", ADMIN_WRITE).at("POST /api/admin/retention/prune"),
        op::<retention::ListRetentionRuns>("list_retention_runs", ADMIN_READ).at("GET /api/admin/retention/runs"),
        op::<audit::ListAuditEvents>("list_audit_events", ADMIN_READ).at("GET /api/admin/audit-events"),
        op::<audit::ReadAuditChain>("read_audit_chain", ADMIN_READ).at("GET /api/admin/audit-chain"),
        op::<audit::GetAuditRetention>("get_audit_retention", ADMIN_READ).at("GET /api/admin/audit-retention"),
        op::<audit::SetAuditRetention>("set_audit_retention", ADMIN_WRITE).at("PUT /api/admin/audit-retention"),
        op::<rotate_key::RotateKey>("rotate_key", ADMIN_WRITE).reach(Team).at("POST /api/admin/keys/{id}/rotate").status(StatusCode::CREATED),
        op::<get_cluster::GetCluster>("get_cluster", OPERATOR_READ).at("GET /api/admin/cluster"),
        op::<get_cluster::ListConditions>("list_conditions", OPERATOR_READ).at("GET /api/admin/cluster/conditions"),
        op::<list_busiest::ListBusiest>("list_busiest", OPERATOR_READ).at("GET /api/admin/cluster/busiest"),
        op::<shards::GetLoad>("get_load", OPERATOR_READ).at("GET /api/admin/cluster/load"),
        op::<plan_cluster::PlanCluster>("plan_cluster", OPERATOR_WRITE).at("POST /api/admin/cluster/plan"),
        op::<finalize_upgrade::FinalizeUpgrade>("finalize_upgrade", OPERATOR_WRITE).at("POST /api/admin/cluster/finalize-upgrade"),
        op::<nodes::CreateJoinToken>("create_join_token", OPERATOR_WRITE).at("POST /api/admin/join-tokens").status(StatusCode::CREATED),
        op::<nodes::SetNodeState>("set_node_state", OPERATOR_WRITE).at("POST /api/admin/nodes/{node}/state"),
        op::<shards::TransferLeader>("transfer_leader", OPERATOR_WRITE).at("POST /api/admin/shards/{shard}/leader"),
        op::<shards::CompareReplicas>("compare_replicas", OPERATOR_READ).at("GET /api/admin/shards/{shard}/digests"),
        op::<moves::ListMoves>("list_moves", OPERATOR_READ).at("GET /api/admin/moves"),
        op::<moves::StartMove>("start_move", OPERATOR_WRITE).at("POST /api/admin/moves").status(StatusCode::ACCEPTED),
        op::<moves::AbortMove>("abort_move", OPERATOR_WRITE).at("DELETE /api/admin/moves/{id}"),
        op::<policy::GetPolicy>("get_policy", OPERATOR_READ).at("GET /api/admin/policy"),
        op::<policy::ApplyPolicy>("apply_policy", OPERATOR_WRITE).with_all_projects().at("POST /api/admin/policy"),
        op::<quotas::GetQuotas>("get_quotas", ADMIN_READ).at("GET /api/admin/quotas"),
        op::<quotas::SetQuota>("set_quota", OPERATOR_WRITE).at("PUT /api/admin/quotas"),
        op::<sites::ListTeamSites>("list_team_sites", ADMIN_READ).for_laptops().at("GET /api/admin/team/sites"),
        op::<sites::SetTransit>("set_transit", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/transit"),
        op::<sites::SendNames>("send_names", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/names"),
        op::<sites::ListSites>("list_sites", OPERATOR_READ).at("GET /api/admin/sites").at("GET /api/admin/sites/{peer}"),
        op::<sites::AcceptSite>("accept_site", OPERATOR_WRITE).at("POST /api/admin/sites"),
        op::<sites::RemoveSite>("remove_site", OPERATOR_WRITE).at("DELETE /api/admin/sites/{peer}"),
        op::<sites::InviteSite>("invite_site", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/invite"),
        op::<sites::Share>("share", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/share"),
        op::<sites::Unshare>("unshare", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/unshare"),
        op::<sites::PauseSite>("pause_site", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/pause"),
        op::<sites::ResumeSite>("resume_site", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/resume"),
        op::<sites::VerifySite>("verify_site", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/verify"),
        op::<sites::EvictSite>("evict_site", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/evict"),
        op::<sites::RotateSiteKey>("rotate_site_key", OPERATOR_WRITE).at("POST /api/admin/site-key"),
        op::<sites::TrustSite>("trust_site", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/trust"),
        op::<sites::ListQuarantine>("list_quarantine", OPERATOR_READ).at("POST /api/admin/sites/{peer}/quarantine"),
        op::<sites::RetryQuarantine>("retry_quarantine", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/retry"),
        op::<sites::DropQuarantine>("drop_quarantine", OPERATOR_WRITE).at("POST /api/admin/sites/{peer}/drop"),
    ]
});

pub(crate) fn all() -> &'static [Entry] {
    &REGISTRY
}

pub(crate) fn tools() -> impl Iterator<Item = &'static Entry> + Clone {
    all().iter().filter(|entry| entry.is_tool)
}

/// By name or alias.
pub(crate) fn find(name: &str) -> Option<&'static Entry> {
    all()
        .iter()
        .find(|entry| entry.name == name || entry.aliases.contains(&name))
}

/// Adds the arguments that calling an operation by `name` implies.
pub(crate) fn apply_alias(name: &str, arguments: &mut Arguments) {
    match name {
        "commit" | "export_abhi" => {
            let is_backup = arguments
                .shift_remove("commit_format")
                .is_some_and(|format| format == "backup");
            let format = arguments.entry("format").or_insert(Value::Null);
            if format.is_null() || *format == "" {
                *format = if is_backup { "json" } else { "abhi" }.into();
            }
        }
        // Models also put all their wordings into one of the two arguments.
        "query_graph" => {
            if !arguments.contains_key("queries") && arguments.get("query").is_some_and(Value::is_array) {
                let all = arguments.shift_remove("query").unwrap_or_default();
                arguments.insert("queries".into(), all);
            }
            if let Some(first) = arguments.get("queries").and_then(|all| all.get(0)).cloned() {
                arguments.entry("query").or_insert(first);
            }
            if ["since", "until", "in", "by", "project", "node_types", "tags"]
                .iter()
                .any(|name| arguments.get(*name).is_some_and(|value| !value.is_null()))
            {
                arguments.entry("query").or_insert("".into());
            }
        }
        "debug_retrieval" => drop(arguments.insert("explain".into(), true.into())),
        _ => {}
    }
}

fn op<O: Operation>(name: &'static str, access: Access) -> Entry {
    Entry::new::<O>(name, access)
}

/// Served over MCP and at `POST /api/tools/{name}`.
fn tool<O: Operation>(name: &'static str, access: Access) -> Entry {
    Entry {
        is_tool: true,
        ..op::<O>(name, access)
    }
    .at(&format!("POST /api/tools/{name}"))
}

impl Entry {
    fn core(self) -> Self {
        Self { is_core: true, ..self }
    }

    fn for_laptops(self) -> Self {
        Self {
            is_for_laptops: true,
            ..self
        }
    }

    fn with_all_projects(self) -> Self {
        Self {
            takes_all_projects: true,
            ..self
        }
    }

    fn aliases(self, aliases: &'static [&'static str]) -> Self {
        Self { aliases, ..self }
    }

    fn reach(self, reach: Reach) -> Self {
        Self { reach, ..self }
    }

    fn project(self, project_use: ProjectUse) -> Self {
        Self { project_use, ..self }
    }

    fn end_users(self, end_users: EndUsers) -> Self {
        Self { end_users, ..self }
    }

    fn audited(self, read_event: (&'static str, &'static str)) -> Self {
        Self { read_event, ..self }
    }

    fn searching_dry_run(self) -> Self {
        Self {
            has_searching_dry_run: true,
            ..self
        }
    }

    fn context(self) -> Self {
        Self {
            is_context: true,
            ..self
        }
    }

    fn briefing(self) -> Self {
        Self {
            is_briefing: true,
            ..self
        }
    }

    fn bundle(self) -> Self {
        Self {
            is_bundle: true,
            ..self
        }
    }

    fn turns(self) -> Self {
        Self {
            has_turns: true,
            ..self
        }
    }

    fn for_model(self) -> Self {
        Self {
            is_for_model: true,
            ..self
        }
    }

    fn agent(self, tool: &'static super::agent::AgentTool) -> Self {
        Self {
            agent: Some(tool),
            ..self
        }
    }

    /// Adds a route, given as `METHOD /path`.
    fn at(mut self, route: &str) -> Self {
        let (method, path) = route.split_once(' ').expect("a route is a method and a path");
        let method = method.parse().expect("a route starts with a method");
        self.routes.push(Route {
            method,
            path: path.to_owned(),
            status: StatusCode::OK,
            name: self.name,
        });
        self
    }

    /// Sets the success status of the last route.
    fn status(mut self, status: StatusCode) -> Self {
        self.routes.last_mut().expect("a route was added").status = status;
        self
    }

    /// Makes the last route call an alias.
    fn called(mut self, alias: &'static str) -> Self {
        self.routes.last_mut().expect("a route was added").name = alias;
        self
    }
}
