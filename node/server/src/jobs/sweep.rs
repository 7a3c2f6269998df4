//! The sweep: indexes turns of format 1, then prunes, archives and compresses what is due, one command at a time.

mod due;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use waggle_domain::base::id::{TenantId, TurnId};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::policy::Policies;
use waggle_domain::graph::transcript::settings;
use waggle_domain::graph::transcript::storage::{Body, COMPRESS_BYTES_MIN, ChangeTurns, Queue, Queued, TurnChange};
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::tables::typed::{self, TenantRows};
use waggle_proto::wire::{CallContext, SweepReport};

use super::{Job, Round, Scope};
use crate::call::{Call, ReadAccess};
use crate::engine::agenda::{Due, Topic, due_tenants};
use crate::engine::{Engine, tenants_with};
use crate::error::CallError;
pub(crate) use due::{DUE_COUNT_MAX, count_due};
use due::{ages_expired, expired_after};

/// How often the interval is read again; also the shortest that a policy can set.
const TICK: Duration = Duration::from_secs(10);
/// New turns are compressed this often, whatever the sweep interval.
const COMPRESS_EVERY: Duration = Duration::from_secs(60);
/// Text in one compression command, so that the entry stays small.
const COMPRESS_BYTES_MAX: u64 = 4 << 20;
/// Turns of format 1 that are read at once.
const INDEX_PAGE: usize = 128;
/// Leaves the log to foreground writes between two commands.
const PAUSE: Duration = Duration::from_millis(5);
/// Pruning comes first, so one sweep never prunes what it archived.
const QUEUES: &[Queue] = &[Queue::Prune, Queue::Archive, Queue::Compress];

/// Sweeps the tenants of every shard that this node leads. A new leader needs nothing but the tables to continue.
pub(crate) struct Sweeps {
    engine: Arc<Engine>,
    compressed_at: Instant,
    aged_at: Instant,
}

impl Sweeps {
    pub(crate) fn new(engine: Arc<Engine>) -> Self {
        Self {
            engine,
            compressed_at: Instant::now(),
            aged_at: Instant::now(),
        }
    }
}

impl Job for Sweeps {
    const NAME: &str = "transcript_sweep";
    const SCOPE: Scope = Scope::DataLeaders;
    const INTERVAL: Duration = TICK;

    async fn run(&mut self, round: &mut Round) {
        let Some(first) = round.shards.first().copied() else {
            return;
        };
        let cluster = self.engine.few_rows(first, |_, tables| typed::cluster_policy(tables));
        let Some(cluster) = round.check(cluster.await) else {
            return;
        };
        let policies = Policies {
            cluster,
            ..Policies::default()
        };
        let interval = settings::SWEEP_INTERVAL.get(&policies, "");
        let ages = round.now.is_some() && self.aged_at.elapsed().as_secs() >= interval;
        if !ages && self.compressed_at.elapsed() < COMPRESS_EVERY {
            return;
        }
        let started = Instant::now();
        for shard in round.shards.clone() {
            if ages {
                sweep_shard(&self.engine, shard, Topic::Ageing, round).await;
            }
            sweep_shard(&self.engine, shard, Topic::Compression, round).await;
        }
        if !round.has_failed() {
            self.compressed_at = started;
            self.aged_at = if ages { started } else { self.aged_at };
        }
    }
}

/// The command for a change to the turns of the call's tenant.
pub(crate) fn command(call: &Call, change: TurnChange) -> TenantCommand {
    TenantCommand::ChangeTurns(Box::new(ChangeTurns {
        tenant: call.tenant.clone(),
        change,
    }))
}

/// The tenants of a shard that have turns. Blocks.
pub(crate) fn tenants(engine: &Engine, shard: ShardId) -> Result<Vec<TenantId>, CallError> {
    tenants_with(engine, shard, &|rows| rows.state().counters.turns > 0)
}

fn when(rows: TenantRows<'_>, topic: Topic) -> Due {
    let has_work = match topic {
        _ if rows.state().counters.turns == 0 => false,
        Topic::Ageing => settings::any_ages(&rows.settings()),
        _ => rows.unindexed_turns() > 0 || !due_queues(rows, &[Queue::Compress], Millis(i64::MAX)).is_empty(),
    };
    if has_work { Due::Now } else { Due::Never }
}

async fn sweep_shard(engine: &Arc<Engine>, shard: ShardId, topic: Topic, round: &mut Round) {
    let queues = if topic == Topic::Ageing {
        QUEUES
    } else {
        &[Queue::Compress]
    };
    let found = engine.blocking(move |engine| due_tenants(engine, shard, topic, &|rows| when(rows, topic)));
    let found = round.check(found.await);
    for tenant in found.unwrap_or_default() {
        let context = CallContext {
            tenant: tenant.to_string(),
            principal: "system".to_owned(),
            shard: shard.0,
            ..CallContext::default()
        };
        let Ok(call) = Call::new(engine, Some(context)) else {
            continue;
        };
        if round.check(call.check_leads()).is_none() {
            return;
        }
        let swept = run(call, queues, round.now, None).await;
        if let Some(error) = swept.as_ref().err().filter(|error| !error.is_transient()) {
            metrics::counter!("waggle_transcript_sweep_errors_total").increment(1);
            tracing::warn!(?error, %tenant, "a transcript sweep failed; the next one continues it");
        }
        round.check(swept);
    }
}

/// Sweeps one tenant now. After `time_max` it stops between two commands and reports that more is due.
pub(crate) async fn sweep(call: &Call, time_max: Duration) -> Result<SweepReport, CallError> {
    Box::pin(run(
        call.without_request(),
        QUEUES,
        None,
        Some(Instant::now() + time_max),
    ))
    .await
}

/// Without `now`, it goes by the time of a read.
async fn run(
    call: Call,
    queues: &'static [Queue],
    now: Option<Millis>,
    until: Option<Instant>,
) -> Result<SweepReport, CallError> {
    let call = call.with_access(ReadAccess::Upkeep);
    let (policies, unindexed) = call
        .read(|_, rows| Ok((rows.settings(), rows.unindexed_turns())))
        .await?;
    let mut sweep = Sweep {
        report: SweepReport {
            ageing: settings::any_ages(&policies),
            ..SweepReport::default()
        },
        batch_rows: usize::try_from(settings::SWEEP_ROWS.get(&policies, "")).unwrap_or(1),
        batch_bytes: settings::SWEEP_BYTES.get(&policies, ""),
        until,
        call: call.clone(),
    };
    if unindexed > 0 && !call.engine.has_no_room(call.shard) {
        sweep.index_old_turns().await?;
    }
    let work = call.read(move |engine, rows| Ok(due_queues(rows, queues, now.unwrap_or_else(|| engine.now(rows)))));
    for (queue, namespace, cutoff) in work.await? {
        // Compression writes before it frees. Pruning must go on when the disk is full.
        if queue != Queue::Compress || !call.engine.has_no_room(call.shard) {
            sweep.drain(queue, namespace, cutoff).await?;
        }
    }
    if queues.contains(&Queue::Archive) && ages_expired(&policies) {
        sweep.archive_expired(now).await?;
    }
    Ok(sweep.report)
}

/// The queues that have a due entry, with namespace and cutoff. Costs one seek for each queue of each namespace.
fn due_queues(rows: TenantRows<'_>, queues: &[Queue], now: Millis) -> Vec<(Queue, String, Millis)> {
    let (policies, totals) = (rows.settings(), rows.transcript_totals());
    let mut due = Vec::new();
    for queue in queues {
        for (namespace, _) in &totals {
            if (*queue == Queue::Compress || settings::ages(&policies, namespace))
                && let Some(cutoff) = queue.cutoff(&policies, namespace, now)
                && !rows.queued(*queue, namespace, Millis(i64::MIN)..cutoff, 1).is_empty()
            {
                due.push((*queue, namespace.clone(), cutoff));
            }
        }
    }
    due
}

/// Keeps the entries that fit in `bytes_max`, and at least one.
fn limit_bytes(entries: &mut Vec<Queued>, bytes_max: u64) {
    let mut bytes = 0;
    entries.retain(|entry| {
        let is_first = bytes == 0;
        bytes += entry.size;
        is_first || bytes <= bytes_max
    });
}

/// The compressed form of a text, if that is smaller.
fn body_of(text: String) -> Option<Body> {
    if text.len() < COMPRESS_BYTES_MIN {
        return None;
    }
    let frame = waggle_compress::compress(text.as_bytes()).ok()?;
    (frame.len() < text.len()).then_some(Body { frame, text })
}

struct Sweep {
    call: Call,
    until: Option<Instant>,
    batch_rows: usize,
    batch_bytes: u64,
    report: SweepReport,
}

impl Sweep {
    fn has_time(&mut self) -> bool {
        self.report.more |= self.until.is_some_and(|until| Instant::now() >= until);
        !self.report.more
    }

    async fn index_old_turns(&mut self) -> Result<(), CallError> {
        let mut after = None;
        while self.has_time() {
            let page = self
                .call
                .read(move |_, rows| Ok(rows.turns_without_body(after, INDEX_PAGE)));
            let page = page.await?;
            let Some(last) = page.last().map(|(turn, _)| turn.id) else {
                break;
            };
            let mut batch = Vec::new();
            for (turn, info) in page {
                if info.is_none() {
                    batch.push(Queued {
                        id: turn.id,
                        since: turn.recorded_at,
                        size: turn.text.len() as u64,
                    });
                }
            }
            limit_bytes(&mut batch, COMPRESS_BYTES_MAX);
            after = Some(batch.last().map_or(last, |entry| entry.id));
            if !batch.is_empty() {
                self.step(Queue::Compress, batch).await?;
            }
        }
        Ok(())
    }

    /// No queue knows when a turn's memories expire, so this reads every turn.
    async fn archive_expired(&mut self, now: Option<Millis>) -> Result<(), CallError> {
        let mut after = None;
        while self.has_time() {
            let page = self.call.read(move |engine, rows| {
                Ok(expired_after(
                    rows,
                    &rows.settings(),
                    now.unwrap_or_else(|| engine.now(rows)),
                    after,
                ))
            });
            let (ids, last) = page.await?;
            if last.is_none() {
                break;
            }
            after = last;
            let count = ids.len() as u64;
            if count > 0 {
                let change = TurnChange::ArchiveExpired(ids);
                self.call.propose_always(command(&self.call, change)).await?;
                self.report.archived += count;
                metrics::counter!("waggle_transcript_sweep_rows_total", "action" => "archived").increment(count);
                sleep(PAUSE).await;
            }
        }
        Ok(())
    }

    async fn drain(&mut self, queue: Queue, namespace: String, cutoff: Millis) -> Result<(), CallError> {
        // Each batch starts where the last ended, instead of seeking over the entries that were just deleted.
        let mut from = Millis(i64::MIN);
        while self.has_time() {
            let (namespace, limit) = (namespace.clone(), self.batch_rows);
            let batch = self
                .call
                .read(move |_, rows| Ok(rows.queued(queue, &namespace, from..cutoff, limit)));
            let mut batch = batch.await?;
            let bytes_max = if queue == Queue::Compress {
                COMPRESS_BYTES_MAX
            } else {
                self.batch_bytes
            };
            limit_bytes(&mut batch, bytes_max);
            let Some(last) = batch.last() else { break };
            from = last.since;
            // Apply refuses turns that a newer policy has made not due.
            if self.step(queue, batch).await? == 0 {
                break;
            }
        }
        Ok(())
    }

    /// Proposes one command, and returns the number of turns that it changed.
    async fn step(&mut self, queue: Queue, batch: Vec<Queued>) -> Result<u64, CallError> {
        let ids: Vec<TurnId> = batch.iter().map(|entry| entry.id).collect();
        let compressing = match queue {
            Queue::Compress => Some(self.call.engine.compressing.read().await),
            Queue::Archive | Queue::Prune => None,
        };
        let change = match queue {
            Queue::Archive => TurnChange::Archive(ids),
            Queue::Prune => TurnChange::Prune(ids),
            Queue::Compress => {
                let bodies = self.call.read(move |_, rows| {
                    let body = |id: TurnId| (id, rows.turn(id).and_then(|turn| body_of(turn.text)));
                    Ok(ids.into_iter().map(body).collect::<Vec<_>>())
                });
                TurnChange::Compress(bodies.await?)
            }
        };
        self.call.propose_always(command(&self.call, change)).await?;
        drop(compressing);
        let done = self.call.read(move |_, rows| {
            let is_done = |entry: &Queued| match (queue, rows.turn_info(entry.id)) {
                (Queue::Prune, info) => info.is_none(),
                (Queue::Archive, info) => info.is_some_and(|info| info.archived_at.is_some()),
                (Queue::Compress, info) => info.is_some(),
            };
            Ok(batch.into_iter().filter(is_done).collect::<Vec<Queued>>())
        });
        let done = done.await?;
        let (action, total) = match queue {
            Queue::Archive => ("archived", &mut self.report.archived),
            Queue::Compress => ("compressed", &mut self.report.compressed),
            Queue::Prune => {
                self.report.pruned_bytes += done.iter().map(|entry| entry.size).sum::<u64>();
                ("pruned", &mut self.report.pruned)
            }
        };
        let count = done.len() as u64;
        *total += count;
        metrics::counter!("waggle_transcript_sweep_rows_total", "action" => action).increment(count);
        sleep(PAUSE).await;
        Ok(count)
    }
}
