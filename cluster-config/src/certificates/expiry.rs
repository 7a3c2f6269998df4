//! When the certificates that this process uses expire, for its metrics and the cluster's conditions.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use waggle_domain::base::time::Millis;

static IN_USE: Mutex<BTreeMap<&str, Millis>> = Mutex::new(BTreeMap::new());

pub(crate) fn note(kind: &'static str, expires_at: Millis) {
    IN_USE
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .insert(kind, expires_at);
    // Exact: seconds since the epoch are far below 2^53.
    metrics::gauge!("waggle_certificate_expires_at_seconds", "kind" => kind).set((expires_at.0 / 1_000) as f64);
}

/// Milliseconds since 1970 by kind: `own`, `authority` and `https`.
pub fn expiries() -> BTreeMap<String, i64> {
    let all = IN_USE.lock().unwrap_or_else(PoisonError::into_inner);
    all.iter().map(|(kind, at)| ((*kind).to_owned(), at.0)).collect()
}
