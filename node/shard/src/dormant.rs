//! Sleep of one replica. A shard that nobody uses needs no ticks: its leader and its followers stop them together, and
//! whether the leader's node is alive is watched for all shards of a pair of nodes at once (`node_heartbeat.rs`).
//!
//! Sleeping takes timers away and nothing else: votes, appends and reads go by consensus' own rules. Two things follow
//! from timers that stand still. A leader's lease has run out when it wakes, so before its first proposal it hears a
//! quorum. And a follower's lease of its leader has run out too, so while the leader's node is known to be alive it
//! refuses candidates itself, as it would if heartbeats came. To refuse a vote is always safe.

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

/// What leader and follower agree on before they sleep: the office, and that nothing lies behind this entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DormancyPoint {
    pub(crate) vote: Vote,
    pub(crate) last: LogId,
}

/// Why a replica woke: the `reason` of `waggle_raft_dormant_wakes_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wake {
    /// A proposal, a read or a change of its members.
    Use,
    /// A message of another replica.
    Message,
    /// A follower did not agree, or did not answer when it was first asked, or a majority answers no longer.
    Refused,
    /// The leader is no longer what it was when it fell asleep.
    Changed,
    /// Nothing was heard of the leader's node.
    LeaderLost,
    /// The leader's node has started anew.
    LeaderRestarted,
    /// The leader's node lives and does not vouch for the leader.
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

/// A replica's sleep.
pub(crate) struct Dormancy {
    state: Mutex<State>,
    pub(crate) signals: Arc<LeaderSignals>,
}

struct State {
    mode: Mode,
    /// What the replica was when it was last looked at, and since when it has been that and unused.
    last_point: Option<DormancyPoint>,
    idle_since: Instant,
    /// Appends that consensus has and has not answered: their leader does not sleep.
    appends_in_flight: usize,
    /// Counts sleeps as leader; set while no quorum was heard since the last one.
    epoch: u64,
    unconfirmed_epoch: Option<u64>,
    /// When the leader was last heard, or known to be there when a sleep ended.
    leader_seen_at: Option<Instant>,
    quorum: CheckQuorum,
}

enum Mode {
    Awake,
    Leading {
        point: DormancyPoint,
        followers: Vec<Target>,
        /// Those that have not agreed yet.
        pending: BTreeSet<ReplicaId>,
        /// Lists in a row that the node of a follower has left without an answer.
        missed_responses: BTreeMap<ReplicaId, u32>,
    },
    Following {
        point: DormancyPoint,
        leader: ReplicaId,
        node: Arc<PeerLiveness>,
        /// The last round in which the leader was vouched for, and passes since then in which it should have been.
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
        // Each change is one assignment: a poisoned lock still guards a whole state.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An append that consensus is about to get. Until it is dropped the replica agrees to no sleep.
pub(crate) struct AppendGuard<'a>(&'a Dormancy);

impl Drop for AppendGuard<'_> {
    fn drop(&mut self) {
        self.0.lock().appends_in_flight -= 1;
    }
}

impl ShardHandle {
    /// Whether the replica sleeps.
    pub fn is_dormant(&self) -> bool {
        !matches!(self.dormancy().lock().mode, Mode::Awake)
    }

    /// Wakes a leader that sleeps, and waits until a quorum has answered it. Nothing to do is a success; a follower is
    /// woken by its leader only.
    pub async fn wake(&self, within: Duration) -> Result<(), Unavailable> {
        match self.record_use() {
            None => Ok(()),
            Some(_) => self.linearizable_read(within).await.map(|_| ()),
        }
    }

    /// Notes a use and wakes a leader. Gives the sleep since which no quorum was heard, if there is one: before a
    /// proposal it must be, because the lease ran out meanwhile and openraft refuses proposals without one.
    pub(crate) fn record_use(&self) -> Option<u64> {
        let mut state = self.dormancy().lock();
        state.idle_since = Instant::now();
        if matches!(state.mode, Mode::Leading { .. }) {
            self.wake_locked(&mut state, Wake::Use);
        }
        state.unconfirmed_epoch
    }

    /// A quorum was heard after `sleep`.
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

    /// After consensus has taken a message that resets its timers, never before: a follower that ticks with a lease that
    /// ran out asks for votes at once.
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

    /// Whether it sleeps as a leader.
    pub(crate) fn is_dormant_leader(&self) -> bool {
        matches!(self.dormancy().lock().mode, Mode::Leading { .. })
    }

    /// The node of this replica, by its own membership.
    pub(crate) fn own_node(&self) -> Option<NodeId> {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        let member = metrics.membership_config.membership().get_node(&self.replica())?;
        Some(member.node())
    }

    /// Wakes a leader and lets its followers know at once.
    pub(crate) async fn wake_and_send_heartbeat(&self, why: Wake) {
        self.wake_for(why);
        // Only a replica that has stopped does not take it, and then nobody is to hear of it.
        let _ = self.raft().trigger().heartbeat().await;
    }

    /// Lets a leader sleep that was not used for so long and whose followers have everything. They are asked in the next
    /// round; until all have agreed, one that does not wakes it again.
    pub(crate) fn try_become_dormant(&self, idle_timeout: Duration) -> bool {
        let mut state = self.dormancy().lock();
        if !matches!(state.mode, Mode::Awake) || self.is_closing() {
            return false;
        }
        let (point, followers) = {
            let metrics = self.raft().metrics();
            let metrics = metrics.borrow_watched();
            // Without a majority it goes on asking for one.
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

    /// The followers that a sleeping leader vouches to, with what it vouches for. None: it does not sleep as a leader, or
    /// is no longer what it was, and then it wakes.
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

    /// A follower sleeps as well.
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

    /// The node of a follower did not answer a list.
    pub(crate) fn record_missed_response(&self, follower: ReplicaId) {
        if let Mode::Leading { missed_responses, .. } = &mut self.dormancy().lock().mode {
            *missed_responses.entry(follower).or_default() += 1;
        }
    }

    /// Whether this leader sleeps on although a follower did not answer: if that one has agreed before, and the others are a
    /// majority without it. When it comes back it is asked again.
    pub(crate) fn may_stay_dormant_without(&self, follower: ReplicaId) -> bool {
        let state = self.dormancy().lock();
        let has_agreed = matches!(&state.mode, Mode::Leading { pending, .. } if !pending.contains(&follower));
        has_agreed && state.mode.has_live_leader() == Some(true)
    }

    /// A leader says that it sleeps. Agrees, and sleeps too, if this replica stands where the leader says.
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

    /// Whether a follower that sleeps is to wake, because nobody says any more that its leader is there. `patience` is what
    /// this replica waits besides the lease, so that not all shards of a lost node wake at once.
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

/// Where a replica stands that has nothing left to do: all of its log is applied. None for any other.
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

/// Only voters, and no change of them under way.
fn has_stable_membership(metrics: &RaftMetrics<Types>) -> bool {
    let membership = metrics.membership_config.membership();
    metrics.membership_config == metrics.committed_membership_config
        && membership.get_joint_config().len() == 1
        && membership.non_write_voter_ids().next().is_none()
}

/// Leads, and everybody has everything.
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
