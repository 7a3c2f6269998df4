//! Limits each tenant's calls in flight. Nodes serve the admitted ones in turn.

use std::sync::Arc;
use std::time::Duration;

use moka::sync::Cache;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use waggle_config::limits::KEYS_CACHED_MAX;

use crate::fault::Fault;

/// A tenant may have as many calls in flight as this many keys, and at least [`IN_FLIGHT_MIN`].
const KEYS_PER_TENANT: usize = 4;
const IN_FLIGHT_MIN: usize = 256;
const RETRY_AFTER: Duration = Duration::from_secs(1);

pub(super) struct Admission {
    tenants: Cache<String, Arc<Semaphore>>,
    in_flight_max: usize,
}

impl Admission {
    pub(super) fn new(calls_per_key: usize) -> Self {
        Self {
            tenants: Cache::builder()
                .max_capacity(KEYS_CACHED_MAX as u64)
                .time_to_idle(Duration::from_secs(600))
                .build(),
            in_flight_max: calls_per_key.saturating_mul(KEYS_PER_TENANT).max(IN_FLIGHT_MIN),
        }
    }

    pub(super) fn enter(&self, tenant: &str) -> Result<OwnedSemaphorePermit, Fault> {
        let in_flight = self
            .tenants
            .get_with_by_ref(tenant, || Arc::new(Semaphore::new(self.in_flight_max)));
        in_flight.try_acquire_owned().map_err(|_| self.refused())
    }

    fn refused(&self) -> Fault {
        metrics::counter!("waggle_gateway_rejected_requests_total", "reason" => "overload").increment(1);
        let what = format!(
            "this tenant has exceeded its limit of {} concurrent calls; wait and repeat the call",
            self.in_flight_max
        );
        Fault::new("rate_limited", what).with_retry_after(RETRY_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tenant_loses_only_its_excess() {
        let admission = Admission::new(64);
        let held = Vec::from_iter((0..300).flat_map(|_| admission.enter("noisy")));
        assert_eq!(held.len(), 256);
        let fault = admission.enter("noisy").unwrap_err();
        assert_eq!((fault.status, fault.retry_seconds()), (429, Some(1)));
        assert!(admission.enter("quiet").is_ok());
        drop(held);
        assert!(admission.enter("noisy").is_ok());
    }
}
