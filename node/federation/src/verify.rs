//! Anti-entropy: compares digests with the peer, page by page, and fetches the records that differ.

use waggle_domain::base::id::TenantId;
use waggle_domain::federation::BATCH_RECORDS_MAX;
use waggle_proto::wire::federation::{Keys, Merge, call, request};
use waggle_proto::wire::site::{Verified, Verify};

use crate::{Code, Error, Session, telemetry};

impl Session {
    /// Verifies one page. The receiving site does the work, so for the outbound direction the peer is asked.
    pub async fn verify(&self, tenant: &TenantId, page: Verify) -> Result<Verified, Error> {
        let after = page.after;
        let verified = if page.outbound {
            self.remote(tenant, request::Kind::Verify(page))
                .await?
                .verified
                .ok_or(Code::Malformed)?
        } else {
            self.verify_inbound(tenant, &page).await?
        };
        let counts = [
            verified.compared,
            verified.missing,
            verified.different,
            verified.repaired,
        ];
        if verified.next.is_some_and(|next| next <= after)
            || counts.iter().any(|count| *count > BATCH_RECORDS_MAX as u64)
        {
            return Err(Code::Malformed.into());
        }
        Ok(verified)
    }

    pub(crate) async fn verify_inbound(&self, tenant: &TenantId, page: &Verify) -> Result<Verified, Error> {
        if !self.receives(tenant) {
            return Err(Code::NotShared.into());
        }
        let _permit = self.receiving.acquire().await;
        let inventory = self
            .remote(tenant, request::Kind::Inventory(page.after))
            .await?
            .inventory
            .ok_or(Code::Malformed)?;
        let compared = self.local(tenant, call::Kind::Compare(inventory.clone())).await?;
        let mut verified = compared.verified.unwrap_or_default();
        if !page.dry_run && !compared.keys.is_empty() {
            self.fetch(tenant, &compared.keys).await?;
            let left = self.local(tenant, call::Kind::Compare(inventory)).await?.keys.len();
            verified.repaired = compared.keys.len().saturating_sub(left) as u64;
            telemetry::repaired(&self.peer.name, verified.repaired);
        }
        Ok(verified)
    }

    /// Fetches and merges the current state of quarantined records.
    pub async fn retry(&self, tenant: &TenantId, keys: &[Vec<u8>]) -> Result<(), Error> {
        let _permit = self.receiving.acquire().await;
        self.fetch(tenant, keys).await
    }

    async fn fetch(&self, tenant: &TenantId, mut keys: &[Vec<u8>]) -> Result<(), Error> {
        while !keys.is_empty() {
            let wanted = Keys {
                keys: keys.iter().take(BATCH_RECORDS_MAX / 2).cloned().collect(),
            };
            let batch = self.remote(tenant, request::Kind::Fetch(wanted)).await?.batch;
            let batch = batch.filter(|batch| batch.fetched > 0).ok_or(Code::Malformed)?;
            keys = keys.get(batch.fetched as usize..).ok_or(Code::Malformed)?;
            self.local(
                tenant,
                call::Kind::Merge(Merge {
                    expected: None,
                    batch: Some(batch),
                }),
            )
            .await?;
        }
        Ok(())
    }
}
