//! Linearizable recall on a follower: it asks the leader for a read index, and reads once it has applied that entry.
//!
//! A follower that cannot answer soon, or not as the leader would, refuses. The gateway then asks the leader.

use std::time::Duration;

use waggle_memory::meta::{NodeId, ShardId};
use waggle_proto::wire::{ReadIndexReply, ReadIndexRequest};

use crate::call::Call;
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
    })
}

fn rerank_model(engine: &Engine) -> &str {
    engine.reranker.get().map_or("", |reranker| &reranker.name)
}

/// Waits until this replica shows every write that was acknowledged before the call began (I-11).
pub(super) async fn prepare(call: &Call) -> Result<(), CallError> {
    let shard = call.engine.shard(call.shard)?;
    if shard.leads() {
        // A deposed leader would keep the call until its deadline.
        shard.linearizable_read(4 * WAIT_MAX).await?;
        return Ok(());
    }
    let status = shard.status();
    let leader = status.leader.filter(|_| status.is_led).map(|(_, member)| member.node);
    let outcome = match leader {
        Some(leader) => tokio::time::timeout(WAIT_MAX, catch_up(call, NodeId(leader))).await,
        None => Ok(Err("no_leader")),
    };
    let outcome = outcome.unwrap_or(Err("behind"));
    metrics::counter!("waggle_follower_reads_total", "outcome" => outcome.err().unwrap_or("served")).increment(1);
    outcome.map_err(|_| CallError::not_leader(leader.unwrap_or(0)))
}

/// The error is the label of the metric.
async fn catch_up(call: &Call, leader: NodeId) -> Result<(), &'static str> {
    let engine = &call.engine;
    let mut client = engine.peers.cluster(leader, "").map_err(|_| "no_leader")?;
    let reply = client.read_index(ReadIndexRequest { shard: call.shard.0 }).await;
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
    // Only the leader knows which vectors Qdrant still lacks.
    let uses_qdrant = call.read_few(|_, rows| Ok(qdrant::is_enabled(rows)));
    if uses_qdrant.await.map_err(|_| "behind")? {
        return Err("qdrant");
    }
    // A load that outlasts the wait goes on, for later calls.
    engine.warm(call.shard, &call.tenant).await.map_err(|_| "behind")
}
