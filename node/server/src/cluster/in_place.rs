//! A damaged node's part in its repair in place (docs/develop/design/placement.md#repair).
//!
//! It deletes nothing until the placement has none of its replicas, which means that each removal is committed. It then sets its
//! database aside and starts again. The new replicas have new IDs, so no vote that it has forgotten counts.

mod decision;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{NodeId, NodeState, Placement, ReplicaState, ShardId};
use waggle_domain::cluster::placement::wanted_replicas;
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_store::{Database, Start, StoreOptions};

use super::reconciler::STOP_TIME_MAX;
use super::{Hosted, Peers, PlacementCache, Reconciler};
use crate::engine::Engine;
use crate::engine::in_place::InPlace;
use crate::node::{ClusterOrigin, NodeOptions};
use crate::start_error::StartError;
use decision::{Situation, Standing, Step, next_step};

const ANSWER_TIME_MAX: Duration = Duration::from_secs(3);
/// The folder of the database on which a node runs while its own does not open.
const EMPTY_STORE: &str = "empty-store";

/// Leaves an empty database, and no replica, if an earlier process has ordered that. Blocks.
pub(crate) fn discard_if_due(options: &NodeOptions) -> Result<(), StartError> {
    let failed = |error: &dyn std::fmt::Display| StartError::Cluster(format!("discard the damaged replicas: {error}"));
    let (state, empty_store) = (
        InPlace::load(&options.cluster_dir),
        options.cluster_dir.join(EMPTY_STORE),
    );
    if empty_store.exists() {
        std::fs::remove_dir_all(empty_store).map_err(|error| failed(&error))?;
    }
    if !state.is_discard_due() {
        return Ok(());
    }
    tracing::warn!("setting the damaged database aside; the other nodes will send new replicas");
    Database::set_aside(&options.data_dir).map_err(|error| failed(&error))?;
    Hosted::create(options.cluster_dir.join("replicas"), BTreeMap::new()).map_err(|error| failed(&error))?;
    let store = StoreOptions {
        start: Start::Fresh(options.identity),
        ..options.store.clone()
    };
    drop(Database::open(&options.data_dir, &store)?);
    state.finish_discard().map_err(|error| failed(&error))
}

/// The options with which a node waits for its repair after this error, or `None` if it must exit.
pub(crate) async fn options_to_wait(options: &NodeOptions, error: &StartError, now: Millis) -> Option<NodeOptions> {
    if !error.is_corruption() || options.store.accept_damaged_log || !matches!(options.origin, ClusterOrigin::Known) {
        return None;
    }
    let (node, state) = (options.identity.node, InPlace::load(&options.cluster_dir));
    let placement = PlacementCache::read(&options.cluster_dir.join("placement"), options.identity.cluster)?;
    if placement
        .replicas_on(node)
        .any(|(shard, _)| other_voters(&placement, shard, node) < 2)
    {
        return None;
    }
    // An operator may have changed the policy since the last start.
    let peers = Peers::new(node, Arc::clone(&options.dial));
    let others = placement
        .nodes
        .iter()
        .filter(|other| other.id != node && other.state != NodeState::Gone);
    let asked = others.map(|other| async {
        let mut client = MetaServiceClient::new(peers.channel_at(other.id, &other.address).ok()?);
        let status = tokio::time::timeout(ANSWER_TIME_MAX, client.node_status(wire::NodeStatusRequest {})).await;
        status.ok()?.ok()?.into_inner().findings?.repairs_in_place
    });
    if let Some(is_allowed) = futures::future::join_all(asked).await.into_iter().flatten().next() {
        state.allow(is_allowed).ok()?;
    }
    if let Some(why) = state.obstacle(now) {
        tracing::warn!(why, "this node is not repaired in place");
        return None;
    }
    Some(NodeOptions {
        data_dir: options.cluster_dir.join(EMPTY_STORE),
        store: StoreOptions {
            start: Start::Fresh(options.identity),
            ballast_bytes: 0,
            ..options.store.clone()
        },
        ..options.clone()
    })
}

fn other_voters(placement: &Placement, shard: ShardId, node: NodeId) -> usize {
    let replicas = placement.shard(shard).into_iter().flat_map(|shard| &shard.replicas);
    replicas
        .filter(|other| other.node != node && other.state == ReplicaState::Voting)
        .count()
}

impl Reconciler {
    /// Returns whether replicas must be neither started nor deleted in this round.
    pub(super) async fn repair_in_place(self: &Arc<Self>, placement: &Placement) -> bool {
        let (engine, held) = (&self.engine, self.hosted.all());
        let state = &engine.in_place;
        if state.restart.is_cancelled() {
            return true;
        }
        if state.is_catching_up.load(Ordering::Relaxed) && has_caught_up(engine, placement) {
            let this = Arc::clone(self);
            self.run_blocking(move || {
                Database::remove_set_aside(&this.store_dir).map_err(|error| error.to_string())?;
                this.engine.in_place.is_catching_up.store(false, Ordering::Relaxed);
                tracing::info!("the repair in place is complete");
                Ok(())
            })
            .await;
        }
        if state.unopened.is_none() && engine.database.damage().all().is_empty() {
            *state.offer.write() = Ok(Vec::new());
            return false;
        }
        let this = Arc::clone(self);
        let Ok(obstacle) = tokio::task::spawn_blocking(move || this.obstacle()).await else {
            return true;
        };
        let is_willing = obstacle.is_none();
        *state.offer.write() = obstacle.map_or_else(|| Ok(held.values().map(|entry| entry.replica).collect()), Err);

        let mut replicas = Vec::new();
        let mut gone = Vec::new();
        for (&shard, entry) in &held {
            let standing = Standing::of(placement, engine.node, entry.replica);
            if standing == Standing::Removed {
                gone.push((shard, entry));
            }
            replicas.push(standing);
        }
        // A shard that a spare node has made whole does not need this one.
        let is_needed = |shard: ShardId| other_voters(placement, shard, engine.node) < wanted_replicas(placement);
        let step = next_step(&Situation {
            replicas: &replicas,
            holds_needed: held.keys().copied().any(is_needed),
            is_placed_as_needed: placement.replicas_on(engine.node).any(|(shard, _)| is_needed(shard)),
            is_willing,
        });
        if step == Step::Keep {
            return state.unopened.is_some();
        }
        for (shard, entry) in gone {
            if engine.shards.remove(shard, STOP_TIME_MAX).await.is_ok() && !entry.joining {
                let this = Arc::clone(self);
                self.run_blocking(move || this.hosted.leaves(shard).map_err(|error| error.to_string()))
                    .await;
            }
        }
        if step == Step::Discard {
            let this = Arc::clone(self);
            self.run_blocking(move || {
                Database::remove_set_aside(&this.store_dir).map_err(|error| error.to_string())?;
                this.engine.in_place.order_discard(this.engine.clock.wall())?;
                this.engine.in_place.restart.cancel();
                Ok(())
            })
            .await;
        }
        true
    }

    /// Blocks.
    fn obstacle(&self) -> Option<String> {
        let database = &self.engine.database;
        let files = std::fs::read_dir(self.store_dir.join("db"))
            .into_iter()
            .flatten()
            .flatten();
        let tables = files.filter(|file| file.path().extension().is_some_and(|extension| extension == "sst"));
        let needed =
            database.reserve_bytes() + tables.filter_map(|file| Some(file.metadata().ok()?.len())).sum::<u64>();
        self.engine.in_place.obstacle(self.engine.clock.wall()).or_else(|| {
            let lacks_room = database.free_bytes().is_ok_and(|free| free < needed);
            lacks_room.then(|| {
                format!(
                    "new replicas need {} MiB of free space beside the damaged ones",
                    needed >> 20
                )
            })
        })
    }
}

fn has_caught_up(engine: &Engine, placement: &Placement) -> bool {
    let is_whole = |shard: ShardId, state: ReplicaState| {
        state == ReplicaState::Voting && engine.shards.get(shard).is_some_and(|handle| handle.status().is_whole)
    };
    placement.shards.iter().all(
        |shard| match shard.replicas.iter().find(|replica| replica.node == engine.node) {
            Some(own) => is_whole(shard.shard, own.state),
            None => other_voters(placement, shard.shard, engine.node) >= wanted_replicas(placement),
        },
    )
}
