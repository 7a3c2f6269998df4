//! Three nodes with shards of three replicas.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use waggle_domain::cluster::meta::{NodeId, ShardId};
use waggle_shard::{Config, Member, NoObserver, Origin, Ports, ReplicaConfig, Settings, ShardHandle, Shards};
use waggle_store::RaftStore;

use super::links::{Links, NodeTransport};
use crate::raft_support::{TIMEOUT, WallClock, create_tenant, open_store};

pub(crate) const NODES: [u64; 3] = [1, 2, 3];
pub(crate) const SHARD_COUNT: u32 = 6;
/// For whatever a test waits for.
pub(crate) const SOON: Duration = Duration::from_secs(20);

pub(crate) fn settings() -> Settings {
    Settings {
        election_timeout: (Duration::from_millis(300), Duration::from_millis(600)),
        heartbeat_interval: Duration::from_millis(100),
        dormant_after: Some(Duration::from_millis(500)),
        ..Settings::default()
    }
}

pub(crate) struct Cluster {
    pub(crate) links: Arc<Links>,
    pub(crate) stores: BTreeMap<u64, Arc<RaftStore>>,
    settings: Settings,
    _directory: tempfile::TempDir,
}

pub(crate) fn replica_of(shard: ShardId, node: u64) -> u64 {
    u64::from(shard.0) * 10 + node
}

pub(crate) fn shards() -> impl Iterator<Item = ShardId> {
    (0..SHARD_COUNT).map(ShardId)
}

impl Cluster {
    pub(crate) async fn start() -> Self {
        Self::start_with(settings()).await
    }

    pub(crate) async fn start_with(settings: Settings) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let stores = NODES.map(|node| (node, open_store(&directory.path().join(node.to_string()))));
        let cluster = Self {
            links: Arc::default(),
            stores: BTreeMap::from(stores),
            settings,
            _directory: directory,
        };
        for node in NODES {
            cluster.start_node(node, false).await;
        }
        cluster
    }

    pub(crate) async fn start_node(&self, node: u64, known: bool) {
        let replicas = shards().map(|shard| {
            let members = NODES.map(|node| {
                (
                    replica_of(shard, node),
                    Member::new(NodeId(node), format!("node {node}")),
                )
            });
            ReplicaConfig {
                shard,
                replica: replica_of(shard, node),
                origin: if known {
                    Origin::Known
                } else {
                    Origin::New {
                        members: BTreeMap::from(members),
                    }
                },
            }
        });
        let config = Config {
            replicas: replicas.collect(),
            settings: self.settings.clone(),
        };
        let ports = Ports {
            storage: Arc::clone(&self.stores[&node]),
            wire: Arc::new(NodeTransport {
                from: node,
                links: Arc::clone(&self.links),
            }),
            observer: Arc::new(NoObserver),
            clock: Arc::new(WallClock),
        };
        let started = Shards::start(config, ports).await.unwrap();
        self.links.running.lock().unwrap().insert(node, Arc::new(started));
    }

    pub(crate) async fn stop_node(&self, node: u64) {
        let stopped = self.links.running.lock().unwrap().remove(&node).unwrap();
        stopped.halt(TIMEOUT).await;
    }

    /// Everything is closed before the process ends: threads of the store must not outlive it.
    pub(crate) async fn stop(self) {
        for node in NODES {
            let Some(mut running) = self.links.running.lock().unwrap().remove(&node) else {
                continue;
            };
            running.halt(TIMEOUT).await;
            // Messages under way still hold it.
            let deadline = Instant::now() + SOON;
            let shards = loop {
                match Arc::try_unwrap(running) {
                    Ok(shards) => break shards,
                    Err(shared) => running = shared,
                }
                assert!(Instant::now() < deadline, "somebody holds the shards of node {node}");
                tokio::time::sleep(Duration::from_millis(10)).await;
            };
            shards.shutdown(TIMEOUT).await.unwrap();
        }
        for store in self.stores.into_values() {
            tokio::task::spawn_blocking(move || store.close()).await.unwrap();
        }
    }

    pub(crate) fn handle(&self, node: u64, shard: ShardId) -> Option<ShardHandle> {
        self.links.running.lock().unwrap().get(&node)?.get(shard)
    }

    pub(crate) fn handles(&self, shard: ShardId) -> Vec<ShardHandle> {
        NODES.into_iter().filter_map(|node| self.handle(node, shard)).collect()
    }

    pub(crate) fn is_asleep(&self) -> bool {
        shards().all(|shard| self.handles(shard).iter().all(ShardHandle::is_dormant))
    }

    pub(crate) async fn falls_asleep(&self) {
        until("everybody sleeps", || self.is_asleep()).await;
    }

    /// Blocks while there is none: on a busy machine an election may come at any time.
    pub(crate) fn leader(&self, shard: ShardId) -> ShardHandle {
        let deadline = Instant::now() + SOON;
        loop {
            let leaders = self.handles(shard).into_iter().filter(ShardHandle::leads);
            if let Some(leader) = leaders.max_by_key(|handle| handle.status().term) {
                return leader;
            }
            assert!(Instant::now() < deadline, "nobody leads {shard}");
            tokio::task::block_in_place(|| std::thread::sleep(Duration::from_millis(20)));
        }
    }

    pub(crate) fn terms(&self) -> BTreeMap<ShardId, u64> {
        shards()
            .map(|shard| (shard, self.leader(shard).status().term))
            .collect()
    }

    /// Writes like a client: to whoever leads, again when it was certainly not written.
    pub(crate) async fn write(&self, shard: ShardId, number: u32) {
        let deadline = Instant::now() + SOON;
        loop {
            for handle in self.handles(shard) {
                if handle.leads()
                    && handle
                        .propose(create_tenant(number), Duration::from_secs(1))
                        .await
                        .is_ok()
                {
                    return;
                }
            }
            assert!(Instant::now() < deadline, "{shard} takes no write");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    pub(crate) async fn write_to_all(&self, number: u32) {
        for shard in shards() {
            self.write(shard, number).await;
        }
    }
}

pub(crate) fn node_of(handle: &ShardHandle) -> u64 {
    handle.replica() % 10
}

pub(crate) async fn until(what: &str, mut reached: impl FnMut() -> bool) {
    let deadline = Instant::now() + SOON;
    while !reached() {
        assert!(Instant::now() < deadline, "not within {SOON:?}: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
