//! What the leader of a shard does besides leading: it makes the membership what the placement says, reports what it
//! became, and hands its office to the node that should have it.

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

use super::leader_transfer::{READY_TIME_MAX, hand_over};
use crate::engine::repair::LAG_MAX;
use crate::engine::{Engine, leader_eligibility};

/// Shards that are looked after at the same time.
const AT_ONCE: usize = 16;
/// Longest time of one step.
const STEP_TIME_MAX: Duration = Duration::from_secs(10);
/// A follower that acknowledged nothing for this long is not given an office.
const SILENT_MAX: Duration = Duration::from_millis(1_000);
/// How long a node that stops waits for others to say whether they would lead.
const HEIR_PATIENCE: Duration = Duration::from_millis(300);
/// Voters that a node which stops tries to hand a shard to.
const HEIRS_MAX: usize = 2;
/// How long a node that stops serves on while others read its indexes. In a rolling restart those have just been restarted, too, and
/// have none: without this time all writes of a large tenant wait for its index.
const LEAVE_READY_MAX: Duration = Duration::from_secs(8);
/// How often, and when, a node that stops looks for shards that it still leads: others may have given it one meanwhile.
const LATE_LOOKS: usize = 2;
const LATE_LOOK_AFTER: Duration = Duration::from_millis(25);
/// Longest time of a handover.
pub(crate) const HAND_OVER_TIME_MAX: Duration = Duration::from_secs(2);

/// Works on every shard that this node leads, and gives what their memberships are now.
pub(crate) async fn tend(engine: &Arc<Engine>, placement: &Arc<Placement>) -> Vec<Membership> {
    stream::iter(engine.shards.handles())
        .map(|handle| tend_one(engine, handle, Arc::clone(placement)))
        .buffer_unordered(AT_ONCE)
        .filter_map(std::future::ready)
        .collect()
        .await
}

async fn tend_one(engine: &Engine, handle: ShardHandle, placement: Arc<Placement>) -> Option<Membership> {
    let status = handle.status();
    if status.role != Role::Leader {
        return None;
    }
    let followers = handle.followers();
    let caught_up: Vec<u64> = followers
        .iter()
        .filter(|(_, follower)| has_the_log(&status, follower))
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
        // Who leads without a majority may have been replaced, and tell of members of long ago.
        return (!status.is_joint && status.is_led).then_some(Membership {
            shard,
            voters: status.voters,
            members,
        });
    };
    tracing::info!(%shard, ?step, "change the membership");
    // So that followers are heard: what they last acknowledged may be long ago.
    let _ = handle.wake(STEP_TIME_MAX).await;
    let outcome = match step {
        Step::AddLearner(replica) => {
            let address = placement.node(replica.node).map_or("", |node| node.address.as_str());
            let member = Member::new(replica.node, address);
            handle
                .add_learner(replica.id, member, STEP_TIME_MAX)
                .await
                .map_err(|error| error.to_string())
        }
        // A majority that does not answer would end the shard's writes, and no later change could mend it.
        Step::SetVoters(voters) if !status.half_changed && !could_commit(&handle, &voters) => {
            Err("a majority of the new voters is unreachable or lagging".to_owned())
        }
        Step::SetVoters(voters) => {
            let voters: BTreeSet<u64> = voters.into_iter().collect();
            handle
                .set_voters(voters, STEP_TIME_MAX)
                .await
                .map_err(|error| error.to_string())
        }
        Step::HandOver(heirs) => match best_of(&handle, &heirs) {
            Some(heir) => hand_over(engine, &handle, heir, ready_by(), HAND_OVER_TIME_MAX)
                .await
                .map(|_| ())
                .map_err(|error| error.to_string()),
            None => Err("no eligible leader is reachable".to_owned()),
        },
        Step::Remove(over) => {
            let over: BTreeSet<u64> = over.into_iter().collect();
            handle
                .remove_learners(over, STEP_TIME_MAX)
                .await
                .map_err(|error| error.to_string())
        }
    };
    if let Err(error) = outcome {
        // The next round looks again, and goes on from whatever was reached.
        tracing::warn!(%shard, error, "the membership change failed");
    }
    None
}

fn ready_by() -> Instant {
    Instant::now() + READY_TIME_MAX
}

fn has_the_log(status: &Status, follower: &Follower) -> bool {
    let last = status.last_index.unwrap_or(0);
    follower.matched.is_some_and(|matched| matched + LAG_MAX >= last)
}

/// Whether this leader and followers that answer would be a majority of `voters`.
fn could_commit(handle: &ShardHandle, voters: &[u64]) -> bool {
    let (status, followers) = (handle.status(), handle.followers());
    let ready = voters.iter().filter(|replica| {
        let follower = followers.get(replica);
        **replica == status.replica || follower.is_some_and(|it| answers(it) && has_the_log(&status, it))
    });
    2 * ready.count() > voters.len()
}

pub(super) fn answers(follower: &Follower) -> bool {
    follower.heard_ago.is_some_and(|ago| ago < SILENT_MAX)
}

/// Of these, the replica that answers and has most of the log. One that does not answer would leave the shard without a
/// leader until an election.
pub(crate) fn best_of(handle: &ShardHandle, among: &[u64]) -> Option<u64> {
    let followers = handle.followers();
    among
        .iter()
        .filter_map(|replica| followers.get(replica).map(|follower| (*replica, *follower)))
        .filter(|(_, follower)| answers(follower))
        .max_by_key(|(_, follower)| follower.matched)
        .map(|(replica, _)| replica)
}

/// Which nodes would keep an office that they are given, asked once for each in a round.
struct TransferTargets<'a> {
    engine: &'a Engine,
    placement: &'a Placement,
    known: BTreeMap<NodeId, bool>,
}

impl<'a> TransferTargets<'a> {
    fn new(engine: &'a Engine, placement: &'a Placement) -> Self {
        Self {
            engine,
            placement,
            known: BTreeMap::new(),
        }
    }

    async fn takes(&mut self, node: NodeId) -> bool {
        if let Some(takes) = self.known.get(&node) {
            return *takes;
        }
        let takes = self.ask(node).await;
        self.known.insert(node, takes);
        takes
    }

    async fn ask(&self, node: NodeId) -> bool {
        would_lead(self.engine, self.placement, node, SILENT_MAX).await
    }
}

async fn would_lead(engine: &Engine, placement: &Placement, node: NodeId, patience: Duration) -> bool {
    let fallback = placement.node(node).map_or("", |info| info.address.as_str());
    let Ok(channel) = engine.peers.channel(node, fallback) else {
        return false;
    };
    let mut client = MetaServiceClient::new(channel);
    let asked = tokio::time::timeout(patience, client.node_status(wire::NodeStatusRequest {})).await;
    matches!(asked, Ok(Ok(status)) if !status.get_ref().unfit_to_lead)
}

/// Hands over what this node leads, at most `most` shards, to whoever is better off: because its disk is full or stands
/// still, or because it is being drained. A shard stays where no other node would take it. Gives how many were handed
/// over.
pub(crate) async fn give_away(engine: &Arc<Engine>, placement: &Placement, most: usize) -> usize {
    let stands_still = leader_eligibility::stands_still(engine);
    let mut heirs = TransferTargets::new(engine, placement);
    let mut handed: Vec<(ShardHandle, u64)> = Vec::new();
    let mut is_urgent = stands_still;
    for handle in engine.shards.handles().into_iter().filter(ShardHandle::leads) {
        if handed.len() >= most {
            break;
        }
        let Some(shard) = placement.shard(handle.shard()) else {
            continue;
        };
        let mut fit = Vec::new();
        for replica in &shard.replicas {
            let node = placement.node(replica.node);
            let may_lead = replica.state == ReplicaState::Voting
                && replica.id != handle.replica()
                && node.is_some_and(|node| node.state == NodeState::Active);
            if may_lead && heirs.takes(replica.node).await {
                fit.push(replica.id);
            }
        }
        if engine.stands_aside(&handle) {
            // It serves nobody meanwhile, so any sound voter is better, and none is waited for.
            let sound = engine.sound_successors(&handle);
            fit.retain(|replica| sound.contains(replica));
            fit = if fit.is_empty() { sound } else { fit };
            is_urgent = true;
        }
        if fit.is_empty() {
            continue;
        }
        if handle.is_dormant() {
            // Asleep it does not know who answers; the next round does.
            let _ = handle.wake(HAND_OVER_TIME_MAX).await;
            continue;
        }
        let (status, followers) = (handle.status(), handle.followers());
        let others = status
            .voters
            .iter()
            .filter(|voter| followers.get(voter).is_some_and(answers));
        // A disk that stands still keeps no vote: without this node nobody would be elected, and here reads may still work.
        if stands_still && 2 * others.count() <= status.voters.len() {
            continue;
        }
        let heir = best_of(&handle, &fit).filter(|heir| {
            let follower = followers.get(heir);
            follower.is_some_and(|follower| has_the_log(&status, follower))
        });
        handed.extend(heir.map(|heir| (handle, heir)));
    }
    let count = handed.len();
    let ready_by = if is_urgent { Instant::now() } else { ready_by() };
    // Side by side: where the disk stands still, none of them hears that it has worked.
    stream::iter(handed)
        .map(|(handle, heir)| async move {
            let outcome = hand_over(engine, &handle, heir, ready_by, HAND_OVER_TIME_MAX).await;
            let outcome = outcome.map_or_else(|error| error.to_string(), |_| "done".to_owned());
            tracing::warn!(shard = %handle.shard(), to = heir, outcome, "transferring leadership to a healthier node");
        })
        .buffer_unordered(AT_ONCE)
        .collect::<()>()
        .await;
    count
}

/// Hands the shards to their preferred leaders whose turn it is, at most `most`. Gives those that were handed over.
pub(crate) async fn balance(
    engine: &Arc<Engine>,
    placement: &Placement,
    may_move: impl Fn(ShardId) -> bool,
    most: usize,
) -> Vec<ShardId> {
    let preferred = placement::preferred_leaders(placement);
    let mut heirs = TransferTargets::new(engine, placement);
    let (mut tried, mut moved) = (0, Vec::new());
    // One for all of a round: the next one has other things to look after.
    let ready_by = ready_by();
    for handle in engine.shards.handles() {
        let status = handle.status();
        let Some((replica, node)) = preferred.get(&status.shard).copied() else {
            continue;
        };
        let leads_elsewhere = status.role == Role::Leader && replica != status.replica;
        if !leads_elsewhere || status.is_joint || !status.voters.contains(&replica) || !may_move(status.shard) {
            continue;
        }
        // Asked first, so that a node with a full disk does not keep its sleeping shards awake.
        if !heirs.takes(node).await {
            continue;
        }
        if status.dormant {
            // Asleep it does not know who answers; the next round does.
            let _ = handle.wake(HAND_OVER_TIME_MAX).await;
            continue;
        }
        let ready = handle
            .followers()
            .get(&replica)
            .is_some_and(|follower| answers(follower) && has_the_log(&status, follower));
        if !ready {
            continue;
        }
        tried += 1;
        match hand_over(engine, &handle, replica, ready_by, HAND_OVER_TIME_MAX).await {
            Ok(took) => {
                tracing::info!(shard = %status.shard, to = %node, ms = took.as_millis(), "transferred leadership of a shard");
                moved.push(status.shard);
            }
            Err(error) => tracing::warn!(shard = %status.shard, to = %node, %error, "leadership transfer failed"),
        }
        // Whoever comes last would be given its office without a look.
        if tried >= most || Instant::now() >= ready_by {
            break;
        }
    }
    moved
}

/// Hands every shard to somebody else, because this node is about to stop. Gives how many stayed.
pub(crate) async fn hand_over_all(engine: &Arc<Engine>) -> usize {
    // From now on nobody hands anything back.
    engine.leaving.store(true, Ordering::Relaxed);
    // One for all: whoever stops this node waits for it.
    let ready_by = Instant::now() + LEAVE_READY_MAX;
    let mut stayed = hand_over_led(engine, ready_by).await;
    for _ in 0..LATE_LOOKS {
        tokio::time::sleep(LATE_LOOK_AFTER).await;
        stayed = hand_over_led(engine, ready_by).await;
    }
    stayed
}

/// Hands over what this node leads at the moment. Gives how many shards stayed.
async fn hand_over_led(engine: &Arc<Engine>, ready_by: Instant) -> usize {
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
    let asked = others
        .into_iter()
        .map(|node| async { (node.id.0, would_lead(engine, &placement, node.id, HEIR_PATIENCE).await) });
    let willing: BTreeSet<u64> = futures::future::join_all(asked)
        .await
        .into_iter()
        .filter_map(|(node, would)| would.then_some(node))
        .collect();
    let willing = &willing;
    stream::iter(led)
        .map(|handle| async move {
            let status = handle.status();
            // Without a quorum there is no heir either.
            let _ = handle.wake(SILENT_MAX).await;
            let is_willing = |replica: &u64| {
                let member = status.members.get(replica);
                member.is_some_and(|member| willing.contains(&member.node))
            };
            let mut fit: Vec<u64> = status.voters.iter().copied().filter(is_willing).collect();
            for _ in 0..HEIRS_MAX {
                // One that would rather not is still better than none.
                let Some(heir) = best_of(&handle, &fit).or_else(|| best_of(&handle, &status.voters)) else {
                    return usize::from(status.voters.len() > 1);
                };
                match hand_over(engine, &handle, heir, ready_by, HAND_OVER_TIME_MAX).await {
                    Ok(_) => return 0,
                    Err(error) => tracing::warn!(shard = %status.shard, %error, "leadership transfer failed"),
                }
                fit.retain(|replica| *replica != heir);
            }
            1
        })
        .buffer_unordered(AT_ONCE)
        .fold(0, |sum, one| std::future::ready(sum + one))
        .await
}
