//! Tells causes from their consequences, so that one fault is shown and paged once.

use std::collections::BTreeSet;

use parking_lot::Mutex;

use super::{
    ARCHIVE_BEHIND, BACKUP_OLD, CLOCK_DIFFERS, Condition, DISK_SPACE_LOW, Kind, NO_SPARE_NODE, NODE_DEGRADED,
    NODE_UNREACHABLE, REDUNDANCY_LOST, REPLICA_DAMAGED, REPLICA_STALLED, SHARD_UNAVAILABLE, Severity, TIMESTAMPS_AHEAD,
    WRITES_REFUSED,
};

/// Each cause with its consequences. Where several causes hold, the first is named.
const CONSEQUENCES: [(Kind, &[Kind]); 6] = [
    (
        NODE_UNREACHABLE,
        &[SHARD_UNAVAILABLE, WRITES_REFUSED, NO_SPARE_NODE, REDUNDANCY_LOST],
    ),
    (
        DISK_SPACE_LOW,
        &[
            WRITES_REFUSED,
            NO_SPARE_NODE,
            REDUNDANCY_LOST,
            REPLICA_STALLED,
            NODE_DEGRADED,
        ],
    ),
    (REPLICA_DAMAGED, &[NO_SPARE_NODE, REDUNDANCY_LOST]),
    (REPLICA_STALLED, &[NO_SPARE_NODE, REDUNDANCY_LOST]),
    (BACKUP_OLD, &[ARCHIVE_BEHIND]),
    (CLOCK_DIFFERS, &[TIMESTAMPS_AHEAD]),
];

fn explains(cause: &Condition, other: &Condition) -> bool {
    let is_its_kind = CONSEQUENCES
        .iter()
        .any(|(kind, all)| cause.is(*kind) && all.iter().any(|one| other.is(*one)));
    // A disk that only runs low has stopped nothing yet.
    let has_effects = !cause.is(DISK_SPACE_LOW) || cause.severity == Severity::Critical;
    // A leader is degraded while a follower lags.
    let is_about_it = other.node.is_empty()
        || other.node == cause.node
        || other.is(NODE_DEGRADED) && other.message.ends_with(&cause.node);
    is_its_kind && has_effects && is_about_it && cause.caused_by.is_empty()
}

/// Names each consequence's cause, which becomes as severe as its worst consequence.
pub(super) fn mark(all: &mut [Condition]) {
    for (kind, _) in CONSEQUENCES {
        let causes = Vec::from_iter(all.iter().cloned().enumerate().filter(|(_, one)| one.is(kind)));
        for (position, cause) in causes {
            let mut severity = cause.severity;
            for other in all.iter_mut().filter(|other| explains(&cause, other)) {
                severity = severity.min(other.severity);
                if other.caused_by.is_empty() {
                    other.caused_by.clone_from(&cause.name);
                }
            }
            if let Some(cause) = all.get_mut(position) {
                cause.severity = severity;
            }
        }
    }
}

/// The labels of the causes at the last scrape.
static REPORTED: Mutex<BTreeSet<[String; 3]>> = Mutex::new(BTreeSet::new());

pub(super) fn set_gauges(conditions: &[Condition]) {
    let causes = conditions.iter().filter(|one| one.caused_by.is_empty());
    let current =
        BTreeSet::from_iter(causes.map(|one| [one.name.clone(), one.severity.word().to_owned(), one.node.clone()]));
    let mut reported = REPORTED.lock();
    for labels in reported.union(&current) {
        let [name, severity, node] = labels.clone();
        metrics::gauge!("waggle_cause", "name" => name, "severity" => severity, "node" => node)
            .set(u8::from(current.contains(labels)));
    }
    *reported = current;
}
