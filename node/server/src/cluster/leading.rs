//! The leader's part of reconciliation: Raft membership changes, and the choice of when and where to transfer leadership.
//!
//! Reconciliation is level-triggered. Each round compares a shard's membership with the placement and takes at most one step, so a
//! failed step needs no rollback. A shard that needs no step reports its membership, for the placement to record.
//!
//! Leadership moves when this node leaves the voters, is unhealthy, drained or shutting down, or is not the preferred leader. Only
//! a responsive follower is chosen as the target.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::stream::{self, StreamExt as _};
use tokio::time::Instant;
use waggle_domain::cluster::meta::{NodeId, NodeState, Placement, ReplicaState, ShardId};
use waggle_domain::cluster::placement::{self, Leading, Membership, Step};
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_shard::{Follower, Member, Role, ShardHandle, Status};

use super::leader_transfer::{PREPARE_TIMEOUT, transfer_leadership};
use crate::engine::repair::LAG_MAX;
use crate::engine::{Engine, leader_eligibility};

/// Number of shards that are reconciled or transferred concurrently.
const CONCURRENCY: usize = 16;
/// Timeout of one step of a membership change.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// A follower that has acknowledged nothing for this long is unresponsive, and is not chosen as a transfer target. Also the timeout
/// of an eligibility query, and of waking a shard at shutdown.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_000);
/// How long a node that is shutting down waits for the other nodes to report whether they are eligible to lead.
const SHUTDOWN_STATUS_TIMEOUT: Duration = Duration::from_millis(300);
/// Number of transfer attempts for each shard in one pass at shutdown.
const SHUTDOWN_ATTEMPTS_MAX: usize = 2;
/// How long a node that is shutting down keeps serving while the targets preload its indexes. In a rolling restart the targets have
/// just restarted and have cold caches. Without this wait, all writes of a large tenant would block until its index is loaded.
const SHUTDOWN_PREPARE_TIMEOUT: Duration = Duration::from_secs(8);
/// How many more times a node that is shutting down checks for shards that it leads, and the delay before each check. Another node
/// may have transferred leadership to it in the meantime.
const SHUTDOWN_RECHECKS: usize = 2;
const SHUTDOWN_RECHECK_DELAY: Duration = Duration::from_millis(25);
/// Timeout of the Raft leadership transfer itself, excluding the target's preparation.
pub(crate) const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// Takes the next membership step in every shard that this node leads. Returns the memberships of the shards that needed none.
pub(crate) async fn reconcile_membership(engine: &Arc<Engine>, placement: &Arc<Placement>) -> Vec<Membership> {
    stream::iter(engine.shards.handles())
        .map(|handle| reconcile_shard(engine, handle, Arc::clone(placement)))
        .buffer_unordered(CONCURRENCY)
        .filter_map(std::future::ready)
        .collect()
        .await
}

async fn reconcile_shard(engine: &Engine, handle: ShardHandle, placement: Arc<Placement>) -> Option<Membership> {
    let status = handle.status();
    if status.role != Role::Leader {
        return None;
    }
    let followers = handle.followers();
    let caught_up: Vec<u64> = followers
        .iter()
        .filter(|(_, follower)| is_caught_up(&status, follower))
        .map(|(replica, _)| *replica)
        .collect();
    let members: Vec<u64> = status.members.keys().copied().collect();
    let leading = Leading {
        leader: status.replica,
        voters: &status.voters,
        members: &members,
        caught_up: &caught_up,
        half_changed: status.half_changed,
    };
    let shard = status.shard;
    let Some(step) = placement::step(&placement, shard, &leading) else {
        // A leader without a quorum may have been deposed, and would report a stale membership.
        return (!status.is_joint && status.is_led).then_some(Membership {
            shard,
            voters: status.voters,
            members,
        });
    };
    tracing::info!(%shard, ?step, "changing the membership");
    // Wake a dormant shard to get fresh acknowledgements: the followers' last ones may be old.
    let _ = handle.wake(STEP_TIMEOUT).await;
    let outcome = match step {
        Step::AddLearner(replica) => {
            let address = placement.node(replica.node).map_or("", |node| node.address.as_str());
            let member = Member::new(replica.node, address);
            handle
                .add_learner(replica.id, member, STEP_TIMEOUT)
                .await
                .map_err(|error| error.to_string())
        }
        // Without a responsive majority of the new voters, the shard could commit neither writes nor a change that repairs it.
        Step::SetVoters(voters) if !status.half_changed && !could_commit(&handle, &voters) => {
            Err("a majority of the new voters is unreachable or lagging".to_owned())
        }
        Step::SetVoters(voters) => {
            let voters: BTreeSet<u64> = voters.into_iter().collect();
            handle
                .set_voters(voters, STEP_TIMEOUT)
                .await
                .map_err(|error| error.to_string())
        }
        Step::HandOver(targets) => match best_target(&handle, &targets) {
            Some(target) => transfer_leadership(engine, &handle, target, ready_by(), TRANSFER_TIMEOUT)
                .await
                .map(|_| ())
                .map_err(|error| error.to_string()),
            None => Err("no eligible leader is reachable".to_owned()),
        },
        Step::Remove(learners) => {
            let learners: BTreeSet<u64> = learners.into_iter().collect();
            handle
                .remove_learners(learners, STEP_TIMEOUT)
                .await
                .map_err(|error| error.to_string())
        }
    };
    if let Err(error) = outcome {
        // The next round resumes from whichever membership was reached.
        tracing::warn!(%shard, error, "the membership change failed");
    }
    None
}

fn ready_by() -> Instant {
    Instant::now() + PREPARE_TIMEOUT
}

fn is_caught_up(status: &Status, follower: &Follower) -> bool {
    let last = status.last_index.unwrap_or(0);
    follower.matched.is_some_and(|matched| matched + LAG_MAX >= last)
}

/// Whether this leader and its responsive, caught-up followers form a majority of `voters`.
fn could_commit(handle: &ShardHandle, voters: &[u64]) -> bool {
    let (status, followers) = (handle.status(), handle.followers());
    let ready = voters.iter().filter(|replica| {
        let follower = followers.get(replica);
        **replica == status.replica || follower.is_some_and(|it| is_responsive(it) && is_caught_up(&status, it))
    });
    2 * ready.count() > voters.len()
}

pub(super) fn is_responsive(follower: &Follower) -> bool {
    follower.heard_ago.is_some_and(|ago| ago < RESPONSE_TIMEOUT)
}

/// Returns the responsive replica in `among` with the highest match index. A transfer to an unresponsive one would leave the shard
/// leaderless until an election.
pub(crate) fn best_target(handle: &ShardHandle, among: &[u64]) -> Option<u64> {
    let followers = handle.followers();
    among
        .iter()
        .filter_map(|replica| followers.get(replica).map(|follower| (*replica, *follower)))
        .filter(|(_, follower)| is_responsive(follower))
        .max_by_key(|(_, follower)| follower.matched)
        .map(|(replica, _)| replica)
}

/// Caches which nodes are eligible to lead, so that each is queried once per pass. An ineligible node would only shed the
/// leadership again.
struct TransferTargets<'a> {
    engine: &'a Engine,
    placement: &'a Placement,
    cache: BTreeMap<NodeId, bool>,
}

impl<'a> TransferTargets<'a> {
    fn new(engine: &'a Engine, placement: &'a Placement) -> Self {
        Self {
            engine,
            placement,
            cache: BTreeMap::new(),
        }
    }

    async fn is_eligible(&mut self, node: NodeId) -> bool {
        if let Some(is_eligible) = self.cache.get(&node) {
            return *is_eligible;
        }
        let is_eligible = self.query(node).await;
        self.cache.insert(node, is_eligible);
        is_eligible
    }

    async fn query(&self, node: NodeId) -> bool {
        query_eligibility(self.engine, self.placement, node, RESPONSE_TIMEOUT).await
    }
}

async fn query_eligibility(engine: &Engine, placement: &Placement, node: NodeId, timeout: Duration) -> bool {
    let fallback = placement.node(node).map_or("", |info| info.address.as_str());
    let Ok(channel) = engine.peers.channel(node, fallback) else {
        return false;
    };
    let mut client = MetaServiceClient::new(channel);
    let response = tokio::time::timeout(timeout, client.node_status(wire::NodeStatusRequest {})).await;
    matches!(response, Ok(Ok(status)) if !status.get_ref().unfit_to_lead)
}

/// Transfers the leadership of at most `limit` shards to healthier nodes, because this node is unfit to lead (for example, its disk
/// is full or stalled) or is being drained. A shard without an eligible target stays here. Returns the number of transfers
/// attempted.
pub(crate) async fn shed_leadership(engine: &Arc<Engine>, placement: &Placement, limit: usize) -> usize {
    let is_disk_stalled = leader_eligibility::is_disk_stalled(engine);
    let mut targets = TransferTargets::new(engine, placement);
    let mut transfers: Vec<(ShardHandle, u64)> = Vec::new();
    // The transfers share one deadline, so a single urgent transfer makes all of them skip the preparation.
    let mut is_urgent = is_disk_stalled;
    for handle in engine.shards.handles().into_iter().filter(ShardHandle::leads) {
        if transfers.len() >= limit {
            break;
        }
        let Some(shard) = placement.shard(handle.shard()) else {
            continue;
        };
        let mut candidates = Vec::new();
        for replica in &shard.replicas {
            let node = placement.node(replica.node);
            let may_lead = replica.state == ReplicaState::Voting
                && replica.id != handle.replica()
                && node.is_some_and(|node| node.state == NodeState::Active);
            if may_lead && targets.is_eligible(replica.node).await {
                candidates.push(replica.id);
            }
        }
        if engine.stands_aside(&handle) {
            // This replica is corrupt and serves no requests. Any intact voter is a better leader, so do not wait for it to
            // prepare.
            let intact = engine.sound_successors(&handle);
            candidates.retain(|replica| intact.contains(replica));
            candidates = if candidates.is_empty() { intact } else { candidates };
            is_urgent = true;
        }
        if candidates.is_empty() {
            continue;
        }
        if handle.is_dormant() {
            // A dormant leader does not know which followers are responsive. Wake it, and decide in the next round.
            let _ = handle.wake(TRANSFER_TIMEOUT).await;
            continue;
        }
        let (status, followers) = (handle.status(), handle.followers());
        let others = status
            .voters
            .iter()
            .filter(|voter| followers.get(voter).is_some_and(is_responsive));
        // With a stalled disk this node cannot persist a vote, so the other voters must form a majority by themselves. If they
        // cannot, no leader would be elected, whereas this one may still serve reads.
        if is_disk_stalled && 2 * others.count() <= status.voters.len() {
            continue;
        }
        let target = best_target(&handle, &candidates).filter(|target| {
            let follower = followers.get(target);
            follower.is_some_and(|follower| is_caught_up(&status, follower))
        });
        transfers.extend(target.map(|target| (handle, target)));
    }
    let count = transfers.len();
    let ready_by = if is_urgent { Instant::now() } else { ready_by() };
    // Run the transfers concurrently: with a stalled disk this node does not see them succeed, so each runs until its timeout.
    stream::iter(transfers)
        .map(|(handle, target)| async move {
            let outcome = transfer_leadership(engine, &handle, target, ready_by, TRANSFER_TIMEOUT).await;
            let outcome = outcome.map_or_else(|error| error.to_string(), |_| "done".to_owned());
            tracing::warn!(shard = %handle.shard(), to = target, outcome, "transferring leadership to a healthier node");
        })
        .buffer_unordered(CONCURRENCY)
        .collect::<()>()
        .await;
    count
}

/// Transfers shards for which `may_transfer` is true to their preferred leaders, with at most `limit` attempts. Returns the shards
/// that were transferred.
pub(crate) async fn balance(
    engine: &Arc<Engine>,
    placement: &Placement,
    may_transfer: impl Fn(ShardId) -> bool,
    limit: usize,
) -> Vec<ShardId> {
    let preferred = placement::preferred_leaders(placement);
    let mut targets = TransferTargets::new(engine, placement);
    let (mut tried, mut transferred) = (0, Vec::new());
    // All transfers of a round share one deadline, so that they do not delay the next round's other work.
    let ready_by = ready_by();
    for handle in engine.shards.handles() {
        let status = handle.status();
        let Some((replica, node)) = preferred.get(&status.shard).copied() else {
            continue;
        };
        let is_misplaced = status.role == Role::Leader && replica != status.replica;
        if !is_misplaced || status.is_joint || !status.voters.contains(&replica) || !may_transfer(status.shard) {
            continue;
        }
        // Check this before waking the shard, or a preferred leader with a full disk would keep its shards from staying dormant.
        if !targets.is_eligible(node).await {
            continue;
        }
        if status.dormant {
            // A dormant leader does not know which followers are responsive. Wake it, and decide in the next round.
            let _ = handle.wake(TRANSFER_TIMEOUT).await;
            continue;
        }
        let ready = handle
            .followers()
            .get(&replica)
            .is_some_and(|follower| is_responsive(follower) && is_caught_up(&status, follower));
        if !ready {
            continue;
        }
        tried += 1;
        match transfer_leadership(engine, &handle, replica, ready_by, TRANSFER_TIMEOUT).await {
            Ok(took) => {
                tracing::info!(shard = %status.shard, to = %node, ms = took.as_millis(), "transferred leadership of a shard");
                transferred.push(status.shard);
            }
            Err(error) => tracing::warn!(shard = %status.shard, to = %node, %error, "leadership transfer failed"),
        }
        // After the deadline, further targets would become leaders without preparation or a check that they have caught up.
        if tried >= limit || Instant::now() >= ready_by {
            break;
        }
    }
    transferred
}

/// Transfers the leadership of every shard to other nodes before shutdown. Returns the number of shards whose transfer failed.
pub(crate) async fn transfer_all_for_shutdown(engine: &Arc<Engine>) -> usize {
    // This node reports itself as unfit to lead from here on, so that other nodes do not transfer leadership back.
    engine.leaving.store(true, Ordering::Relaxed);
    // All shards share one deadline, because the operator or supervisor is waiting for this node to exit.
    let ready_by = Instant::now() + SHUTDOWN_PREPARE_TIMEOUT;
    let mut remaining = transfer_led_shards(engine, ready_by).await;
    for _ in 0..SHUTDOWN_RECHECKS {
        tokio::time::sleep(SHUTDOWN_RECHECK_DELAY).await;
        remaining = transfer_led_shards(engine, ready_by).await;
    }
    remaining
}

/// Transfers the shards that this node currently leads. Returns the number of shards whose transfer failed.
async fn transfer_led_shards(engine: &Arc<Engine>, ready_by: Instant) -> usize {
    let placement = engine.placement.load().clone();
    let led: Vec<ShardHandle> = engine.shards.handles().into_iter().filter(ShardHandle::leads).collect();
    let others: Vec<_> = placement
        .nodes
        .iter()
        .filter(|node| node.id != engine.node && node.state != NodeState::Gone)
        .collect();
    if led.is_empty() || others.is_empty() {
        return 0;
    }
    let queries = others.into_iter().map(|node| async {
        (
            node.id.0,
            query_eligibility(engine, &placement, node.id, SHUTDOWN_STATUS_TIMEOUT).await,
        )
    });
    let willing: BTreeSet<u64> = futures::future::join_all(queries)
        .await
        .into_iter()
        .filter_map(|(node, is_eligible)| is_eligible.then_some(node))
        .collect();
    let willing = &willing;
    stream::iter(led)
        .map(|handle| async move {
            let status = handle.status();
            // The error can be ignored: if waking fails for lack of a quorum, there is no usable target either.
            let _ = handle.wake(RESPONSE_TIMEOUT).await;
            let is_willing = |replica: &u64| {
                let member = status.members.get(replica);
                member.is_some_and(|member| willing.contains(&member.node))
            };
            let mut candidates: Vec<u64> = status.voters.iter().copied().filter(is_willing).collect();
            for _ in 0..SHUTDOWN_ATTEMPTS_MAX {
                // Fall back to an ineligible voter, which is still better than no leader.
                let Some(target) = best_target(&handle, &candidates).or_else(|| best_target(&handle, &status.voters))
                else {
                    return usize::from(status.voters.len() > 1);
                };
                match transfer_leadership(engine, &handle, target, ready_by, TRANSFER_TIMEOUT).await {
                    Ok(_) => return 0,
                    Err(error) => tracing::warn!(shard = %status.shard, %error, "leadership transfer failed"),
                }
                candidates.retain(|replica| *replica != target);
            }
            1
        })
        .buffer_unordered(CONCURRENCY)
        .fold(0, |sum, one| std::future::ready(sum + one))
        .await
}
