//! Keeps this site's copy of a peer's rules and of its authors' names current, beside the feed.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::query::federation::authors::Authors;
use waggle_proto::wire::federation::{AuthorNames, Keys, call, request};

use crate::session::checked;
use crate::{Code, Error, Session, convert};

/// A rename or an erasure may change no record, so the peer is also asked this often.
const ASK_EVERY: Duration = Duration::from_secs(5);
/// The pause after each request, which a busy feed would otherwise repeat for every batch.
const PAUSE: Duration = Duration::from_millis(200);

impl Session {
    /// Never returns.
    pub(crate) async fn follow_names(&self, tenant: &TenantId, arrivals: &Notify) {
        let mut stored = None;
        loop {
            let is_supported = self.peer_format().min(self.federation.host.format()) >= FormatVersion::SEVENTH.0;
            let mut is_pending = false;
            if is_supported {
                match self.update_names(tenant, &mut stored).await {
                    Ok(pending) => is_pending = pending,
                    // The feed reports what is wrong with the link.
                    Err(error) => {
                        tracing::debug!(peer = self.peer.name, %error, "could not update the names of a peer's authors")
                    }
                }
            }
            sleep(PAUSE).await;
            if !is_pending {
                let _ = timeout(ASK_EVERY, arrivals.notified()).await;
            }
        }
    }

    /// `stored` is the digest of the names that this site has. Returns whether the peer is still collecting its authors.
    async fn update_names(&self, tenant: &TenantId, stored: &mut Option<u64>) -> Result<bool, Error> {
        let _permit = self.receiving.acquire().await;
        let mut request = self.request(tenant, request::Kind::Fetch(Keys::default()));
        request.known_names = Some(stored.unwrap_or_default());
        let mut response = self.exchange(request).await?;
        if let Some(rules) = response.rules.take() {
            self.federation.note_rules(&self.peer.name, tenant, rules);
        }
        let is_pending = response.are_names_pending;
        let names = match checked(response) {
            // No erasure would reach the names of a peer that has stopped sending.
            Err(error) if error.code == Code::NotShared => Some(AuthorNames::default()),
            response => response?.names,
        };
        if let Some(names) = names.filter(|names| Some(names.digest) != *stored) {
            convert::check_count("names", names.names.len(), Authors::MAX)?;
            *stored = None;
            while self
                .local(tenant, call::Kind::StoreNames(names.clone()))
                .await?
                .scanning
            {}
            *stored = Some(names.digest);
        }
        Ok(is_pending)
    }
}
