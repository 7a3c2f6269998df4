//! Dormancy (quiescence) of one replica. The leader and the followers of an idle shard stop their heartbeat and election timers.
//! Followers then rely on node heartbeats, which cover all shards of a pair of nodes at once (`node_heartbeat.rs`).
//!
//! Dormancy only stops timers: Raft's own rules still apply to every vote, append and read. Leases expire while the timers are
//! stopped, which has two consequences. A leader that wakes must reach a quorum before its first proposal. A dormant follower
//! refuses vote requests itself while the leader's node is alive, as its lease would make it do if heartbeats were arriving.
//! Refusing a vote is always safe. A lease lasts as long as the longest election timeout.

mod candidacy;
mod leader_liveness;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{RaftMetrics, ServerState};
use tokio::time::Instant;
use waggle_domain::cluster::meta::NodeId;

use crate::check_quorum::CheckQuorum;
use crate::error::Unavailable;
use crate::handle::ShardHandle;
use crate::network::LeaderSignals;
use crate::node_heartbeat::PeerLiveness;
use crate::ports::Target;
use crate::telemetry;
use crate::types::{LogId, ReplicaId, Types, Vote};

pub(crate) use candidacy::VoteRequestAction;

/// What a leader and its follower must agree on to become dormant: the leader's vote, and the last entry of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DormancyPoint {
    pub(crate) vote: Vote,
    pub(crate) last: LogId,
}

/// Why a replica woke: the `reason` of `waggle_raft_dormant_wakes_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wake {
    /// A proposal, a read, a membership change or a leadership transfer.
    Use,
    /// A message from another replica.
    Message,
    /// A follower refused to become dormant, or missed a response before it had agreed, or a majority no longer responds.
    Refused,
    /// The leader's role, vote or log changed after it became dormant, or it is shutting down.
    Changed,
    /// Heartbeats from the leader's node timed out.
    LeaderLost,
    /// The leader's node has restarted.
    LeaderRestarted,
    /// The leader's node is alive, but its heartbeats no longer list the leader.
    NotListed,
}

impl Wake {
    const fn reason(self) -> &'static str {
        match self {
            Self::Use => "use",
            Self::Message => "message",
            Self::Refused => "refused",
            Self::Changed => "changed",
            Self::LeaderLost => "leader_lost",
            Self::LeaderRestarted => "leader_restarted",
            Self::NotListed => "not_vouched",
        }
    }
}

/// The dormancy state of one replica.
pub(crate) struct Dormancy {
    state: Mutex<State>,
    pub(crate) signals: Arc<LeaderSignals>,
}

struct State {
    mode: Mode,
    /// The leader's position at the last idle check, and the time since which it has been unchanged and unused.
    last_point: Option<DormancyPoint>,
    idle_since: Instant,
    /// Appends that Raft has not responded to yet. They show that the leader is awake, so they prevent dormancy.
    appends_in_flight: usize,
    /// Incremented each time this replica becomes dormant as leader. `unconfirmed_epoch` holds the value until a quorum responds
    /// to a read that began after waking.
    epoch: u64,
    unconfirmed_epoch: Option<u64>,
    /// When the leader last made contact, or when this replica woke while its leader was confirmed to be alive.
    leader_seen_at: Option<Instant>,
    quorum: CheckQuorum,
}

enum Mode {
    Awake,
    Leading {
        point: DormancyPoint,
        followers: Vec<Target>,
        /// Followers that have not yet agreed to become dormant.
        pending: BTreeSet<ReplicaId>,
        /// For each follower, how many consecutive leader lists its node has not responded to.
        missed_responses: BTreeMap<ReplicaId, u32>,
    },
    Following {
        point: DormancyPoint,
        leader: ReplicaId,
        node: Arc<PeerLiveness>,
        /// The last round whose list named the leader. `missed_passes` counts the watchdog passes since then that found a newer
        /// list without it, or found its node restarted.
        round: u64,
        missed_passes: u32,
    },
}

impl Dormancy {
    pub(crate) fn new() -> Self {
        let state = State {
            mode: Mode::Awake,
            last_point: None,
            idle_since: Instant::now(),
            appends_in_flight: 0,
            epoch: 0,
            unconfirmed_epoch: None,
            leader_seen_at: None,
            quorum: CheckQuorum::default(),
        };
        Self {
            state: Mutex::new(state),
            signals: Arc::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // Every field is valid by itself, so the state stays usable even if the lock is poisoned.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Keeps the replica from becoming dormant while Raft processes an append.
pub(crate) struct AppendGuard<'a>(&'a Dormancy);

impl Drop for AppendGuard<'_> {
    fn drop(&mut self) {
        self.0.lock().appends_in_flight -= 1;
    }
}

impl ShardHandle {
    /// Whether the replica is dormant.
    pub fn is_dormant(&self) -> bool {
        !matches!(self.dormancy().lock().mode, Mode::Awake)
    }

    /// Wakes a dormant leader and waits until a quorum has responded to it. Succeeds at once if there is nothing to confirm. It
    /// does not wake a follower: the leader's next message does that.
    pub async fn wake(&self, within: Duration) -> Result<(), Unavailable> {
        match self.record_use() {
            None => Ok(()),
            Some(_) => self.linearizable_read(within).await.map(|_| ()),
        }
    }

    /// Resets the idle timer and wakes a dormant leader. Returns the dormancy epoch if no quorum has responded since it began.
    /// The caller must then reach a quorum before proposing, because the lease has expired and openraft refuses proposals without
    /// one.
    pub(crate) fn record_use(&self) -> Option<u64> {
        let mut state = self.dormancy().lock();
        state.idle_since = Instant::now();
        if matches!(state.mode, Mode::Leading { .. }) {
            self.wake_locked(&mut state, Wake::Use);
        }
        state.unconfirmed_epoch
    }

    /// Records that a quorum responded after the dormancy `epoch`. This does not confirm a later epoch.
    pub(crate) fn confirm_quorum(&self, epoch: u64) {
        let mut state = self.dormancy().lock();
        state.idle_since = Instant::now();
        if state.unconfirmed_epoch == Some(epoch) {
            state.unconfirmed_epoch = None;
        }
    }

    pub(crate) fn begin_append(&self) -> AppendGuard<'_> {
        self.dormancy().lock().appends_in_flight += 1;
        AppendGuard(self.dormancy())
    }

    /// Wakes the replica. When a message is the cause, call this only after Raft has processed it and reset its timers: a
    /// follower whose timer resumes with an expired lease campaigns immediately.
    pub(crate) fn wake_for(&self, why: Wake) {
        self.wake_locked(&mut self.dormancy().lock(), why);
    }

    fn wake_locked(&self, state: &mut State, why: Wake) {
        if matches!(state.mode, Mode::Awake) {
            return;
        }
        if state.mode.is_leader_confirmed() {
            state.leader_seen_at = Some(Instant::now());
        }
        state.mode = Mode::Awake;
        state.idle_since = Instant::now();
        self.run_timers(true);
        telemetry::woke(why.reason());
        tracing::debug!(shard = %self.shard(), replica = self.replica(), reason = why.reason(), "woke");
    }

    /// openraft has one timer for a leader's heartbeats, and another for elections.
    fn run_timers(&self, are_running: bool) {
        let timers = self.raft().runtime_config();
        timers.tick(are_running);
        timers.elect(are_running);
    }

    pub(crate) fn is_dormant_leader(&self) -> bool {
        matches!(self.dormancy().lock().mode, Mode::Leading { .. })
    }

    /// The node that hosts this replica, according to the replica's own membership.
    pub(crate) fn own_node(&self) -> Option<NodeId> {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        let member = metrics.membership_config.membership().get_node(&self.replica())?;
        Some(member.node())
    }

    /// Wakes a leader and sends a Raft heartbeat immediately, which wakes its followers.
    pub(crate) async fn wake_and_send_heartbeat(&self, why: Wake) {
        self.wake_for(why);
        // This fails only if the replica has stopped, and then it must send no heartbeat anyway.
        let _ = self.raft().trigger().heartbeat().await;
    }

    /// Makes a leader dormant if it has been idle for `idle_timeout` and all its followers have caught up. The next leader list
    /// asks the followers to become dormant too. A follower that refuses, or that misses a response before it has agreed, wakes
    /// the leader.
    pub(crate) fn try_become_dormant(&self, idle_timeout: Duration) -> bool {
        let mut state = self.dormancy().lock();
        if !matches!(state.mode, Mode::Awake) || self.is_closing() {
            return false;
        }
        let (point, followers) = {
            let metrics = self.raft().metrics();
            let metrics = metrics.borrow_watched();
            // A leader without a quorum stays awake and keeps trying to reach one.
            let is_eligible = is_leader_fully_replicated(&metrics)
                && self.has_live_leader_awake(&state, &metrics)
                && !state.quorum.is_overdue();
            let Some(point) = dormancy_point(&metrics).filter(|_| is_eligible) else {
                state.last_point = None;
                return false;
            };
            (point, self.followers_of(&metrics))
        };
        if state.last_point != Some(point) {
            state.last_point = Some(point);
            state.idle_since = Instant::now();
        }
        if state.idle_since.elapsed() < idle_timeout || state.appends_in_flight > 0 || self.proposals_in_flight() > 0 {
            return false;
        }
        state.epoch += 1;
        state.unconfirmed_epoch = Some(state.epoch);
        let pending = followers.iter().map(|target| target.to).collect();
        self.become_dormant_locked(
            &mut state,
            Mode::Leading {
                point,
                followers,
                pending,
                missed_responses: BTreeMap::new(),
            },
        );
        true
    }

    fn become_dormant_locked(&self, state: &mut State, mode: Mode) {
        state.mode = mode;
        self.run_timers(false);
        telemetry::became_dormant();
    }

    /// Returns the position and the followers of a dormant leader, for the node heartbeat. Returns `None` for any other replica.
    /// If the leader's role or position has changed, or it is shutting down, wakes it and returns `None`.
    pub(crate) fn check_dormant_leader(&self) -> Option<(DormancyPoint, Vec<Target>)> {
        let mut state = self.dormancy().lock();
        let Mode::Leading { point, followers, .. } = &state.mode else {
            return None;
        };
        let (agreed, followers) = (*point, followers.clone());
        let is_same = {
            let metrics = self.raft().metrics();
            let metrics = metrics.borrow_watched();
            metrics.state == ServerState::Leader && dormancy_point(&metrics) == Some(agreed)
        };
        if !is_same || self.is_closing() {
            self.wake_locked(&mut state, Wake::Changed);
            return None;
        }
        Some((agreed, followers))
    }

    /// Records that a follower has become dormant, or still is.
    pub(crate) fn record_agreement(&self, follower: ReplicaId) {
        if let Mode::Leading {
            pending,
            missed_responses,
            ..
        } = &mut self.dormancy().lock().mode
        {
            pending.remove(&follower);
            missed_responses.remove(&follower);
        }
    }

    /// Records that a follower's node did not respond to a leader list.
    pub(crate) fn record_missed_response(&self, follower: ReplicaId) {
        if let Mode::Leading { missed_responses, .. } = &mut self.dormancy().lock().mode {
            *missed_responses.entry(follower).or_default() += 1;
        }
    }

    /// Whether this leader may stay dormant although `follower` did not respond. It may if that follower had already agreed and a
    /// majority still responds. Later lists ask the follower again, so it rejoins when its node returns.
    pub(crate) fn may_stay_dormant_without(&self, follower: ReplicaId) -> bool {
        let state = self.dormancy().lock();
        let has_agreed = matches!(&state.mode, Mode::Leading { pending, .. } if !pending.contains(&follower));
        has_agreed && state.mode.has_live_leader() == Some(true)
    }

    /// Handles an entry of a leader list. If this replica follows `leader` and is exactly at the position `at`, it becomes or
    /// stays dormant. Returns whether it agreed.
    pub(crate) fn try_follow_dormant_leader(
        &self,
        leader: ReplicaId,
        at: DormancyPoint,
        from: &Arc<PeerLiveness>,
        this_round: u64,
    ) -> bool {
        let mut state = self.dormancy().lock();
        if let Mode::Following {
            point,
            leader: known,
            node,
            round,
            missed_passes,
        } = &mut state.mode
            && (*point, *known) == (at, leader)
        {
            *node = Arc::clone(from);
            *round = this_round;
            *missed_passes = 0;
            return true;
        }
        let is_at_point = {
            let metrics = self.raft().metrics();
            let metrics = metrics.borrow_watched();
            metrics.state == ServerState::Follower
                && metrics.current_leader == Some(leader)
                && dormancy_point(&metrics) == Some(at)
                && has_stable_membership(&metrics)
        };
        if !is_at_point
            || state.appends_in_flight > 0
            || self.is_closing()
            || matches!(state.mode, Mode::Leading { .. })
        {
            return false;
        }
        let mode = Mode::Following {
            point: at,
            leader,
            node: Arc::clone(from),
            round: this_round,
            missed_passes: 0,
        };
        self.become_dormant_locked(&mut state, mode);
        true
    }

    /// Returns why a dormant follower must wake, if node heartbeats no longer confirm its leader. Call it once per watchdog pass.
    /// `grace_passes` is this replica's additional delay, which keeps the shards of a failed node from all waking at once.
    pub(crate) fn check_leader_timeout(&self, lease_passes: u32, grace_passes: u32) -> Option<Wake> {
        let mut state = self.dormancy().lock();
        let Mode::Following {
            node,
            round,
            missed_passes,
            ..
        } = &mut state.mode
        else {
            return None;
        };
        if node.passes_since_heartbeat() >= lease_passes + grace_passes {
            return Some(Wake::LeaderLost);
        }
        if node.has_restarted() {
            *missed_passes += 1;
            return (*missed_passes > grace_passes).then_some(Wake::LeaderRestarted);
        }
        if node.round() > *round {
            *missed_passes += 1;
            return (*missed_passes > lease_passes + grace_passes).then_some(Wake::NotListed);
        }
        None
    }

    fn followers_of(&self, metrics: &RaftMetrics<Types>) -> Vec<Target> {
        let membership = metrics.membership_config.membership();
        membership
            .nodes()
            .filter(|(replica, _)| **replica != self.replica())
            .map(|(replica, member)| Target {
                shard: self.shard(),
                from: self.replica(),
                to: *replica,
                member: member.clone(),
            })
            .collect()
    }
}

/// The position of a running replica whose vote is committed and whose entire log is committed and applied. `None` otherwise.
fn dormancy_point(metrics: &RaftMetrics<Types>) -> Option<DormancyPoint> {
    let last = metrics.last_applied?;
    let is_idle = metrics.running_state.is_ok()
        && metrics.vote.committed
        && metrics.last_log_index == Some(last.index)
        && metrics.local_committed == Some(last);
    is_idle.then_some(DormancyPoint {
        vote: metrics.vote,
        last,
    })
}

/// Whether all members are voters and no membership change is in progress.
fn has_stable_membership(metrics: &RaftMetrics<Types>) -> bool {
    let membership = metrics.membership_config.membership();
    metrics.membership_config == metrics.committed_membership_config
        && membership.get_joint_config().len() == 1
        && membership.non_write_voter_ids().next().is_none()
}

/// Whether the replica is the leader and a voter of a stable membership, and every member has matched its last applied entry.
fn is_leader_fully_replicated(metrics: &RaftMetrics<Types>) -> bool {
    let all_matched = metrics
        .replication
        .as_ref()
        .is_some_and(|matched| matched.values().all(|log_id| *log_id == metrics.last_applied));
    metrics.state == ServerState::Leader
        && has_stable_membership(metrics)
        && all_matched
        && metrics
            .membership_config
            .membership()
            .voter_ids()
            .any(|voter| voter == metrics.id)
}
