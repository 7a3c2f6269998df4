//! Node heartbeats (coalesced heartbeats), and the watchdog that drives dormancy.
//!
//! A node with dormant leaders sends one heartbeat per interval to each node that hosts their followers, for all shards together.
//! Every fifth heartbeat (once a second by default) carries the list of those leaders. Dormant followers rely on these messages
//! instead of Raft heartbeats. Timeouts count passes of the local watchdog loop and not elapsed time, so a process that resumes
//! after a pause does not consider all its peers dead.
//!
//! The list is always complete, so one mechanism serves three purposes. It asks followers to become dormant, it returns a
//! follower that woke needlessly to dormancy, and by omission it reveals a leader that has halted on a live node.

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

/// Watchdog passes per heartbeat interval.
const PASSES_PER_HEARTBEAT: u32 = 2;
/// One in this many node heartbeats carries the list of dormant leaders.
const LIST_EVERY: u64 = 5;
/// The most followers that time out and wake in one pass. It limits the burst of elections after a node fails.
const WAKES_MAX: usize = 64;
/// The most leaders in one list. No further leader becomes dormant on a node that has this many dormant replicas.
pub(crate) const DORMANT_LEADERS_MAX: usize = 8_192;
/// The fewest passes that a follower waits in addition to the lease. By the time it campaigns, the leader's node has also timed
/// out at the other followers, so they do not refuse its request.
const GRACE_PASSES_MIN: u32 = 3;

/// The liveness of one incarnation of a peer node, shared by the local dormant followers whose leaders it hosts.
#[derive(Debug)]
pub(crate) struct PeerLiveness {
    incarnation: u64,
    lease_passes: u32,
    passes_since_heartbeat: AtomicU32,
    /// The number of leader lists received.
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

    /// Whether this incarnation has sent a heartbeat within the lease and has not been replaced by a restart.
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

/// Tracks the liveness of all peers that send node heartbeats to this node.
pub(crate) struct PeerTracker {
    /// A random number that distinguishes this run of the process from earlier ones.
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

    /// Handles a node heartbeat and returns the encoded response. It is synchronous to preserve the order of the stream: earlier
    /// messages have already started processing, and later ones find their replica dormant.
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

/// The followers that a node heartbeat listed, and the peer's response.
struct HeartbeatResult {
    followers: Vec<(ShardId, ReplicaId)>,
    response: Result<Bytes, TransportError>,
}

/// Runs the watchdog until the future is dropped. It checks quorums, wakes followers whose leader timed out, sends node
/// heartbeats and makes idle leaders dormant.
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
            // Leaders become dormant midway between two lists, so that Raft messages still in flight arrive before the next list.
            (number, 1) if number % LIST_EVERY == LIST_EVERY / 2 => {
                if let Some(idle_timeout) = settings.dormant_after {
                    make_idle_leaders_dormant(&handles, idle_timeout);
                }
            }
            _ => {}
        }
    }
}

/// Wakes the dormant followers whose leader is no longer confirmed by node heartbeats.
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
            // The remaining followers wake in a later pass.
            break;
        }
        handle.wake_for(why);
    }
}

/// Jitter of fewer than `spread` passes, derived from the shard and the replica. It spreads out the wake-ups after a node fails,
/// and makes it unlikely that the followers of one shard campaign at the same moment.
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

/// Builds one heartbeat for each node that hosts a follower of a local dormant leader.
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
