//! Liveness of pairs of nodes. A node whose leaders sleep says to each node of their followers that it is there, once a
//! heartbeat interval for all shards together, and once a second for which leaders it stands: its sleeping followers
//! trust that instead of heartbeats. Every replica counts passes of its own watch and not time, so that a process that
//! was paused does not find everybody else dead when it goes on.
//!
//! The list makes all else simple. It is how a leader asks followers to sleep, how one that woke by mistake sleeps
//! again, and what is missing when a leader has halted on a node that lives.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use waggle_domain::cluster::meta::{NodeId, ShardId};
use xxhash_rust::xxh3::xxh3_64;

use crate::codec::Malformed;
use crate::dormant::Wake;
use crate::handle::ShardHandle;
use crate::message::{Message, Vouch, VouchAnswer, Vouched};
use crate::ports::{CallKind, Target, Transport, TransportError};
use crate::settings::Settings;
use crate::types::ReplicaId;

/// Passes of the watch in one heartbeat interval.
const PASSES_PER_HEARTBEAT: u32 = 2;
/// Every so many vouches have the list with them.
const LIST_EVERY: u64 = 5;
/// Sleeping followers that wake in one pass because of a lost node, at most: each asks the others for votes.
const WAKES_MAX: usize = 64;
/// Leaders that sleep under one pair of nodes, at most: what one list can hold.
pub(crate) const VOUCHED_MAX: usize = 8_192;
/// Passes that all wait besides the lease, so that each follower refuses nobody whom the other has given up.
const PATIENCE_MIN: u32 = 3;

/// Another node, as its sleeping followers here see it, from one start of it to the next.
#[derive(Debug)]
pub(crate) struct Neighbour {
    incarnation: u64,
    lease_passes: u32,
    /// Passes since it was last heard.
    silent: AtomicU32,
    /// Lists that came.
    round: AtomicU64,
    restarted: AtomicBool,
}

impl Neighbour {
    fn new(incarnation: u64, lease_passes: u32) -> Self {
        Self {
            incarnation,
            lease_passes,
            silent: AtomicU32::new(0),
            round: AtomicU64::new(0),
            restarted: AtomicBool::new(false),
        }
    }

    /// It was heard within the lease, and is the process that vouched.
    pub(crate) fn lives(&self) -> bool {
        !self.has_restarted() && self.silent_passes() < self.lease_passes
    }

    pub(crate) fn silent_passes(&self) -> u32 {
        self.silent.load(Ordering::Relaxed)
    }

    pub(crate) fn has_restarted(&self) -> bool {
        self.restarted.load(Ordering::Relaxed)
    }

    pub(crate) fn round(&self) -> u64 {
        self.round.load(Ordering::Relaxed)
    }
}

/// What a node knows of its neighbours.
pub(crate) struct Neighbours {
    /// Tells one start of this process from another.
    incarnation: u64,
    lease_passes: u32,
    known: Mutex<BTreeMap<NodeId, Arc<Neighbour>>>,
}

impl Neighbours {
    pub(crate) fn new(settings: &Settings) -> Self {
        let passes = settings
            .election_timeout
            .1
            .as_nanos()
            .div_ceil(pass(settings).as_nanos().max(1));
        Self {
            // A new `RandomState` has new keys.
            incarnation: RandomState::new().hash_one(0_u8),
            lease_passes: u32::try_from(passes).unwrap_or(u32::MAX / 2),
            known: Mutex::new(BTreeMap::new()),
        }
    }

    fn heard(&self, node: NodeId, incarnation: u64) -> Arc<Neighbour> {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let neighbour = known
            .entry(node)
            .or_insert_with(|| Arc::new(Neighbour::new(incarnation, self.lease_passes)));
        if neighbour.incarnation != incarnation {
            neighbour.restarted.store(true, Ordering::Relaxed);
            *neighbour = Arc::new(Neighbour::new(incarnation, self.lease_passes));
        }
        neighbour.silent.store(0, Ordering::Relaxed);
        Arc::clone(neighbour)
    }

    fn pass(&self) {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        for neighbour in known.values() {
            let silent = neighbour.silent_passes().saturating_add(1);
            neighbour.silent.store(silent, Ordering::Relaxed);
        }
    }

    /// Answers a vouch. Nothing is waited for, so what came before it in the stream was begun before, and what comes
    /// after it finds its replica asleep.
    pub(crate) fn answer(&self, body: &[u8], get: impl Fn(ShardId) -> Option<ShardHandle>) -> Result<Bytes, Malformed> {
        let vouch = Vouch::from_bytes(body)?;
        let from = self.heard(NodeId(vouch.node), vouch.incarnation);
        let Some(sleeping) = vouch.sleeping else {
            return Ok(VouchAnswer::default().to_bytes());
        };
        let round = from.round.fetch_add(1, Ordering::Relaxed) + 1;
        let refused = sleeping
            .into_iter()
            .filter(|vouched| {
                let agrees = get(vouched.shard)
                    .filter(|handle| handle.replica() == vouched.to)
                    .is_some_and(|handle| handle.follow_asleep(vouched.from, vouched.point, &from, round));
                !agrees
            })
            .map(|vouched| vouched.shard)
            .collect();
        Ok(VouchAnswer { refused }.to_bytes())
    }
}

fn pass(settings: &Settings) -> Duration {
    settings.heartbeat_interval / PASSES_PER_HEARTBEAT
}

/// What was asked of a node, and its answer.
struct Asked {
    followers: Vec<(ShardId, ReplicaId)>,
    answer: Result<Bytes, TransportError>,
}

/// Watches, vouches, and lets leaders sleep, until it is dropped.
pub(crate) async fn keep(
    all: impl Fn() -> Vec<ShardHandle>,
    get: impl Fn(ShardId) -> Option<ShardHandle>,
    neighbours: Arc<Neighbours>,
    wire: Arc<dyn Transport>,
    settings: Arc<Settings>,
) {
    let mut passes = tokio::time::interval(pass(&settings));
    passes.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut asked: FuturesUnordered<BoxFuture<'static, Asked>> = FuturesUnordered::new();
    let mut count = 0_u64;
    loop {
        tokio::select! {
            _ = passes.tick() => {}
            Some(answer) = asked.next(), if !asked.is_empty() => {
                take_answer(answer, &get).await;
                continue;
            }
        }
        count += 1;
        let handles = all();
        neighbours.pass();
        for handle in &handles {
            handle.note_majority(neighbours.lease_passes);
        }
        watch(&handles, &neighbours, &settings);
        let per_vouch = u64::from(PASSES_PER_HEARTBEAT);
        match (count / per_vouch, count % per_vouch) {
            (number, 0) => {
                let with_list = number % LIST_EVERY == 0;
                for (target, vouch) in vouches(&handles, neighbours.incarnation, with_list) {
                    asked.push(ask(&*wire, target, vouch, settings.election_timeout.0));
                }
            }
            // Some time before the list goes out: what was on its way when the ticks stopped arrives before it.
            (number, 1) if number % LIST_EVERY == LIST_EVERY / 2 => {
                if let Some(unused) = settings.dormant_after {
                    doze(&handles, unused);
                }
            }
            _ => {}
        }
    }
}

/// Wakes followers whose leader nobody vouches for any more.
fn watch(handles: &[ShardHandle], neighbours: &Neighbours, settings: &Settings) {
    let spread = settings.election_timeout.1.saturating_sub(settings.election_timeout.0);
    let spread = u64::try_from(spread.as_nanos() / pass(settings).as_nanos().max(1)).unwrap_or(u64::MAX);
    let mut woken = 0;
    for handle in handles {
        let patience = PATIENCE_MIN + stagger(handle, spread);
        let Some(why) = handle.misses_leader(neighbours.lease_passes, patience) else {
            continue;
        };
        woken += 1;
        if woken > WAKES_MAX {
            // The rest in the next pass.
            break;
        }
        handle.wake_for(why);
    }
}

/// A number of passes below `spread`, another for each replica: the shards of a lost node wake one after the other, and
/// the followers of one shard do not ask for votes at the same moment.
fn stagger(handle: &ShardHandle, spread: u64) -> u32 {
    let mut name = [0; 12];
    name[..4].copy_from_slice(&handle.shard().0.to_le_bytes());
    name[4..].copy_from_slice(&handle.replica().to_le_bytes());
    u32::try_from(xxh3_64(&name).checked_rem(spread).unwrap_or(0)).unwrap_or(0)
}

fn doze(handles: &[ShardHandle], unused: Duration) {
    let mut asleep = handles.iter().filter(|handle| handle.is_dormant()).count();
    for handle in handles.iter().filter(|handle| handle.leads()) {
        if asleep >= VOUCHED_MAX {
            return;
        }
        if handle.doze(unused) {
            asleep += 1;
        }
    }
}

/// One vouch for each node that has followers of leaders that sleep here.
fn vouches(handles: &[ShardHandle], incarnation: u64, with_list: bool) -> Vec<(Target, Vouch)> {
    let mut by_node: BTreeMap<NodeId, (Target, Vouch)> = BTreeMap::new();
    for handle in handles {
        let Some((point, followers)) = handle.vouches() else {
            continue;
        };
        let Some(this) = handle.own_node() else { continue };
        for target in followers {
            let vouched = Vouched {
                shard: target.shard,
                from: target.from,
                to: target.to,
                point,
            };
            let (_, vouch) = by_node.entry(target.member.node()).or_insert_with(|| {
                let vouch = Vouch {
                    node: this.0,
                    incarnation,
                    sleeping: with_list.then(Vec::new),
                };
                (target, vouch)
            });
            if let Some(sleeping) = &mut vouch.sleeping {
                sleeping.push(vouched);
            }
        }
    }
    by_node.into_values().collect()
}

fn ask(wire: &dyn Transport, target: Target, vouch: Vouch, timeout: Duration) -> BoxFuture<'static, Asked> {
    let followers = vouch
        .sleeping
        .iter()
        .flatten()
        .map(|vouched| (vouched.shard, vouched.to))
        .collect();
    let answer = wire.call(&target, vouch.frame(CallKind::Vouch), timeout);
    Box::pin(async move {
        let answer = answer.await;
        Asked { followers, answer }
    })
}

async fn take_answer(asked: Asked, get: impl Fn(ShardId) -> Option<ShardHandle>) {
    let answer = asked.answer.ok().and_then(|bytes| VouchAnswer::from_bytes(&bytes).ok());
    let refused: Option<BTreeSet<ShardId>> = answer.map(|answer| answer.refused.into_iter().collect());
    for (shard, follower) in asked.followers {
        let Some(handle) = get(shard) else { continue };
        let stays = match &refused {
            Some(refused) if !refused.contains(&shard) => {
                handle.agreed(follower);
                true
            }
            Some(_) => false,
            None => {
                handle.unanswered(follower);
                handle.may_sleep_without(follower)
            }
        };
        if !stays && handle.leads_asleep() {
            handle.wake_and_speak(Wake::Refused).await;
        }
    }
}
