//! The state of the peers, for `waggle status` and `waggle doctor`.

use waggle_proto::wire::site::{Feed, Overview, Peer};

use super::SITES;
use crate::client::Client;

/// As in the alert `WagglePeerBehind`.
const LAG_SECONDS_MAX: f64 = 300.0;

/// Empty if the site has none, or if this key or server cannot list them.
pub(crate) fn peers(client: &Client) -> Vec<Peer> {
    let overview = client
        .get(SITES)
        .ok()
        .and_then(|body| serde_json::from_value::<Overview>(body).ok());
    overview.unwrap_or_default().peers
}

/// What needs an operator's attention, as the end of a sentence that starts with the peer's name.
pub(crate) fn trouble(peer: &Peer) -> Option<String> {
    if peer.state != "connected" {
        return Some(format!("is {}", peer.state));
    }
    let of_feed = |feed: &Feed| {
        // A rule that only one site has yet is a state, not a failure.
        let error = feed.error.as_ref().filter(|error| !error.starts_with("not_shared"));
        let lag = feed.outbound_lag_seconds;
        let troubles = [
            error.map(|error| format!("has a stopped feed ({error})")),
            (lag > LAG_SECONDS_MAX).then(|| format!("is {lag:.0} s behind")),
            (feed.quarantined > 0).then(|| format!("has {} records in this site's quarantine", feed.quarantined)),
            (feed.refused_by_peer > 0).then(|| format!("has refused {} records", feed.refused_by_peer)),
            (feed.skipped_deletions > 0).then(|| format!("has missed {} deletions", feed.skipped_deletions)),
        ];
        troubles.into_iter().flatten().next()
    };
    peer.feeds.iter().find_map(of_feed)
}
