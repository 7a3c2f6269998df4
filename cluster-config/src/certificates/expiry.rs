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

/// What the conditions need to know of this process's HTTPS certificate, besides its expiry.
#[derive(Clone, Debug, Default)]
pub struct HttpsStatus {
    /// When three quarters of its life are over. No warning comes before, because some certificates last only a day.
    pub overdue_at: Option<Millis>,
    /// Why ACME has not obtained a new one.
    pub order_failure: Option<String>,
    /// ACME has obtained no valid one.
    pub is_missing: bool,
}

static HTTPS: Mutex<HttpsStatus> = Mutex::new(HttpsStatus {
    overdue_at: None,
    order_failure: None,
    is_missing: false,
});

impl HttpsStatus {
    /// As last noted.
    pub fn current() -> Self {
        HTTPS.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Notes the state of ACME.
    pub fn note_order(failure: Option<String>, is_missing: bool) {
        let mut status = HTTPS.lock().unwrap_or_else(PoisonError::into_inner);
        status.order_failure = failure;
        status.is_missing = is_missing;
    }

    pub(crate) fn note_life(from: Millis, until: Millis) {
        let overdue_at = until.plus(-(until.0 - from.0) / 4);
        HTTPS.lock().unwrap_or_else(PoisonError::into_inner).overdue_at = Some(overdue_at);
        metrics::gauge!("waggle_certificate_overdue_at_seconds", "kind" => "https").set((overdue_at.0 / 1_000) as f64);
        note("https", until);
    }
}
