//! Admission control per tenant. A tenant that stays within its limit of calls in flight is never delayed. One that exceeds
//! it has the excess refused, and runs only a few calls at a time for as long as other tenants use this gateway.
//!
//! The nodes' fair queues do not replace this. A flood also fills the async runtimes' run queues, which are first in, first out.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use waggle_cache::{Cache, Expiry};
use waggle_config::limits::KEYS_CACHED_MAX;

use crate::fault::Fault;

/// A tenant may have as many calls in flight as this many keys, and at least [`IN_FLIGHT_MIN`].
const KEYS_PER_TENANT: usize = 4;
const IN_FLIGHT_MIN: usize = 256;
/// A throttled tenant runs one call for each core, within these bounds. Other tenants' calls queue behind those.
const THROTTLED_CALLS_MIN: usize = 2;
const THROTTLED_CALLS_MAX: usize = 4;
const WAIT_MAX: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// How long a tenant counts as overloaded after a refusal. It outlasts [`RETRY_AFTER`].
const OVERLOADED_FOR: Duration = Duration::from_secs(2);
/// How long a tenant counts as active after a call.
const ACTIVE_FOR: Duration = Duration::from_secs(10);

pub(super) struct Admission {
    tenants: Cache<String, Arc<TenantState>>,
    in_flight_max: usize,
    throttled_max: usize,
    latest: Mutex<LatestCalls>,
}

struct TenantState {
    in_flight: Arc<Semaphore>,
    throttled: Arc<Semaphore>,
    refused_at: Mutex<Option<Instant>>,
}

#[derive(Default)]
struct LatestCalls {
    tenant: String,
    at: Option<Instant>,
    /// The latest call of any tenant but `tenant`.
    other_at: Option<Instant>,
}

/// Held while a call runs.
#[derive(Debug, Default)]
pub(crate) struct Admitted {
    _in_flight: Option<OwnedSemaphorePermit>,
    _throttled: Option<OwnedSemaphorePermit>,
}

impl Admission {
    pub(super) fn new(calls_per_key: usize) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            tenants: Cache::new(KEYS_CACHED_MAX as u64, Expiry::Idle(Duration::from_secs(600))),
            in_flight_max: calls_per_key.saturating_mul(KEYS_PER_TENANT).max(IN_FLIGHT_MIN),
            throttled_max: cores.clamp(THROTTLED_CALLS_MIN, THROTTLED_CALLS_MAX),
            latest: Mutex::default(),
        }
    }

    /// Notes a call. Returns whether another tenant is active.
    pub(super) fn note_call(&self, tenant: &str, now: Instant) -> bool {
        let mut latest = self.latest.lock();
        if latest.tenant != tenant {
            tenant.clone_into(&mut latest.tenant);
            latest.other_at = latest.at;
        }
        latest.at = Some(now);
        latest.other_at.is_some_and(|at| now < at + ACTIVE_FOR)
    }

    pub(super) async fn enter(&self, tenant: &str, now: Instant) -> Result<Admitted, Fault> {
        let is_shared = self.note_call(tenant, now);
        let state = self.tenants.get_with(tenant.to_owned(), || {
            Arc::new(TenantState {
                in_flight: Arc::new(Semaphore::new(self.in_flight_max)),
                throttled: Arc::new(Semaphore::new(self.throttled_max)),
                refused_at: Mutex::new(None),
            })
        });
        let Ok(in_flight) = Arc::clone(&state.in_flight).try_acquire_owned() else {
            *state.refused_at.lock() = Some(now);
            return Err(self.refused());
        };
        let is_overloaded = state.refused_at.lock().is_some_and(|at| now < at + OVERLOADED_FOR);
        let throttled = if is_overloaded && is_shared {
            let waited = tokio::time::timeout(WAIT_MAX, Arc::clone(&state.throttled).acquire_owned()).await;
            Some(waited.ok().and_then(Result::ok).ok_or_else(|| self.refused())?)
        } else {
            None
        };
        Ok(Admitted {
            _in_flight: Some(in_flight),
            _throttled: throttled,
        })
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
    use futures::FutureExt as _;

    use super::*;

    /// Makes `count` calls and keeps those that are admitted without waiting.
    fn admit(admission: &Admission, tenant: &str, count: usize, now: Instant) -> Vec<Admitted> {
        let call = || tokio::task::coop::unconstrained(admission.enter(tenant, now)).now_or_never();
        (0..count).filter_map(|_| call()?.ok()).collect()
    }

    #[tokio::test]
    async fn only_an_overloaded_tenant_among_others_is_throttled() {
        let (admission, start) = (Admission::new(64), Instant::now());
        let count = |tenant: &str, calls: usize, now: Instant| admit(&admission, tenant, calls, now).len();

        // Alone, it loses only its excess.
        assert_eq!(count("noisy", 300, start), 256);
        let held = admit(&admission, "noisy", 256, start);
        assert_eq!(held.len(), 256);
        let fault = admission.enter("noisy", start).await.unwrap_err();
        assert_eq!((fault.status, fault.retry_seconds()), (429, Some(1)));
        assert_eq!(count("quiet", 256, start), 256);
        drop(held);

        // Among others, its calls wait for each other.
        let running = admit(&admission, "noisy", 100, start);
        assert_eq!(running.len(), admission.throttled_max);
        let mut waiting = Box::pin(admission.enter("noisy", start));
        assert!(waiting.as_mut().now_or_never().is_none());
        drop(running);
        drop(waiting.await.unwrap());

        // The throttle ends with the overload, and does not return for a tenant that has gone idle.
        assert_eq!(count("noisy", 256, start + OVERLOADED_FOR), 256);
        assert_eq!(count("noisy", 300, start + ACTIVE_FOR), 256);
        assert_eq!(count("noisy", 256, start + ACTIVE_FOR), 256);
    }
}
