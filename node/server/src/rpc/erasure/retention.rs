//! Configuring, previewing and starting retention runs.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;
use waggle_domain::governance::erasure::Step;
use waggle_domain::governance::erasure::retention::{Retention, Run, RunStatus};
use waggle_domain::query::erasure::expiry;
use waggle_domain::query::erasure::retention::check_range;
use waggle_domain::state::tables::Row;
use waggle_proto::log::encode_row;
use waggle_proto::wire::RetentionReply;
use waggle_proto::wire::retention_request::Action;

use super::command;
use crate::call::{Call, ReadAccess};
use crate::error::CallError;
use crate::jobs::retention::read;

/// A longer run is returned as `running`.
const RUN_WAIT: Duration = Duration::from_secs(20);
const POLL_EVERY: Duration = Duration::from_millis(50);

pub(super) async fn handle(call: &Call, wake: &Notify, action: Option<Action>) -> Result<RetentionReply, CallError> {
    let (engine, tenant) = (&call.engine, &call.tenant);
    let row = match action {
        None => read(engine, call.shard, tenant).await?,
        Some(Action::Configure(change)) => {
            let step = Step::Configure {
                enabled: change.enabled,
                days: change.days,
                interval_hours: change.interval_hours,
            };
            call.propose_always(command(tenant, step)).await?;
            wake.notify_one();
            read(engine, call.shard, tenant).await?
        }
        Some(Action::Prune(prune)) => {
            let batch_size = prune.batch_size.unwrap_or(Retention::BATCH_SIZE_DEFAULT);
            let batch_size = check_range("batch_size", batch_size, Retention::BATCH_SIZE)?;
            if prune.dry_run {
                preview(call, batch_size).await?
            } else {
                run_now(call, wake, batch_size).await?
            }
        }
    };
    let cutoff = row.new_run(engine.clock.wall(), 0).cutoff;
    let whole = call.with_access(ReadAccess::WholeTenant);
    Ok(RetentionReply {
        spared_sources: whole.read(move |_, rows| Ok(rows.spared_sources(cutoff))).await?,
        row: encode_row(&Row::Retention(Box::new(row))),
    })
}

/// The row as if a run had completed now, whether or not retention is enabled.
async fn preview(call: &Call, batch_size: u32) -> Result<Retention, CallError> {
    call.read(move |engine, rows| {
        let mut row = rows.retention();
        let run = row.new_run(engine.clock.wall(), batch_size);
        let plan = expiry::plan(rows, run.cutoff);
        let run = Run {
            status: RunStatus::Completed,
            completed_at: Some(engine.clock.wall()),
            memories: plan.memories,
            links: plan.links,
            turns: plan.turns,
            spared: plan.spared,
            ..run
        };
        row.runs.insert(0, run);
        Ok(row)
    })
    .await
}

/// Starts a run, or joins the one in progress. The background task executes it, so it outlives this call.
async fn run_now(call: &Call, wake: &Notify, batch_size: u32) -> Result<Retention, CallError> {
    let (engine, tenant) = (&call.engine, &call.tenant);
    let now = engine.clock.wall();
    call.propose_always(command(tenant, Step::BeginRun { now, batch_size }))
        .await?;
    wake.notify_one();
    let deadline = Instant::now() + RUN_WAIT;
    loop {
        let row = read(engine, call.shard, tenant).await?;
        if row.running().is_none() || Instant::now() >= deadline || engine.ending.is_cancelled() {
            return Ok(row);
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}
