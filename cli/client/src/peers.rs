//! The state of the peers, for `waggle status` and `waggle doctor`.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::client::Client;

/// The route that lists the peers.
pub const SITES: &str = "/api/admin/sites";
/// The route that lists those of one tenant, for its administrators.
pub const TEAM_SITES: &str = "/api/admin/team/sites";
/// As in the alert `WagglePeerBehind`.
const LAG_SECONDS_MAX: f64 = 300.0;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Overview {
    peers: Vec<Peer>,
}

/// A peer. It keeps the fields that are not read here, for `--json`.
#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Peer {
    pub name: String,
    state: String,
    feeds: Vec<Feed>,
    warning: Option<String>,
    #[serde(flatten)]
    other: Map<String, Value>,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
struct Feed {
    error: Option<String>,
    outbound_lag_seconds: f64,
    quarantined: u64,
    outbound: Vec<String>,
    inbound: Vec<String>,
    refused_by_peer: u64,
    skipped_deletions: u64,
    #[serde(flatten)]
    other: Map<String, Value>,
}

/// Empty if the site has none, or if this key or server cannot list them.
pub fn peers(client: &Client) -> Vec<Peer> {
    of_response(client.get(SITES).or_else(|_| client.get(TEAM_SITES)))
}

fn of_response(response: anyhow::Result<Value>) -> Vec<Peer> {
    let overview = response
        .ok()
        .and_then(|body| serde_json::from_value::<Overview>(body).ok());
    overview.unwrap_or_default().peers
}

/// What needs an operator's attention, as the end of a sentence that starts with the peer's name.
pub fn trouble(peer: &Peer) -> Option<String> {
    if peer.state != "connected" {
        return Some(format!("is {}", peer.state));
    }
    if let Some(missing) = &peer.warning {
        return Some(format!("shares nothing: {missing}"));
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

/// A peer's state, its lag, and what crosses.
pub(crate) fn summary(peer: &Peer) -> String {
    let lag = peer
        .feeds
        .iter()
        .map(|feed| feed.outbound_lag_seconds)
        .fold(0.0, f64::max);
    let state = trouble(peer).unwrap_or_else(|| "is connected".to_owned());
    let mut text = format!("{} {state}, lag {lag:.0} s", peer.name);
    for feed in &peer.feeds {
        for (verb, patterns) in [("gets", &feed.outbound), ("sends", &feed.inbound)] {
            if !patterns.is_empty() {
                text += &format!(", {verb} {}", patterns.join(" "));
            }
        }
    }
    text
}
