//! Every kind of condition, with its severity, alert, meaning and remedy. A test writes the manual's tables from them.

use super::{Kind, Severity};

/// What the manual says about a kind, in Markdown.
#[cfg(test)]
pub(super) struct Entry {
    pub(super) kind: Kind,
    pub(super) alert: &'static str,
    pub(super) meaning: &'static str,
    pub(super) remedy: &'static str,
}

macro_rules! kinds {
    ($($constant:ident = $name:literal $severity:ident $alert:literal, $meaning:literal, $remedy:literal;)*) => {
        $(pub(super) const $constant: Kind = Kind($name, Severity::$severity);)*
        pub(super) const KINDS: &[Kind] = &[$($constant),*];
        #[cfg(test)]
        pub(super) const MANUAL: &[Entry] = &[$(Entry { kind: $constant, alert: $alert, meaning: $meaning, remedy: $remedy }),*];
    };
}

kinds! {
    SHARD_UNAVAILABLE = "shard_unavailable" Critical "WaggleCriticalCondition",
        "A shard has no leader at two looks 0.7 s apart, or no majority answers",
        "Start the nodes and check their network, or [recover](recovery.md)";
    WRITES_REFUSED = "writes_refused" Critical "WaggleCriticalCondition",
        "Too many of a shard's disks are full, stalled or failed",
        "Free space or repair the disks that the other conditions name";
    HOOK_FAILING = "hook_failing" Critical "WaggleCriticalCondition",
        "A [hook](hooks.md) that fails closed has failed three times in a row",
        "Fix or disable it, and reload the gateway";
    CERTIFICATE_MISSING = "certificate_missing" Critical "WaggleCriticalCondition",
        "ACME has obtained no valid certificate, so no client can connect",
        "Fix the cause in the message, and [order again](certificates.md#certificates-by-acme)";
    CERTIFICATE_EXPIRED = "certificate_expired" Critical "WaggleCriticalCondition",
        "A certificate has expired",
        "[Renew it](certificates.md#renewing)";
    REPLICA_DAMAGED = "replica_damaged" Critical "WaggleReplicaDamaged",
        "A replica is corrupt or has lost entries",
        "Let [repair](repair.md) replace it, or restore a backup";
    REPLICAS_DISAGREE = "replicas_disagree" Critical "WaggleReplicasDisagree",
        "A shard's replicas differ, and no majority agrees",
        "Follow the [runbook](alerts.md#wagglereplicasdisagree)";
    NO_SPARE_NODE = "no_spare_node" Critical "WaggleNoSpareNode",
        "A replica is down or damaged, and no node can replace it",
        "Start its node, or add one";
    REDUNDANCY_LOST = "redundancy_lost" Warning "WaggleCondition",
        "A replica is down or damaged, and repair can replace it or its node is drained",
        "Start its node, or wait for repair";
    REPLICA_STALLED = "replica_stalled" Warning "WaggleCondition",
        "A voter answers, but is behind and has made no progress for 30 s. Repair does not replace it",
        "Read that node's log, and check its disk and network";
    CURATOR_FAILING = "curator_failing" Warning "WaggleCondition",
        "The last attempt of the [server's curator](../guide/curator.md#the-servers-curator) has failed",
        "Fix the cause that `waggle status` shows. The curator tries again by itself";
    UNDER_REPLICATED = "under_replicated" Warning "WaggleUnderReplicated",
        "There are fewer nodes than the replication factor",
        "Add a node";
    NODE_UNREACHABLE = "node_unreachable" Warning "WaggleCondition",
        "A node does not answer this gateway",
        "Start it, or check its address and certificate";
    NODE_DEGRADED = "node_degraded" Warning "WaggleCondition",
        "A node fails a health check that has no condition of its own",
        "Look the check up in [Failures](failures.md)";
    NODE_DAMAGED = "node_damaged" Warning "WaggleNodeDamaged",
        "A node had a damaged replica",
        "Check its disk, and decommission it";
    DISK_SPACE_LOW = "disk_space_low" Warning "WaggleCondition",
        "Less than 5% of a node's disk is free, or less than twice its reserve",
        "Free space, enlarge the disk, or add a node";
    DISK_SLOW = "disk_slow" Warning "WaggleCondition",
        "Each of a node's last eight syncs took 250 ms or more",
        "Check that disk; meanwhile, drain the node";
    NETWORK_SLOW = "network_slow" Warning "WaggleCondition",
        "Each of the last eight round trips from every other node took 250 ms or more",
        "Check that link; meanwhile, drain the node";
    EMBEDDING_FAILING = "embedding_failing" Warning "WaggleEmbeddingsFail",
        "A node's last request to the embedding service failed, within ten minutes",
        "Check that service, its URL and its key";
    NODE_DRAINED = "node_drained" Warning "WaggleCondition",
        "A node is drained, so it leads no shard and automatic repair never replaces it",
        "After its maintenance, run `waggle nodes resume`";
    PROJECTS_SUSPENDED = "projects_suspended" Warning "WaggleCondition",
        "A restore has [suspended](../guide/project-members.md#after-a-restore) projects with members. Up to ten \
         tenants are named at a time",
        "Check the members, and run `waggle project confirm`";
    UPGRADE_UNFINISHED = "upgrade_unfinished" Warning "WaggleUpgradeUnfinished",
        "A node supports a newer format than the cluster uses",
        "[Finish the upgrade](upgrading.md)";
    PEER_DISCONNECTED = "peer_disconnected" Warning "WagglePeerDisconnected",
        "A [federated site](federation.md) that is not paused has been disconnected for 15 s",
        "See `waggle site show`, or pause it";
    PEER_SHARES_NOTHING = "peer_shares_nothing" Warning "WaggleCondition",
        "A federated site has been connected for 10 s, and the share rules let nothing cross",
        "Run the command that the condition names";
    PEER_BLOCKED = "peer_blocked" Warning "WaggleCondition",
        "Changes do not arrive at a federated site or from it. The message names the cause: a full disk or \
         quarantine, refused records, a wrong clock, a lasting error, a minute without progress, or a pause after a \
         restore",
        "Follow the condition's remedy, at the site that it names";
    PEER_DIFFERS = "peer_differs" Warning "WagglePeerDiffers",
        "The scheduled comparison found records of a peer that are missing or different here",
        "Run `waggle site verify PEER`";
    REPAIR_PAUSED = "repair_paused" Warning "WaggleRepairPaused",
        "The cluster's policy pauses repair",
        "[Resume it](repair.md)";
    ZONE_MAJORITY = "zone_majority" Warning "WaggleZoneMajority",
        "One of several zones holds a majority of a shard",
        "Add a node in another zone";
    CERTIFICATE_EXPIRING = "certificate_expiring" Warning "WaggleCertificateEnds",
        "A certificate expires within 14 days. One for HTTPS is also in the last quarter of its life",
        "[Renew it](certificates.md#renewing)";
    CERTIFICATE_ORDER_FAILED = "certificate_order_failed" Warning "WaggleCondition",
        "ACME has failed to renew a certificate that is still valid",
        "Fix the cause in the message, and reload the server";
    BACKUP_MISSING = "backup_missing" Warning "WaggleBackupOld",
        "The cluster is 26 hours old and has no backup. It is critical at once if nobody has chosen one",
        "[Schedule one](backup.md)";
    BACKUP_OLD = "backup_old" Warning "WaggleBackupOld",
        "No backup has completed for 26 hours",
        "Check the schedule and its log";
    ARCHIVE_BEHIND = "archive_behind" Warning "WaggleArchiveBehind",
        "[Continuous backup](backup.md#continuous-backup) is over five minutes behind",
        "Check that it runs, and read its log";
    BACKUP_FAILING = "backup_failing" Warning "WaggleCondition",
        "A schedule's last backup, or the last [restore drill](backup.md#restore-drills), has failed",
        "Fix the cause in the message, and repeat a drill";
    BACKUP_LOCATION = "backup_location" Warning "WaggleCondition",
        "The location [cannot do all that backups need](backup.md#what-a-location-must-do)",
        "Grant the missing right, or set the lifecycle rule";
    BACKUP_SAME_DISK = "backup_same_disk" Warning "WaggleCondition",
        "The location is on the data's own disk",
        "Back up to another disk or to S3";
    BACKUP_OTHER_LINES = "backup_other_lines" Warning "WaggleCondition",
        "The location has [backups of another cluster](backup.md#several-clusters-in-one-location), which do not expire",
        "Run `waggle backup take-over`, or use another location";
    CLOCK_DIFFERS = "clock_differs" Warning "WaggleCondition",
        "This gateway's clock is over a minute from the median of the nodes' clocks",
        "Run NTP on every machine";
    TIMESTAMPS_AHEAD = "timestamps_ahead" Warning "WaggleCondition",
        "Stored timestamps are over five minutes [ahead of the gateway's clock](backup.md#a-wrong-clock)",
        "Correct every clock";
    INDEX_BUDGET_LOW = "index_budget_low" Warning "WaggleCondition",
        "In the last hour, [`recall.index_bytes_max`](sizing.md#recall-indexes) slowed or refused a search",
        "Raise it, and restart the node";
    GATEWAY_WARNING = "gateway_warning" Warning "WaggleCondition",
        "This gateway's configuration or its identity provider has a problem, or `gateway.nodes` names fewer than two \
         of three or more nodes",
        "Correct the setting that the message names";
}
