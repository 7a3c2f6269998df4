//! How many calls of each tenant and credential this node has served lately.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::wire::CallerLoad;

type Counts = HashMap<TenantId, Calls>;

struct Calls {
    shard: ShardId,
    by_principal: HashMap<String, u64>,
}

/// Counts of the current minute and the one before, so it holds only tenants that were active in them.
#[derive(Default)]
pub(crate) struct Load(Mutex<(u64, Counts, Counts)>);

impl Load {
    pub(crate) fn count(&self, shard: ShardId, tenant: &TenantId, principal: &str, now: Duration) {
        self.at(now, |current, _| {
            let by_principal = HashMap::new();
            let calls = current.entry(tenant.clone()).or_insert(Calls { shard, by_principal });
            calls.shard = shard;
            *calls.by_principal.entry(principal.to_owned()).or_default() += 1;
        });
    }

    /// The calls of the last 60 seconds by shard.
    pub(crate) fn per_minute(&self, only: Option<&TenantId>, now: Duration) -> HashMap<ShardId, u64> {
        self.sum_by(only, now, |shard, _, _| shard)
    }

    /// The tenants with the most calls in the last 60 seconds, and then the credentials.
    pub(crate) fn busiest(&self, only: Option<&TenantId>, limit: usize, now: Duration) -> Vec<CallerLoad> {
        let tenants = self.sum_by(only, now, |_, tenant, _| (tenant.to_string(), String::new()));
        let credentials = self.sum_by(only, now, |_, tenant, principal| {
            (tenant.to_string(), principal.to_owned())
        });
        let mut all = Vec::new();
        for sums in [tenants, credentials] {
            let mut sums = Vec::from_iter(sums);
            sums.sort_unstable_by_key(|(_, calls)| Reverse(*calls));
            for ((tenant, principal), calls_per_minute) in sums.into_iter().take(limit) {
                all.push(CallerLoad {
                    tenant,
                    principal,
                    calls_per_minute,
                });
            }
        }
        all
    }

    /// Assumes that the calls of the previous minute were evenly spread.
    fn sum_by<K: Eq + std::hash::Hash>(
        &self,
        only: Option<&TenantId>,
        now: Duration,
        key: fn(ShardId, &TenantId, &str) -> K,
    ) -> HashMap<K, u64> {
        let mut sixtieths: HashMap<K, u64> = HashMap::new();
        self.at(now, |current, previous| {
            for (counts, weight) in [(&*current, 60), (previous, 60 - now.as_secs() % 60)] {
                for (tenant, calls) in counts
                    .iter()
                    .filter(|(tenant, _)| only.is_none_or(|only| only == *tenant))
                {
                    for (principal, count) in &calls.by_principal {
                        *sixtieths.entry(key(calls.shard, tenant, principal)).or_default() += count * weight;
                    }
                }
            }
        });
        sixtieths
            .into_iter()
            .map(|(key, sum)| (key, sum.div_ceil(60)))
            .collect()
    }

    fn at(&self, now: Duration, work: impl FnOnce(&mut Counts, &Counts)) {
        let (minute, current, previous) = &mut *self.0.lock();
        let passed = (now.as_secs() / 60).saturating_sub(*minute);
        for _ in 0..passed.min(2) {
            *previous = std::mem::take(current);
        }
        *minute += passed;
        work(current, previous);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_fade_over_the_following_minute() {
        let (load, at) = (Load::default(), Duration::from_secs);
        let [acme, other] = ["acme", "other"].map(|name| name.parse::<TenantId>().unwrap());
        (0..60).for_each(|second| load.count(ShardId(1), &acme, "key:a", at(second)));
        load.count(ShardId(1), &other, "key:b", at(61));
        let calls = |only, second| load.per_minute(only, at(second)).get(&ShardId(1)).copied();
        assert_eq!(
            [calls(Some(&acme), 75), calls(None, 75), calls(None, 200)],
            [Some(45), Some(46), None]
        );
    }
}
