//! The meta shard's service: placement, tenants, keys, status.

mod people;
mod sign_ins;

use std::sync::Arc;
use std::time::Duration;

use tonic::{Request, Response, Status};
use waggle_domain::base::id::{Principal, TenantId};
use waggle_domain::cluster::meta::{KeyId, ShardId, Tenant};
use waggle_domain::state::command::{ClusterCommand, Command};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::{ReadTables, typed};
use waggle_proto::wire::meta_service_server::MetaService;
use waggle_proto::wire::{
    self, AbortMoveRequest, CreateJoinTokenReply, CreateJoinTokenRequest, CreateKeyRequest, CreateTenantRequest,
    FinalizeUpgradeReply, FinalizeUpgradeRequest, FindKeyReply, FindKeyRequest, FindTenantReply, FindTenantRequest,
    GetPlacementRequest, KeyInfo, ListKeysReply, ListKeysRequest, ListMovesReply, ListMovesRequest, ListTenantsReply,
    ListTenantsRequest, MoveInfo, NodeStatusReply, NodeStatusRequest, Placement, PlanClusterReply, PlanClusterRequest,
    ReadIndexesReply, ReadIndexesRequest, RevokeKeyRequest, SetNodeStateRequest, StartMoveRequest, TenantInfo,
    TransferLeaderReply, TransferLeaderRequest, WatchPlacementRequest,
};
use waggle_shard::Proposal;

use crate::engine::Engine;
use crate::error::CallError;
use crate::federation::Site;
use crate::rpc::{lists, tenant_count};

/// Entries that a replica may lack and still tell whether a key is valid: they were committed a moment ago.
const KEYS_LAG_MAX: u64 = 16;
const KEYS_RETRY_AFTER: Duration = Duration::from_millis(500);

/// MetaService.
#[derive(Clone)]
pub(crate) struct MetaCalls {
    pub(crate) site: Arc<Site>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) tenants: Arc<tenant_count::TenantCount>,
    pub(crate) jobs: Arc<crate::jobs::Board>,
}

impl MetaCalls {
    async fn linearize(&self) -> Result<(), CallError> {
        let time_max: Duration = self.engine.options.call_time_max;
        self.engine.shard(ShardId::META)?.linearizable_read(time_max).await?;
        Ok(())
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn ReadTables) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        self.engine
            .blocking(move |engine| {
                engine
                    .database
                    .read(ShardId::META, read)
                    .map_err(|fault| CallError::unreadable("read the meta shard", &fault))
            })
            .await
    }

    /// A few rows of the meta shard; `read` may run twice.
    async fn read_few<T: Send + 'static>(
        &self,
        read: impl Fn(&dyn ReadTables) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        self.engine.few_rows(ShardId::META, move |_, tables| read(tables)).await
    }

    async fn propose(&self, principal: String, command: Command) -> Result<Outcome, CallError> {
        let proposal = Proposal {
            principal: Principal(principal),
            request: None,
            command,
        };
        let proposed = self
            .engine
            .propose(ShardId::META, proposal, self.engine.options.call_time_max)
            .await?;
        match proposed.outcome {
            Outcome::Rejected(rejection) => Err(rejection.into()),
            outcome => Ok(outcome),
        }
    }

    /// Creations at the same moment may go past the limit by their number.
    async fn check_room_for_a_tenant(&self, term: u64) -> Result<(), CallError> {
        let count = match self.tenants.in_term(term) {
            Some(count) => count,
            None => {
                // Else a new leader might not see the last ones.
                self.linearize().await?;
                let first = smallest_tenant()?;
                let count = self.read(move |tables| tenant_count::count(tables, first)).await?;
                self.tenants.counted(term, count);
                count
            }
        };
        let most = self.engine.options.tenants_max;
        if count < most {
            return Ok(());
        }
        let why = format!("the cluster has {count} tenants; at most {most}; start another cluster for more");
        Err(CallError::rejected("limit_exceeded", why))
    }

    async fn key(&self, id: KeyId) -> Result<FindKeyReply, CallError> {
        self.read_few(move |tables| {
            let found = typed::api_key(tables, &id);
            FindKeyReply {
                key: found.as_ref().map(|key| people::key_info(tables, key)),
                secret_hash: found.map(|key| key.secret_hash).unwrap_or_default(),
            }
        })
        .await
    }
}

fn tenant_info(tenant: &Tenant, existed: bool) -> TenantInfo {
    TenantInfo {
        tenant_id: tenant.id.to_string(),
        name: tenant.name.clone(),
        status: "active".to_owned(),
        created_at: tenant.created_at.0,
        existed,
    }
}

fn tenant_of(text: &str) -> Result<TenantId, CallError> {
    text.parse()
        .map_err(|bad| CallError::invalid("tenant_id", format!("{bad}")))
}

fn smallest_tenant() -> Result<TenantId, CallError> {
    tenant_of("0")
}

impl MetaService for MetaCalls {
    async fn audit(&self, request: Request<wire::AuditRequest>) -> Result<Response<wire::AuditReply>, Status> {
        let reply = super::audit::control(&self.engine, request.into_inner()).await?;
        Ok(Response::new(reply))
    }

    async fn get_placement(&self, _: Request<GetPlacementRequest>) -> Result<Response<Placement>, Status> {
        Ok(Response::new(wire::placement(&self.engine.placement.load())))
    }

    type WatchPlacementStream = super::placement::Placements;

    async fn watch_placement(
        &self,
        request: Request<WatchPlacementRequest>,
    ) -> Result<Response<Self::WatchPlacementStream>, Status> {
        let known = request.into_inner().known_version;
        Ok(Response::new(super::placement::watch(&self.engine, known)))
    }

    async fn create_join_token(
        &self,
        request: Request<CreateJoinTokenRequest>,
    ) -> Result<Response<CreateJoinTokenReply>, Status> {
        let reply = super::placement::create_join_token(&self.engine, request.into_inner()).await?;
        Ok(Response::new(reply))
    }

    async fn set_node_state(&self, request: Request<SetNodeStateRequest>) -> Result<Response<Placement>, Status> {
        let reply = super::placement::set_node_state(&self.engine, request.into_inner()).await?;
        Ok(Response::new(reply))
    }

    async fn plan_cluster(&self, request: Request<PlanClusterRequest>) -> Result<Response<PlanClusterReply>, Status> {
        let reply = super::placement::plan(&self.engine, request.into_inner()).await?;
        Ok(Response::new(reply))
    }

    async fn administer_sites(
        &self,
        request: Request<wire::site::Request>,
    ) -> Result<Response<wire::site::Response>, Status> {
        let result = Some(Box::pin(self.site.administer(request.into_inner())).await?);
        Ok(Response::new(wire::site::Response { result }))
    }

    async fn administer_policy(
        &self,
        request: Request<wire::PolicyRequest>,
    ) -> Result<Response<wire::PolicyReply>, Status> {
        let reply = Box::pin(self.site.administer_policy(request.into_inner())).await?;
        Ok(Response::new(reply))
    }

    async fn finalize_upgrade(
        &self,
        request: Request<FinalizeUpgradeRequest>,
    ) -> Result<Response<FinalizeUpgradeReply>, Status> {
        let reply = super::placement::finalize_upgrade(&self.engine, request.into_inner()).await?;
        Ok(Response::new(reply))
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferLeaderRequest>,
    ) -> Result<Response<TransferLeaderReply>, Status> {
        let reply = super::placement::transfer_leader(&self.engine, request.into_inner()).await?;
        Ok(Response::new(reply))
    }

    async fn read_indexes(&self, request: Request<ReadIndexesRequest>) -> Result<Response<ReadIndexesReply>, Status> {
        let ReadIndexesRequest {
            shard,
            tenants,
            applied_index_min,
        } = request.into_inner();
        let tenants = tenants.iter().filter_map(|tenant| tenant.parse().ok()).collect();
        crate::cluster::prepare_transfer(&self.engine, ShardId(shard), tenants, applied_index_min).await?;
        Ok(Response::new(ReadIndexesReply {}))
    }

    async fn start_move(&self, request: Request<StartMoveRequest>) -> Result<Response<MoveInfo>, Status> {
        Ok(Response::new(
            super::moves::start(&self.engine, request.into_inner()).await?,
        ))
    }

    async fn abort_move(&self, request: Request<AbortMoveRequest>) -> Result<Response<MoveInfo>, Status> {
        Ok(Response::new(
            super::moves::abort(&self.engine, request.into_inner()).await?,
        ))
    }

    async fn list_moves(&self, _: Request<ListMovesRequest>) -> Result<Response<ListMovesReply>, Status> {
        Ok(Response::new(super::moves::list(&self.engine).await?))
    }

    async fn find_key(&self, request: Request<FindKeyRequest>) -> Result<Response<FindKeyReply>, Status> {
        let request = request.into_inner();
        if request.any_replica {
            // Without a replica there are no rows, which would read as "no such key"; and one that is catching up may not have
            // heard yet that a key was revoked.
            let status = self.engine.shard(ShardId::META)?.status();
            if status.is_led && status.lacks.is_none_or(|lacks| lacks > KEYS_LAG_MAX) {
                return Err(CallError::unavailable("this replica is catching up", KEYS_RETRY_AFTER).into());
            }
        } else {
            self.linearize().await?;
        }
        Ok(Response::new(self.key(KeyId(request.key_id)).await?))
    }

    async fn sign_ins(&self, request: Request<wire::SignInsRequest>) -> Result<Response<wire::SignInsReply>, Status> {
        Ok(Response::new(sign_ins::handle(self, request.into_inner()).await?))
    }

    async fn people(&self, request: Request<wire::PeopleRequest>) -> Result<Response<wire::PeopleReply>, Status> {
        Ok(Response::new(people::handle(self, request.into_inner()).await?))
    }

    async fn create_tenant(&self, request: Request<CreateTenantRequest>) -> Result<Response<TenantInfo>, Status> {
        let request = request.into_inner();
        let id = tenant_of(&request.tenant_id)?;
        if request.name.is_empty() || request.name.len() > 256 {
            return Err(CallError::invalid("name", "1 to 256 bytes").into());
        }
        let wanted = id.clone();
        let existed = self
            .read_few(move |tables| typed::tenant_info(tables, &wanted).is_some())
            .await?;
        let tenant = Tenant {
            id: id.clone(),
            name: request.name,
            created_at: self.engine.clock.wall(),
        };
        let term = self.engine.shard(ShardId::META)?.status().term;
        if !existed {
            self.check_room_for_a_tenant(term).await?;
        }
        self.propose(request.principal, ClusterCommand::CreateTenant(tenant).into())
            .await?;
        if !existed {
            self.tenants.add(term);
        }
        let stored = self.read_few(move |tables| typed::tenant_info(tables, &id)).await?;
        let stored = stored.ok_or_else(|| CallError::halted("read a tenant", &"it is not there after its creation"))?;
        Ok(Response::new(tenant_info(&stored, existed)))
    }

    async fn find_tenant(&self, request: Request<FindTenantRequest>) -> Result<Response<FindTenantReply>, Status> {
        let id = tenant_of(&request.into_inner().tenant_id)?;
        self.linearize().await?;
        let found = self.read_few(move |tables| typed::tenant_info(tables, &id)).await?;
        Ok(Response::new(FindTenantReply {
            tenant: found.map(|tenant| tenant_info(&tenant, true)),
        }))
    }

    async fn list_tenants(&self, request: Request<ListTenantsRequest>) -> Result<Response<ListTenantsReply>, Status> {
        let after = request.into_inner().after;
        let after = (!after.is_empty()).then(|| tenant_of(&after)).transpose()?;
        self.linearize().await?;
        let first = smallest_tenant()?;
        let (tenants, truncated) = self.read(move |tables| lists::tenants(tables, after, first)).await?;
        let tenants = tenants.iter().map(|tenant| tenant_info(tenant, true)).collect();
        Ok(Response::new(ListTenantsReply { tenants, truncated }))
    }

    async fn create_key(&self, request: Request<CreateKeyRequest>) -> Result<Response<KeyInfo>, Status> {
        let certificate = request
            .extensions()
            .get::<waggle_config::certificates::Subject>()
            .copied();
        let mut request = request.into_inner();
        // No key stands behind `cluster operator-key`, so the audit log names the certificate that asked.
        if let Some(certificate) = certificate.filter(|_| request.principal == crate::engine::SYSTEM) {
            request.principal = format!("certificate:{}-{}", certificate.role.word(), certificate.id);
        }
        let info = request.key.ok_or_else(|| CallError::invalid("key", "is missing"))?;
        if request.secret_hash.len() != 32 {
            return Err(CallError::invalid("secret_hash", "has 32 bytes").into());
        }
        let key = wire::key_of(info, request.secret_hash).map_err(CallError::from)?;
        let id = key.id.clone();
        let command = people::create_key(&self.engine, key, &request.person, request.new_person_kind)?;
        self.propose(request.principal, command).await?;
        let missing = CallError::not_found("key", &id.0);
        let stored = self.read_few(move |tables| Some(people::listed_key(tables, &typed::api_key(tables, &id)?)));
        Ok(Response::new(stored.await?.ok_or(missing)?))
    }

    async fn list_keys(&self, request: Request<ListKeysRequest>) -> Result<Response<ListKeysReply>, Status> {
        let request = request.into_inner();
        let valid_at = request.valid_only.then(|| self.engine.clock.wall());
        // Empty: the keys of every tenant, in the order of tenants.
        let (mut first, last) = if request.tenant_id.is_empty() {
            (smallest_tenant()?, tenant_of(&"z".repeat(TenantId::BYTES_MAX))?)
        } else {
            (tenant_of(&request.tenant_id)?, tenant_of(&request.tenant_id)?)
        };
        if !request.after_tenant.is_empty() {
            first = tenant_of(&request.after_tenant)?.max(first);
        }
        let (after, person) = (KeyId(request.after_key), request.person.parse().ok());
        self.linearize().await?;
        let (keys, truncated) = self
            .read(move |tables| {
                let (keys, truncated) = match person {
                    Some(person) => (people::keys_of(tables, &first, &person), false),
                    None => lists::keys(tables, (first, after), last, valid_at),
                };
                // Valid keys are only counted.
                let info = |key| {
                    if valid_at.is_some() {
                        wire::key_info(key)
                    } else {
                        people::listed_key(tables, key)
                    }
                };
                (keys.iter().map(info).collect(), truncated)
            })
            .await?;
        Ok(Response::new(ListKeysReply { keys, truncated }))
    }

    async fn revoke_key(&self, request: Request<RevokeKeyRequest>) -> Result<Response<KeyInfo>, Status> {
        let request = request.into_inner();
        let id = KeyId(request.key_id);
        let of_tenant = if request.of_tenant.is_empty() {
            None
        } else {
            Some(tenant_of(&request.of_tenant)?)
        };
        self.propose(
            request.principal,
            ClusterCommand::RevokeKey {
                id: id.clone(),
                of_tenant,
            }
            .into(),
        )
        .await?;
        let stored = self
            .key(id.clone())
            .await?
            .key
            .ok_or_else(|| CallError::not_found("key", &id.0))?;
        Ok(Response::new(stored))
    }

    async fn rotate_key(
        &self,
        request: Request<wire::RotateKeyRequest>,
    ) -> Result<Response<wire::RotateKeyReply>, Status> {
        let request = request.into_inner();
        let successor = request.successor.unwrap_or_default();
        let info = successor.key.ok_or_else(|| CallError::invalid("key", "is missing"))?;
        if successor.secret_hash.len() != 32 {
            return Err(CallError::invalid("secret_hash", "has 32 bytes").into());
        }
        let new = wire::key_of(info, successor.secret_hash).map_err(CallError::from)?;
        let (new_id, old_id) = (new.id.clone(), KeyId(request.old_key_id));
        let command = Command::Cluster(ClusterCommand::RotateKey {
            new,
            old: old_id.clone(),
            old_expires_at: waggle_domain::base::time::Millis(request.old_expires_at),
        });
        self.propose(successor.principal, command).await?;
        let (new, old) = (self.key(new_id).await?, self.key(old_id).await?);
        Ok(Response::new(wire::RotateKeyReply {
            successor: new.key,
            old: old.key,
        }))
    }

    async fn note_addresses(
        &self,
        request: Request<wire::NoteAddressesRequest>,
    ) -> Result<Response<wire::NoteAddressesReply>, Status> {
        let placement = self.engine.placement.load();
        for moved in request.into_inner().moved {
            if let Some(node) = placement.nodes.iter().find(|node| node.id.0 == moved.node) {
                self.engine.peers.note_move(node.id, moved.from, moved.to);
            }
        }
        Ok(Response::new(wire::NoteAddressesReply {}))
    }

    async fn node_status(&self, _: Request<NodeStatusRequest>) -> Result<Response<NodeStatusReply>, Status> {
        // Not in line with reads: a busy node would look like a dead one.
        let (engine, jobs) = (Arc::clone(&self.engine), self.jobs.all());
        let status = tokio::task::spawn_blocking(move || crate::status::of(&engine, jobs)).await;
        let status = status.map_err(|failed| CallError::halted("look at the node", &failed))?;
        let findings = self.engine.findings();
        let damaged: Vec<String> = findings
            .damage
            .keys()
            .map(|shard| ShardId(*shard).to_string())
            .collect();
        let damage = (!damaged.is_empty()).then(|| format!("damage: found in {}", damaged.join(", ")));
        Ok(Response::new(NodeStatusReply {
            node_id: status.node.0,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            commit: waggle_config::release::commit().to_owned(),
            shards: status.shards.iter().map(crate::status::ShardSummary::to_wire).collect(),
            disk_free_bytes: status.disk_free_bytes,
            disk_total_bytes: status.disk_total_bytes,
            read_only: status.read_only,
            degraded: status.degraded().into_iter().chain(damage).collect(),
            encoder_queue: u64::try_from(status.encoder_queue).unwrap_or(u64::MAX),
            encoder_kernel: status.encoder_kernel.clone(),
            encoder_model: status.encoder_model.clone(),
            index_bytes: u64::try_from(status.index_bytes).unwrap_or(u64::MAX),
            index_tenants: u64::try_from(status.index_tenants).unwrap_or(u64::MAX),
            unfit_to_lead: crate::engine::leader_eligibility::is_unfit_to_lead(&self.engine),
            awaiting_vectors: status.awaiting_vectors,
            too_small: crate::engine::leader_eligibility::is_too_small(&self.engine),
            wall_ms: self.engine.clock.wall().0,
            address: self.engine.address.clone(),
            findings: Some(findings),
        }))
    }
}
