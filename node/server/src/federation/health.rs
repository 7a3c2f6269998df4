//! Reports the state of each link, as gauges and for the conditions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use waggle_domain::cluster::meta::ShardId;
use waggle_federation::{Code, telemetry};
use waggle_proto::wire::site::{Feed, Peer};

use super::Site;
use crate::jobs::{Job, Round};

/// A change of leader disconnects a peer for a shorter time.
const LOST_AFTER_ROUNDS: u32 = 4;
/// A new connection takes a moment to bring the peer's rules.
const IDLE_AFTER_ROUNDS: u32 = 3;
const BLOCKED_AFTER_ROUNDS: u32 = 2;
/// A new policy or leader interrupts a feed for a shorter time.
const FAILING_AFTER_ROUNDS: u32 = 8;
const STALLED_AFTER_SECONDS: f64 = 60.0;

/// Why this site takes nothing from the peer. Rules that do not meet have a condition of their own.
fn failure_of(feed: &Feed) -> Option<&String> {
    feed.error
        .as_ref()
        .filter(|error| !feed.scanning && !error.starts_with(Code::NotShared.word()))
}

/// Why changes do not arrive, and after a semicolon what to do. `is_failing` says that an error has lasted.
fn blockage(peer: &Peer, is_failing: bool) -> Option<String> {
    let name = &peer.name;
    if peer.is_paused_by_restore {
        return Some(format!(
            "a restore has paused the link; check its rules and run `waggle site resume {name}`, or `waggle site pause {name}` to keep it so"
        ));
    }
    peer.feeds
        .iter()
        .filter(|_| peer.state == "connected")
        .find_map(|feed| {
            let quarantine = |of: &str| format!("`waggle site quarantine list {of} --tenant-id {}`", feed.tenant);
            if let Some(cause) = &feed.peer_error {
                Some(format!(
                    "{name} stores none of this site's, because {cause}; tell its operator"
                ))
            } else if let Some(error) = failure_of(feed).filter(|_| is_failing) {
                Some(format!(
                    "this site stores none of {name}'s ({error}); see `waggle site show {name}`"
                ))
            } else if feed.quarantined > 0 {
                let count = feed.quarantined;
                Some(format!(
                    "this site has refused {count} of its records; see {}, and retry or drop them",
                    quarantine(name)
                ))
            } else if feed.refused_by_peer > 0 {
                let count = feed.refused_by_peer;
                Some(format!(
                    "{name} has refused {count} of this site's records; its operator finds the reasons with {}",
                    quarantine("SITE")
                ))
            } else if feed.stalled_seconds >= STALLED_AFTER_SECONDS && !feed.outbound.is_empty() {
                Some(format!(
                    "{name} has taken none for over a minute; ask its operator to run `waggle status`"
                ))
            } else {
                None
            }
        })
}

/// The meta leader reports for the whole site. Any other node resets what it reported before.
pub(super) struct PeerGauges(pub(super) Arc<Site>, pub(super) BTreeMap<String, Rounds>);

/// For how many rounds in a row a peer has been in each state.
#[derive(Clone, Copy, Default)]
pub(super) struct Rounds {
    disconnected: u32,
    idle: u32,
    failing: u32,
    blocked: u32,
}

impl Job for PeerGauges {
    const NAME: &str = "peer_gauges";
    const INTERVAL: Duration = Duration::from_secs(5);

    async fn run(&mut self, _: &mut Round) {
        let Self(site, reported) = self;
        let reports = !site.directory().sites.peers.is_empty() && site.leads(ShardId::META);
        let peers = if reports {
            site.overview("").await.peers
        } else {
            Vec::new()
        };
        peers.iter().for_each(telemetry::set_gauges);
        // A gauge that is set only at each verification would expire before the next.
        for (peer, count) in &*site.engine.repair.differing_peers.lock() {
            telemetry::set_differing(peer, *count);
        }
        let mut current = BTreeMap::new();
        let mut lost = BTreeMap::new();
        let mut idle = BTreeMap::new();
        let mut blocked = BTreeMap::new();
        for peer in peers {
            let before = reported.get(&peer.name).copied().unwrap_or_default();
            let count = |holds: bool, rounds: u32| if holds { rounds.saturating_add(1) } else { 0 };
            let cause = blockage(&peer, before.failing >= FAILING_AFTER_ROUNDS);
            let rounds = Rounds {
                failing: count(peer.feeds.iter().any(|feed| failure_of(feed).is_some()), before.failing),
                blocked: count(cause.is_some(), before.blocked),
                disconnected: count(peer.state == "disconnected", before.disconnected),
                idle: count(peer.warning.is_some(), before.idle),
            };
            if rounds.disconnected >= LOST_AFTER_ROUNDS {
                lost.insert(peer.name.clone(), peer.error().to_owned());
            }
            if rounds.idle >= IDLE_AFTER_ROUNDS {
                idle.insert(peer.name.clone(), peer.warning().to_owned());
            }
            if let Some(cause) = cause.filter(|_| rounds.blocked >= BLOCKED_AFTER_ROUNDS) {
                blocked.insert(peer.name.clone(), cause);
            }
            current.insert(peer.name, rounds);
        }
        *site.engine.repair.lost_peers.lock() = lost;
        *site.engine.repair.idle_peers.lock() = idle;
        *site.engine.repair.blocked_peers.lock() = blocked;
        for name in reported.keys().filter(|name| !current.contains_key(*name)) {
            telemetry::set_gauges(&Peer {
                name: name.clone(),
                ..Peer::default()
            });
        }
        *reported = current;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_is_named_and_a_chosen_pause_is_quiet() {
        let cause = |state: &str, change: fn(&mut Feed)| {
            let mut peer = Peer {
                name: "tokyo".to_owned(),
                state: state.to_owned(),
                feeds: vec![Feed::default()],
                ..Peer::default()
            };
            peer.feeds.iter_mut().for_each(change);
            blockage(&peer, true).unwrap_or_default()
        };
        assert!(
            cause("connected", |feed| feed.peer_error =
                Some("its disk is full".to_owned()))
            .contains("disk is full")
        );
        assert!(cause("connected", |feed| feed.quarantined = 2).contains("this site has refused 2"));
        assert!(cause("connected", |feed| feed.refused_by_peer = 3).contains("tokyo has refused 3"));
        assert!(cause("connected", |feed| feed.error = Some("clock_ahead: x".to_owned())).contains("clock_ahead"));
        assert_eq!(
            cause("connected", |feed| feed.error = Some("not_shared: x".to_owned())),
            ""
        );
        assert_eq!(
            cause("connected", |feed| feed.stalled_seconds = 600.0),
            "",
            "the peer receives nothing"
        );
        assert_eq!(cause("paused", |feed| feed.quarantined = 2), "");
    }
}
