//! What a gateway knows of people: who is behind an author, and which credentials were used.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use waggle_cache::{Cache, Expiry};
use waggle_config::limits::KEYS_CACHED_MAX;
use waggle_config::runtime::clock::Clock;
use waggle_domain::base::id::{Principal, TenantId};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::people::{ChangePeople, PeopleChange, Person, PersonKind};
use waggle_domain::federation::site_of;
use waggle_proto::log::encode_people;
use waggle_proto::wire::{PeopleReply, PeopleRequest, PersonInfo};

use crate::fault::Fault;
use crate::route::Cluster;

/// How long an owner is used without asking again. While the meta shard does not respond, the last known one stays. A sign-in
/// caches it for two more seconds, and its groups count for five.
const FRESH: Duration = Duration::from_secs(2);
const KEPT: Duration = Duration::from_secs(3_600);
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(1);
/// A credential's use is written at most this often.
const USE_PRECISION: i64 = 3_600 * Millis::SECOND;
const REPORT_EVERY: Duration = Duration::from_secs(10);
/// Credentials that wait for one report. Further ones are noted at their next use.
const WAITING_MAX: usize = 1_000;

pub(crate) type Owners = BTreeMap<String, Arc<PersonInfo>>;
type Author = (TenantId, String);

#[derive(Clone)]
struct Known {
    asked_at: Duration,
    /// When the last question was asked that got a response.
    confirmed_at: Option<Duration>,
    owner: Option<Arc<PersonInfo>>,
}

pub(crate) struct People {
    cluster: Arc<Cluster>,
    clock: Arc<dyn Clock>,
    owners: Cache<Author, Known>,
    used: Mutex<BTreeMap<Author, Option<Person>>>,
}

impl People {
    pub(crate) fn new(cluster: Arc<Cluster>, clock: Arc<dyn Clock>) -> Self {
        let owners = Cache::new(KEYS_CACHED_MAX as u64, Expiry::Live(KEPT));
        Self {
            cluster,
            clock,
            owners,
            used: Mutex::default(),
        }
    }

    pub(crate) async fn send(&self, request: PeopleRequest) -> Result<PeopleReply, Fault> {
        self.cluster.meta(request).await
    }

    /// Fails only if the meta shard does not respond and one of the authors is new to this gateway.
    pub(crate) async fn owners(&self, tenant: &TenantId, mut authors: BTreeSet<String>) -> Result<Owners, Fault> {
        authors.retain(|author| site_in(author).is_none());
        self.look_up(tenant, authors).await
    }

    /// The same for one credential, with the time at which the meta shard last confirmed its owner.
    pub(crate) async fn owner(
        &self,
        tenant: &TenantId,
        author: &str,
    ) -> Result<(Option<Arc<PersonInfo>>, Option<Duration>), Fault> {
        if site_in(author).is_some() {
            return Ok((None, None));
        }
        let mut found = self.look_up(tenant, [author.to_owned()].into()).await?;
        Ok(match self.owners.get(&(tenant.clone(), author.to_owned())) {
            Some(known) => (known.owner, known.confirmed_at),
            None => (found.remove(author), None),
        })
    }

    /// An author of another site has only a name.
    async fn look_up(&self, tenant: &TenantId, authors: BTreeSet<String>) -> Result<Owners, Fault> {
        let (now, key) = (self.clock.monotonic(), |author: &String| {
            (tenant.clone(), author.clone())
        });
        let (mut found, mut asked, mut are_all_known) = (Owners::new(), Vec::new(), true);
        for author in authors {
            let cached = self.owners.get(&key(&author));
            are_all_known &= cached.is_some();
            if cached
                .as_ref()
                .is_none_or(|known| now.saturating_sub(known.asked_at) >= FRESH)
            {
                asked.push(author.clone());
            }
            found.extend(cached.and_then(|known| Some((author, known.owner?))));
        }
        if asked.is_empty() {
            return Ok(found);
        }
        let request = PeopleRequest {
            tenant: tenant.to_string(),
            authors: asked.clone(),
            with_peers: true,
            ..PeopleRequest::default()
        };
        let reply = if are_all_known {
            tokio::time::timeout(LOOKUP_TIME_MAX, self.send(request))
                .await
                .ok()
                .and_then(Result::ok)
        } else {
            Some(self.send(request).await?)
        };
        let is_confirmed = reply.is_some();
        // A peer may have withdrawn a name.
        found.retain(|author, _| reply.is_none() || site_in(author).is_none() || !asked.contains(author));
        found.extend(
            reply
                .into_iter()
                .flat_map(|reply| reply.owners)
                .map(|(author, owner)| (author, Arc::new(owner))),
        );
        for author in &asked {
            let known = match self.owners.get(&key(author)) {
                Some(earlier) if !is_confirmed => Known {
                    asked_at: now,
                    ..earlier
                },
                _ => Known {
                    asked_at: now,
                    confirmed_at: is_confirmed.then_some(now),
                    owner: found.get(author).cloned(),
                },
            };
            self.owners.insert(key(author), known);
        }
        Ok(found)
    }

    /// A response does not wait long for names, and never fails for them.
    pub(crate) async fn names(&self, tenant: &TenantId, authors: BTreeSet<String>) -> Owners {
        if authors.is_empty() {
            return Owners::new();
        }
        let found = tokio::time::timeout(2 * LOOKUP_TIME_MAX, Box::pin(self.look_up(tenant, authors))).await;
        found.ok().and_then(Result::ok).unwrap_or_default()
    }

    pub(crate) fn forget(&self, tenant: &TenantId, author: &str) {
        self.owners.invalidate(&(tenant.clone(), author.to_owned()));
    }

    /// Has the use of a credential written in the background, unless a recent one is stored.
    pub(crate) fn note_use(&self, tenant: &TenantId, author: &str, owner: &PersonInfo, last_used_at: Option<i64>) {
        let now = self.clock.wall();
        if last_used_at.is_some_and(|at| now.0 - at < USE_PRECISION) {
            return;
        }
        let kind = PersonKind::from_number(owner.kind).filter(|_| author.starts_with("user:"));
        let newcomer = kind.map(|kind| Person::of_author(&Principal(author.to_owned()), &owner.name, kind, now));
        let mut used = self.used.lock();
        if used.len() < WAITING_MAX {
            used.insert((tenant.clone(), author.to_owned()), newcomer);
        }
    }

    pub(crate) async fn report_uses(&self, shutdown: &CancellationToken) {
        let reporting = async {
            loop {
                tokio::time::sleep(REPORT_EVERY).await;
                let mut by_tenant: BTreeMap<TenantId, Vec<_>> = BTreeMap::new();
                for ((tenant, author), newcomer) in std::mem::take(&mut *self.used.lock()) {
                    by_tenant.entry(tenant).or_default().push((Principal(author), newcomer));
                }
                for (tenant, uses) in by_tenant {
                    if let Err(fault) = self.send(change(tenant, "system", PeopleChange::NoteUse(uses))).await {
                        tracing::debug!(code = fault.code, "could not record the use of credentials");
                    }
                }
            }
        };
        shutdown.run_until_cancelled(reporting).await;
    }
}

/// The site of an author from another one.
pub(crate) fn site_in(author: &str) -> Option<String> {
    site_of(&Principal(author.to_owned())).map(str::to_owned)
}

pub(crate) fn change(tenant: TenantId, by: &str, change: PeopleChange) -> PeopleRequest {
    PeopleRequest {
        tenant: tenant.to_string(),
        principal: by.to_owned(),
        change: encode_people(&ChangePeople { tenant, change }),
        ..PeopleRequest::default()
    }
}
