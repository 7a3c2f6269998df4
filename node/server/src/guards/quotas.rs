//! Changes to quotas, and the sums of the rates that gateways report.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use waggle_domain::base::id::TenantId;
use waggle_domain::governance::policy::Policy;
use waggle_domain::governance::quota::{Resource, Subject};
use waggle_proto::wire::QuotaSetting;

use crate::error::CallError;

const BUCKETS_MAX: usize = 100_000;
/// A full bucket takes a minute to refill. What gateways admitted beyond it is repaid for at most another minute.
const BACKLOG_MAX: Duration = Duration::from_secs(120);

/// Validated changes to the limits in a policy.
pub(crate) struct Changes(Vec<(Subject, Resource, Option<i64>)>);

impl Changes {
    pub(crate) fn parse(settings: &[QuotaSetting]) -> Result<Self, CallError> {
        let mut changes = Vec::new();
        for setting in settings {
            let subject = Subject::parse(&setting.kind, &setting.name);
            let subject = subject.map_err(|why| CallError::invalid(&setting.kind, why))?;
            let resource = Resource::ALL.into_iter().find(|known| known.word() == setting.resource);
            let resource = resource.ok_or_else(|| CallError::invalid("resource", "is unknown"))?;
            if setting.limit.is_some_and(i64::is_negative) {
                return Err(CallError::invalid(resource.word(), "must not be negative"));
            }
            changes.push((subject, resource, setting.limit));
        }
        Ok(Self(changes))
    }

    pub(crate) fn apply_to(&self, policy: &mut Policy) {
        for (subject, resource, limit) in &self.0 {
            subject.set_limit(policy, *resource, *limit);
        }
    }
}

/// When each rate limit's allowance is full again, on the monotonic clock. A new leader starts without history.
#[derive(Default)]
pub(crate) struct SharedRates(Mutex<Buckets>);

#[derive(Default)]
struct Buckets {
    full_at: HashMap<(TenantId, String), Duration>,
    swept_at: Duration,
}

impl SharedRates {
    /// Returns the bucket's backlog. With too many buckets, a new one is limited only by each gateway.
    pub(crate) fn add(&self, tenant: &TenantId, bucket: String, used: Duration, now: Duration) -> Duration {
        let mut buckets = self.0.lock();
        if now.saturating_sub(buckets.swept_at) >= BACKLOG_MAX {
            buckets.full_at.retain(|_, full_at| *full_at > now);
            buckets.swept_at = now;
        }
        let key = (tenant.clone(), bucket);
        let known = buckets.full_at.get(&key).copied();
        let backlog = known.unwrap_or(now).saturating_sub(now);
        let backlog = backlog.saturating_add(used).min(BACKLOG_MAX);
        if known.is_some() || buckets.full_at.len() < BUCKETS_MAX {
            buckets.full_at.insert(key, now.saturating_add(backlog));
        }
        backlog
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_add_up_and_drain_with_time() {
        let rates = SharedRates::default();
        for (tenant, used, now, backlog) in [
            ("one", 40, 0, 40),
            ("one", 40, 10, 70),
            ("two", 5, 10, 5),
            ("one", 900, 10, 120),
            ("one", 1, 500, 1),
        ] {
            let [used, now, backlog] = [used, now, backlog].map(Duration::from_secs);
            assert_eq!(rates.add(&tenant.parse().unwrap(), "k".to_owned(), used, now), backlog);
        }
        assert_eq!(rates.0.lock().full_at.len(), 1);
    }
}
