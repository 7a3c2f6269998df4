//! Looks up the rows of API keys, and caches them for as long as a revocation may take.

use std::sync::Arc;
use std::time::Duration;

use waggle_config::limits::KEY_CACHE_AGE_MAX;
use waggle_domain::base::id::TenantId;
use waggle_proto::wire;

use super::Auth;
use crate::fault::Fault;

/// A row is believed this long without asking again.
const FRESH: Duration = Duration::from_secs(2);
/// While no answer comes, it is believed this long: a revocation is felt within five seconds.
const STALE: Duration = KEY_CACHE_AGE_MAX;
/// How often it is asked whether the meta shard has a leader, while a key waits for its answer.
const LOOK_EVERY: Duration = Duration::from_millis(300);
const UNKNOWN_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(super) struct CachedKey {
    pub(super) reply: wire::FindKeyReply,
    pub(super) fetched: Duration,
}

impl Auth {
    pub(super) async fn find(&self, kid: &str) -> Result<CachedKey, Fault> {
        if let Some(row) = self.rows.get(kid) {
            let age = self.clock.monotonic().saturating_sub(row.fetched);
            metrics::gauge!("waggle_auth_key_cache_age_seconds").set(age.as_secs_f64());
            if age < FRESH {
                return Ok(CachedKey::clone(&row));
            }
        }
        self.lookups.run(kid, Box::pin(self.look_up(kid))).await
    }

    async fn look_up(&self, kid: &str) -> Result<CachedKey, Fault> {
        let Some(row) = self.rows.get(kid) else {
            let late = || {
                Fault::unavailable(
                    "too many keys wait to be checked; repeat the call",
                    Duration::from_secs(1),
                )
            };
            let place = tokio::time::timeout(UNKNOWN_WAIT_MAX, self.unknown.acquire()).await;
            let _place = place.map_err(|_| late())?.map_err(|_| late())?;
            return self.ask(kid).await;
        };
        let age = self.clock.monotonic().saturating_sub(row.fetched);
        if age >= STALE {
            return self.ask(kid).await;
        }
        // What is known may be used for a moment more; nobody waits longer than that for news.
        match tokio::time::timeout((STALE - age) / 2, self.ask(kid)).await {
            Ok(Ok(found)) => Ok(found),
            // By the clock of now: the question took its time.
            Ok(Err(fault)) if self.clock.monotonic().saturating_sub(row.fetched) >= STALE => Err(fault),
            Ok(Err(_)) | Err(_) => Ok(CachedKey::clone(&row)),
        }
    }

    /// Asks the leader of the meta shard, or its replicas while it has none: nobody can revoke a key then, and the shards that have
    /// a leader go on.
    async fn ask(&self, kid: &str) -> Result<CachedKey, Fault> {
        let asked_at = self.clock.monotonic();
        let reply = tokio::select! {
            biased;
            reply = self.cluster.find_key(kid) => reply?,
            reply = self.find_on_replicas(kid) => reply,
        };
        if reply.key.is_none() && self.cluster.may_be_stray() {
            let why = "this key is unknown to the nodes that answer, but most of gateway.nodes do not; retry later";
            return Err(Fault::unavailable(why, Duration::from_secs(5)));
        }
        self.keep(kid, &reply, asked_at);
        Ok(CachedKey {
            reply,
            fetched: asked_at,
        })
    }

    /// Completes once the meta shard has no leader and a replica has the key. A miss proves nothing: the replica may lack
    /// the last entries, and it refuses lookups between an election and the new leader's first commit.
    async fn find_on_replicas(&self, kid: &str) -> wire::FindKeyReply {
        let mut leaderless = self.cluster.had_lost_meta();
        loop {
            if leaderless && let Some(reply) = self.cluster.find_key_without_leader(kid).await {
                return reply;
            }
            tokio::time::sleep(LOOK_EVERY).await;
            leaderless = self.cluster.has_lost_meta().await;
        }
    }

    /// Only what exists is kept: a key made just now must work at once.
    fn keep(&self, kid: &str, reply: &wire::FindKeyReply, asked_at: Duration) {
        let is_older = self.revoked.get(kid).is_some_and(|revoked| asked_at <= revoked);
        if reply.key.is_none() || is_older {
            self.rows.invalidate(kid);
            return;
        }
        let row = CachedKey {
            reply: reply.clone(),
            fetched: asked_at,
        };
        self.rows.insert(kid.to_owned(), Arc::new(row));
    }

    /// Forgets a tenant that was deleted through this gateway, with its keys.
    pub(crate) fn forget_tenant(&self, tenant: &TenantId) {
        self.tenants.invalidate(tenant.as_str());
        for (kid, row) in self.rows.entries() {
            if row
                .reply
                .key
                .as_ref()
                .is_some_and(|key| key.tenant_id == tenant.as_str())
            {
                self.forget(&kid);
            }
        }
    }

    /// Forgets a key that was revoked through this gateway.
    pub(crate) fn forget(&self, kid: &str) {
        self.revoked.insert(kid.to_owned(), self.clock.monotonic());
        self.rows.invalidate(kid);
        self.lookups.forget(kid);
    }
}
