//! Runs retention and collects scrub confirmations. A run is recorded in the tenant's row before it deletes anything, so a new
//! leader resumes it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tonic::Status;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::erasure::retention::{Retention, Run, Spared};
use waggle_domain::governance::erasure::{Erasure, Step};
use waggle_domain::query::erasure::expiry::{self, Plan};
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::tables::typed::TenantRows;

use super::scrub::Scrubs;
use super::{Job, Round, Scope};
use crate::engine::Engine;
use crate::engine::agenda::{Due, Topic, due_tenants};
use crate::error::CallError;

pub(crate) struct RetentionRuns {
    pub(crate) engine: Arc<Engine>,
    pub(crate) scrubs: Arc<Scrubs>,
    pub(crate) wake: Arc<Notify>,
}

impl Job for RetentionRuns {
    const NAME: &str = "retention";
    const SCOPE: Scope = Scope::DataLeaders;
    const INTERVAL: Duration = Duration::from_secs(60);
    const WAITS_AT_START: bool = true;

    async fn run(&mut self, round: &mut Round) {
        let (engine, now) = (&self.engine, round.now);
        let when = move |rows: TenantRows<'_>| {
            let row = rows.retention();
            match row.next_due_at() {
                _ if row.scrubbed < row.erasures || row.running().is_some() => Due::Now,
                Some(due) if Some(due) <= now => Due::Now,
                Some(_) => Due::Later,
                None => Due::Never,
            }
        };
        for shard in round.shards.clone() {
            let found = engine.blocking(move |engine| due_tenants(engine, shard, Topic::Retention, &when));
            for tenant in round.check(found.await).unwrap_or_default() {
                if let Some(row) = round.check(read(engine, shard, &tenant).await) {
                    round.check(Box::pin(self.scrubs.collect(engine, shard, &tenant, &row)).await);
                    round.check(Box::pin(advance(engine, shard, &tenant, now)).await);
                }
            }
        }
    }

    async fn woken(&mut self) {
        self.wake.notified().await;
    }
}

pub(crate) fn command(tenant: &TenantId, step: Step) -> TenantCommand {
    TenantCommand::Erasure(Box::new(Erasure {
        tenant: tenant.clone(),
        step,
    }))
}

/// Starts a run if one is due at `now`, and takes the run in progress to its end.
async fn advance(
    engine: &Arc<Engine>,
    shard: ShardId,
    tenant: &TenantId,
    now: Option<Millis>,
) -> Result<(), CallError> {
    let mut row = read(engine, shard, tenant).await?;
    if let Some(now) = now
        && row.next_due_at().is_some_and(|due| due <= now)
    {
        let batch_size = Retention::BATCH_SIZE_DEFAULT;
        engine
            .execute(shard, command(tenant, Step::BeginRun { now, batch_size }))
            .await?;
        row = read(engine, shard, tenant).await?;
    }
    let Some(run) = row.running() else { return Ok(()) };
    let (cutoff, scanned) = (run.cutoff, tenant.clone());
    let plan = engine.blocking(move |engine| engine.with_rows(shard, &scanned, |rows| Ok(expiry::plan(rows, cutoff))));
    let (spared, error) = match plan.await {
        Ok(plan) => match prune(engine, shard, tenant, run, &plan).await {
            // A policy change has ended the run.
            Err(error) if error.is_version_conflict() => return Ok(()),
            pruned => pruned.map(|()| (plan.spared, String::new()))?,
        },
        Err(error) if error.is_passing() || error.is_wrong_shard() => return Err(error),
        Err(error) => (Spared::default(), Status::from(error).message().to_owned()),
    };
    let run = run.id;
    engine
        .execute(shard, command(tenant, Step::FinishRun { run, spared, error }))
        .await?;
    tracing::info!(%tenant, run, "a retention run has ended");
    Ok(())
}

async fn prune(
    engine: &Arc<Engine>,
    shard: ShardId,
    tenant: &TenantId,
    run: &Run,
    plan: &Plan,
) -> Result<(), CallError> {
    for batch in plan.items.chunks(run.batch_size.max(1) as usize) {
        let (run, items) = (run.id, batch.to_vec());
        engine
            .execute(shard, command(tenant, Step::Prune { run, items }))
            .await?;
    }
    Ok(())
}

pub(crate) async fn read(engine: &Arc<Engine>, shard: ShardId, tenant: &TenantId) -> Result<Retention, CallError> {
    let tenant = tenant.clone();
    engine
        .blocking(move |engine| engine.with_rows(shard, &tenant, |rows| Ok(rows.retention())))
        .await
}
