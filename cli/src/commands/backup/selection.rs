//! Chooses a backup from a location.

use anyhow::Result;
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;
use waggle_domain::base::id::TenantId;

use super::encryption::IdentityArgs;
use super::manifest::{Found, Manifest};

#[derive(clap::Args)]
pub(super) struct Selection {
    /// The backup [default: the newest of the whole cluster, or with --tenant the newest that covers that tenant].
    pub(super) id: Option<String>,
    /// A directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION")]
    pub(super) from: String,
    /// Only this tenant.
    #[arg(long, value_name = "ID")]
    pub(super) tenant: Option<TenantId>,
    #[command(flatten)]
    pub(super) identity: IdentityArgs,
}

impl Selection {
    pub(super) fn choose<'a>(&self, catalog: &'a [(String, Found)]) -> Result<&'a Manifest> {
        let tenant = self.tenant.as_ref().map(TenantId::as_str);
        let is_named = self.id.is_some();
        let fits = |backup: &Manifest| {
            !backup.erasures_only && (backup.tenant.is_none() || backup.tenant.as_deref() == tenant)
        };
        for (id, found) in catalog {
            if self.id.as_ref().is_some_and(|named| named != id) {
                continue;
            }
            let problem = match found {
                Found::Complete(backup) if is_named || fits(backup) => return Ok(&**backup),
                Found::Complete(_) => continue,
                Found::Incomplete if is_named => format!("{id}/manifest.json is missing"),
                Found::Incomplete => {
                    print_error(&format!("warning: skipping {id}, whose manifest.json is missing"));
                    continue;
                }
                Found::Unreadable(error) => format!("{error:#}"),
            };
            return Err(Failure::new(failure::CHECK_FAILED, problem).into());
        }
        let what = match (&self.id, tenant) {
            (Some(id), _) => format!("{} has no backup {id}", self.from),
            (None, Some(tenant)) => format!("{} has no complete backup that covers '{tenant}'", self.from),
            (None, None) => format!("{} has no complete backup of a whole cluster", self.from),
        };
        Err(Failure::new(failure::NOT_FOUND, what)
            .next("see `waggle backup list`, then name a backup or pass --tenant")
            .into())
    }
}
