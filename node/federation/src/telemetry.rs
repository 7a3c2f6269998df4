//! Metrics and log lines, per peer.

use metrics::{counter, describe_counter, describe_gauge, gauge};
use waggle_domain::federation::{RecordKey, Refusal};
use waggle_proto::wire::site::{Feed, Peer};

use crate::{Code, Error};

const RECORDS: &str = "waggle_federation_records_total";
const BYTES: &str = "waggle_federation_bytes_total";
const ERRORS: &str = "waggle_federation_errors_total";
const REFUSED: &str = "waggle_federation_refused_records_total";
const REPAIRED: &str = "waggle_federation_repaired_records_total";
const CONNECTED: &str = "waggle_federation_connected";
const LAG_RECORDS: &str = "waggle_federation_lag_records";
const LAG_SECONDS: &str = "waggle_federation_lag_seconds";
const DELETIONS: &str = "waggle_federation_unconfirmed_deletions";
const QUARANTINED: &str = "waggle_federation_quarantined_records";
const REFUSED_BY_PEER: &str = "waggle_federation_refused_by_peer_records";
const DIFFERING: &str = "waggle_federation_differing_records";

pub(crate) const INBOUND: &str = "inbound";
pub(crate) const OUTBOUND: &str = "outbound";

/// Registers the help texts.
pub fn describe() {
    describe_counter!(RECORDS, "Records exchanged with a peer.");
    describe_counter!(BYTES, "Response bytes exchanged with a peer, after compression.");
    describe_counter!(ERRORS, "Failed or refused connections, requests and batches, by code.");
    describe_counter!(REFUSED, "Records put in quarantine, by reason.");
    describe_counter!(REPAIRED, "Records repaired by verification.");
    describe_gauge!(
        CONNECTED,
        "1 if the site is connected to the peer; 0 also if it is paused or only invited."
    );
    describe_gauge!(LAG_RECORDS, "Records that the receiving site has not committed yet.");
    describe_gauge!(
        LAG_SECONDS,
        "Age of the oldest change that the peer has not acknowledged."
    );
    describe_gauge!(DELETIONS, "Deletions that the peer has not acknowledged.");
    describe_gauge!(QUARANTINED, "Records of the peer that are in quarantine.");
    describe_gauge!(
        REFUSED_BY_PEER,
        "Records of this site that are in the peer's quarantine."
    );
    describe_gauge!(
        DIFFERING,
        "Records of the peer that the last scheduled verification found missing or different."
    );
}

pub(crate) fn transferred(peer: &str, direction: &'static str, records: usize, bytes: usize) {
    counter!(RECORDS, "peer" => peer.to_owned(), "direction" => direction).increment(records as u64);
    counter!(BYTES, "peer" => peer.to_owned(), "direction" => direction).increment(bytes as u64);
}

pub(crate) fn failed(peer: &str, error: &Error) {
    // One side shares before the other does; that is a state, not a failure.
    if error.code != Code::NotShared {
        counter!(ERRORS, "peer" => peer.to_owned(), "code" => error.code.word()).increment(1);
    }
}

pub(crate) fn repaired(peer: &str, records: u64) {
    counter!(REPAIRED, "peer" => peer.to_owned()).increment(records);
}

/// Reports the records of one batch that went to quarantine, with one log line per reason.
pub fn refused(peer: &str, tenant: &str, records: &[(RecordKey, Refusal)]) {
    for reason in Refusal::ALL {
        let mut keys = records.iter().filter(|(_, of)| *of == reason).map(|(key, _)| key);
        let Some(first) = keys.next() else { continue };
        let count = keys.count() as u64 + 1;
        tracing::warn!(peer, tenant, reason = reason.code(), count, %first, "quarantined records from a peer");
        counter!(REFUSED, "peer" => peer.to_owned(), "reason" => reason.code()).increment(count);
    }
}

pub fn set_differing(peer: &str, records: u64) {
    gauge!(DIFFERING, "peer" => peer.to_owned()).set(records as f64);
}

pub fn set_gauges(peer: &Peer) {
    let name = || peer.name.clone();
    let sum = |of: fn(&Feed) -> u64| peer.feeds.iter().map(of).sum::<u64>() as f64;
    let oldest = peer
        .feeds
        .iter()
        .map(|feed| feed.outbound_lag_seconds)
        .fold(0.0, f64::max);
    gauge!(CONNECTED, "peer" => name()).set(u8::from(peer.state == "connected"));
    gauge!(LAG_RECORDS, "peer" => name(), "direction" => OUTBOUND).set(sum(|feed| feed.outbound_lag_records));
    gauge!(LAG_RECORDS, "peer" => name(), "direction" => INBOUND)
        .set(sum(|feed| feed.inbound_lag_records.min(u32::MAX.into())));
    gauge!(LAG_SECONDS, "peer" => name()).set(oldest);
    gauge!(DELETIONS, "peer" => name()).set(sum(|feed| feed.unconfirmed_deletions));
    gauge!(QUARANTINED, "peer" => name()).set(sum(|feed| feed.quarantined.into()));
    gauge!(REFUSED_BY_PEER, "peer" => name()).set(sum(|feed| feed.refused_by_peer.into()));
}
