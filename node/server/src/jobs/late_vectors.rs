//! Embeds what was stored as text first. Work that a former process left is found at start in the tables.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use waggle_domain::base::id::{Item, Principal, TenantId};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::command::{AttachVectors, Command, LateVector, TenantCommand};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_encoder::Divided;

use super::{Job, Round};
use crate::engine::embed::passages;
use crate::engine::indexing::IndexObserver;
use crate::engine::{Engine, tenants_with};
use crate::error::CallError;

/// Texts embedded for one AttachVectors, or more if the last item has several.
const LATE_BATCH: usize = 32;
/// How long the encoder is left alone after it took nothing.
const LATE_EVERY: Duration = Duration::from_millis(500);
/// Tenants that were announced and not yet looked at.
const ANNOUNCED_MAX: usize = 1_024;

pub(crate) struct LateVectors {
    engine: Arc<Engine>,
    observer: Arc<IndexObserver>,
    announced: mpsc::Receiver<(ShardId, TenantId)>,
    /// With the number of their texts, as last read.
    waiting: BTreeMap<(ShardId, TenantId), u64>,
    /// The last turn that was taken from each queue. A scan from its start would pass all the entries that were deleted lately.
    cursors: BTreeMap<(ShardId, TenantId), Option<Item>>,
}

impl LateVectors {
    pub(crate) fn new(engine: Arc<Engine>, observer: Arc<IndexObserver>) -> Self {
        let (announce, announced) = mpsc::channel(ANNOUNCED_MAX);
        observer.announce_late_vectors(announce);
        for handle in engine.shards.handles() {
            observer.look_through(handle.shard());
        }
        Self {
            engine,
            observer,
            announced,
            waiting: BTreeMap::new(),
            cursors: BTreeMap::new(),
        }
    }
}

impl Job for LateVectors {
    const NAME: &str = "late_vectors";
    const INTERVAL: Duration = Duration::from_secs(2);
    /// The other tenants wait as long as the one that failed.
    const BACKOFF_MAX: Duration = LATE_EVERY;

    async fn run(&mut self, round: &mut Round) {
        for shard in self.observer.take_unheard() {
            let awaits = |rows: TenantRows<'_>| rows.state().awaiting_vectors > 0;
            let found = self.engine.blocking(move |engine| tenants_with(engine, shard, &awaits));
            let Some(tenants) = round.check(found.await) else {
                self.observer.look_through(shard);
                continue;
            };
            for tenant in tenants {
                self.waiting.entry((shard, tenant)).or_default();
            }
        }
        while let Ok(next) = self.announced.try_recv() {
            self.waiting.entry(next).or_default();
        }
        let mut has_progressed = false;
        for ((shard, tenant), mut count) in self.waiting.clone() {
            if self.cursors.len() >= ANNOUNCED_MAX {
                self.cursors.clear();
            }
            let cursor = self.cursors.entry((shard, tenant.clone())).or_default();
            let attached = round.check(attach_batch(&self.engine, shard, &tenant, &mut count, cursor).await);
            has_progressed |= matches!(attached, Some(Attached::Some));
            match attached {
                Some(Attached::All) => self.waiting.remove(&(shard, tenant)),
                _ => self.waiting.insert((shard, tenant), count),
            };
        }
        self.engine.embedder.set_awaiting_vectors(self.waiting.values().sum());
        if !self.waiting.is_empty() {
            round.next_in = Some(if has_progressed { Duration::ZERO } else { LATE_EVERY });
        }
    }

    async fn woken(&mut self) {
        // The observer, which this job holds, keeps the channel open.
        if let Some(next) = self.announced.recv().await {
            self.waiting.entry(next).or_default();
        }
    }
}

/// How far the waiting items of a tenant are.
enum Attached {
    /// Nothing waits any more.
    All,
    /// A batch is done; there may be more.
    Some,
    /// The encoder takes nothing right now.
    None,
}

/// Embeds some waiting items of a tenant, and notes how many there are.
async fn attach_batch(
    engine: &Arc<Engine>,
    shard: ShardId,
    tenant: &TenantId,
    count: &mut u64,
    cursor: &mut Option<Item>,
) -> Result<Attached, CallError> {
    // The leader does it; here the tenant waits in case this replica leads next, until the leader is done with it.
    let Ok(handle) = engine.shard(shard) else {
        // The replica has left this node.
        return Ok(Attached::All);
    };
    let leads = handle.leads();
    let (reading, after) = (tenant.clone(), *cursor);
    let read = engine.blocking(move |engine| {
        engine.with_rows(shard, &reading, |rows| {
            let awaiting = rows.state().awaiting_vectors;
            let texts = if leads && awaiting > 0 {
                waiting_texts(rows, after)
            } else {
                Vec::new()
            };
            Ok((awaiting, texts))
        })
    });
    let (awaiting, texts) = match read.await {
        Ok(found) => found,
        // It moved away with all that waits. The rows say so: what this node knows of the placement may be older than a
        // move that brought the tenant here.
        Err(error) if error.is_wrong_shard() => return Ok(Attached::All),
        Err(error) => return Err(error),
    };
    *count = awaiting;
    if awaiting == 0 {
        return Ok(Attached::All);
    }
    // Vectors need space, too, and can wait for it.
    if texts.is_empty() || engine.has_no_room(shard) {
        return Ok(Attached::None);
    }
    let last_turn = texts
        .last()
        .map(|last| last.item)
        .filter(|item| matches!(item, Item::Turn(_)));
    let Some(items) = embed(engine, tenant, texts).await else {
        return Ok(Attached::None);
    };
    let command = Command::Tenant(TenantCommand::AttachVectors(AttachVectors {
        tenant: tenant.clone(),
        items,
    }));
    engine.execute(shard, command).await?;
    *cursor = last_turn.or(after);
    Ok(Attached::Some)
}

/// An item that waits, with the texts that make the rows of its vector.
struct Waiting {
    item: Item,
    text_version: u32,
    author: Principal,
    texts: Vec<Divided>,
}

impl Waiting {
    fn rows(&self) -> usize {
        self.texts.iter().map(Divided::rows).sum()
    }
}

/// A prompt was embedded a moment ago for its recall.
async fn embed(engine: &Engine, tenant: &TenantId, waiting: Vec<Waiting>) -> Option<Vec<LateVector>> {
    let embedder = &engine.embedder;
    let mut known = Vec::new();
    let mut missing = Vec::new();
    let mut long = Vec::new();
    for one in &waiting {
        for text in &one.texts {
            if !text.passages.is_empty() {
                long.push(text);
                continue;
            }
            let cached = embedder.cached((tenant, &one.author), &text.text);
            if cached.is_none() {
                missing.push(text.text.clone());
            }
            known.push(cached);
        }
    }
    let (embedded, of_long) = tokio::join!(embedder.late(missing), embedder.divided_late(&long));
    for (row, vector) in known.iter_mut().filter(|row| row.is_none()).zip(embedded?) {
        *row = vector;
    }
    let mut of_long = of_long?.into_iter();
    let mut of_short = known.into_iter();
    let mut joined = Vec::new();
    for one in &waiting {
        let mut rows = Vec::new();
        for text in &one.texts {
            let source = if text.passages.is_empty() {
                &mut of_short
            } else {
                &mut of_long
            };
            rows.extend(source.take(text.rows()));
        }
        joined.push(LateVector {
            item: one.item,
            text_version: one.text_version,
            vector: passages::join(rows),
        });
    }
    Some(joined)
}

fn waiting_texts(rows: TenantRows<'_>, after: Option<Item>) -> Vec<Waiting> {
    let (mut waiting, mut count) = (Vec::new(), 0);
    let mut items = rows.memories_awaiting_vectors(LATE_BATCH);
    items.extend(
        after
            .iter()
            .flat_map(|after| rows.awaiting_vectors(Some(*after), LATE_BATCH)),
    );
    if items.is_empty() {
        items = rows.awaiting_vectors(None, LATE_BATCH);
    }
    for item in items {
        let found = match item {
            Item::Memory(id) => rows.memory(id).map(|memory| Waiting {
                item,
                text_version: memory.text_version,
                texts: vec![passages::of_memory(&memory.label, &memory.content)],
                author: memory.author,
            }),
            Item::Turn(id) => rows.turn(id).map(|turn| Waiting {
                item,
                text_version: 0,
                texts: passages::turn_texts(turn.role, &turn.text)
                    .into_iter()
                    .map(Divided::from)
                    .collect(),
                author: turn.author,
            }),
        };
        let found = found.unwrap_or_else(|| Waiting {
            item,
            text_version: 0,
            texts: vec![Divided::default()],
            author: Principal(String::new()),
        });
        count += found.rows();
        waiting.push(found);
        if count >= LATE_BATCH {
            break;
        }
    }
    waiting
}
