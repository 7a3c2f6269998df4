//! Linearizable recall on a follower: it asks the leader for a read index, and reads once it has applied that entry.
//!
//! A follower that cannot answer soon, or not as the leader would, refuses. The gateway then asks the leader.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use waggle_domain::cluster::meta::{NodeId, ShardId};
use waggle_proto::wire::{ReadIndexReply, ReadIndexRequest};
use waggle_recall::cache::Home;

use crate::call::Call;
use crate::engine::indexes::Reach;
use crate::engine::qdrant::mirror::{Mirror, Snapshot};
use crate::engine::{Engine, qdrant};
use crate::error::CallError;

/// For the read index, its entry and the tenant's recall index together.
const WAIT_MAX: Duration = Duration::from_millis(250);
const CLOCKS_APART_MS_MAX: u64 = 1_000;

/// On the leader.
pub(super) async fn read_index(engine: &Engine, request: ReadIndexRequest) -> Result<ReadIndexReply, CallError> {
    let shard = engine.shard(ShardId(request.shard))?;
    let point = shard.linearizable_read(WAIT_MAX).await?;
    Ok(ReadIndexReply {
        index: point.applied_index,
        embedding_model: engine.embedder.model().to_owned(),
        rerank_model: rerank_model(engine).to_owned(),
        wall_ms: engine.clock.wall().0,
        // After the read point, so that it covers every acknowledged write.
        qdrant: snapshot(engine, &request).and_then(Snapshot::into_wire),
    })
}

fn snapshot(engine: &Engine, request: &ReadIndexRequest) -> Option<Snapshot> {
    let home = Home {
        shard: ShardId(request.shard),
        tenant: request.tenant.parse().ok()?,
    };
    engine.qdrant.mirror(&home)?.lock().snapshot()
}

fn rerank_model(engine: &Engine) -> &str {
    engine.reranker.get().map_or("", |reranker| &reranker.name)
}

/// Waits until this replica shows every write that was acknowledged before the call began (I-11). On a follower,
/// returns the state of the tenant's copy in Qdrant, if it has one.
pub(super) async fn prepare(call: &Call, project_key: &str) -> Result<Option<Arc<Mutex<Mirror>>>, CallError> {
    let shard = call.engine.shard(call.shard)?;
    if shard.leads() {
        // A deposed leader would keep the call until its deadline.
        shard.linearizable_read(4 * WAIT_MAX).await?;
        return Ok(None);
    }
    let status = shard.status();
    let leader = status.leader.filter(|_| status.is_led).map(|(_, member)| member.node);
    let outcome = match leader {
        Some(leader) => tokio::time::timeout(WAIT_MAX, catch_up(call, NodeId(leader), project_key)).await,
        None => Ok(Err("no_leader")),
    };
    let outcome = outcome.unwrap_or(Err("behind"));
    metrics::counter!("waggle_follower_reads_total", "outcome" => outcome.as_ref().err().copied().unwrap_or("served"))
        .increment(1);
    outcome.map_err(|_| CallError::not_leader(leader.unwrap_or(0)))
}

/// The error is the label of the metric.
async fn catch_up(call: &Call, leader: NodeId, project_key: &str) -> Result<Option<Arc<Mutex<Mirror>>>, &'static str> {
    let engine = &call.engine;
    let mut client = engine.peers.cluster(leader, "").map_err(|_| "no_leader")?;
    // Before the leader is asked: what this replica applies from now on may be missing from the leader's snapshot.
    let watch = engine.qdrant.watch(Home {
        shard: call.shard,
        tenant: call.tenant.clone(),
    });
    let request = ReadIndexRequest {
        shard: call.shard.0,
        tenant: call.tenant.to_string(),
    };
    let reply = client.read_index(request).await;
    let reply = reply.map_err(|_| "no_leader")?.into_inner();
    if reply.embedding_model != engine.embedder.model() || reply.rerank_model != rerank_model(engine) {
        return Err("other_model");
    }
    if reply.wall_ms.abs_diff(engine.clock.wall().0) > CLOCKS_APART_MS_MAX {
        return Err("clock");
    }
    let shard = engine.shard(call.shard).map_err(|_| "behind")?;
    if !shard.wait_applied(reply.index, WAIT_MAX).await {
        return Err("behind");
    }
    let uses_qdrant = call.read_few(|_, rows| Ok(qdrant::is_enabled(rows)));
    let mut mirror = None;
    if uses_qdrant.await.map_err(|_| "behind")? {
        let (watch, snapshot) = watch.zip(reply.qdrant.and_then(Snapshot::from_wire)).ok_or("qdrant")?;
        watch.lock().complete_with(&snapshot);
        mirror = Some(watch);
    }
    // A load that outlasts the wait goes on, for later calls.
    call.warm_for(Reach::of_search(project_key))
        .await
        .map_err(|_| "behind")?;
    Ok(mirror)
}
