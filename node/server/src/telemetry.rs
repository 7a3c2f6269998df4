//! Help texts for the metrics of a node, including those of its store and its shards.

const COUNTERS: &[(&str, &str)] = &[
    (
        "waggle_call_panics_total",
        "Calls that a panic ended with internal_error.",
    ),
    (
        "waggle_embedding_failures_total",
        "Texts that the encoder failed to embed, by reason.",
    ),
    (
        "waggle_embedding_offloads_total",
        "Batches of texts that this node sent to another one to embed, by outcome.",
    ),
    (
        "waggle_embedding_tokens_total",
        "Tokens that this node's encoder has embedded.",
    ),
    (
        "waggle_decompression_rejected_total",
        "Transcripts over the size cap, by surface and reason.",
    ),
    (
        "waggle_node_redaction_matches_total",
        "Matches of redaction rules, by action.",
    ),
    (
        "waggle_transcript_sweep_errors_total",
        "Sweeps of transcripts that failed.",
    ),
    (
        "waggle_transcript_sweep_rows_total",
        "Turns that sweeps changed, by action.",
    ),
    ("waggle_storage_rows_read_total", "Point reads, seeks and scanned rows."),
    (
        "waggle_follower_reads_total",
        "Recalls that reached this node as a follower: served, or why the leader had to.",
    ),
    (
        "waggle_job_failures_total",
        "Failed rounds of a background job, by name.",
    ),
    (
        "waggle_qdrant_fallbacks_total",
        "Recalls that could not use Qdrant although the tenant enables it.",
    ),
    (
        "waggle_raft_dormant_sleeps_total",
        "Times that a replica became dormant.",
    ),
    (
        "waggle_raft_dormant_wakes_total",
        "Times that a dormant replica woke, by reason.",
    ),
    (
        "waggle_raft_leader_changes_total",
        "Leader changes seen by this replica.",
    ),
    ("waggle_raft_log_releases_total", "Raft log compactions."),
    ("waggle_raft_proposals_failed_total", "Failed proposals, by reason."),
    ("waggle_raft_snapshot_received_bytes_total", "Snapshot bytes received."),
    (
        "waggle_raft_snapshots_continued_total",
        "Snapshot transfers resumed after an interruption.",
    ),
    (
        "waggle_raft_snapshots_total",
        "Snapshots written, sent and installed, by direction.",
    ),
];

const GAUGES: &[(&str, &str)] = &[
    (
        "waggle_api_keys_expiring",
        "API keys that expire within 14 days and have no successor, on the meta leader.",
    ),
    (
        "waggle_backup_archived_until_timestamp_seconds",
        "The last moment that continuous backup can restore, or its start until then; 0 if it is not in use.",
    ),
    (
        "waggle_backup_last_drill_timestamp_seconds",
        "When a restore drill last succeeded; absent until one has.",
    ),
    (
        "waggle_backup_last_size_bytes",
        "Size of the last complete backup of the cluster, or of the last base of a continuous one.",
    ),
    (
        "waggle_backup_last_success_timestamp_seconds",
        "When the last complete backup of the cluster began.",
    ),
    (
        "waggle_cluster_created_timestamp_seconds",
        "When the cluster was created or restored.",
    ),
    (
        "waggle_embedding_awaited",
        "Stored texts without an embedding, which only keywords find.",
    ),
    ("waggle_embedding_queue_length", "Texts queued for the encoder."),
    ("waggle_index_tenants", "Tenants with a loaded recall index."),
    (
        "waggle_job_consecutive_failures",
        "Failed rounds of a background job since its last success.",
    ),
    (
        "waggle_job_last_success_timestamp_seconds",
        "When a background job last did all that was due.",
    ),
    ("waggle_raft_applied_index", "Last log index applied by this replica."),
    (
        "waggle_raft_commit_index",
        "Last log index that this replica knows is committed.",
    ),
    ("waggle_raft_dormant_replicas", "Dormant replicas on this node."),
    ("waggle_raft_halted", "1 if the replica stopped after a fault."),
    (
        "waggle_raft_has_leader",
        "1 if the shard has a leader with a quorum, as seen by this replica.",
    ),
    ("waggle_raft_is_leader", "1 if this replica is the leader."),
    ("waggle_raft_term", "Raft term of this replica."),
    (
        "waggle_index_budget_bytes",
        "The limit of the recall indexes in RAM, recall.index_bytes_max.",
    ),
    ("waggle_memories", "Memories in the shards that this node leads."),
    (
        "waggle_tenants",
        "Tenants with a memory or a turn in the shards that this node leads.",
    ),
    ("waggle_replication_factor", "Replicas that each shard should have."),
    (
        "waggle_shard_replicas_healthy",
        "Reachable, caught-up replicas, as seen by the leader, also while dormant.",
    ),
    (
        "waggle_shard_size_bytes",
        "Approximate size of a data shard on its leader, up to a minute old; 0 on a former leader.",
    ),
    ("waggle_shard_unavailable", "Local shards without a leader."),
    (
        "waggle_shard_voters",
        "Voting replicas of the shard, as seen by the leader.",
    ),
    ("waggle_storage_available_bytes", "Free space on the data file system."),
    (
        "waggle_storage_bytes",
        "Size of tables, the write-ahead log and recall indexes, by kind.",
    ),
    ("waggle_storage_capacity_bytes", "Size of the data file system."),
    (
        "waggle_storage_log_writing_seconds",
        "Age of the log write in progress. Several seconds mean a stall.",
    ),
    ("waggle_storage_read_only", "1 if the disk reserve is reached."),
    ("waggle_storage_writes_stopped", "1 during a RocksDB write stall."),
];

const HISTOGRAMS: &[(&str, &str)] = &[
    ("waggle_node_call_duration_seconds", "RPC latency, by call."),
    ("waggle_raft_append_fsync_duration_seconds", "Latency of a log fsync."),
    (
        "waggle_raft_propose_duration_seconds",
        "Latency from a proposal to its result.",
    ),
    (
        "waggle_raft_snapshot_duration_seconds",
        "Time to write, send or install a snapshot.",
    ),
];

pub(crate) fn describe() {
    for &(name, help) in COUNTERS {
        metrics::describe_counter!(name, help);
    }
    for &(name, help) in GAUGES {
        metrics::describe_gauge!(name, help);
    }
    for &(name, help) in HISTOGRAMS {
        metrics::describe_histogram!(name, help);
    }
    waggle_federation::telemetry::describe();
}
