//! Serves the audit chains: data chains in the tenant's shard, control chains in the meta shard.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tonic::{Request, Response, Status};
use waggle_domain::base::id::{Principal, TenantId};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::audit::{Audit, AuditRow, BATCH_EVENTS_MAX, Chain, Step};
use waggle_domain::query::audit_log::Log;
use waggle_domain::state::command::{Command, ShardCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::Row;
use waggle_proto::log::{decode_audit, encode_row};
use waggle_proto::wire::audit_service_server::AuditService;
use waggle_proto::wire::{AuditReply, AuditRequest};
use waggle_shard::Proposal;

use crate::call::Call;
use crate::engine::{Engine, leader_eligibility};
use crate::error::CallError;

/// AuditService.
#[derive(Clone)]
pub(crate) struct AuditCalls {
    pub(crate) engine: Arc<Engine>,
}

impl AuditService for AuditCalls {
    async fn audit(&self, request: Request<AuditRequest>) -> Result<Response<AuditReply>, Status> {
        let request = request.into_inner();
        let call = Call::new(&self.engine, request.context.clone())?;
        let target = Target {
            engine: &self.engine,
            shard: call.shard,
            tenant: call.tenant,
            chain: Chain::Data,
        };
        Ok(Response::new(target.handle(call.principal, request).await?))
    }
}

/// MetaService's `Audit`.
pub(crate) async fn control(engine: &Arc<Engine>, request: AuditRequest) -> Result<AuditReply, CallError> {
    let context = request.context.clone().unwrap_or_default();
    let tenant = context.tenant.parse::<TenantId>();
    let target = Target {
        engine,
        shard: ShardId::META,
        tenant: tenant.map_err(|bad| CallError::invalid("context.tenant", bad.to_string()))?,
        chain: Chain::Control,
    };
    target.handle(Principal(context.principal), request).await
}

/// One chain of one tenant.
struct Target<'a> {
    engine: &'a Arc<Engine>,
    shard: ShardId,
    tenant: TenantId,
    chain: Chain,
}

impl Target<'_> {
    async fn handle(&self, principal: Principal, request: AuditRequest) -> Result<AuditReply, CallError> {
        let count = u64::from(request.count);
        if count > BATCH_EVENTS_MAX as u64 {
            return Err(CallError::invalid("count", format!("at most {BATCH_EVENTS_MAX}")));
        }
        let handle = self.engine.shard(self.shard)?;
        handle.linearizable_read(self.engine.options.call_time_max).await?;
        if !request.step.is_empty() {
            let audit = decode_audit(&request.step).map_err(|bad| CallError::invalid("step", bad.to_string()))?;
            if audit.tenant != self.tenant || audit.chain != self.chain {
                return Err(CallError::invalid("step", "is for another chain"));
            }
            self.write(principal, audit.step).await?;
        }
        let (last, until) = (request.last, request.until);
        self.read(move |log| {
            let head = log.head();
            let last = last.min(until.map_or(head.seq, |until| log.last_until(&head, Millis(until))));
            let older = last.saturating_sub(count).max(head.pruned);
            let events = (older.saturating_add(1)..=last).filter_map(|seq| log.event(seq));
            let events = events.map(|event| encode_row(&Row::Audit(AuditRow::Event(Box::new(event)))));
            AuditReply {
                events: events.collect(),
                older: if older > head.pruned { older } else { 0 },
                head: encode_row(&Row::Audit(AuditRow::Head(head))),
            }
        })
        .await
    }

    async fn write(&self, principal: Principal, step: Step) -> Result<(), CallError> {
        if let Step::Append(activities) = &step {
            self.prune().await?;
            if activities.is_empty() {
                return Ok(());
            }
        }
        if !matches!(step, Step::SetRetention(_)) && self.engine.has_no_room(self.shard) {
            return Err(CallError::storage_full(
                "the disks of this shard have reached their reserve",
            ));
        }
        self.propose(principal, step).await
    }

    /// Retention follows a chain's activity, so it never wakes a dormant shard.
    async fn prune(&self) -> Result<(), CallError> {
        // A clock that is ahead of the other nodes would expire events early.
        if self.engine.clock_ahead_ms.load(Ordering::Relaxed) != 0 {
            return Ok(());
        }
        let now = self.engine.clock.wall();
        let is_due = self.read(move |log| {
            let head = log.head();
            log.last_expired(&head, now) > head.pruned
        });
        if is_due.await? {
            self.propose(Principal("system".to_owned()), Step::Prune(now)).await?;
        }
        Ok(())
    }

    async fn propose(&self, principal: Principal, step: Step) -> Result<(), CallError> {
        // A proposal stays in memory until it is on disk.
        if leader_eligibility::is_disk_stalled(self.engine) {
            let retry_after = std::time::Duration::from_secs(1);
            return Err(CallError::unavailable("the leader's disk is stalled", retry_after));
        }
        let proposal = Proposal {
            principal,
            request: None,
            command: Command::Shard(ShardCommand::Audit(Box::new(Audit {
                tenant: self.tenant.clone(),
                chain: self.chain,
                step,
            }))),
        };
        let timeout = self.engine.options.call_time_max;
        match self.engine.propose(self.shard, proposal, timeout).await?.outcome {
            Outcome::Rejected(rejection) => Err(rejection.into()),
            _ => Ok(()),
        }
    }

    async fn read<T: Send + 'static>(&self, read: impl Fn(Log<'_>) -> T + Send + 'static) -> Result<T, CallError> {
        let (shard, tenant, chain) = (self.shard, self.tenant.clone(), self.chain);
        self.engine
            .few_rows(shard, move |engine, tables| {
                let log = Log {
                    tables,
                    tenant: &tenant,
                    chain,
                };
                match chain {
                    Chain::Data => engine.gated(shard, &tenant, tables, |_| Ok(read(log))),
                    Chain::Control => Ok(read(log)),
                }
            })
            .await?
    }
}
