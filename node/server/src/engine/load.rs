//! How many calls of each tenant this node has served lately.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;

type Counts = HashMap<TenantId, (ShardId, u64)>;

/// Counts of the current minute and the one before, so it holds only tenants that were active in them.
#[derive(Default)]
pub(crate) struct Load(Mutex<(u64, Counts, Counts)>);

impl Load {
    pub(crate) fn count(&self, shard: ShardId, tenant: &TenantId, now: Duration) {
        self.at(now, |current, _| match current.get_mut(tenant) {
            Some(known) => *known = (shard, known.1 + 1),
            None => _ = current.insert(tenant.clone(), (shard, 1)),
        });
    }

    /// The calls of the last 60 seconds by shard, assuming that those of the previous minute were evenly spread.
    pub(crate) fn per_minute(&self, only: Option<&TenantId>, now: Duration) -> HashMap<ShardId, u64> {
        let mut sixtieths: HashMap<ShardId, u64> = HashMap::new();
        self.at(now, |current, previous| {
            for (counts, weight) in [(&*current, 60), (previous, 60 - now.as_secs() % 60)] {
                for (_, (shard, count)) in counts
                    .iter()
                    .filter(|(tenant, _)| only.is_none_or(|only| only == *tenant))
                {
                    *sixtieths.entry(*shard).or_default() += count * weight;
                }
            }
        });
        sixtieths
            .into_iter()
            .map(|(shard, sum)| (shard, sum.div_ceil(60)))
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
        (0..60).for_each(|second| load.count(ShardId(1), &acme, at(second)));
        load.count(ShardId(1), &other, at(61));
        let calls = |only, second| load.per_minute(only, at(second)).get(&ShardId(1)).copied();
        assert_eq!(
            [calls(Some(&acme), 75), calls(None, 75), calls(None, 200)],
            [Some(45), Some(46), None]
        );
    }
}
