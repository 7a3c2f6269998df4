//! The gRPC services: one file a call. They read the message, do the work, write the answer.

mod approvals;
mod archive;
mod audit;
mod backup;
mod backup_status;
mod backup_stream;
mod canonicalize;
mod clear;
mod cluster;
mod conflicts;
mod curation;
mod decompose;
mod delete;
mod diff;
mod directory;
pub(crate) mod documents;
mod duplicates;
pub(crate) mod erasure;
mod extracted;
mod feed;
mod filters;
mod folds;
mod follower_read;
pub(crate) mod forget;
mod handles;
mod handoff;
mod health;
mod hidden_matches;
mod history;
mod hits;
mod lines;
mod lists;
mod meta;
mod moves;
mod note_use;
mod observe;
mod placement;
mod prepare_write;
mod prime;
mod project_activity;
mod project_lock;
mod prompt_links;
mod query;
mod quotas;
mod related;
mod repetitions;
mod replay;
mod resolve;
mod scoped;
mod scopes;
mod split_alias;
pub(crate) mod statements;
mod stats;
mod store_link;
pub(crate) mod store_memory;
mod tags;
mod tenant_count;
mod timeline;
mod topics;
mod transcripts;
mod transfer;
mod update;
mod update_link;
mod usage;
mod views;

use std::sync::Arc;

use tonic::{Request, Response, Status};
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::rests_on;
use waggle_proto::wire::document_service_server::DocumentService;
use waggle_proto::wire::handle_service_server::HandleService;
use waggle_proto::wire::history_service_server::HistoryService;
use waggle_proto::wire::hook_service_server::HookService;
use waggle_proto::wire::insight_service_server::InsightService;
use waggle_proto::wire::memory_service_server::MemoryService;
use waggle_proto::wire::transcript_service_server::TranscriptService;
use waggle_proto::wire::{
    CanonicalizeReply, CanonicalizeRequest, ClearReply, ClearRequest, DecomposeReply, DecomposeRequest,
    DeleteMemoryReply, DeleteMemoryRequest, DiffReply, DiffRequest, DuplicatesReply, DuplicatesRequest, HandoffReply,
    HandoffRequest, HistoryReply, HistoryRequest, ListConflictsReply, ListConflictsRequest, ListScopesReply,
    ListScopesRequest, NoteUseReply, NoteUseRequest, ObserveReply, ObserveRequest, PrimeReply, PrimeRequest,
    QueryReply, QueryRequest, RelatedReply, RelatedRequest, ReplayReply, ReplayRequest, ResolveConflictReply,
    ResolveConflictRequest, SplitAliasReply, SplitAliasRequest, StatsReply, StatsRequest, StoreLinkReply,
    StoreLinkRequest, StoreMemoryReply, StoreMemoryRequest, TimelineReply, TimelineRequest, TopicsReply, TopicsRequest,
    TranscriptsReply, TranscriptsRequest, UpdateLinkReply, UpdateLinkRequest, UpdateMemoryReply, UpdateMemoryRequest,
};

use crate::engine::Engine;
pub(crate) use approvals::ApprovalCalls;
pub(crate) use archive::ArchiveCalls;
pub(crate) use audit::AuditCalls;
pub(crate) use backup::BackupCalls;
pub(crate) use cluster::ClusterCalls;
pub(crate) use erasure::ErasureCalls;
pub(crate) use health::HealthCalls;
pub(crate) use meta::MetaCalls;
pub(crate) use quotas::QuotaCalls;
pub(crate) use tenant_count::TenantCount;
pub(crate) use topics::TopicCache;
pub(crate) use transfer::TransferCalls;
pub(crate) use usage::UsageCalls;

/// MemoryService.
#[derive(Clone)]
pub(crate) struct MemoryCalls {
    pub(crate) engine: Arc<Engine>,
}

/// HistoryService.
#[derive(Clone)]
pub(crate) struct HistoryCalls {
    pub(crate) engine: Arc<Engine>,
}

/// InsightService.
#[derive(Clone)]
pub(crate) struct InsightCalls {
    pub(crate) topics: Arc<TopicCache>,
    pub(crate) engine: Arc<Engine>,
}

macro_rules! calls {
    ($service:ident for $calls:ident: $($name:ident($request:ty) -> $reply:ty = $($module:ident)::+ $(with $state:ident)?;)*) => {
        impl $service for $calls {
            $(
                async fn $name(&self, request: Request<$request>) -> Result<Response<$reply>, Status> {
                    let call = Box::pin(async move {
                        let started = self.engine.clock.monotonic();
                        let shard = request.get_ref().context.as_ref().map(|context| ShardId(context.shard));
                        let (request, masked) = crate::guards::redaction::apply(&self.engine, request.into_inner()).await?;
                        let result = crate::error::caught(stringify!($name), $($module)::+::handle(&self.engine, $(&self.$state,)? request)).await;
                        let spent = self.engine.clock.monotonic().saturating_sub(started);
                        metrics::histogram!("waggle_node_call_duration_seconds", "call" => stringify!($name))
                            .record(spent.as_secs_f64());
                        let mut response = Response::new(result?);
                        crate::guards::redaction::report(response.get_mut(), masked);
                        waggle_proto::masked::put(response.metadata_mut(), masked);
                        if let Some(handle) = shard.and_then(|shard| self.engine.shards.get(shard)) {
                            rests_on::put(response.metadata_mut(), handle.answered_index());
                        }
                        Ok(response)
                    });
                    crate::timings::measured(call).await
                }
            )*
        }
    };
}

calls! {
    MemoryService for MemoryCalls:
    observe(ObserveRequest) -> ObserveReply = observe;
    store_memory(StoreMemoryRequest) -> StoreMemoryReply = store_memory;
    store_link(StoreLinkRequest) -> StoreLinkReply = store_link;
    update_link(UpdateLinkRequest) -> UpdateLinkReply = update_link;
    update_memory(UpdateMemoryRequest) -> UpdateMemoryReply = update;
    delete_memory(DeleteMemoryRequest) -> DeleteMemoryReply = delete;
    resolve_conflict(ResolveConflictRequest) -> ResolveConflictReply = resolve;
    query(QueryRequest) -> QueryReply = query;
    prime(PrimeRequest) -> PrimeReply = prime;
    related(RelatedRequest) -> RelatedReply = related;
    list_scopes(ListScopesRequest) -> ListScopesReply = scopes;
    stats(StatsRequest) -> StatsReply = stats;
    note_use(NoteUseRequest) -> NoteUseReply = note_use;
}

calls! {
    InsightService for InsightCalls:
    decompose(DecomposeRequest) -> DecomposeReply = decompose;
    topics(TopicsRequest) -> TopicsReply = topics with topics;
    duplicates(DuplicatesRequest) -> DuplicatesReply = duplicates;
    replay(ReplayRequest) -> ReplayReply = replay;
}

calls! {
    HookService for MemoryCalls:
    prepare_write(waggle_proto::wire::PrepareWriteRequest) -> waggle_proto::wire::PrepareWriteReply = prepare_write;
}

calls! {
    HandleService for MemoryCalls:
    resolve_handles(waggle_proto::wire::ResolveHandlesRequest) -> waggle_proto::wire::ResolveHandlesReply = handles;
}

calls! {
    DocumentService for MemoryCalls:
    import_pages(waggle_proto::wire::ImportPagesRequest) -> waggle_proto::wire::ImportPagesReply = documents::import;
    list_sources(waggle_proto::wire::ListSourcesRequest) -> waggle_proto::wire::ListSourcesReply = documents::list;
    remove_pages(waggle_proto::wire::RemovePagesRequest) -> waggle_proto::wire::RemovePagesReply = documents::remove;
}

/// TranscriptService.
#[derive(Clone)]
pub(crate) struct TranscriptCalls {
    pub(crate) engine: Arc<Engine>,
}

calls! {
    TranscriptService for TranscriptCalls:
    handoff(HandoffRequest) -> HandoffReply = handoff;
    manage_transcripts(TranscriptsRequest) -> TranscriptsReply = transcripts;
    curation(waggle_proto::wire::CurationRequest) -> waggle_proto::wire::CurationReply = curation;
}

calls! {
    HistoryService for HistoryCalls:
    history(HistoryRequest) -> HistoryReply = history;
    timeline(TimelineRequest) -> TimelineReply = timeline;
    list_conflicts(ListConflictsRequest) -> ListConflictsReply = conflicts;
    diff(DiffRequest) -> DiffReply = diff;
    canonicalize(CanonicalizeRequest) -> CanonicalizeReply = canonicalize;
    split_alias(SplitAliasRequest) -> SplitAliasReply = split_alias;
    clear(ClearRequest) -> ClearReply = clear;
}
