//! What a node contributes to repair: its findings, its view of the other nodes, and when a damaged replica stands aside.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use waggle_config::runtime::latency::Latency;
use waggle_domain::cluster::meta::{NodeId, ShardId};
use waggle_domain::cluster::placement::repair::Monitor;
use waggle_domain::state::tables::typed;
use waggle_proto::wire::NodeFindings;
use waggle_shard::{CallKind, ShardHandle};
use waggle_store::Damage;

use super::Engine;
use super::stalls::Stalls;

/// A follower that lacks no more entries than this can take over at once.
pub(crate) const LAG_MAX: u64 = 256;

/// `node.repair_after` and `node.verify_interval`. Zero turns each off.
#[derive(Clone, Copy)]
pub(crate) struct Upkeep {
    pub(crate) repair_after: Duration,
    pub(crate) verify_interval: Duration,
}

#[derive(Default)]
pub(crate) struct Repair {
    pub(crate) configured: OnceLock<Upkeep>,
    pub(crate) monitor: RwLock<Monitor>,
    /// `repair.paused` in the cluster's policy, if this node has a replica of the meta shard.
    pub(crate) is_paused: AtomicBool,
    /// The log has said that this node was decommissioned.
    pub(crate) has_said_gone: AtomicBool,
    /// `repair.in_place`, likewise.
    pub(crate) is_in_place: Mutex<Option<bool>>,
    pub(crate) stalls: Stalls,
    /// Of the probes of other nodes.
    pub(crate) round_trips: Mutex<BTreeMap<u64, Latency>>,
    /// The cause for each peer that is disconnected, if this node leads the meta shard.
    pub(crate) lost_peers: Mutex<BTreeMap<String, String>>,
    /// Likewise, what is missing for each peer with which nothing is shared.
    pub(crate) idle_peers: Mutex<BTreeMap<String, String>>,
    /// Likewise, why changes do not arrive.
    pub(crate) blocked_peers: Mutex<BTreeMap<String, String>>,
    /// Likewise, how many records of each peer the last verification found missing or different.
    pub(crate) differing_peers: Mutex<BTreeMap<String, u64>>,
    /// Likewise, how many projects of each tenant are suspended.
    pub(crate) suspended_projects: Mutex<BTreeMap<String, u64>>,
}

impl Repair {
    pub(crate) fn upkeep(&self) -> Upkeep {
        self.configured.get().copied().unwrap_or(Upkeep {
            repair_after: Duration::from_secs(600),
            verify_interval: Duration::from_secs(86_400),
        })
    }
}

impl Engine {
    pub(crate) fn findings(&self) -> NodeFindings {
        let damage = self.database.damage().all().into_iter();
        let verified = self.verifier.history.all().into_iter();
        let disputed = verified.filter(|(shard, last)| last.is_disputed && self.shards.get(*shard).is_some());
        let leads_meta = self.shards.get(ShardId::META).is_some_and(|meta| meta.leads());
        let offer = self.in_place.offer.read().clone();
        let mut round_trip_ms = BTreeMap::new();
        for (node, latency) in &*self.repair.round_trips.lock() {
            round_trip_ms.extend(latency.fastest_ms().map(|fastest| (*node, fastest)));
        }
        NodeFindings {
            round_trip_ms,
            is_disk_stopped: self.database.fault().is_some() || super::leader_eligibility::is_disk_stalled(self),
            sync_ms: self.database.fastest_sync_ms(),
            reserve_bytes: self.database.reserve_bytes(),
            embedding_failure: self.embedder.recent_failure().unwrap_or_default(),
            reverted_replicas: self
                .shards
                .handles()
                .iter()
                .flat_map(ShardHandle::reverted_followers)
                .collect(),
            stalled_replicas: self.repair.stalls.stalled(),
            repairs_in_place: self.repair.is_in_place.lock().filter(|_| leads_meta),
            repair_obstacle: offer.clone().err().unwrap_or_default(),
            discardable_replicas: offer.unwrap_or_default(),
            blocked_peers: self.repair.blocked_peers.lock().clone(),
            differing_peers: self.repair.differing_peers.lock().clone(),
            suspended_projects: self.repair.suspended_projects.lock().clone(),
            idle_peers: self.repair.idle_peers.lock().clone(),
            lost_peers: self.repair.lost_peers.lock().clone().into_iter().collect(),
            damage: damage.map(|(shard, cause)| (shard.0, cause)).collect(),
            disputed_shards: disputed.map(|(shard, _)| shard.0).collect(),
            certificates: waggle_config::certificates::expiries(),
            last_backup_at: self.last_backup.get().map_or(0, |at| at.0),
            archived_until: self.last_backup.archived_until().map_or(0, |at| at.0),
            backup_reports: self.backup_reports.current(self.clock.wall()),
            newest_stamp: self.newest_stamp(),
            repair_after_ms: u64::try_from(self.repair.upkeep().repair_after.as_millis()).unwrap_or(u64::MAX),
            insufficient_index_bytes: self.indexes.insufficient_budget().map_or(0, |bytes| bytes as u64),
            is_repair_paused: self.repair.is_paused.load(Ordering::Relaxed) && self.shards.get(ShardId::META).is_some(),
        }
    }

    /// Reads no file, so it may miss a shard that has not been written since the start.
    fn newest_stamp(&self) -> i64 {
        let placement = self.placement.load();
        let stamps = placement.replicas_on(self.node).filter_map(|(shard, _)| {
            let read = self.database.read_resident(shard, typed::last_stamp);
            Some(read.ok()??.wall.0)
        });
        stamps.max().unwrap_or(0)
    }

    /// Records damage if one of these replicas is here. They share a disk, so the others may have forgotten a vote too. Blocks.
    pub(crate) fn note_reverted(&self, replicas: &[u64]) {
        let handles = self.shards.handles();
        let Some(found) = handles.iter().find(|handle| replicas.contains(&handle.replica())) else {
            return;
        };
        let cause = format!(
            "{}: it lacks entries of {} that it had acknowledged",
            Damage::WENT_BACK,
            found.shard()
        );
        for handle in handles
            .iter()
            .filter(|handle| handle.status().voters != [handle.replica()])
        {
            self.database.damage().record(handle.shard(), &cause);
        }
    }

    /// A replica that has lost entries takes no part in elections, because it could elect a leader that lacks them.
    pub(crate) fn abstains(&self, shard: ShardId, kind: CallKind) -> bool {
        matches!(kind, CallKind::Vote | CallKind::PreVote)
            && self
                .database
                .damage()
                .all()
                .get(&shard)
                .is_some_and(|cause| cause.contains(Damage::WENT_BACK))
    }

    /// Whether this replica is damaged and leaves its work to another. A damaged leader without a successor serves what it can.
    pub(crate) fn stands_aside(&self, handle: &ShardHandle) -> bool {
        self.database.damage().has(handle.shard()) && (!handle.leads() || !self.sound_successors(handle).is_empty())
    }

    /// A damaged replica sends none while another voter may be sound, however far behind or silent that is: two copies of wrong
    /// rows would outvote the right ones.
    pub(crate) fn may_send_snapshot(&self, shard: ShardId) -> bool {
        let Ok(handle) = self.shard(shard) else { return false };
        let (status, monitor) = (handle.status(), self.repair.monitor.read());
        let mut nodes = status
            .voters
            .iter()
            .filter_map(|voter| Some(NodeId(status.members.get(voter)?.node)));
        !self.database.damage().has(shard) || nodes.all(|node| node == self.node || monitor.is_damaged(node))
    }

    /// The other voters that answer, are not damaged and have the log, as a leader sees them.
    pub(crate) fn sound_successors(&self, handle: &ShardHandle) -> Vec<u64> {
        let (status, followers, monitor) = (handle.status(), handle.followers(), self.repair.monitor.read());
        let is_sound = |voter: &u64| {
            let matched = followers.get(voter).and_then(|follower| follower.matched);
            let node = status.members.get(voter).map(|member| NodeId(member.node));
            matched.is_some_and(|matched| matched + LAG_MAX >= status.last_index.unwrap_or(0))
                && node.is_some_and(|node| node != self.node && monitor.is_sound(node, status.shard))
        };
        status.voters.iter().copied().filter(is_sound).collect()
    }
}
