//! How the node stands, for health checks, `waggle status` and the metrics.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use waggle_domain::base::format::{FormatRange, FormatVersion};
use waggle_domain::cluster::meta::{NodeId, NodeState, ShardId};
use waggle_proto::wire;
use waggle_shard::{Follower, Role, ShardHandle};

use crate::engine::Engine;
use crate::engine::leader_eligibility::LOG_WRITE_MAX;
use crate::jobs::JobStatus;

/// A member that acknowledged nothing for so long is missing.
const SILENT_MAX: Duration = Duration::from_secs(5);
/// A member that lacks more entries than this is far behind: more than a leader keeps in memory for it.
const LAG_MAX: u64 = 10_000;
/// Texts that wait for their vectors before it is worth a word: about a minute of one processor.
const AWAITING_VECTORS_MAX: u64 = 5_000;

/// One named check with its reason.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Check {
    /// Stable name.
    pub name: &'static str,
    /// Whether all is well.
    pub ok: bool,
    /// What is wrong, or what was measured.
    pub reason: String,
}

/// A shard's replica on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardSummary {
    /// Which.
    pub shard: ShardId,
    /// Whether this replica leads.
    pub is_leader: bool,
    /// Whether somebody leads and was heard lately.
    pub has_leader: bool,
    /// Raft term.
    pub term: u64,
    /// Last entry of the log.
    pub last_log_index: u64,
    /// Last committed entry.
    pub committed_index: u64,
    /// Last applied entry.
    pub applied_index: u64,
    /// Why the replica has halted.
    pub halted: Option<String>,
    /// Everything else that consensus says.
    pub consensus: waggle_shard::Status,
    /// What the leader knows of each other member.
    pub followers: BTreeMap<u64, Follower>,
}

impl ShardSummary {
    /// Whether this replica has nearly everything that is committed, and all of what it missed while it was away, if it votes.
    fn is_level(&self) -> bool {
        let votes = self.consensus.voters.contains(&self.consensus.replica);
        !votes || (self.consensus.is_whole && self.consensus.lacks.is_some_and(|lacks| lacks <= LAG_MAX))
    }

    /// Members that say nothing or are far behind, as this replica sees it: only the leader does.
    fn missing(&self) -> Vec<u64> {
        if !self.is_leader {
            return Vec::new();
        }
        let is_missing = |follower: &Follower| {
            follower.heard_ago.is_none_or(|ago| ago > SILENT_MAX)
                || follower.matched.unwrap_or(0) + LAG_MAX < self.last_log_index
        };
        let missing = self.followers.iter().filter(|(_, follower)| is_missing(follower));
        missing.map(|(replica, _)| *replica).collect()
    }

    /// The nodes of these replicas.
    fn nodes(&self, replicas: &[u64]) -> Vec<String> {
        let members = replicas
            .iter()
            .filter_map(|replica| self.consensus.members.get(replica));
        members.map(|member| NodeId(member.node).to_string()).collect()
    }

    /// As it travels.
    pub(crate) fn to_wire(&self) -> wire::ShardStatus {
        let status = &self.consensus;
        wire::ShardStatus {
            shard: self.shard.0,
            is_leader: self.is_leader,
            term: self.term,
            last_log_index: self.last_log_index,
            committed_index: self.committed_index,
            applied_index: self.applied_index,
            replica: status.replica,
            role: role(status.role).to_owned(),
            leader_node: status.leader.as_ref().map_or(0, |(_, member)| member.node),
            voters: status.voters.clone(),
            members: status
                .members
                .iter()
                .map(|(replica, member)| wire::ShardMember {
                    replica: *replica,
                    node: member.node,
                    matched_index: self.followers.get(replica).and_then(|follower| follower.matched),
                })
                .collect(),
            snapshot_index: status.snapshot_index.unwrap_or(0),
            purged_index: status.purged_index.unwrap_or(0),
            halted: self.halted.clone().unwrap_or_default(),
            dormant: status.dormant,
            is_led: self.has_leader,
        }
    }
}

const fn role(role: Role) -> &'static str {
    match role {
        Role::Learner => "learner",
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
        Role::Stopped => "stopped",
    }
}

/// How a node stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// Which node.
    pub node: NodeId,
    /// Its replicas.
    pub shards: Vec<ShardSummary>,
    /// Free bytes of the data directory's file system.
    pub disk_free_bytes: u64,
    /// All bytes of it.
    pub disk_total_bytes: u64,
    /// Only reads and deletions are possible.
    pub read_only: bool,
    /// A fault that stopped the store, or bytes that it cannot read.
    pub storage_fault: Option<String>,
    /// How long the present write to the log takes.
    pub log_writing_for: Duration,
    /// RocksDB lets nobody write: it waits for compactions.
    pub writes_stopped: bool,
    /// How far the clock is ahead of those of most nodes, in milliseconds; 0 if it agrees with them.
    pub clock_ahead_ms: i64,
    /// Texts that wait for the encoder.
    pub encoder_queue: usize,
    /// Stored texts that wait for their vectors.
    pub awaiting_vectors: u64,
    /// Kernel of the encoder; empty without a model.
    pub encoder_kernel: String,
    /// Model of the encoder; empty without one.
    pub encoder_model: String,
    /// Resident bytes of recall indexes.
    pub index_bytes: usize,
    /// Tenants with a loaded index.
    pub index_tenants: usize,
    /// The format version of the cluster.
    pub format: FormatVersion,
    /// What this node supports.
    pub formats: FormatRange,
    /// The cluster has taken it away for good.
    pub is_gone: bool,
    /// Its background jobs.
    pub jobs: Vec<JobStatus>,
}

impl NodeStatus {
    /// The named checks behind readiness.
    pub fn checks(&self) -> Vec<Check> {
        let leaderless: Vec<String> = self
            .shards
            .iter()
            .filter(|shard| !shard.has_leader && shard.halted.is_none())
            .map(|shard| shard.shard.to_string())
            .collect();
        let halted = self.shards.iter().filter_map(|shard| {
            let why = shard.halted.as_ref()?;
            Some(format!("{}: {why}", shard.shard))
        });
        let missing = self.shards.iter().filter_map(|shard| {
            let missing = shard.missing();
            if shard.has_leader && !shard.is_level() {
                return Some(format!("{} is catching up here", shard.shard));
            }
            (!missing.is_empty()).then(|| format!("{} lacks {}", shard.shard, shard.nodes(&missing).join(", ")))
        });
        let failing = self.jobs.iter().filter(|job| job.is_failing()).map(|job| {
            let cause = job.last_error.as_deref().unwrap_or_default();
            format!(
                "{} has failed {} times in a row: {cause}",
                job.name, job.consecutive_failures
            )
        });
        vec![
            Check {
                name: "shards",
                ok: leaderless.is_empty(),
                reason: if leaderless.is_empty() {
                    format!("{} shards have a leader", self.shards.len())
                } else {
                    format!("without a leader, or without a majority: {}", leaderless.join(", "))
                },
            },
            listed("halted", "no replica has halted", halted),
            listed(
                "replicas",
                "none here is far behind, and those led here have all their replicas",
                missing,
            ),
            Check {
                name: "membership",
                ok: !self.is_gone,
                reason: if self.is_gone {
                    "it was decommissioned: stop it; the machine can join under a new number".to_owned()
                } else {
                    "it belongs to the cluster".to_owned()
                },
            },
            self.storage(),
            Check {
                name: "disk",
                ok: !self.read_only,
                reason: format!("{} of {} bytes free", self.disk_free_bytes, self.disk_total_bytes),
            },
            Check {
                name: "clock",
                ok: self.clock_ahead_ms == 0,
                reason: match self.clock_ahead_ms / 1_000 {
                    0 => "agrees with the other nodes".to_owned(),
                    seconds => format!("{seconds} s ahead of the other nodes: look at the time service"),
                },
            },
            Check {
                name: "encoder",
                ok: !self.encoder_model.is_empty() && self.awaiting_vectors <= AWAITING_VECTORS_MAX,
                reason: if self.encoder_model.is_empty() {
                    "lexical only: no model is loaded".to_owned()
                } else {
                    format!(
                        "{} on {}, {} texts waiting, {} stored ones without their vector yet",
                        self.encoder_model, self.encoder_kernel, self.encoder_queue, self.awaiting_vectors
                    )
                },
            },
            listed("jobs", "no background job is failing", failing),
        ]
    }

    fn storage(&self) -> Check {
        let reason = if let Some(fault) = &self.storage_fault {
            fault.clone()
        } else if self.stands_still() {
            let seconds = self.log_writing_for.as_secs();
            format!("the disk is stalled: a write to the log has taken {seconds} s so far")
        } else if self.writes_stopped {
            "writes wait for compactions: the disk is too slow for what is written".to_owned()
        } else {
            "no fault".to_owned()
        };
        Check {
            name: "storage",
            ok: self.storage_fault.is_none() && !self.stands_still() && !self.writes_stopped,
            reason,
        }
    }

    fn stands_still(&self) -> bool {
        self.log_writing_for > LOG_WRITE_MAX
    }

    /// What does not work, in words; empty when all is well.
    pub fn degraded(&self) -> Vec<String> {
        self.checks()
            .into_iter()
            .filter(|check| !check.ok)
            .map(|check| format!("{}: {}", check.name, check.reason))
            .collect()
    }

    /// Whether this node does its part, so that another one may be stopped: reads can be served (a full disk still serves them),
    /// and no replica that votes here is far behind.
    pub(crate) fn is_ready(&self) -> bool {
        !self.is_gone
            && self.storage_fault.is_none()
            && !self.stands_still()
            && self
                .shards
                .iter()
                .all(|shard| shard.has_leader && shard.halted.is_none() && shard.is_level())
    }
}

/// A check that names what is wrong, if anything is.
fn listed(name: &'static str, all_well: &str, wrong: impl Iterator<Item = String>) -> Check {
    let wrong: Vec<String> = wrong.collect();
    Check {
        name,
        ok: wrong.is_empty(),
        reason: if wrong.is_empty() {
            all_well.to_owned()
        } else {
            wrong.join("; ")
        },
    }
}

/// Looks at everything once. Blocks on a system call for the disk.
pub(crate) fn of(engine: &Engine, jobs: Vec<JobStatus>) -> NodeStatus {
    let stalled = engine.repair.stalls.stalled();
    let shards = engine
        .shards
        .handles()
        .into_iter()
        .map(|handle| {
            let mut status = handle.status();
            status.is_whole &= !stalled.contains(&status.replica);
            ShardSummary {
                shard: status.shard,
                is_leader: status.role == Role::Leader,
                has_leader: status.is_led,
                term: status.term,
                last_log_index: status.last_index.unwrap_or(0),
                committed_index: status.committed_index.unwrap_or(0),
                applied_index: status.applied_index.unwrap_or(0),
                halted: status.halted.clone(),
                followers: followers(&handle, &stalled),
                consensus: status,
            }
        })
        .collect();
    let disk = rustix::fs::statvfs(engine.database.path()).ok();
    let index = engine.indexes.stats();
    NodeStatus {
        node: engine.node,
        shards,
        disk_free_bytes: disk
            .as_ref()
            .map_or(0, |disk| disk.f_bavail.saturating_mul(disk.f_frsize)),
        disk_total_bytes: disk
            .as_ref()
            .map_or(0, |disk| disk.f_blocks.saturating_mul(disk.f_frsize)),
        read_only: engine.database.is_below_reserve().unwrap_or(true),
        storage_fault: engine
            .database
            .fault()
            .or_else(|| engine.database.unreadable())
            .map(ToString::to_string)
            .or_else(|| engine.in_place.fault()),
        log_writing_for: engine.storage.log_writing_for(),
        writes_stopped: engine.database.are_writes_stopped().unwrap_or(false),
        clock_ahead_ms: engine.clock_ahead_ms.load(Ordering::Relaxed),
        awaiting_vectors: engine.embedder.awaiting_vectors(),
        encoder_queue: engine.embedder.queue_length(),
        encoder_kernel: engine.embedder.kernel().to_owned(),
        encoder_model: engine.embedder.model().to_owned(),
        index_bytes: index.bytes,
        index_tenants: index.tenants,
        format: engine.placement.load().format,
        formats: engine.formats,
        is_gone: is_gone(engine),
        jobs,
    }
}

/// A dormant leader sends no heartbeats, so a follower that confirms the dormancy counts as just heard. One that makes no progress
/// counts as silent.
fn followers(handle: &ShardHandle, stalled: &[u64]) -> BTreeMap<u64, Follower> {
    let confirming = handle.dormant_followers();
    let mut followers = handle.followers();
    for replica in confirming {
        if let Some(follower) = followers.get_mut(&replica) {
            follower.heard_ago = Some(Duration::ZERO);
        }
    }
    for (_, follower) in followers.iter_mut().filter(|(replica, _)| stalled.contains(replica)) {
        follower.heard_ago = None;
    }
    followers
}

pub(crate) fn is_gone(engine: &Engine) -> bool {
    let placement = engine.placement.load();
    placement
        .node(engine.node)
        .is_some_and(|node| node.state == NodeState::Gone)
}

pub(crate) fn warn_if_gone(engine: &Engine) {
    if is_gone(engine) && !engine.repair.has_said_gone.swap(true, Ordering::Relaxed) {
        tracing::warn!(
            "this node was decommissioned and serves nothing; stop it. The machine can join under a new number"
        );
    }
}

pub(crate) fn set_gauges(engine: &Engine) {
    let gauge = |value: u64| value as f64;
    let status = of(engine, Vec::new());
    metrics::gauge!("waggle_storage_available_bytes").set(gauge(status.disk_free_bytes));
    metrics::gauge!("waggle_storage_capacity_bytes").set(gauge(status.disk_total_bytes));
    metrics::gauge!("waggle_storage_read_only").set(f64::from(u8::from(status.read_only)));
    metrics::gauge!("waggle_storage_log_writing_seconds").set(status.log_writing_for.as_secs_f64());
    metrics::gauge!("waggle_storage_writes_stopped").set(f64::from(u8::from(status.writes_stopped)));
    metrics::gauge!("waggle_embedding_awaited").set(gauge(status.awaiting_vectors));
    metrics::gauge!("waggle_embedding_queue_length").set(gauge(u64::try_from(status.encoder_queue).unwrap_or(0)));
    metrics::gauge!("waggle_storage_bytes", "kind" => "index")
        .set(gauge(u64::try_from(status.index_bytes).unwrap_or(0)));
    metrics::gauge!("waggle_index_budget_bytes").set(engine.options.index_bytes_max as f64);
    metrics::gauge!("waggle_index_tenants").set(gauge(u64::try_from(status.index_tenants).unwrap_or(0)));
    metrics::gauge!("waggle_format_version_active").set(f64::from(status.format.0));
    metrics::gauge!("waggle_format_version_supported_max").set(f64::from(status.formats.highest.0));
    metrics::gauge!("waggle_replication_factor").set(f64::from(engine.placement.load().replication));
    if let Some(at) = engine.last_backup.get() {
        metrics::gauge!("waggle_backup_last_success_timestamp_seconds").set(at.0 as f64 / 1e3);
    }
    if let Some(bytes) = engine.last_backup.bytes() {
        metrics::gauge!("waggle_backup_last_size_bytes").set(gauge(bytes));
    }
    if let Some(at) = engine.last_backup.drilled() {
        metrics::gauge!("waggle_backup_last_drill_timestamp_seconds").set(at.0 as f64 / 1e3);
    }
    let archived_until = engine.last_backup.archived_until().unwrap_or_default();
    metrics::gauge!("waggle_backup_archived_until_timestamp_seconds").set(archived_until.0 as f64 / 1e3);
    if let Some(at) = engine.placement.load().nodes.iter().map(|node| node.joined_at).min() {
        metrics::gauge!("waggle_cluster_created_timestamp_seconds").set(at.0 as f64 / 1e3);
    }
    let leaders = status.shards.iter().filter(|shard| shard.has_leader).count();
    metrics::gauge!("waggle_shard_unavailable").set(gauge(u64::try_from(status.shards.len() - leaders).unwrap_or(0)));
    for shard in status.shards.iter().filter(|shard| shard.is_leader) {
        let (missing, monitor) = (shard.missing(), engine.repair.monitor.read());
        let is_healthy = |(replica, member): &(&u64, &waggle_shard::Member)| {
            let is_damaged =
                monitor.is_damaged(NodeId(member.node)) && !monitor.is_sound(NodeId(member.node), shard.shard);
            !(missing.contains(replica) || monitor.is_stalled(**replica) || is_damaged)
        };
        let healthy = shard.consensus.members.iter().filter(is_healthy).count();
        metrics::gauge!("waggle_shard_replicas_healthy", "shard" => shard.shard.to_string())
            .set(gauge(u64::try_from(healthy).unwrap_or(0)));
        metrics::gauge!("waggle_shard_voters", "shard" => shard.shard.to_string())
            .set(gauge(u64::try_from(shard.consensus.voters.len()).unwrap_or(0)));
    }
    metrics::gauge!("waggle_storage_bytes", "kind" => "index_files").set(gauge(engine.stored_index_bytes()));
    if let Ok(usage) = engine.database.usage() {
        metrics::gauge!("waggle_storage_bytes", "kind" => "sst").set(gauge(usage.table_bytes));
        metrics::gauge!("waggle_storage_bytes", "kind" => "wal").set(gauge(usage.wal_bytes));
    }
}
