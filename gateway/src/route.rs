//! The way to the node that owns a tenant: tenant -> slot -> shard -> replica, with retries decided in one place, by
//! error family. A retried call carries the same request id, so that it cannot happen twice.

mod balancer;
mod choose;
mod cluster_id;
pub(crate) mod files;
mod meta;
mod nodes;
mod quorum;
mod reach;
mod relay;
mod retry_policy;
mod rpc;
mod shards;
mod watch;

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use futures::future::BoxFuture;
use parking_lot::{Mutex, RwLock};
use tokio::time::Instant;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::NodeId;
use waggle_proto::rests_on;
use waggle_proto::wire::{self, CallContext};

use crate::auth::Caller;
use crate::fault::Fault;
use crate::options::Connect;
use crate::trace::{self, Phase};
use balancer::Balancer;
use choose::{Claimed, node_status, shard_of};
pub(crate) use nodes::NodeChannel;
use nodes::Nodes;
use reach::Reach;
use relay::RelayRoutes;
pub(crate) use retry_policy::broken;
use retry_policy::{Next, backoff, exhausted, is_answer, judge};
pub(crate) use rpc::{MetaRpc, TenantRpc};

/// Attempts of one call, first one included: some ten seconds of them while nobody leads.
const ATTEMPTS_MAX: usize = 40;
/// Replicas that may fail to answer a bounded read before the call does.
const REPLICAS_TRIED_MAX: usize = 3;
/// Hints in a row that are followed without a pause: more of them contradict each other.
const HINTS_MAX: usize = 6;
/// How long a node may take to read a key from its own replica.
const REPLICA_PATIENCE: Duration = Duration::from_secs(1);
/// How long a node may take to report its status.
pub(crate) const STATUS_TIME_MAX: Duration = Duration::from_secs(2);
/// A credential is checked within this time or the request is refused as unavailable.
const META_DEADLINE: Duration = Duration::from_secs(5);

/// One attempt of a call; whoever made it has the answer. Gives the entry of the shard's log that the answer rests on.
type Attempt<'a> = BoxFuture<'a, Result<Option<u64>, Status>>;

async fn keep<R>(
    asked: impl Future<Output = Result<Response<R>, Status>>,
    answer: &Mutex<Option<R>>,
) -> Result<Option<u64>, Status> {
    let sent = std::time::Instant::now();
    let response = asked
        .await
        .inspect_err(|status| trace::answered(sent, status.metadata()))?;
    trace::answered(sent, response.metadata());
    let rests_on = rests_on::of(response.metadata());
    *answer.lock() = Some(response.into_inner());
    Ok(rests_on)
}

/// One call as the nodes see it.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) request_id: String,
    pub(crate) fingerprint: u64,
    pub(crate) deadline: Instant,
    /// Whether something changes: decides what an unknown outcome is called.
    pub(crate) writes: bool,
    /// Any replica may answer, not only the leader.
    pub(crate) bounded: bool,
    /// A linearizable recall, which a follower can serve too.
    pub(crate) is_recall: bool,
    /// It came in at the endpoint for agents.
    pub(crate) is_agent: bool,
    /// It named the project `.all`, which stands for no project and for the team alone.
    pub(crate) is_for_team: bool,
    /// What the answer of a write rests on, once there is one.
    pub(crate) wrote: Arc<Mutex<Option<wire::ReadPoint>>>,
}

impl Call {
    /// One that only the leader answers.
    pub(crate) fn new(request_id: String, fingerprint: u64, deadline: Instant, writes: bool) -> Self {
        Self {
            request_id,
            fingerprint,
            deadline,
            writes,
            bounded: false,
            is_recall: false,
            is_agent: false,
            is_for_team: false,
            wrote: Arc::default(),
        }
    }
}

/// Placement, and a channel to each node.
pub(crate) struct Cluster {
    nodes: Nodes,
    placement: ArcSwapOption<wire::Placement>,
    /// Held while the placement is read: when the last reading began that brought one.
    reading: tokio::sync::Mutex<Option<Instant>>,
    /// Held while nodes are asked which cluster they belong to.
    choosing: tokio::sync::Mutex<()>,
    /// More than half of the nodes have said that they belong to it.
    is_confirmed: AtomicBool,
    /// The node that answered last, by shard. A hint only.
    leaders: RwLock<HashMap<u32, NodeId>>,
    /// Counts questions that any node may answer, so that they go to all in turn.
    turn: AtomicUsize,
    /// Nodes that left a question unanswered, and when.
    silent: RwLock<HashMap<NodeId, Instant>>,
    /// Who was found to lead a shard whose calls are not answered.
    claimed: RwLock<HashMap<u32, Arc<Claimed>>>,
    reach: Reach,
    detours: RelayRoutes,
    pub(crate) balancer: Balancer,
}

impl Cluster {
    pub(crate) fn new(seeds: Vec<(NodeId, Channel)>, connect: Connect) -> Self {
        Self {
            nodes: Nodes::new(seeds, connect),
            placement: ArcSwapOption::empty(),
            reading: tokio::sync::Mutex::default(),
            choosing: tokio::sync::Mutex::default(),
            is_confirmed: AtomicBool::new(false),
            leaders: RwLock::new(HashMap::new()),
            turn: AtomicUsize::new(0),
            silent: RwLock::new(HashMap::new()),
            claimed: RwLock::default(),
            reach: Reach::default(),
            detours: RelayRoutes::default(),
            balancer: Balancer::default(),
        }
    }

    /// Calls the owner of the caller's tenant, over a channel to it.
    async fn owner<R, F>(
        &self,
        caller: &Caller,
        call: &Call,
        send: impl Fn(NodeChannel, CallContext, Duration) -> F + Sync,
    ) -> Result<R, Fault>
    where
        R: Send,
        F: Future<Output = Result<Response<R>, Status>> + Send,
    {
        let answer = Mutex::new(None);
        self.at_owner(caller, call, &|channel, context, left| {
            Box::pin(keep(send(channel, context, left), &answer))
        })
        .await?;
        answer.into_inner().ok_or_else(Fault::internal)
    }

    /// The attempts of [`Self::owner`], which keeps the answer: there are a hundred kinds of answers, and this is compiled once.
    async fn at_owner<'a>(
        &self,
        caller: &Caller,
        call: &Call,
        send: &'a (dyn Fn(NodeChannel, CallContext, Duration) -> Attempt<'a> + Sync),
    ) -> Result<(), Fault> {
        let mut placement = self.placement(call.deadline).await?;
        let mut possibly_done = false;
        let mut last_said = String::new();
        // A replica that could not read what another one may have whole.
        let mut is_damaged = false;
        let mut recall = call
            .is_recall
            .then(|| self.balancer.begin(&caller.tenant, Instant::now()));
        for attempt in 0..ATTEMPTS_MAX {
            let shard = shard_of(&placement, &caller.tenant)?;
            let balanced = recall.as_mut().filter(|_| attempt == 0).and_then(|recall| {
                let node = recall.choose(|| self.responsive_voters(&placement, shard), Instant::now())?;
                Some((node, self.nodes.get(node)?))
            });
            let is_balanced = balanced.is_some();
            let anywhere =
                is_balanced || call.bounded && (attempt == 0 || (is_damaged && attempt < REPLICAS_TRIED_MAX));
            let found = if is_balanced {
                balanced
            } else if anywhere {
                self.any_replica(&placement, shard)
            } else {
                self.replica(&placement, shard, attempt)
            };
            let Some((node, channel)) = found else {
                if possibly_done {
                    break;
                }
                return Err(Fault::unavailable(
                    "no node of the owning shard is known to this gateway",
                    Duration::from_secs(2),
                ));
            };
            let through = self.detours.through(node);
            let left = call.deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
            let context = CallContext {
                tenant: caller.tenant.as_str().to_owned(),
                principal: caller.principal.clone(),
                shard,
                placement_version: placement.version,
                request_id: call.request_id.clone(),
                arguments_fingerprint: call.fingerprint,
                permissions: caller.permissions.as_ref().map(Into::into),
                any_replica: is_balanced,
                viewer: Some(caller.viewer()),
                is_agent: call.is_agent,
                is_for_team: call.is_for_team,
            };
            // Leaves the leader time to answer in its place.
            let left = if is_balanced { left / 2 } else { left };
            trace::attempt(shard, node);
            let timer = trace::time(Phase::Node);
            let next = tokio::select! {
                answer = tokio::time::timeout(left, send(channel, context, left)) => match answer {
                    Ok(Ok(rests_on)) => {
                        self.detours.answered(node);
                        if !anywhere {
                            self.remember_leader(shard, node);
                        }
                        if let Some(applied_index) = rests_on.filter(|_| call.writes) {
                            let point = wire::ReadPoint { shard, applied_index, stamp: 0 };
                            *call.wrote.lock() = Some(point);
                        }
                        return Ok(());
                    }
                    Ok(Err(status)) => self.heard((node, through), &status),
                    Err(_) if is_balanced => Next::soon(),
                    Err(_) => {
                        possibly_done = true;
                        break;
                    }
                },
                () = self.stops_responding(node), if is_balanced => {
                    self.silent.write().insert(node, Instant::now());
                    Next::soon()
                }
                leader = self.leads_elsewhere(&placement, shard, node), if !is_balanced => {
                    self.silent.write().insert(node, Instant::now());
                    tracing::info!(shard, asked = %node, %leader, "a node did not respond; trying the new leader or another route");
                    Next::Retry {
                        pause: Duration::ZERO,
                        refresh: false,
                        certain: false,
                        leader: Some(leader),
                        same_node: false,
                        why: String::new(),
                    }
                }
            };
            drop(timer);
            // Whatever kept the chosen replica from answering, the leader decides.
            if let Some(recall) = recall.as_mut().filter(|_| is_balanced) {
                match next {
                    Next::GiveUp(fault) if fault.code == "validation_failed" => return Err(fault),
                    Next::Retry {
                        leader: Some(leader), ..
                    } => self.remember_leader(shard, leader),
                    _ => {}
                }
                recall.exclude(Instant::now());
                continue;
            }
            match next {
                // The leader may know more; what this replica cannot read, others may have.
                Next::GiveUp(fault) | Next::GiveUpUndone(fault) if anywhere => is_damaged |= fault.status == 503,
                Next::GiveUp(fault) if call.bounded && attempt < REPLICAS_TRIED_MAX && fault.status == 503 => {}
                Next::GiveUpUndone(_) if call.writes && possibly_done => break,
                Next::GiveUp(fault) if call.writes && possibly_done && fault.status == 503 => break,
                Next::GiveUp(fault) | Next::GiveUpUndone(fault) => return Err(fault),
                Next::Retry {
                    pause,
                    refresh,
                    certain,
                    leader,
                    same_node,
                    why,
                } => {
                    possibly_done |= !certain;
                    if !why.is_empty() {
                        last_said = why;
                    }
                    if !anywhere && !same_node {
                        self.forget_leader(shard, node);
                    }
                    let pause = match leader.filter(|leader| *leader != node) {
                        Some(leader) if self.nodes.get(leader).is_some() && attempt < HINTS_MAX => {
                            self.remember_leader(shard, leader);
                            pause
                        }
                        _ => pause.max(backoff(attempt)),
                    };
                    if call.deadline.saturating_duration_since(Instant::now()) <= pause {
                        break;
                    }
                    let _timer = trace::time(Phase::Backoff);
                    tokio::time::sleep(pause).await;
                    // What was heard of meanwhile costs nothing; a wrong route is worth a question.
                    let is_unknown = leader.is_some_and(|leader| self.nodes.get(leader).is_none());
                    let read = if refresh || is_unknown {
                        self.refresh(call.deadline).await
                    } else {
                        self.placement(call.deadline).await
                    };
                    placement = match read {
                        Ok(placement) => placement,
                        Err(_) if call.writes && possibly_done => break,
                        Err(fault) => return Err(fault),
                    };
                }
            }
        }
        Err(exhausted(call, possibly_done, &last_said))
    }

    /// What an error means. `asked` is the node and the one through which it was asked.
    fn heard(&self, asked: (NodeId, Option<NodeId>), status: &Status) -> Next {
        let (node, through) = asked;
        if is_answer(status) {
            self.detours.answered(node);
        } else {
            self.detours.missed(node, through);
        }
        judge(status)
    }

    /// What each node says of itself; None where one does not answer within `patience`.
    pub(crate) async fn statuses(&self, patience: Duration) -> Vec<(NodeId, Option<wire::NodeStatusReply>)> {
        let asked = self
            .nodes
            .all()
            .into_iter()
            .map(|(node, channel)| async move { (node, node_status(channel, patience).await) });
        futures::future::join_all(asked).await
    }

    /// The placement as last read, if any.
    pub(crate) fn known_placement(&self) -> Option<Arc<wire::Placement>> {
        self.placement.load_full()
    }

    /// The shard of a tenant, as far as it is known here.
    pub(crate) fn owner_of(&self, tenant: &TenantId) -> Option<u32> {
        shard_of(self.known_placement().as_deref()?, tenant).ok()
    }

    pub(crate) async fn placement(&self, deadline: Instant) -> Result<Arc<wire::Placement>, Fault> {
        match self.placement.load_full() {
            Some(placement) => Ok(placement),
            None => self.refresh(deadline).await,
        }
    }

    /// Reads the placement. Calls that want it at the same time, such as all of a slot that has moved, share one reading.
    async fn refresh(&self, deadline: Instant) -> Result<Arc<wire::Placement>, Fault> {
        let wanted_at = Instant::now();
        let Ok(mut last_began) = tokio::time::timeout_at(deadline, self.reading.lock()).await else {
            return Err(Fault::unavailable(
                "timed out waiting for the placement; retry the call",
                Duration::from_secs(1),
            ));
        };
        if let Some(known) = self.placement.load_full()
            && last_began.is_some_and(|began| began >= wanted_at)
        {
            return Ok(known);
        }
        let began = Instant::now();
        let read = self
            .meta_until(deadline, |mut client, left| async move {
                client.get_placement(timed(wire::GetPlacementRequest {}, left)).await
            })
            .await?;
        *last_began = Some(began);
        Ok(self.learn(read))
    }

    /// Takes a placement if it is newer, and the ways to nodes that it names. Gives the newest.
    fn learn(&self, read: wire::Placement) -> Arc<wire::Placement> {
        let (ours, its) = (self.nodes.introduction.cluster(), cluster_id::cluster_of(&read));
        if ours.is_some() && ours != its {
            return self.placement.load_full().unwrap_or_else(|| Arc::new(read));
        }
        let read = Arc::new(read);
        // A node that lags must not take us back.
        let newer = self
            .placement
            .load()
            .as_ref()
            .is_none_or(|known| read.version >= known.version || read.cluster_id != known.cluster_id);
        if newer {
            self.nodes.learn(&read.nodes);
            self.placement.store(Some(Arc::clone(&read)));
        }
        self.placement.load_full().unwrap_or(read)
    }
}

/// A request that tells the node how long its answer is waited for.
pub(crate) fn timed<T>(message: T, left: Duration) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(left);
    request
}
