//! Keeps a tenant's restore from opening a project. A policy is not among the records that it brings back.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::client::Client;
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::governance::members::{Access, Entry, Projects};
use waggle_domain::governance::repositories::Repositories;

use super::{Remote, patiently};

const PATH: &str = "/api/admin/projects";

pub(super) fn needs_upgrade() -> anyhow::Error {
    Failure::new(
        failure::CONFLICT,
        "the backup has projects with members, which need format 8",
    )
    .next("run `waggle cluster finalize-upgrade`")
    .into()
}

/// Which of a tenant's projects have members, without the members.
pub(super) fn of_tenant(admin: &Client, tenant: &TenantId) -> Result<Projects> {
    let cluster = patiently(|| admin.get("/api/admin/cluster"))?;
    if cluster["format_version"].as_u64() < Some(FormatVersion::EIGHTH.0.into()) {
        return Ok(Projects::default());
    }
    let response = patiently(|| admin.get(&format!("{PATH}?tenant_id={tenant}")))?;
    let mut entries = Vec::new();
    for project in response["projects"].as_array().into_iter().flatten() {
        let is_named = |access: &Access| project["access"] == access.word();
        let access = [Access::Open, Access::ReadOnly].into_iter().find(is_named);
        let others = project["other_names"].as_array().into_iter().flatten();
        for name in others.chain([&project["name"]]).filter_map(|name| name.as_str()) {
            entries.push(Entry {
                name: name.strip_suffix("/*").unwrap_or(name).to_owned(),
                access: access.unwrap_or(Access::Restricted),
                ..Entry::default()
            });
        }
    }
    let mut projects = Projects::from_iter(entries);
    projects.complete(&Repositories::default());
    Ok(projects)
}

/// A rollback keeps today's members, so what it brings back to a project that has been opened is open too.
pub(super) fn warn_of_opened(target: &Remote<'_>, of_backup: &Projects) -> Result<()> {
    if of_backup.is_empty() {
        return Ok(());
    }
    let today = of_tenant(target.admin, target.tenant)?;
    for (key, entry) in of_backup.entries() {
        if entry.access == Access::Restricted && today.access(key) != Access::Restricted {
            print_error(&format!(
                "warning: {:?} was restricted in the backup, and everybody reads it today",
                entry.name
            ));
        }
    }
    Ok(())
}

/// Closes in the target whatever the backup or the running source closes, before any record arrives. It names no members, because
/// people belong to one tenant.
pub(super) fn restrict(target: &Remote<'_>, mut wanted: Projects, source: Option<&Remote<'_>>) -> Result<()> {
    if let Some(source) = source {
        wanted.narrow_to(&of_tenant(source.admin, source.tenant)?);
    }
    if wanted.is_empty() {
        return Ok(());
    }
    let before = of_tenant(target.admin, target.tenant)?;
    let keys = BTreeSet::from_iter(wanted.entries().chain(before.entries()).map(|(key, _)| key));
    let tenant = target.tenant;
    let post = |path: &str, body: Value| patiently(|| target.admin.post(path, &body));
    // A project comes before those below it, whose entry it would otherwise decide.
    for key in keys {
        let access = wanted.access(key).max(before.access(key));
        let own = wanted.entries().find(|(own, _)| *own == key);
        let name = own.map_or(key, |(_, entry)| &entry.name);
        let is_own_today = before.nearest(key).is_some_and(|(own, _)| own == key);
        if access == Access::Open {
            if !is_own_today {
                post(
                    &format!("{PATH}/open?tenant_id={tenant}"),
                    json!({"name": name, "confirm": true}),
                )?;
            }
        } else if access > before.access(key) {
            let everybody_reads = access == Access::ReadOnly;
            let body = json!({"name": name, "members": [], "everybody_reads": everybody_reads, "create": true, "confirm": true});
            post(&format!("{PATH}/members?tenant_id={tenant}"), body)?;
            print_error(&format!(
                "note: {name:?} has no members in {tenant}; name them with `waggle project members`"
            ));
        }
    }
    Ok(())
}
