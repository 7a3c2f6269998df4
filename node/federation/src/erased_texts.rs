//! Keeps this site's records of erased texts in step with another office's.

use waggle_domain::base::id::TenantId;
use waggle_proto::wire::federation::{Keys, call, request};

use crate::session::checked;
use crate::{Error, Session};

impl Session {
    /// What a request says to a peer from which this site takes records.
    pub(crate) fn known_erased_texts(&self, tenant: &TenantId, version: u64) -> Option<u64> {
        let sharing = self.federation.directory().sharing(tenant, &self.peer.name);
        sharing.shares_erased_texts().then_some(version)
    }

    /// Stores the peer's records, and returns their version.
    pub(crate) async fn fetch_erased_texts(&self, tenant: &TenantId, known: u64) -> Result<u64, Error> {
        let mut request = self.request(tenant, request::Kind::Fetch(Keys::default()));
        request.known_erased_texts = self.known_erased_texts(tenant, known);
        let response = checked(self.exchange(request).await?)?;
        let keep = call::Kind::KeepErasedTexts(response.erased_texts);
        self.local(tenant, keep).await?;
        Ok(response.erased_texts_version.unwrap_or(known))
    }
}
