//! Routes a call to the node that serves its tenant, and retries it. The cached placement maps the tenant to a slot, the slot
//! to a shard, and the shard to its replicas.
//!
//! Every attempt of a call carries the same request ID, which the shard uses as an idempotency key, so a retried write is
//! applied at most once (I-10 in docs/develop/invariants.md). Retries end at the call's deadline or after `ATTEMPTS_MAX`
//! attempts. Each attempt has four steps:
//!
//! 1. Choose a node (`choose`): the cached leader, or else the shard's replicas round-robin. A bounded-staleness read starts at
//!    any voter, and a recall starts at the voter that `balancer` picks, if it picks one. Both fall back to the leader.
//! 2. Send the request, through another node if the leader is not directly reachable (`relay`). While the response is overdue,
//!    probe the replicas, and abandon the attempt if another node has become the leader.
//! 3. On an error, classify it (`retry_policy`): fail the call, or retry it.
//! 4. Before a retry, follow the node's leader hint, or else back off exponentially with jitter. Fetch the placement again if
//!    the error suggests that it is stale.
//!
//! The loop tracks whether any attempt may have been executed. If a write then runs out of retries, the caller learns that the
//! outcome is unknown, and gets the request ID with which a retry is safe. `meta` and `shards` have simpler loops that classify
//! errors in the same way.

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
use waggle_config::limits::REQUEST_ID_BYTES_MAX;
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

/// The most attempts per call, including the first. With backoff they last about ten seconds while a shard has no leader.
const ATTEMPTS_MAX: usize = 40;
/// During this many initial attempts, a bounded read that finds a replica unavailable (503) is retried.
const REPLICAS_TRIED_MAX: usize = 3;
/// During this many initial attempts, a leader hint is followed without backoff. Needing more means that the hints contradict
/// each other, so later ones are ignored.
const HINTS_MAX: usize = 6;
/// Timeout for a request that a node serves from local state, such as reading a key from its own replica.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for a node to report its status.
pub(crate) const STATUS_TIME_MAX: Duration = Duration::from_secs(2);
/// Time limit of a call to the meta shard. A request whose credential cannot be checked within it is refused as unavailable.
const META_DEADLINE: Duration = Duration::from_secs(5);

/// One attempt of a call, with the response type erased: [`store_response`] stores the response itself. The future yields the
/// applied index that the response reflects, if the node reported one.
type Attempt<'a> = BoxFuture<'a, Result<Option<u64>, Status>>;

/// Awaits `rpc`, moves its response into `response_slot`, and returns the applied index from the response metadata.
async fn store_response<R>(
    rpc: impl Future<Output = Result<Response<R>, Status>>,
    response_slot: &Mutex<Option<R>>,
) -> Result<Option<u64>, Status> {
    let response = traced(rpc).await?;
    let applied_index = rests_on::of(response.metadata());
    *response_slot.lock() = Some(response.into_inner());
    Ok(applied_index)
}

/// Awaits `rpc`, and adds the node's timings to the call's trace.
async fn traced<R>(rpc: impl Future<Output = Result<Response<R>, Status>>) -> Result<Response<R>, Status> {
    let sent = std::time::Instant::now();
    let response = rpc
        .await
        .inspect_err(|status| trace::answered(sent, status.metadata()))?;
    trace::answered(sent, response.metadata());
    Ok(response)
}

/// The parameters that all attempts of one call share.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) request_id: String,
    /// A hash of the operation and its arguments.
    pub(crate) fingerprint: u64,
    pub(crate) deadline: Instant,
    /// Whether the call changes data. Only then is an unknown outcome reported as such to the caller.
    pub(crate) writes: bool,
    /// A bounded-staleness read, which any replica may serve.
    pub(crate) bounded: bool,
    /// A linearizable recall, which a follower can serve too.
    pub(crate) is_recall: bool,
    /// The call arrived at the endpoint for agents.
    pub(crate) is_agent: bool,
    /// The call named the project `.all`: its data belongs to no project, and is for the team and not for end users.
    pub(crate) is_for_team: bool,
    /// What the call stores comes from a file, so erased texts are masked.
    pub(crate) is_import: bool,
    /// Set when a write succeeds: its shard and applied index, with which the caller can read its own write.
    pub(crate) write_point: Arc<Mutex<Option<wire::ReadPoint>>>,
    /// Set when redaction has changed the text of a write.
    pub(crate) is_masked: Arc<AtomicBool>,
}

impl Call {
    /// One of several writes of this call. Each has a request ID of its own, the same on every repetition.
    pub(crate) fn part(&self, number: usize) -> Self {
        let suffix = format!("/{number}");
        let kept = self.request_id.floor_char_boundary(REQUEST_ID_BYTES_MAX - suffix.len());
        Self {
            request_id: format!("{}{suffix}", &self.request_id[..kept]),
            ..self.clone()
        }
    }

    /// Creates a call that only the leader may serve.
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
            is_import: false,
            write_point: Arc::default(),
            is_masked: Arc::default(),
        }
    }
}

/// The gateway's client for the cluster: the cached placement, a channel to each node, and hints about leaders and node health.
pub(crate) struct Cluster {
    nodes: Nodes,
    placement: ArcSwapOption<wire::Placement>,
    /// The start time of the last successful placement fetch. Locked during a fetch, so that only one runs at a time.
    refresh_started: tokio::sync::Mutex<Option<Instant>>,
    /// Held during cluster discovery, so that only one round runs at a time.
    discovery_lock: tokio::sync::Mutex<()>,
    /// Whether a majority of the known nodes reported the cluster ID that this gateway uses.
    is_confirmed: AtomicBool,
    /// The presumed leader of each shard, from the last successful call or leader hint. It may be stale.
    leaders: RwLock<HashMap<u32, NodeId>>,
    /// Spreads the requests that any node may serve over the nodes.
    round_robin: AtomicUsize,
    /// When each node last failed to respond.
    unresponsive: RwLock<HashMap<NodeId, Instant>>,
    /// The latest leader probe of each shard that has had overdue calls.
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

    /// Calls the shard of the caller's tenant, with retries. `send` runs once per attempt, and receives the attempt's timeout.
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

    /// The retry loop of [`Self::call_shard`]. It is not generic, so it is compiled once for unary calls and streams.
    async fn send_with_retries<'a>(
        &self,
        caller: &Caller,
        call: &Call,
        send: &'a (dyn Fn(NodeChannel, CallContext, Duration) -> Attempt<'a> + Sync),
    ) -> Result<(), Fault> {
        let mut placement = self.placement(call.deadline).await?;
        // Once an attempt has an unknown outcome, no later failure proves that the call was not executed.
        let mut maybe_executed = false;
        let mut last_reason = String::new();
        // Set when an arbitrarily chosen replica fails a read with 503, for example on corrupt data. Another replica may have an
        // intact copy.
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
            // Two kinds of attempt bypass the leader: a recall that the load balancer gave to a replica, and a read that accepts
            // bounded staleness.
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
                // Lets a follower serve a linearizable read. A bounded read needs no flag: its own arguments allow a follower.
                any_replica: is_balanced,
                viewer: Some(caller.viewer()),
                is_agent: call.is_agent,
                is_for_team: call.is_for_team,
                is_import: call.is_import,
            };
            // A balanced recall gets half of the time, so that the leader can still serve it if this replica does not.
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
            // The balancer's replica did not serve the recall. Unless the request itself is invalid, fall back to the leader
            // without a pause.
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
                RetryDecision::FailPartlyDone(fault) => return Err(retry_policy::partly_done(call, fault)),
                // An arbitrary replica's error is not final: the leader may have newer data, and another replica may be able to
                // read what this one cannot.
                RetryDecision::Fail(fault) | RetryDecision::FailNotExecuted(fault) if to_any_replica => {
                    replica_unavailable |= fault.status == 503;
                }
                // The leader could not serve a read that accepts staleness, so the next attempt may find a replica that can.
                RetryDecision::Fail(fault) if call.bounded && attempt < REPLICAS_TRIED_MAX && fault.status == 503 => {}
                // An earlier attempt may have applied the write, so report an unknown outcome instead of this error.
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
                    // The cache may have been updated during the pause, and reading it is free. Fetch the placement only if the
                    // route may be stale or the hinted leader is an unknown node.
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

    /// Records whether a failed attempt reached its node, and classifies the error. `route` is the node and the relay used, if
    /// any.
    fn record_and_classify(&self, route: (NodeId, Option<NodeId>), status: &Status) -> RetryDecision {
        let (node, relay) = route;
        if is_from_node(status) {
            self.relays.record_response(node);
        } else {
            self.relays.record_failure(node, relay);
        }
        classify(status)
    }

    /// Requests every node's status concurrently. The status is `None` for a node that fails or does not respond within
    /// `timeout`.
    pub(crate) async fn statuses(&self, timeout: Duration) -> Vec<(NodeId, Option<wire::NodeStatusReply>)> {
        let requests = self
            .nodes
            .all()
            .into_iter()
            .map(|(node, channel)| async move { (node, node_status(channel, timeout).await) });
        futures::future::join_all(requests).await
    }

    /// The cached placement, if any.
    pub(crate) fn known_placement(&self) -> Option<Arc<wire::Placement>> {
        self.placement.load_full()
    }

    /// The tenant's shard according to the cached placement.
    pub(crate) fn shard_of_tenant(&self, tenant: &TenantId) -> Option<u32> {
        shard_of(self.known_placement().as_deref()?, tenant).ok()
    }

    /// Returns the cached placement, or fetches one if the cache is empty.
    pub(crate) async fn placement(&self, deadline: Instant) -> Result<Arc<wire::Placement>, Fault> {
        match self.placement.load_full() {
            Some(placement) => Ok(placement),
            None => self.refresh(deadline).await,
        }
    }

    /// Fetches the placement from the meta shard. Concurrent callers, such as all calls to a slot that has moved, share a fetch
    /// (single flight), provided that it started after they asked.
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
        let received = self.meta_until(deadline, wire::GetPlacementRequest {}).await?;
        *last_started = Some(started);
        Ok(self.update_placement(received))
    }

    /// Caches `received` and updates the node channels from it, unless it is older than the cached placement or belongs to
    /// another cluster. Returns the placement to use.
    fn update_placement(&self, received: wire::Placement) -> Arc<wire::Placement> {
        let (ours, theirs) = (self.nodes.introduction.cluster(), cluster_id::cluster_of(&received));
        if ours.is_some() && ours != theirs {
            return self.placement.load_full().unwrap_or_else(|| Arc::new(received));
        }
        let received = Arc::new(received);
        // A lagging node must not roll the cached placement back.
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

/// Wraps `message` in a request with a gRPC timeout, so that the node knows how long the gateway waits.
pub(crate) fn timed<T>(message: T, remaining: Duration) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(remaining);
    request
}
