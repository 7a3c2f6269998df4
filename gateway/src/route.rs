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
use choose::{LeaderProbe, node_status, shard_of};
pub(crate) use nodes::NodeChannel;
use nodes::Nodes;
use reach::ReachabilityCache;
use relay::RelayRoutes;
pub(crate) use retry_policy::stream_fault;
use retry_policy::{RetryDecision, backoff, classify, exhausted, is_from_node};
pub(crate) use rpc::{MetaRpc, TenantRpc};

/// Attempts of one call, first one included: some ten seconds of them while nobody leads.
const ATTEMPTS_MAX: usize = 40;
/// Replicas that may fail to answer a bounded read before the call does.
const REPLICAS_TRIED_MAX: usize = 3;
/// Hints in a row that are followed without a pause: more of them contradict each other.
const HINTS_MAX: usize = 6;
/// How long a node may take to read a key from its own replica.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a node may take to report its status.
pub(crate) const STATUS_TIME_MAX: Duration = Duration::from_secs(2);
/// A credential is checked within this time or the request is refused as unavailable.
const META_DEADLINE: Duration = Duration::from_secs(5);

/// One attempt of a call; whoever made it has the answer. Gives the entry of the shard's log that the answer rests on.
type Attempt<'a> = BoxFuture<'a, Result<Option<u64>, Status>>;

async fn store_response<R>(
    rpc: impl Future<Output = Result<Response<R>, Status>>,
    response_slot: &Mutex<Option<R>>,
) -> Result<Option<u64>, Status> {
    let sent = std::time::Instant::now();
    let response = rpc
        .await
        .inspect_err(|status| trace::answered(sent, status.metadata()))?;
    trace::answered(sent, response.metadata());
    let applied_index = rests_on::of(response.metadata());
    *response_slot.lock() = Some(response.into_inner());
    Ok(applied_index)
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
    pub(crate) write_point: Arc<Mutex<Option<wire::ReadPoint>>>,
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
            write_point: Arc::default(),
        }
    }
}

/// Placement, and a channel to each node.
pub(crate) struct Cluster {
    nodes: Nodes,
    placement: ArcSwapOption<wire::Placement>,
    /// Held while the placement is read: when the last reading began that brought one.
    refresh_started: tokio::sync::Mutex<Option<Instant>>,
    /// Held while nodes are asked which cluster they belong to.
    discovery_lock: tokio::sync::Mutex<()>,
    /// More than half of the nodes have said that they belong to it.
    is_confirmed: AtomicBool,
    /// The node that answered last, by shard. A hint only.
    leaders: RwLock<HashMap<u32, NodeId>>,
    /// Counts questions that any node may answer, so that they go to all in turn.
    round_robin: AtomicUsize,
    /// Nodes that left a question unanswered, and when.
    unresponsive: RwLock<HashMap<NodeId, Instant>>,
    /// Who was found to lead a shard whose calls are not answered.
    leader_probes: RwLock<HashMap<u32, Arc<LeaderProbe>>>,
    reach: ReachabilityCache,
    relays: RelayRoutes,
    pub(crate) balancer: Balancer,
}

impl Cluster {
    pub(crate) fn new(seeds: Vec<(NodeId, Channel)>, connect: Connect) -> Self {
        Self {
            nodes: Nodes::new(seeds, connect),
            placement: ArcSwapOption::empty(),
            refresh_started: tokio::sync::Mutex::default(),
            discovery_lock: tokio::sync::Mutex::default(),
            is_confirmed: AtomicBool::new(false),
            leaders: RwLock::new(HashMap::new()),
            round_robin: AtomicUsize::new(0),
            unresponsive: RwLock::new(HashMap::new()),
            leader_probes: RwLock::default(),
            reach: ReachabilityCache::default(),
            relays: RelayRoutes::default(),
            balancer: Balancer::default(),
        }
    }

    /// Calls the owner of the caller's tenant, over a channel to it.
    async fn call_shard<R, F>(
        &self,
        caller: &Caller,
        call: &Call,
        send: impl Fn(NodeChannel, CallContext, Duration) -> F + Sync,
    ) -> Result<R, Fault>
    where
        R: Send,
        F: Future<Output = Result<Response<R>, Status>> + Send,
    {
        let response_slot = Mutex::new(None);
        self.send_with_retries(caller, call, &|channel, context, remaining| {
            Box::pin(store_response(send(channel, context, remaining), &response_slot))
        })
        .await?;
        response_slot.into_inner().ok_or_else(Fault::internal)
    }

    /// The attempts of [`Self::call_shard`], which keeps the answer: there are a hundred kinds of answers, and this is compiled once.
    async fn send_with_retries<'a>(
        &self,
        caller: &Caller,
        call: &Call,
        send: &'a (dyn Fn(NodeChannel, CallContext, Duration) -> Attempt<'a> + Sync),
    ) -> Result<(), Fault> {
        let mut placement = self.placement(call.deadline).await?;
        let mut maybe_executed = false;
        let mut last_reason = String::new();
        // A replica that could not read what another one may have whole.
        let mut replica_unavailable = false;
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
            let to_any_replica =
                is_balanced || call.bounded && (attempt == 0 || (replica_unavailable && attempt < REPLICAS_TRIED_MAX));
            let target = if is_balanced {
                balanced
            } else if to_any_replica {
                self.any_replica(&placement, shard)
            } else {
                self.replica(&placement, shard, attempt)
            };
            let Some((node, channel)) = target else {
                if maybe_executed {
                    break;
                }
                return Err(Fault::unavailable(
                    "no node of the owning shard is known to this gateway",
                    Duration::from_secs(2),
                ));
            };
            let relay = self.relays.relay_for(node);
            let remaining = call.deadline.saturating_duration_since(Instant::now());
            if remaining.is_zero() {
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
            let remaining = if is_balanced { remaining / 2 } else { remaining };
            trace::attempt(shard, node);
            let timer = trace::time(Phase::Node);
            let decision = tokio::select! {
                result = tokio::time::timeout(remaining, send(channel, context, remaining)) => match result {
                    Ok(Ok(applied_index)) => {
                        self.relays.record_response(node);
                        if !to_any_replica {
                            self.remember_leader(shard, node);
                        }
                        if let Some(applied_index) = applied_index.filter(|_| call.writes) {
                            let point = wire::ReadPoint { shard, applied_index, stamp: 0 };
                            *call.write_point.lock() = Some(point);
                        }
                        return Ok(());
                    }
                    Ok(Err(status)) => self.record_and_classify((node, relay), &status),
                    Err(_) if is_balanced => RetryDecision::retry_soon(),
                    Err(_) => {
                        maybe_executed = true;
                        break;
                    }
                },
                () = self.stops_responding(node), if is_balanced => {
                    self.unresponsive.write().insert(node, Instant::now());
                    RetryDecision::retry_soon()
                }
                leader = self.wait_for_reroute(&placement, shard, node), if !is_balanced => {
                    self.unresponsive.write().insert(node, Instant::now());
                    tracing::info!(shard, asked = %node, %leader, "a node did not respond; trying the new leader or another route");
                    RetryDecision::Retry {
                        pause: Duration::ZERO,
                        refresh: false,
                        not_executed: false,
                        leader: Some(leader),
                        same_node: false,
                        reason: String::new(),
                    }
                }
            };
            drop(timer);
            // Whatever kept the chosen replica from answering, the leader decides.
            if let Some(recall) = recall.as_mut().filter(|_| is_balanced) {
                match decision {
                    RetryDecision::Fail(fault) if fault.code == "validation_failed" => return Err(fault),
                    RetryDecision::Retry {
                        leader: Some(leader), ..
                    } => self.remember_leader(shard, leader),
                    _ => {}
                }
                recall.exclude(Instant::now());
                continue;
            }
            match decision {
                // The leader may know more; what this replica cannot read, others may have.
                RetryDecision::Fail(fault) | RetryDecision::FailNotExecuted(fault) if to_any_replica => {
                    replica_unavailable |= fault.status == 503;
                }
                RetryDecision::Fail(fault) if call.bounded && attempt < REPLICAS_TRIED_MAX && fault.status == 503 => {}
                RetryDecision::FailNotExecuted(_) if call.writes && maybe_executed => break,
                RetryDecision::Fail(fault) if call.writes && maybe_executed && fault.status == 503 => break,
                RetryDecision::Fail(fault) | RetryDecision::FailNotExecuted(fault) => return Err(fault),
                RetryDecision::Retry {
                    pause,
                    refresh,
                    not_executed,
                    leader,
                    same_node,
                    reason,
                } => {
                    maybe_executed |= !not_executed;
                    if !reason.is_empty() {
                        last_reason = reason;
                    }
                    if !to_any_replica && !same_node {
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
                    let is_leader_unknown = leader.is_some_and(|leader| self.nodes.get(leader).is_none());
                    let latest = if refresh || is_leader_unknown {
                        self.refresh(call.deadline).await
                    } else {
                        self.placement(call.deadline).await
                    };
                    placement = match latest {
                        Ok(placement) => placement,
                        Err(_) if call.writes && maybe_executed => break,
                        Err(fault) => return Err(fault),
                    };
                }
            }
        }
        Err(exhausted(call, maybe_executed, &last_reason))
    }

    /// What an error means. `asked` is the node and the one through which it was asked.
    fn record_and_classify(&self, route: (NodeId, Option<NodeId>), status: &Status) -> RetryDecision {
        let (node, relay) = route;
        if is_from_node(status) {
            self.relays.record_response(node);
        } else {
            self.relays.record_failure(node, relay);
        }
        classify(status)
    }

    /// What each node says of itself; None where one does not answer within `patience`.
    pub(crate) async fn statuses(&self, timeout: Duration) -> Vec<(NodeId, Option<wire::NodeStatusReply>)> {
        let requests = self
            .nodes
            .all()
            .into_iter()
            .map(|(node, channel)| async move { (node, node_status(channel, timeout).await) });
        futures::future::join_all(requests).await
    }

    /// The placement as last read, if any.
    pub(crate) fn known_placement(&self) -> Option<Arc<wire::Placement>> {
        self.placement.load_full()
    }

    /// The shard of a tenant, as far as it is known here.
    pub(crate) fn shard_of_tenant(&self, tenant: &TenantId) -> Option<u32> {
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
        let requested_at = Instant::now();
        let Ok(mut last_started) = tokio::time::timeout_at(deadline, self.refresh_started.lock()).await else {
            return Err(Fault::unavailable(
                "timed out waiting for the placement; retry the call",
                Duration::from_secs(1),
            ));
        };
        if let Some(known) = self.placement.load_full()
            && last_started.is_some_and(|started| started >= requested_at)
        {
            return Ok(known);
        }
        let started = Instant::now();
        let received = self
            .meta_until(deadline, |mut client, remaining| async move {
                client
                    .get_placement(timed(wire::GetPlacementRequest {}, remaining))
                    .await
            })
            .await?;
        *last_started = Some(started);
        Ok(self.update_placement(received))
    }

    /// Takes a placement if it is newer, and the ways to nodes that it names. Gives the newest.
    fn update_placement(&self, received: wire::Placement) -> Arc<wire::Placement> {
        let (ours, theirs) = (self.nodes.introduction.cluster(), cluster_id::cluster_of(&received));
        if ours.is_some() && ours != theirs {
            return self.placement.load_full().unwrap_or_else(|| Arc::new(received));
        }
        let received = Arc::new(received);
        // A node that lags must not take us back.
        let newer = self
            .placement
            .load()
            .as_ref()
            .is_none_or(|known| received.version >= known.version || received.cluster_id != known.cluster_id);
        if newer {
            self.nodes.learn(&received.nodes);
            self.placement.store(Some(Arc::clone(&received)));
        }
        self.placement.load_full().unwrap_or(received)
    }
}

/// A request that tells the node how long its answer is waited for.
pub(crate) fn timed<T>(message: T, remaining: Duration) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(remaining);
    request
}
