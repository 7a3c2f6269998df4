//! HealthService: verification of replicas, and their size and load.

use std::sync::Arc;
use std::time::Duration;

use tonic::{Request, Response, Status};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::unit::Unit;
use waggle_proto::wire::health_service_server::HealthService;
use waggle_proto::wire::{
    BeginVerificationReply, BeginVerificationRequest, GetLoadReply, GetLoadRequest, GetVerificationReply,
    GetVerificationRequest, ReplicaLoad,
};

use crate::engine::Engine;
use crate::engine::verifier::Finding;
use crate::error::CallError;

/// How long a question waits for the entry, and then for its digest.
const WAIT_MAX: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_millis(20);

#[derive(Clone)]
pub(crate) struct HealthCalls {
    pub(crate) engine: Arc<Engine>,
}

impl HealthService for HealthCalls {
    async fn begin_verification(
        &self,
        request: Request<BeginVerificationRequest>,
    ) -> Result<Response<BeginVerificationReply>, Status> {
        let log_index = self.engine.begin_verification(ShardId(request.get_ref().shard)).await?;
        Ok(Response::new(BeginVerificationReply { log_index }))
    }

    async fn get_verification(
        &self,
        request: Request<GetVerificationRequest>,
    ) -> Result<Response<GetVerificationReply>, Status> {
        let (shard, log_index) = (ShardId(request.get_ref().shard), request.get_ref().log_index);
        let handle = self.engine.replica(shard)?;
        let has_applied = handle.wait_applied(log_index, WAIT_MAX).await;
        let mut reply = GetVerificationReply::default();
        let Some(run) = self.engine.verifier.run(shard, log_index) else {
            let status = handle.status();
            let damage = self.engine.database.damage().all().remove(&shard);
            reply.is_damaged = damage.is_some();
            match damage.or(status.halted) {
                Some(cause) => reply.problem = cause,
                None if has_applied => reply.problem = "it restarted or received a snapshot meanwhile".to_owned(),
                None if !status.is_led || !status.voters.contains(&status.replica) => {
                    reply.problem = "it has not received that log entry".to_owned();
                }
                None => {}
            }
            return Ok(Response::new(reply));
        };
        let deadline = tokio::time::Instant::now() + WAIT_MAX;
        while run.finding.get().is_none() && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(POLL).await;
        }
        match run.finding.get() {
            Some(Finding::Digest(digest)) => reply.digest = digest.to_vec(),
            Some(Finding::Unreadable(cause)) => (reply.problem, reply.is_damaged) = (cause.clone(), true),
            Some(Finding::Cancelled(why)) => reply.problem = format!("cancelled: {why}"),
            None => {}
        }
        Ok(Response::new(reply))
    }

    async fn get_load(&self, request: Request<GetLoadRequest>) -> Result<Response<GetLoadReply>, Status> {
        let GetLoadRequest { tenant, busiest } = request.into_inner();
        let tenant = Some(tenant).filter(|tenant| !tenant.is_empty());
        let tenant = tenant.map(|tenant| tenant.parse::<TenantId>()).transpose();
        let tenant = tenant.map_err(|bad| CallError::invalid("tenant", bad.to_string()))?;
        // It must not wait behind the calls that it is to explain.
        if busiest > 0 {
            return Ok(Response::new(GetLoadReply {
                callers: self
                    .engine
                    .load
                    .busiest(tenant.as_ref(), busiest as usize, self.engine.clock.monotonic()),
                replicas: Vec::new(),
            }));
        }
        let replicas = self.engine.blocking(move |engine| {
            let calls = engine.load.per_minute(tenant.as_ref(), engine.clock.monotonic());
            let owner = tenant.as_ref().map(|tenant| engine.placement.load().shard_of(tenant));
            let unit = tenant.map(Unit::Tenant);
            let hosted = engine.shards.handles().into_iter().map(|handle| handle.shard());
            let load = |shard: ShardId| {
                let bytes = engine.database.size_of(shard, unit.as_ref());
                Ok(ReplicaLoad {
                    shard: shard.0,
                    bytes: bytes.map_err(|fault| CallError::unreadable("measure a shard", &fault))?,
                    calls_per_minute: calls.get(&shard).copied().unwrap_or(0),
                })
            };
            hosted
                .filter(|shard| owner.is_none_or(|owner| owner == Some(*shard)))
                .map(load)
                .collect()
        });
        Ok(Response::new(GetLoadReply {
            replicas: replicas.await?,
            callers: Vec::new(),
        }))
    }
}
