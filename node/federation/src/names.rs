//! Keeps this site's copy of a peer's rules, its authors' names and its decisions on projects current, beside the feed.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use waggle_domain::base::id::TenantId;
use waggle_domain::federation::OfficeRole;
use waggle_domain::query::federation::authors::Authors;
use waggle_proto::wire::federation::{AuthorNames, Keys, call, request};

use crate::session::checked;
use crate::{Code, Error, Session, convert};

/// A rename or an erasure may change no record, so the peer is also asked this often.
const ASK_EVERY: Duration = Duration::from_secs(5);
/// The pause after each request, which a busy feed would otherwise repeat for every batch.
const PAUSE: Duration = Duration::from_millis(200);

/// The decisions of the main office that this site has applied.
#[derive(Clone, Copy, Default)]
struct Followed {
    digest: u64,
    /// Of this site's policy. After a change here, further projects may cross, or a skipped name may be free.
    version: u64,
}

impl Session {
    /// Never returns.
    pub(crate) async fn follow_names(&self, tenant: &TenantId, arrivals: &Notify) {
        let mut stored = None;
        let mut followed = Followed::default();
        loop {
            let mut is_pending = false;
            match self.update_names(tenant, &mut stored, &mut followed).await {
                Ok(pending) => is_pending = pending,
                // The feed reports what is wrong with the link.
                Err(error) => {
                    tracing::debug!(peer = self.peer.name, %error, "could not update the names of a peer's authors")
                }
            }
            sleep(PAUSE).await;
            if !is_pending {
                let _ = timeout(ASK_EVERY, arrivals.notified()).await;
            }
        }
    }

    /// `stored` is the digest of the names that this site has. Returns whether the peer is still collecting its authors.
    async fn update_names(
        &self,
        tenant: &TenantId,
        stored: &mut Option<u64>,
        followed: &mut Followed,
    ) -> Result<bool, Error> {
        let _permit = self.receiving.acquire().await;
        let mut request = self.request(tenant, request::Kind::Fetch(Keys::default()));
        request.known_names = Some(stored.unwrap_or_default());
        let directory = self.federation.directory();
        let version = directory.policies.get(tenant).map_or(0, |policy| policy.version);
        let is_branch = directory.sharing(tenant, &self.peer.name).role() == Some(OfficeRole::Main);
        request.known_decisions = is_branch.then_some(if followed.version == version {
            followed.digest
        } else {
            0
        });
        let mut response = self.exchange(request).await?;
        if is_branch && !response.decisions.is_empty() {
            let follow = call::Kind::Follow(std::mem::take(&mut response.decisions));
            // The names must stay current anyway, because they carry erasures.
            match self.local(tenant, follow).await {
                Ok(reply) => {
                    *followed = Followed {
                        digest: reply.followed,
                        version,
                    }
                }
                Err(error) => {
                    tracing::warn!(peer = self.peer.name, %tenant, %error, "could not follow the main office's projects")
                }
            }
        }
        if !response.imports.is_empty() {
            let note = call::Kind::NoteImports(std::mem::take(&mut response.imports));
            if let Err(error) = self.local(tenant, note).await {
                tracing::debug!(peer = self.peer.name, %tenant, %error, "could not note a peer's imports");
            }
        }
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
