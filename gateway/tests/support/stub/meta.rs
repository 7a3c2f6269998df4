//! The meta shard of the scripted node: one shard, one replica, and the keys that a test made.

use std::sync::atomic::Ordering;

use tonic::{Request, Response, Status};
use waggle_domain::cluster::meta::Slot;
use waggle_domain::governance::members::Entries;
use waggle_domain::governance::projects::Projects;
use waggle_domain::governance::repositories::Repositories;
use waggle_proto::wire::meta_service_server::MetaService;
use waggle_proto::wire::{NoteAddressesReply, NoteAddressesRequest, *};

use super::*;

impl MetaService for Shared {
    async fn audit(&self, _: Request<AuditRequest>) -> Answer<AuditReply> {
        Err(Status::unimplemented("audit"))
    }

    async fn get_placement(&self, _: Request<GetPlacementRequest>) -> Answer<Placement> {
        self.0.placements_read.fetch_add(1, Ordering::Relaxed);
        Ok(Response::new(Placement {
            cluster_id: vec![1; 16],
            format: waggle_config::format::supported().highest.0,
            version: 1,
            slots: vec![1; usize::from(Slot::COUNT)],
            shards: vec![ShardReplicas {
                shard: 1,
                replicas: vec![Replica {
                    id: 1,
                    node: 1,
                    state: 2,
                }],
            }],
            nodes: Vec::new(),
            replication: 1,
            next_replica: 2,
            ..Placement::default()
        }))
    }

    type WatchPlacementStream = tokio_stream::Pending<Result<Placement, Status>>;

    async fn watch_placement(&self, _: Request<WatchPlacementRequest>) -> Answer<Self::WatchPlacementStream> {
        Ok(Response::new(tokio_stream::pending()))
    }

    async fn create_join_token(&self, _: Request<CreateJoinTokenRequest>) -> Answer<CreateJoinTokenReply> {
        Err(Status::unimplemented("not of this stub"))
    }

    async fn set_node_state(&self, _: Request<SetNodeStateRequest>) -> Answer<Placement> {
        Err(Status::unimplemented("not of this stub"))
    }

    async fn plan_cluster(&self, _: Request<PlanClusterRequest>) -> Answer<PlanClusterReply> {
        Err(Status::unimplemented("not of this stub"))
    }

    async fn administer_sites(&self, _: Request<site::Request>) -> Result<Response<site::Response>, Status> {
        Err(Status::unimplemented("federation is tested with real nodes"))
    }

    async fn administer_policy(&self, _: Request<PolicyRequest>) -> Answer<PolicyReply> {
        Err(Status::unimplemented("policies are tested with real nodes"))
    }

    async fn finalize_upgrade(&self, _: Request<FinalizeUpgradeRequest>) -> Answer<FinalizeUpgradeReply> {
        Err(Status::unimplemented("not of this stub"))
    }

    async fn find_tenant(&self, request: Request<FindTenantRequest>) -> Answer<FindTenantReply> {
        let tenant_id = request.into_inner().tenant_id;
        let tenant = ["acme", "other"].contains(&tenant_id.as_str()).then(|| TenantInfo {
            tenant_id,
            ..TenantInfo::default()
        });
        Ok(Response::new(FindTenantReply { tenant }))
    }

    async fn start_move(&self, _: Request<StartMoveRequest>) -> Answer<MoveInfo> {
        Err(Status::unimplemented("not of this stub"))
    }

    async fn abort_move(&self, _: Request<AbortMoveRequest>) -> Answer<MoveInfo> {
        Err(Status::unimplemented("not of this stub"))
    }

    async fn list_moves(&self, _: Request<ListMovesRequest>) -> Answer<ListMovesReply> {
        Err(Status::unimplemented("not of this stub"))
    }

    async fn transfer_leader(&self, _: Request<TransferLeaderRequest>) -> Answer<TransferLeaderReply> {
        Err(Status::unimplemented("not of this stub"))
    }

    async fn read_indexes(&self, _: Request<ReadIndexesRequest>) -> Answer<ReadIndexesReply> {
        Err(Status::unimplemented("not of this stub"))
    }

    async fn find_key(&self, request: Request<FindKeyRequest>) -> Answer<FindKeyReply> {
        self.0.keys_read.fetch_add(1, Ordering::Relaxed);
        let request = request.into_inner();
        let refuses = if request.any_replica {
            &self.0.catching_up
        } else {
            &self.0.away
        };
        if refuses.load(Ordering::Relaxed) {
            return Err(Status::unavailable("scripted"));
        }
        let found = self.0.keys.lock().expect("keys").get(&request.key_id).cloned();
        let (key, secret_hash) = found.map_or((None, Vec::new()), |(info, hash)| (Some(info), hash));
        Ok(Response::new(FindKeyReply { key, secret_hash }))
    }

    async fn create_tenant(&self, request: Request<CreateTenantRequest>) -> Answer<TenantInfo> {
        let request = request.into_inner();
        Ok(Response::new(TenantInfo {
            tenant_id: request.tenant_id,
            name: request.name,
            status: "active".to_owned(),
            created_at: T0,
            existed: false,
        }))
    }

    async fn list_tenants(&self, _: Request<ListTenantsRequest>) -> Answer<ListTenantsReply> {
        let tenant = |id: &str| TenantInfo {
            tenant_id: id.to_owned(),
            ..TenantInfo::default()
        };
        Ok(Response::new(ListTenantsReply {
            tenants: vec![tenant("acme"), tenant("other")],
            truncated: false,
        }))
    }

    async fn create_key(&self, request: Request<CreateKeyRequest>) -> Answer<KeyInfo> {
        let request = request.into_inner();
        let info = request.key.expect("a key");
        self.0
            .keys
            .lock()
            .expect("keys")
            .insert(info.key_id.clone(), (info.clone(), request.secret_hash));
        Ok(Response::new(info))
    }

    async fn list_keys(&self, request: Request<ListKeysRequest>) -> Answer<ListKeysReply> {
        let tenant = request.into_inner().tenant_id;
        let keys = self.0.keys.lock().expect("keys");
        let keys = keys
            .values()
            .map(|(info, _)| info.clone())
            .filter(|info| tenant.is_empty() || info.tenant_id == tenant);
        Ok(Response::new(ListKeysReply {
            keys: keys.collect(),
            truncated: false,
        }))
    }

    async fn revoke_key(&self, request: Request<RevokeKeyRequest>) -> Answer<KeyInfo> {
        let request = request.into_inner();
        let mut keys = self.0.keys.lock().expect("keys");
        let found = keys
            .get_mut(&request.key_id)
            .filter(|(info, _)| request.of_tenant.is_empty() || info.tenant_id == request.of_tenant);
        let Some((info, _)) = found else {
            return Err(failure("not_found", Family::Rejected));
        };
        info.revoked_at = Some(T0);
        Ok(Response::new(info.clone()))
    }

    async fn rotate_key(&self, _: Request<RotateKeyRequest>) -> Answer<RotateKeyReply> {
        Err(Status::unimplemented("rotation is tested against real nodes"))
    }

    async fn sign_ins(&self, _: Request<SignInsRequest>) -> Result<Response<SignInsReply>, Status> {
        Err(Status::unimplemented("sign-ins"))
    }

    async fn people(&self, _: Request<PeopleRequest>) -> Answer<PeopleReply> {
        let everything = Repositories::new(vec!["*".to_owned()], Vec::new());
        let sharing = Sharing {
            project_settings: Some(EditedProjects::pack(&Projects::new(&everything, Entries::default()))),
            ..Sharing::default()
        };
        Ok(Response::new(PeopleReply {
            sharing: Some(sharing),
            ..PeopleReply::default()
        }))
    }

    async fn note_addresses(&self, _: Request<NoteAddressesRequest>) -> Answer<NoteAddressesReply> {
        Ok(Response::new(NoteAddressesReply {}))
    }

    async fn node_status(&self, _: Request<NodeStatusRequest>) -> Answer<NodeStatusReply> {
        Ok(Response::new(NodeStatusReply {
            node_id: 1,
            version: "0.1.0".to_owned(),
            shards: (0..=1)
                .map(|shard| ShardStatus {
                    shard,
                    is_leader: true,
                    is_led: !self.0.away.load(Ordering::Relaxed) || shard > 0,
                    ..ShardStatus::default()
                })
                .collect(),
            ..NodeStatusReply::default()
        }))
    }
}
