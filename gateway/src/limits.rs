//! How much one key may do: reads and writes a minute, and calls at the same time. Gateways share the first two, and
//! count the last on their own.

mod admission;
pub(crate) mod bucket;
mod queue;
mod share;

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;
use waggle_cache::{Cache, Expiry};
use waggle_config::limits::{CallLimits, KEYS_CACHED_MAX};
use waggle_domain::base::id::TenantId;

use crate::auth::Caller;
use crate::fault::Fault;
use admission::{Admission, Admitted};
use bucket::Bucket;
use queue::Queue;
pub(crate) use share::share_rates;

/// What a call costs its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cost {
    Read,
    Write,
}

struct KeyState {
    tenant: TenantId,
    reads: Mutex<Bucket>,
    writes: Mutex<Bucket>,
    concurrent: Queue,
    /// Messages whose bodies are read or answered. More than calls, which say in their own form that there are too many.
    messages: Queue,
}

impl KeyState {
    const fn bucket(&self, cost: Cost) -> &Mutex<Bucket> {
        match cost {
            Cost::Read => &self.reads,
            Cost::Write => &self.writes,
        }
    }
}

/// Messages of a key at the same time, for each call that it may have.
const MESSAGES_PER_CALL: usize = 2;

/// All keys that were seen lately.
pub(crate) struct RateLimits {
    keys: Cache<String, Arc<KeyState>>,
    reads: NonZeroU32,
    writes: NonZeroU32,
    concurrent: usize,
    for_all: bool,
    tenants: Admission,
}

/// Held while a call runs.
#[derive(Debug)]
pub(crate) struct Pass {
    _permit: Option<OwnedSemaphorePermit>,
}

impl RateLimits {
    pub(crate) fn new(limits: &CallLimits, for_all: bool) -> Self {
        let concurrent = limits.concurrent_calls_max() as usize;
        Self::with(
            limits.reads_per_minute(),
            limits.writes_per_minute(),
            concurrent,
            for_all,
        )
    }

    fn with(reads: u32, writes: u32, concurrent: usize, for_all: bool) -> Self {
        let at_least_one = |value: u32| NonZeroU32::new(value).unwrap_or(NonZeroU32::MIN);
        Self {
            // A key that is forgotten starts again with a full allowance, which it would have after a minute anyway.
            keys: Cache::new(KEYS_CACHED_MAX as u64, Expiry::Idle(Duration::from_secs(600))),
            reads: at_least_one(reads),
            writes: at_least_one(writes),
            concurrent,
            for_all,
            tenants: Admission::new(concurrent),
        }
    }

    fn state(&self, caller: &Caller) -> Arc<KeyState> {
        self.keys.get_with(caller.key_id.clone(), || {
            Arc::new(KeyState {
                tenant: caller.tenant.clone(),
                reads: Mutex::new(Bucket::new(self.reads, Instant::now())),
                writes: Mutex::new(Bucket::new(self.writes, Instant::now())),
                concurrent: Queue::new(self.concurrent),
                messages: Queue::new(self.concurrent.saturating_mul(MESSAGES_PER_CALL)),
            })
        })
    }

    /// Before the body of a message is read: each in flight holds its bytes.
    pub(crate) async fn enter_message(&self, caller: &Caller) -> Result<Pass, Fault> {
        if caller.unlimited && !self.for_all {
            return Ok(Pass { _permit: None });
        }
        let state = self.state(caller);
        match state.messages.enter().await {
            Some(permit) => Ok(Pass { _permit: Some(permit) }),
            None => {
                let most = self.concurrent.saturating_mul(MESSAGES_PER_CALL);
                Err(refused(
                    &format!("{most} requests at the same time"),
                    Duration::from_secs(1),
                ))
            }
        }
    }

    /// Admits a call as one of its tenant's. It may wait if the tenant is overloaded.
    pub(crate) async fn admit(&self, caller: &Caller) -> Result<Admitted, Fault> {
        let tenant = caller.tenant.as_str();
        if caller.unlimited && !self.for_all {
            self.tenants.note_call(tenant, Instant::now());
            return Ok(Admitted::default());
        }
        self.tenants.enter(tenant, Instant::now()).await
    }

    /// Lets a call in when it has its turn, or says when to come back.
    pub(crate) async fn enter(&self, caller: &Caller, cost: Cost) -> Result<Pass, Fault> {
        if caller.unlimited && !self.for_all {
            return Ok(Pass { _permit: None });
        }
        let state = self.state(caller);
        let Some(permit) = state.concurrent.enter().await else {
            return Err(refused(
                &format!("{} calls at the same time", self.concurrent),
                Duration::from_secs(1),
            ));
        };
        let (limit, what) = match cost {
            Cost::Read => (self.reads, "reads"),
            Cost::Write => (self.writes, "writes"),
        };
        let taken = state.bucket(cost).lock().take(Instant::now());
        taken.map_err(|wait| refused(&format!("{limit} {what} a minute"), wait))?;
        Ok(Pass { _permit: Some(permit) })
    }
}

fn refused(limit: &str, wait: Duration) -> Fault {
    metrics::counter!("waggle_gateway_rejected_requests_total", "reason" => "rate").increment(1);
    Fault::new(
        "rate_limited",
        format!("this key may do {limit}; wait and repeat the call"),
    )
    .with_retry_after(wait)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use futures::future::join_all;
    use waggle_domain::cluster::meta::KeyScopes;

    fn caller(key_id: &str, unlimited: bool) -> Caller {
        Caller {
            tenant: "acme".parse().expect("a tenant"),
            key_id: key_id.to_owned(),
            principal: format!("key:{key_id}"),
            scopes: KeyScopes::ALL,
            permissions: None,
            identity: Default::default(),
            unlimited,
            grants: Vec::new(),
        }
    }

    #[tokio::test]
    async fn reads_writes_and_keys_are_counted_apart() {
        let limits = RateLimits::with(3, 2, 10, false);
        let (one, two, free) = (caller("one", false), caller("two", false), caller("free", true));
        let count = async |caller: &Caller, cost| {
            join_all((0..6).map(|_| limits.enter(caller, cost)))
                .await
                .iter()
                .flatten()
                .count()
        };
        assert_eq!(count(&one, Cost::Write).await, 2);
        assert_eq!(count(&one, Cost::Read).await, 3);
        assert_eq!(count(&two, Cost::Read).await, 3);
        assert_eq!(count(&free, Cost::Read).await, 6);
        let refused = limits.enter(&one, Cost::Write).await.expect_err("used up");
        assert_eq!((refused.code, refused.status), ("rate_limited", 429));
        let seconds = refused.retry_seconds().expect("when to come back");
        assert!((1..=60).contains(&seconds), "{seconds}");
        assert!(RateLimits::with(1, 1, 1, true).enter(&free, Cost::Read).await.is_ok());
    }

    #[tokio::test]
    async fn a_key_has_so_many_calls_at_the_same_time() {
        let limits = RateLimits::with(100, 100, 2, false);
        let one = caller("one", false);
        let held = [
            limits.enter(&one, Cost::Read).await,
            limits.enter(&one, Cost::Write).await,
        ];
        assert!(held.iter().all(Result::is_ok));
        assert!(limits.enter(&one, Cost::Read).now_or_never().is_none());
        drop(held);
        assert!(limits.enter(&one, Cost::Read).await.is_ok());
        let messages: Vec<_> = (0..5)
            .filter_map(|_| limits.enter_message(&one).now_or_never())
            .collect();
        assert_eq!(
            messages.iter().filter(|message| message.is_ok()).count(),
            2 * MESSAGES_PER_CALL
        );
    }
}
