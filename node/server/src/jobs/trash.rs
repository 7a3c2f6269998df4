//! Ends periods in the trash, and completes a tenant's restore whose caller or leader has gone.

use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::recovery::{Recovery, RecoveryStep, RemovalState};
use waggle_domain::state::tables::typed::TenantRows;

use super::{Job, Round, Scope};
use crate::engine::Engine;
use crate::engine::agenda::{Due, Topic, due_tenants};
use crate::error::CallError;

/// How long a restore can be undone.
const UNDO_KEPT: i64 = 14 * Millis::DAY;
const PURGED_AT_ONCE: usize = 500;

pub(crate) fn command(tenant: &TenantId, step: RecoveryStep) -> TenantCommand {
    TenantCommand::Recovery(Box::new(Recovery {
        tenant: tenant.clone(),
        step,
    }))
}

/// With the tenant's number of erasures. Unlike other reads, it works during a switch.
pub(crate) async fn state(
    engine: &Arc<Engine>,
    shard: ShardId,
    tenant: &TenantId,
) -> Result<(RemovalState, u64), CallError> {
    let tenant = tenant.clone();
    engine
        .few_rows(shard, move |_, tables| {
            let rows = TenantRows::new(tables, &tenant);
            (rows.removal_state(), rows.retention().erasures)
        })
        .await
}

/// `now` is `None` while the clock is not trusted.
fn next_step(rows: TenantRows<'_>, now: Option<Millis>) -> Option<RecoveryStep> {
    let state = rows.removal_state();
    if state.switching.is_some() {
        return Some(RecoveryStep::Continue);
    }
    let until = now?.plus(-UNDO_KEPT);
    if [state.staging, state.undo]
        .iter()
        .flatten()
        .any(|(_, since)| *since <= until)
    {
        return Some(RecoveryStep::Discard(until));
    }
    let ids = rows.trash_due(now.filter(|_| state.last_batch > 0)?, PURGED_AT_ONCE);
    (!ids.is_empty()).then_some(RecoveryStep::Purge {
        last_batch: state.last_batch,
        ids,
    })
}

fn when(rows: TenantRows<'_>, now: Option<Millis>) -> Due {
    if next_step(rows, now).is_some() {
        return Due::Now;
    }
    let state = rows.removal_state();
    if state.staging.is_some() || state.undo.is_some() || !rows.trash_due(Millis(i64::MAX), 1).is_empty() {
        Due::Later
    } else {
        Due::Never
    }
}

pub(crate) struct Trash(pub(crate) Arc<Engine>);

impl Job for Trash {
    const NAME: &str = "trash";
    const SCOPE: Scope = Scope::DataLeaders;
    const INTERVAL: Duration = Duration::from_secs(60);
    const WAITS_AT_START: bool = true;

    async fn run(&mut self, round: &mut Round) {
        let (engine, now) = (&self.0, round.now);
        let placement = Arc::clone(&engine.placement.load());
        let is_led_here = |tenant: &TenantId| {
            placement
                .shard_of(tenant)
                .is_some_and(|shard| round.shards.contains(&shard))
        };
        engine.watches.expire(engine.clock.wall(), is_led_here);
        for shard in round.shards.clone() {
            let found =
                engine.blocking(move |engine| due_tenants(engine, shard, Topic::Trash, &|rows| when(rows, now)));
            for tenant in round.check(found.await).unwrap_or_default() {
                round.check(Box::pin(work_off(engine, shard, &tenant, now)).await);
            }
        }
    }

    async fn woken(&mut self) {
        self.0.switch_waited_for.notified().await;
    }
}

async fn work_off(
    engine: &Arc<Engine>,
    shard: ShardId,
    tenant: &TenantId,
    now: Option<Millis>,
) -> Result<(), CallError> {
    loop {
        let asked = tenant.clone();
        let step = engine.few_rows(shard, move |_, tables| next_step(TenantRows::new(tables, &asked), now));
        let Some(step) = step.await? else { return Ok(()) };
        engine.execute(shard, command(tenant, step)).await?;
    }
}
