//! Brings a peer the erasures that no feed carries any more, and takes the peer's.
//!
//! A site does not know exactly which of its records a peer got before the rules changed. So it sends digests of their keys, which
//! name nothing to a peer that lacks the record.

use std::time::Duration;

use tokio::time::sleep;
use waggle_domain::base::id::TenantId;
use waggle_domain::federation::{BATCH_RECORDS_MAX, RecordKey};
use waggle_proto::wire::federation::{Erased, Keys, call, request};

use crate::convert::check_count;
use crate::{Code, Error, Session};

pub const DIGEST_BYTES: usize = 16;
const ROUND_EVERY: Duration = Duration::from_secs(2);
/// A tenant that has unshared everything has no rule for the peer, so all that have a policy take turns.
const TENANTS_PER_ROUND: usize = 32;

/// It covers the site whose words were erased, because a memory that others support gets a new writer, whose words must stay.
pub fn digest(key: RecordKey, writer: &str) -> [u8; DIGEST_BYTES] {
    let mut digest = [0; DIGEST_BYTES];
    let mut hasher = blake3::Hasher::new_derive_key("waggle federation erased record 1");
    hasher.update(writer.as_bytes()).update(&[0]);
    hasher.update(&key.to_bytes()).finalize_xof().fill(&mut digest);
    digest
}

impl Session {
    /// Runs as long as the connection.
    pub(crate) async fn send_erasures(&self) {
        loop {
            sleep(ROUND_EVERY).await;
            let tenants = Vec::from_iter(self.federation.directory().policies.keys().cloned());
            for (number, tenant) in tenants.iter().enumerate() {
                if number % TENANTS_PER_ROUND == TENANTS_PER_ROUND - 1 {
                    sleep(ROUND_EVERY).await;
                }
                if let Err(error) = self.send_erasures_of(tenant).await {
                    tracing::debug!(peer = self.peer.name, %tenant, %error, "owed erasures wait for the next round");
                }
            }
        }
    }

    async fn send_erasures_of(&self, tenant: &TenantId) -> Result<(), Error> {
        let mut after = Vec::new();
        loop {
            let page = self.local(tenant, call::Kind::OwedErasures(after)).await?;
            if !page.keys.is_empty() {
                // An outdated peer would count the digests as a violation. Any response tells its format, also a refusal.
                let permit = self.receiving.acquire().await;
                self.exchange(self.request(tenant, request::Kind::Fetch(Keys::default())))
                    .await?;
                drop(permit);
                for digests in page.digests.chunks(BATCH_RECORDS_MAX * DIGEST_BYTES) {
                    self.remote(tenant, request::Kind::Erased(digests.to_vec())).await?;
                }
                self.local(tenant, call::Kind::Settle(Keys { keys: page.keys })).await?;
            }
            if page.next_key.is_empty() {
                return Ok(());
            }
            after = page.next_key;
        }
    }

    /// The response is the same whatever this site had, so the peer learns nothing of it.
    pub(crate) async fn take_erasures(&self, tenant: &TenantId, digests: Vec<u8>) -> Result<(), Error> {
        if !digests.len().is_multiple_of(DIGEST_BYTES) {
            return Err(Code::Malformed.with("the digests are not whole"));
        }
        check_count("erasures", digests.len() / DIGEST_BYTES, BATCH_RECORDS_MAX)?;
        // Each request reads all records of the tenant.
        let _turn = self.erasing.lock().await;
        let mut next = self.federation.directory().policies.contains_key(tenant).then_some(0);
        while let Some(after) = next {
            let page = Erased {
                digests: digests.clone(),
                after,
            };
            next = self.local(tenant, call::Kind::Erased(page)).await?.next;
        }
        Ok(())
    }
}
