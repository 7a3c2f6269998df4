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
use crate::message::{DormantLeader, Message, NodeHeartbeat, NodeHeartbeatResponse};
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
pub(crate) const DORMANT_LEADERS_MAX: usize = 8_192;
/// Passes that all wait besides the lease, so that each follower refuses nobody whom the other has given up.
const GRACE_PASSES_MIN: u32 = 3;

/// Another node, as its sleeping followers here see it, from one start of it to the next.
#[derive(Debug)]
pub(crate) struct PeerLiveness {
    incarnation: u64,
    lease_passes: u32,
    /// Passes since it was last heard.
    passes_since_heartbeat: AtomicU32,
    /// Lists that came.
    round: AtomicU64,
    restarted: AtomicBool,
}

impl PeerLiveness {
    fn new(incarnation: u64, lease_passes: u32) -> Self {
        Self {
            incarnation,
            lease_passes,
            passes_since_heartbeat: AtomicU32::new(0),
            round: AtomicU64::new(0),
            restarted: AtomicBool::new(false),
        }
    }

    /// It was heard within the lease, and is the process that vouched.
    pub(crate) fn is_alive(&self) -> bool {
        !self.has_restarted() && self.passes_since_heartbeat() < self.lease_passes
    }

    pub(crate) fn passes_since_heartbeat(&self) -> u32 {
        self.passes_since_heartbeat.load(Ordering::Relaxed)
    }

    pub(crate) fn has_restarted(&self) -> bool {
        self.restarted.load(Ordering::Relaxed)
    }

    pub(crate) fn round(&self) -> u64 {
        self.round.load(Ordering::Relaxed)
    }
}

/// What a node knows of its neighbours.
pub(crate) struct PeerTracker {
    /// Tells one start of this process from another.
    incarnation: u64,
    lease_passes: u32,
    known: Mutex<BTreeMap<NodeId, Arc<PeerLiveness>>>,
}

impl PeerTracker {
    pub(crate) fn new(settings: &Settings) -> Self {
        let passes = settings
            .election_timeout
            .1
            .as_nanos()
            .div_ceil(pass_interval(settings).as_nanos().max(1));
        Self {
            // A new `RandomState` has new keys.
            incarnation: RandomState::new().hash_one(0_u8),
            lease_passes: u32::try_from(passes).unwrap_or(u32::MAX / 2),
            known: Mutex::new(BTreeMap::new()),
        }
    }

    fn record_heartbeat(&self, node: NodeId, incarnation: u64) -> Arc<PeerLiveness> {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let peer = known
            .entry(node)
            .or_insert_with(|| Arc::new(PeerLiveness::new(incarnation, self.lease_passes)));
        if peer.incarnation != incarnation {
            peer.restarted.store(true, Ordering::Relaxed);
            *peer = Arc::new(PeerLiveness::new(incarnation, self.lease_passes));
        }
        peer.passes_since_heartbeat.store(0, Ordering::Relaxed);
        Arc::clone(peer)
    }

    fn count_pass(&self) {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        for peer in known.values() {
            let passes = peer.passes_since_heartbeat().saturating_add(1);
            peer.passes_since_heartbeat.store(passes, Ordering::Relaxed);
        }
    }

    /// Answers a vouch. Nothing is waited for, so what came before it in the stream was begun before, and what comes
    /// after it finds its replica asleep.
    pub(crate) fn handle_heartbeat(
        &self,
        body: &[u8],
        get: impl Fn(ShardId) -> Option<ShardHandle>,
    ) -> Result<Bytes, Malformed> {
        let heartbeat = NodeHeartbeat::from_bytes(body)?;
        let from = self.record_heartbeat(NodeId(heartbeat.node), heartbeat.incarnation);
        let Some(dormant_leaders) = heartbeat.dormant_leaders else {
            return Ok(NodeHeartbeatResponse::default().to_bytes());
        };
        let round = from.round.fetch_add(1, Ordering::Relaxed) + 1;
        let refused = dormant_leaders
            .into_iter()
            .filter(|leader| {
                let agrees = get(leader.shard)
                    .filter(|handle| handle.replica() == leader.to)
                    .is_some_and(|handle| handle.try_follow_dormant_leader(leader.from, leader.point, &from, round));
                !agrees
            })
            .map(|leader| leader.shard)
            .collect();
        Ok(NodeHeartbeatResponse { refused }.to_bytes())
    }
}

fn pass_interval(settings: &Settings) -> Duration {
    settings.heartbeat_interval / PASSES_PER_HEARTBEAT
}

/// What was asked of a node, and its answer.
struct HeartbeatResult {
    followers: Vec<(ShardId, ReplicaId)>,
    response: Result<Bytes, TransportError>,
}

/// Watches, vouches, and lets leaders sleep, until it is dropped.
pub(crate) async fn run(
    all: impl Fn() -> Vec<ShardHandle>,
    get: impl Fn(ShardId) -> Option<ShardHandle>,
    peers: Arc<PeerTracker>,
    transport: Arc<dyn Transport>,
    settings: Arc<Settings>,
) {
    let mut passes = tokio::time::interval(pass_interval(&settings));
    passes.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut in_flight: FuturesUnordered<BoxFuture<'static, HeartbeatResult>> = FuturesUnordered::new();
    let mut count = 0_u64;
    loop {
        tokio::select! {
            _ = passes.tick() => {}
            Some(result) = in_flight.next(), if !in_flight.is_empty() => {
                handle_response(result, &get).await;
                continue;
            }
        }
        count += 1;
        let handles = all();
        peers.count_pass();
        for handle in &handles {
            handle.check_quorum(peers.lease_passes);
        }
        wake_timed_out_followers(&handles, &peers, &settings);
        let per_heartbeat = u64::from(PASSES_PER_HEARTBEAT);
        match (count / per_heartbeat, count % per_heartbeat) {
            (number, 0) => {
                let with_list = number % LIST_EVERY == 0;
                for (target, heartbeat) in build_heartbeats(&handles, peers.incarnation, with_list) {
                    in_flight.push(send_heartbeat(
                        &*transport,
                        target,
                        heartbeat,
                        settings.election_timeout.0,
                    ));
                }
            }
            // Some time before the list goes out: what was on its way when the ticks stopped arrives before it.
            (number, 1) if number % LIST_EVERY == LIST_EVERY / 2 => {
                if let Some(idle_timeout) = settings.dormant_after {
                    make_idle_leaders_dormant(&handles, idle_timeout);
                }
            }
            _ => {}
        }
    }
}

/// Wakes followers whose leader nobody vouches for any more.
fn wake_timed_out_followers(handles: &[ShardHandle], peers: &PeerTracker, settings: &Settings) {
    let spread = settings.election_timeout.1.saturating_sub(settings.election_timeout.0);
    let spread = u64::try_from(spread.as_nanos() / pass_interval(settings).as_nanos().max(1)).unwrap_or(u64::MAX);
    let mut woken = 0;
    for handle in handles {
        let grace_passes = GRACE_PASSES_MIN + stagger(handle, spread);
        let Some(why) = handle.check_leader_timeout(peers.lease_passes, grace_passes) else {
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

fn make_idle_leaders_dormant(handles: &[ShardHandle], idle_timeout: Duration) {
    let mut dormant = handles.iter().filter(|handle| handle.is_dormant()).count();
    for handle in handles.iter().filter(|handle| handle.leads()) {
        if dormant >= DORMANT_LEADERS_MAX {
            return;
        }
        if handle.try_become_dormant(idle_timeout) {
            dormant += 1;
        }
    }
}

/// One vouch for each node that has followers of leaders that sleep here.
fn build_heartbeats(handles: &[ShardHandle], incarnation: u64, with_list: bool) -> Vec<(Target, NodeHeartbeat)> {
    let mut by_node: BTreeMap<NodeId, (Target, NodeHeartbeat)> = BTreeMap::new();
    for handle in handles {
        let Some((point, followers)) = handle.check_dormant_leader() else {
            continue;
        };
        let Some(own_node) = handle.own_node() else { continue };
        for target in followers {
            let leader = DormantLeader {
                shard: target.shard,
                from: target.from,
                to: target.to,
                point,
            };
            let (_, heartbeat) = by_node.entry(target.member.node()).or_insert_with(|| {
                let heartbeat = NodeHeartbeat {
                    node: own_node.0,
                    incarnation,
                    dormant_leaders: with_list.then(Vec::new),
                };
                (target, heartbeat)
            });
            if let Some(dormant_leaders) = &mut heartbeat.dormant_leaders {
                dormant_leaders.push(leader);
            }
        }
    }
    by_node.into_values().collect()
}

fn send_heartbeat(
    transport: &dyn Transport,
    target: Target,
    heartbeat: NodeHeartbeat,
    timeout: Duration,
) -> BoxFuture<'static, HeartbeatResult> {
    let followers = heartbeat
        .dormant_leaders
        .iter()
        .flatten()
        .map(|leader| (leader.shard, leader.to))
        .collect();
    let response = transport.call(&target, heartbeat.frame(CallKind::Vouch), timeout);
    Box::pin(async move {
        let response = response.await;
        HeartbeatResult { followers, response }
    })
}

async fn handle_response(result: HeartbeatResult, get: impl Fn(ShardId) -> Option<ShardHandle>) {
    let response = result
        .response
        .ok()
        .and_then(|bytes| NodeHeartbeatResponse::from_bytes(&bytes).ok());
    let refused: Option<BTreeSet<ShardId>> = response.map(|response| response.refused.into_iter().collect());
    for (shard, follower) in result.followers {
        let Some(handle) = get(shard) else { continue };
        let stays_dormant = match &refused {
            Some(refused) if !refused.contains(&shard) => {
                handle.record_agreement(follower);
                true
            }
            Some(_) => false,
            None => {
                handle.record_missed_response(follower);
                handle.may_stay_dormant_without(follower)
            }
        };
        if !stays_dormant && handle.is_dormant_leader() {
            handle.wake_and_send_heartbeat(Wake::Refused).await;
        }
    }
}
