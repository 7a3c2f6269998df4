//! The unary RPCs that operations send, each tied to its request type.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use tonic::{Response, Status};
use waggle_config::limits::RPC_BYTES_MAX;
use waggle_proto::masked;
use waggle_proto::rpc::{self, Method};
use waggle_proto::wire::transfer_service_client::TransferServiceClient;
use waggle_proto::wire::{self, CallContext};

use super::{Call, Cluster, NodeChannel, timed};
use crate::auth::Caller;
use crate::fault::Fault;

/// A request to the shard that owns the caller's tenant.
pub(crate) trait TenantRpc: Message + Clone {
    type Response: Message + Default;
    const METHOD: Method<Self, Self::Response>;

    fn encode_with(self, context: CallContext) -> Bytes;
}

/// A request to the meta service.
pub(crate) trait MetaRpc: Message + Sized {
    type Response: Message + Default;
    const METHOD: Method<Self, Self::Response>;
}

macro_rules! tenant_rpcs {
    ($($client:ident { $($method:ident($request:ident) -> $response:ident;)* })*) => {$($(
        impl TenantRpc for wire::$request {
            type Response = wire::$response;
            const METHOD: Method<Self, Self::Response> = wire::$client::$method;

            fn encode_with(mut self, context: CallContext) -> Bytes {
                self.context = Some(context);
                rpc::encode(&self)
            }
        }
    )*)*};
}

macro_rules! meta_rpcs {
    ($($method:ident($($request:ident)::+) -> $($response:ident)::+;)*) => {$(
        impl MetaRpc for wire::$($request)::+ {
            type Response = wire::$($response)::+;
            const METHOD: Method<Self, Self::Response> = wire::meta_service_client::$method;
        }
    )*};
}

tenant_rpcs! {
    memory_service_client {
        DELETE_MEMORY(DeleteMemoryRequest) -> DeleteMemoryReply;
        LIST_SCOPES(ListScopesRequest) -> ListScopesReply;
        NOTE_USE(NoteUseRequest) -> NoteUseReply;
        OBSERVE(ObserveRequest) -> ObserveReply;
        PRIME(PrimeRequest) -> PrimeReply;
        QUERY(QueryRequest) -> QueryReply;
        RELATED(RelatedRequest) -> RelatedReply;
        RESOLVE_CONFLICT(ResolveConflictRequest) -> ResolveConflictReply;
        STATS(StatsRequest) -> StatsReply;
        STORE_LINK(StoreLinkRequest) -> StoreLinkReply;
        STORE_MEMORY(StoreMemoryRequest) -> StoreMemoryReply;
        UPDATE_LINK(UpdateLinkRequest) -> UpdateLinkReply;
        UPDATE_MEMORY(UpdateMemoryRequest) -> UpdateMemoryReply;
    }
    audit_service_client {
        AUDIT(AuditRequest) -> AuditReply;
    }
    usage_service_client {
        END_USERS(EndUsersRequest) -> EndUsersReply;
        USAGE(UsageRequest) -> UsageReply;
    }
    erasure_service_client {
        ERASE(EraseRequest) -> EraseReply;
        ERASURE_STATUS(ErasureStatusRequest) -> ErasureStatusReply;
        ERASED_TEXTS(ErasedTextsRequest) -> ErasedTextsReply;
        RETENTION(RetentionRequest) -> RetentionReply;
        RESTORE_TENANT(RestoreTenantRequest) -> RestoreTenantReply;
        TRASH(TrashRequest) -> TrashReply;
    }
    history_service_client {
        CANONICALIZE(CanonicalizeRequest) -> CanonicalizeReply;
        CLEAR(ClearRequest) -> ClearReply;
        DIFF(DiffRequest) -> DiffReply;
        HISTORY(HistoryRequest) -> HistoryReply;
        LIST_CONFLICTS(ListConflictsRequest) -> ListConflictsReply;
        SPLIT_ALIAS(SplitAliasRequest) -> SplitAliasReply;
        TIMELINE(TimelineRequest) -> TimelineReply;
    }
    document_service_client {
        IMPORT_PAGES(ImportPagesRequest) -> ImportPagesReply;
        LIST_SOURCES(ListSourcesRequest) -> ListSourcesReply;
        REMOVE_PAGES(RemovePagesRequest) -> RemovePagesReply;
    }
    handle_service_client {
        RESOLVE_HANDLES(ResolveHandlesRequest) -> ResolveHandlesReply;
    }
    hook_service_client {
        PREPARE_WRITE(PrepareWriteRequest) -> PrepareWriteReply;
    }
    insight_service_client {
        DECOMPOSE(DecomposeRequest) -> DecomposeReply;
        DUPLICATES(DuplicatesRequest) -> DuplicatesReply;
        REPLAY(ReplayRequest) -> ReplayReply;
        TOPICS(TopicsRequest) -> TopicsReply;
    }
    approval_service_client {
        APPROVALS(ApprovalsRequest) -> ApprovalsReply;
        DECIDE_APPROVAL(DecideApprovalRequest) -> ApprovalsReply;
    }
    quota_service_client {
        QUOTAS(QuotasRequest) -> QuotasReply;
        SHARE_RATES(ShareRatesRequest) -> ShareRatesReply;
    }
    transcript_service_client {
        CURATION(CurationRequest) -> CurationReply;
        HANDOFF(HandoffRequest) -> HandoffReply;
        MANAGE_TRANSCRIPTS(TranscriptsRequest) -> TranscriptsReply;
    }
    transfer_service_client {
        DELETE_LINK(DeleteLinkRequest) -> DeleteLinkReply;
        GET(GetRequest) -> GetReply;
        LIST(ListRequest) -> ListReply;
    }
}

meta_rpcs! {
    ABORT_MOVE(AbortMoveRequest) -> MoveInfo;
    ADMINISTER_POLICY(PolicyRequest) -> PolicyReply;
    ADMINISTER_SITES(site::Request) -> site::Response;
    AUDIT(AuditRequest) -> AuditReply;
    CREATE_JOIN_TOKEN(CreateJoinTokenRequest) -> CreateJoinTokenReply;
    CREATE_KEY(CreateKeyRequest) -> KeyInfo;
    CREATE_TENANT(CreateTenantRequest) -> TenantInfo;
    FINALIZE_UPGRADE(FinalizeUpgradeRequest) -> FinalizeUpgradeReply;
    FIND_KEY(FindKeyRequest) -> FindKeyReply;
    FIND_TENANT(FindTenantRequest) -> FindTenantReply;
    GET_PLACEMENT(GetPlacementRequest) -> Placement;
    LIST_KEYS(ListKeysRequest) -> ListKeysReply;
    LIST_MOVES(ListMovesRequest) -> ListMovesReply;
    LIST_TENANTS(ListTenantsRequest) -> ListTenantsReply;
    PEOPLE(PeopleRequest) -> PeopleReply;
    PLAN_CLUSTER(PlanClusterRequest) -> PlanClusterReply;
    REVOKE_KEY(RevokeKeyRequest) -> KeyInfo;
    ROTATE_KEY(RotateKeyRequest) -> RotateKeyReply;
    SET_NODE_STATE(SetNodeStateRequest) -> Placement;
    SIGN_INS(SignInsRequest) -> SignInsReply;
    START_MOVE(StartMoveRequest) -> MoveInfo;
}

/// Decodes a node's response.
pub(super) fn decode<M: Message + Default>(response: &[u8]) -> Result<M, Fault> {
    rpc::decode(response).map_err(malformed)
}

fn malformed(status: Status) -> Fault {
    tracing::error!(error = status.message(), "a node's response is malformed");
    Fault::internal()
}

impl Cluster {
    /// Sends `request` to the tenant's shard, with retries.
    pub(crate) async fn call<R: TenantRpc>(
        &self,
        caller: &Caller,
        call: &Call,
        request: R,
    ) -> Result<R::Response, Fault> {
        let encode = |context, _| request.clone().encode_with(context);
        decode(&self.call_encoded(caller, call, R::METHOD.path, &encode).await?)
    }

    /// As [`Self::call`], for a request that depends on the attempt's shard or remaining time.
    pub(crate) async fn call_with<R: TenantRpc>(
        &self,
        caller: &Caller,
        call: &Call,
        request: impl Fn(&CallContext, Duration) -> R + Sync,
    ) -> Result<R::Response, Fault> {
        let encode = |context, left| request(&context, left).encode_with(context);
        decode(&self.call_encoded(caller, call, R::METHOD.path, &encode).await?)
    }

    /// `encode` gives the request of each attempt.
    async fn call_encoded(
        &self,
        caller: &Caller,
        call: &Call,
        path: &'static str,
        encode: &(dyn Fn(CallContext, Duration) -> Bytes + Sync),
    ) -> Result<Bytes, Fault> {
        let send = |channel, context, left| async move {
            let request = timed(rpc::single(encode(context, left)), left);
            let mut client = rpc::Client::new(channel)
                .max_decoding_message_size(RPC_BYTES_MAX)
                .max_encoding_message_size(RPC_BYTES_MAX);
            let response = client.call(path, request).await?;
            let is_masked = masked::is_in(response.metadata());
            call.is_masked.fetch_or(is_masked, Ordering::Relaxed);
            Ok(response)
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
