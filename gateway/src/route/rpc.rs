//! The unary RPCs that operations send, each tied to its request type.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::TryFutureExt as _;
use futures::future::BoxFuture;
use tonic::{Response, Status};
use waggle_config::limits::RPC_BYTES_MAX;
use waggle_proto::masked;
use waggle_proto::wire::approval_service_client::ApprovalServiceClient;
use waggle_proto::wire::audit_service_client::AuditServiceClient;
use waggle_proto::wire::document_service_client::DocumentServiceClient;
use waggle_proto::wire::erasure_service_client::ErasureServiceClient;
use waggle_proto::wire::handle_service_client::HandleServiceClient;
use waggle_proto::wire::history_service_client::HistoryServiceClient;
use waggle_proto::wire::hook_service_client::HookServiceClient;
use waggle_proto::wire::insight_service_client::InsightServiceClient;
use waggle_proto::wire::memory_service_client::MemoryServiceClient;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_proto::wire::quota_service_client::QuotaServiceClient;
use waggle_proto::wire::transcript_service_client::TranscriptServiceClient;
use waggle_proto::wire::transfer_service_client::TransferServiceClient;
use waggle_proto::wire::usage_service_client::UsageServiceClient;
use waggle_proto::wire::{self, CallContext};

use super::{Call, Cluster, NodeChannel, timed};
use crate::auth::Caller;
use crate::fault::Fault;

type Attempt<R> = BoxFuture<'static, Result<Response<R>, Status>>;

/// A request to the shard that owns the caller's tenant.
pub(crate) trait TenantRpc: Clone + Send + Sync {
    type Response: Send;

    fn send(self, channel: NodeChannel, context: CallContext, timeout: Duration) -> Attempt<Self::Response>;
}

/// A request to the meta service.
pub(crate) trait MetaRpc: Clone + Send + Sync {
    type Response: Send;

    fn send(self, client: MetaServiceClient<NodeChannel>, timeout: Duration) -> Attempt<Self::Response>;
}

macro_rules! tenant_rpcs {
    ($($client:ident { $($method:ident($request:ident) -> $response:ident;)* })*) => {$($(
        impl TenantRpc for wire::$request {
            type Response = wire::$response;

            fn send(mut self, channel: NodeChannel, context: CallContext, timeout: Duration) -> Attempt<Self::Response> {
                self.context = Some(context);
                let mut client = $client::new(channel)
                    .max_decoding_message_size(RPC_BYTES_MAX)
                    .max_encoding_message_size(RPC_BYTES_MAX);
                Box::pin(async move { client.$method(timed(self, timeout)).await })
            }
        }
    )*)*};
}

macro_rules! meta_rpcs {
    ($($method:ident($($request:ident)::+) -> $($response:ident)::+;)*) => {$(
        impl MetaRpc for wire::$($request)::+ {
            type Response = wire::$($response)::+;

            fn send(self, mut client: MetaServiceClient<NodeChannel>, timeout: Duration) -> Attempt<Self::Response> {
                Box::pin(async move { client.$method(timed(self, timeout)).await })
            }
        }
    )*};
}

tenant_rpcs! {
    MemoryServiceClient {
        delete_memory(DeleteMemoryRequest) -> DeleteMemoryReply;
        list_scopes(ListScopesRequest) -> ListScopesReply;
        note_use(NoteUseRequest) -> NoteUseReply;
        observe(ObserveRequest) -> ObserveReply;
        prime(PrimeRequest) -> PrimeReply;
        query(QueryRequest) -> QueryReply;
        related(RelatedRequest) -> RelatedReply;
        resolve_conflict(ResolveConflictRequest) -> ResolveConflictReply;
        stats(StatsRequest) -> StatsReply;
        store_link(StoreLinkRequest) -> StoreLinkReply;
        store_memory(StoreMemoryRequest) -> StoreMemoryReply;
        update_link(UpdateLinkRequest) -> UpdateLinkReply;
        update_memory(UpdateMemoryRequest) -> UpdateMemoryReply;
    }
    AuditServiceClient {
        audit(AuditRequest) -> AuditReply;
    }
    UsageServiceClient {
        end_users(EndUsersRequest) -> EndUsersReply;
        usage(UsageRequest) -> UsageReply;
    }
    ErasureServiceClient {
        erase(EraseRequest) -> EraseReply;
        erasure_status(ErasureStatusRequest) -> ErasureStatusReply;
        erased_texts(ErasedTextsRequest) -> ErasedTextsReply;
        retention(RetentionRequest) -> RetentionReply;
        restore_tenant(RestoreTenantRequest) -> RestoreTenantReply;
        trash(TrashRequest) -> TrashReply;
    }
    HistoryServiceClient {
        canonicalize(CanonicalizeRequest) -> CanonicalizeReply;
        clear(ClearRequest) -> ClearReply;
        diff(DiffRequest) -> DiffReply;
        history(HistoryRequest) -> HistoryReply;
        list_conflicts(ListConflictsRequest) -> ListConflictsReply;
        split_alias(SplitAliasRequest) -> SplitAliasReply;
        timeline(TimelineRequest) -> TimelineReply;
    }
    DocumentServiceClient {
        import_pages(ImportPagesRequest) -> ImportPagesReply;
        list_sources(ListSourcesRequest) -> ListSourcesReply;
        remove_pages(RemovePagesRequest) -> RemovePagesReply;
    }
    HandleServiceClient {
        resolve_handles(ResolveHandlesRequest) -> ResolveHandlesReply;
    }
    HookServiceClient {
        prepare_write(PrepareWriteRequest) -> PrepareWriteReply;
    }
    InsightServiceClient {
        decompose(DecomposeRequest) -> DecomposeReply;
        duplicates(DuplicatesRequest) -> DuplicatesReply;
        replay(ReplayRequest) -> ReplayReply;
        topics(TopicsRequest) -> TopicsReply;
    }
    ApprovalServiceClient {
        approvals(ApprovalsRequest) -> ApprovalsReply;
        decide_approval(DecideApprovalRequest) -> ApprovalsReply;
    }
    QuotaServiceClient {
        quotas(QuotasRequest) -> QuotasReply;
        share_rates(ShareRatesRequest) -> ShareRatesReply;
    }
    TranscriptServiceClient {
        curation(CurationRequest) -> CurationReply;
        handoff(HandoffRequest) -> HandoffReply;
        manage_transcripts(TranscriptsRequest) -> TranscriptsReply;
    }
    TransferServiceClient {
        delete_link(DeleteLinkRequest) -> DeleteLinkReply;
        get(GetRequest) -> GetReply;
        list(ListRequest) -> ListReply;
    }
}

meta_rpcs! {
    abort_move(AbortMoveRequest) -> MoveInfo;
    administer_policy(PolicyRequest) -> PolicyReply;
    administer_sites(site::Request) -> site::Response;
    create_join_token(CreateJoinTokenRequest) -> CreateJoinTokenReply;
    create_key(CreateKeyRequest) -> KeyInfo;
    create_tenant(CreateTenantRequest) -> TenantInfo;
    finalize_upgrade(FinalizeUpgradeRequest) -> FinalizeUpgradeReply;
    find_key(FindKeyRequest) -> FindKeyReply;
    find_tenant(FindTenantRequest) -> FindTenantReply;
    get_placement(GetPlacementRequest) -> Placement;
    list_keys(ListKeysRequest) -> ListKeysReply;
    list_moves(ListMovesRequest) -> ListMovesReply;
    list_tenants(ListTenantsRequest) -> ListTenantsReply;
    people(PeopleRequest) -> PeopleReply;
    plan_cluster(PlanClusterRequest) -> PlanClusterReply;
    revoke_key(RevokeKeyRequest) -> KeyInfo;
    rotate_key(RotateKeyRequest) -> RotateKeyReply;
    set_node_state(SetNodeStateRequest) -> Placement;
    sign_ins(SignInsRequest) -> SignInsReply;
    start_move(StartMoveRequest) -> MoveInfo;
    transfer_leader(TransferLeaderRequest) -> TransferLeaderReply;
}

impl Cluster {
    /// Sends `request` to the tenant's shard, with retries.
    pub(crate) async fn call<R: TenantRpc>(
        &self,
        caller: &Caller,
        call: &Call,
        request: R,
    ) -> Result<R::Response, Fault> {
        self.call_with(caller, call, |_, _| request.clone()).await
    }

    /// As [`Self::call`], for a request that depends on the attempt's shard or remaining time.
    pub(crate) async fn call_with<R: TenantRpc>(
        &self,
        caller: &Caller,
        call: &Call,
        request: impl Fn(&CallContext, Duration) -> R + Sync,
    ) -> Result<R::Response, Fault> {
        let send = |channel, context: CallContext, left| {
            let sent = request(&context, left).send(channel, context, left);
            sent.inspect_ok(|response| {
                call.is_masked
                    .fetch_or(masked::is_in(response.metadata()), Ordering::Relaxed);
            })
        };
        self.call_shard(caller, call, send).await
    }

    /// Opens a stream of the transfer service. A stream that has started is not retried.
    pub(crate) async fn transfer<R: Send, F: Future<Output = Result<Response<R>, Status>> + Send>(
        &self,
        caller: &Caller,
        call: &Call,
        send: impl Fn(TransferServiceClient<NodeChannel>, CallContext, Duration) -> F + Sync,
    ) -> Result<R, Fault> {
        self.call_shard(caller, call, |channel, context, left| {
            let client = TransferServiceClient::new(channel)
                .max_decoding_message_size(RPC_BYTES_MAX)
                .max_encoding_message_size(RPC_BYTES_MAX);
            send(client, context, left)
        })
        .await
    }
}
