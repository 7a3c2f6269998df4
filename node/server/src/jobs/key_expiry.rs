//! Counts the API keys that are about to expire.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ApiKey, KeyId, ShardId};
use waggle_domain::state::tables::{Key, ReadTables, Row, ShardKey};

use super::{Job, Round};
use crate::engine::Engine;
use crate::error::CallError;

const NOTICE: i64 = 14 * Millis::DAY;
const PAGE: usize = 1_000;

/// The keys are read once a minute, and the gauge is set as often as the others.
const COUNT_EVERY: u64 = 12;

pub(crate) struct KeyExpiry {
    engine: Arc<Engine>,
    rounds: u64,
    expiring: usize,
}

impl KeyExpiry {
    pub(crate) const fn new(engine: Arc<Engine>) -> Self {
        Self {
            engine,
            rounds: 0,
            expiring: 0,
        }
    }
}

impl Job for KeyExpiry {
    const NAME: &str = "key_expiry";
    const INTERVAL: Duration = Duration::from_secs(5);

    async fn run(&mut self, round: &mut Round) {
        let gauge = metrics::gauge!("waggle_api_keys_expiring");
        gauge.set(self.expiring as f64);
        if !self.rounds.is_multiple_of(COUNT_EVERY) {
            self.rounds += 1;
            return;
        }
        let counted = self.engine.blocking(|engine| {
            if !engine.shards.get(ShardId::META).is_some_and(|meta| meta.leads()) {
                return Ok(0);
            }
            let read = engine
                .database
                .read(ShardId::META, |tables| count(all_keys(tables), engine.clock.wall()));
            read.map_err(|fault| CallError::unreadable("read the API keys", &fault))
        });
        if let Some(count) = round.check(counted.await) {
            self.rounds += 1;
            self.expiring = count;
            gauge.set(count as f64);
        }
    }
}

fn all_keys(tables: &dyn ReadTables) -> impl Iterator<Item = ApiKey> {
    // '!' sorts before every letter and digit of a key ID, and '~' after them.
    let at = |id: String| Key::Shard(ShardKey::ApiKey(KeyId(id)));
    let page_after = move |id: &str| -> Vec<ApiKey> {
        let rows = tables
            .scan(&at(format!("{id}!")), &at("~".to_owned()), PAGE)
            .into_iter();
        rows.filter_map(|(_, row)| if let Row::ApiKey(key) = row { Some(key) } else { None })
            .collect()
    };
    std::iter::successors(Some(page_after("")), move |page| Some(page_after(&page.last()?.id.0))).flatten()
}

/// A key with the name of a longer-lived one has been rotated. A key that was made to be short-lived needs no notice.
fn count(keys: impl Iterator<Item = ApiKey>, now: Millis) -> usize {
    let mut latest = BTreeMap::<(TenantId, String), (Millis, Millis)>::new();
    for key in keys.filter(|key| key.revoked_at.is_none()) {
        let life = (key.expires_at.unwrap_or(Millis(i64::MAX)), key.created_at);
        let known = latest.entry((key.tenant, key.name)).or_insert(life);
        *known = life.max(*known);
    }
    let is_due = |(end, start): &(Millis, Millis)| now < *end && *end <= now.plus(NOTICE) && *end > start.plus(NOTICE);
    latest.into_values().filter(is_due).count()
}

#[cfg(test)]
mod tests {
    use waggle_domain::cluster::meta::KeyScopes;

    use super::*;

    #[test]
    fn only_long_lived_keys_without_a_successor_count() {
        let key = |(name, created, expires): (&str, i64, i64)| ApiKey {
            id: KeyId(name.to_owned()),
            tenant: "acme".parse().unwrap(),
            name: name.to_owned(),
            secret_hash: Vec::new(),
            scopes: KeyScopes::ALL,
            created_by: String::new(),
            created_at: Millis(created * Millis::DAY),
            expires_at: Some(Millis(expires * Millis::DAY)),
            revoked_at: None,
            unlimited: false,
            permissions: None,
        };
        let keys = [
            ("due", 0, 90),
            ("rotated", 0, 81),
            ("rotated", 80, 170),
            ("brief", 79, 82),
            ("gone", 0, 70),
        ];
        assert_eq!(count(keys.into_iter().map(key), Millis(80 * Millis::DAY)), 1);
    }
}
