//! What a gateway knows of a tenant's rules on who may read a write.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use waggle_cache::{Cache, Expiry};
use waggle_config::limits::KEYS_CACHED_MAX;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::people::PersonKind;
use waggle_domain::governance::members::Access;
use waggle_domain::governance::projects::Projects;
use waggle_proto::wire::{self, PeopleRequest};

use crate::auth::Caller;
use crate::fault::Fault;
use crate::oauth::store::{Kind, Stored};
use crate::state::App;

/// How long they are used without asking again. While the meta shard does not respond, the last known ones stay.
const FRESH: Duration = Duration::from_secs(3);
const REFRESH_TIME_MAX: Duration = Duration::from_secs(1);
/// How long a stored end user's spelling is trusted.
const SPELLING_KEPT: Duration = Duration::from_secs(60);
/// How long writes to a name that is not listed go on without a fresh look at the list.
const UNLISTED_KEPT: Duration = Duration::from_secs(60);
/// Absences of one person that are kept, and for how long.
const ABSENCES_MAX: usize = 32;
const ABSENCE_KEPT: i64 = 3_650 * Millis::DAY;

#[derive(Default)]
pub(crate) struct Sharing {
    /// Without their members. Only nodes decide on access.
    pub(crate) projects: Arc<Projects>,
    projects_digest: u64,
    pub(crate) has_peers: bool,
    pub(crate) has_redaction: bool,
    /// In lower case, the names that more than one person has.
    pub(crate) common_names: BTreeSet<String>,
    /// The IDs of the people who were promoted.
    pub(crate) administrators: Vec<String>,
    absences: Vec<Stored<Absences>>,
}

/// The periods in which a readmitted person was removed.
#[derive(Default, Serialize, Deserialize)]
struct Absences(Vec<(i64, i64)>);

impl Kind for Absences {
    const NAME: &str = "absence";
    const KEPT_MAX: u64 = 100_000;
}

impl Sharing {
    pub(crate) fn access(&self, project: &str) -> Access {
        self.projects.access(project)
    }

    fn lists(&self, project: &str) -> bool {
        let list = self.projects.list();
        list.admits(list.resolve(project))
    }

    /// The names of the restricted projects, which are no secret.
    pub(crate) fn restricted(&self) -> Vec<String> {
        let entries = self.projects.entries().iter().map(|(_, entry)| entry);
        let restricted = entries.filter(|entry| entry.access == Access::Restricted);
        restricted.map(|entry| entry.name.clone()).collect()
    }

    pub(crate) fn was_absent(&self, person: &str, at: Millis) -> bool {
        let own = self.absences.iter().filter(|stored| stored.name.ends_with(person));
        own.flat_map(|stored| &stored.value.0)
            .any(|(from, to)| (*from..*to).contains(&at.0))
    }
}

pub(crate) struct SharingCache {
    tenants: Cache<TenantId, (Duration, Arc<Sharing>)>,
    /// The keys of names that were lately written to, and that a fresh list lacked.
    unlisted: Cache<(TenantId, String), ()>,
    /// The stored spelling of an end user's ID, by the key of their project.
    pub(crate) end_users: Cache<(TenantId, String), String>,
}

impl SharingCache {
    pub(crate) fn new() -> Self {
        Self {
            tenants: Cache::new(KEYS_CACHED_MAX as u64, Expiry::Never),
            unlisted: Cache::new(KEYS_CACHED_MAX as u64, Expiry::Live(UNLISTED_KEPT)),
            end_users: Cache::new(KEYS_CACHED_MAX as u64, Expiry::Live(SPELLING_KEPT)),
        }
    }

    /// Fails only if the meta shard does not respond and the tenant is new to this gateway: a guess could share private text.
    pub(crate) async fn of(&self, app: &App, tenant: &TenantId) -> Result<Arc<Sharing>, Fault> {
        let now = app.clock.monotonic();
        let sharing = match self.tenants.get(tenant) {
            Some((at, known)) if now.saturating_sub(at) < FRESH => return Ok(known),
            Some((_, known)) => {
                // Other calls go on with what is known.
                self.tenants.insert(tenant.clone(), (now, Arc::clone(&known)));
                refreshed(app, tenant, known).await
            }
            None => Box::pin(fetch(app, tenant, &Sharing::default())).await?,
        };
        self.tenants.insert(tenant.clone(), (now, Arc::clone(&sharing)));
        Ok(sharing)
    }

    /// A project may just have got its name at another gateway or at the main office. A write to it would then become personal for
    /// good, so a name that the known list lacks is first looked up again.
    pub(crate) async fn for_write(&self, app: &App, tenant: &TenantId, project: &str) -> Result<Arc<Sharing>, Fault> {
        let known = self.of(app, tenant).await?;
        if known.lists(project) {
            return Ok(known);
        }
        let name = (tenant.clone(), name_key(project));
        if self.unlisted.contains_key(&name) {
            return Ok(known);
        }
        let fresh = refreshed(app, tenant, known).await;
        if fresh.lists(project) {
            self.tenants.insert(name.0, (app.clock.monotonic(), Arc::clone(&fresh)));
        } else {
            self.unlisted.insert(name, ());
        }
        Ok(fresh)
    }

    /// For what only adorns a reply, and must not hold it up while the meta shard does not respond.
    pub(crate) async fn if_available(&self, app: &App, tenant: &TenantId) -> Option<Arc<Sharing>> {
        tokio::time::timeout(2 * REFRESH_TIME_MAX, self.of(app, tenant))
            .await
            .ok()?
            .ok()
    }

    /// After a change through this gateway. `None` stands for every tenant.
    pub(crate) fn forget(&self, tenant: Option<&TenantId>) {
        match tenant {
            Some(tenant) => self.tenants.invalidate(tenant),
            None => self.tenants.invalidate_all(),
        }
    }
}

impl Caller {
    /// Whether nobody has said if this is a person's credential or a service's.
    pub(crate) fn is_unclaimed(&self) -> bool {
        self.kind().is_none_or(|kind| kind == PersonKind::Unclaimed)
    }
}

pub(crate) fn not_listed() -> Fault {
    let what = "your organisation has not listed this project, and this key has no personal memory to keep it in; if the key is \
                yours alone, run `waggle whoami --claim`";
    Fault::new("repository_not_listed", what).with_field("project")
}

/// The projects of a reply that was not asked to leave them out.
pub(crate) fn projects_in(found: &wire::Sharing) -> Result<Projects, Fault> {
    let packed = found.project_settings.as_deref();
    packed
        .and_then(wire::EditedProjects::unpack)
        .ok_or_else(Fault::internal)
}

/// Gives back what is known if the meta shard does not respond in time.
async fn refreshed(app: &App, tenant: &TenantId, known: Arc<Sharing>) -> Arc<Sharing> {
    let fetched = tokio::time::timeout(REFRESH_TIME_MAX, Box::pin(fetch(app, tenant, &known))).await;
    fetched.ok().and_then(Result::ok).unwrap_or(known)
}

async fn fetch(app: &App, tenant: &TenantId, known: &Sharing) -> Result<Arc<Sharing>, Fault> {
    let request = PeopleRequest {
        tenant: tenant.to_string(),
        sharing: true,
        known_projects: Some(known.projects_digest),
        ..PeopleRequest::default()
    };
    let found = app.auth.people.send(request).await?.sharing.unwrap_or_default();
    let absences = match found.has_readmitted {
        true => Stored::between(app, &format!("{tenant} "), &format!("{tenant} ~")).await?,
        false => Vec::new(),
    };
    let projects = if found.projects_digest == Some(known.projects_digest) {
        Arc::clone(&known.projects)
    } else {
        Arc::new(projects_in(&found)?)
    };
    Ok(Arc::new(Sharing {
        projects,
        projects_digest: found.projects_digest.unwrap_or_default(),
        has_peers: found.has_peers,
        has_redaction: found.has_redaction,
        common_names: found.common_names.into_iter().collect(),
        administrators: found.administrators,
        absences,
    }))
}

/// Notes that a person was removed from then until now.
pub(crate) async fn note_absence(app: &App, tenant: &TenantId, person: &str, removed_at: i64) -> Result<(), Fault> {
    let (name, now) = (format!("{tenant} {person}"), app.clock.wall());
    let mut stored = Stored::get(app, &name)
        .await?
        .unwrap_or_else(|| Stored::new(name, Absences::default(), now));
    let periods = &mut stored.value.0;
    periods.retain(|(from, _)| *from != removed_at);
    periods.push((removed_at, now.0));
    periods.drain(..periods.len().saturating_sub(ABSENCES_MAX));
    stored.expires_at = now.plus(ABSENCE_KEPT);
    match stored.save(app, None).await? {
        true => Ok(()),
        false => Err(Fault::new(
            "version_conflict",
            "somebody else is readmitting this person; try again",
        )),
    }
}
