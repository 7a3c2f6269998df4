//! Keeps a tenant's restore from opening a project, or splitting a renamed one. A policy is not among the records that it brings back.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::client::Client;
use waggle_client::output::print_error;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::members::{Access, Entries, Entry};
use waggle_domain::governance::projects::{Projects, path_of};
use waggle_domain::state::tables::typed::TenantRows;

use super::{Remote, patiently};

const PATH: &str = "/api/admin/projects";

/// Which of a tenant's projects have members, without the members.
pub(super) fn of_tenant(admin: &Client, tenant: &TenantId) -> Result<Entries> {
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
    let mut projects = Entries::from_iter(entries);
    projects.drop_idle_exceptions();
    Ok(projects)
}

/// A rollback keeps today's members, so what it brings back to a project that has been opened is open too.
pub(super) fn warn_of_opened(target: &Remote<'_>, of_backup: &Entries) -> Result<()> {
    if of_backup.is_empty() {
        return Ok(());
    }
    let today = of_tenant(target.admin, target.tenant)?;
    for (key, entry) in of_backup.iter() {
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
pub(super) fn restrict(target: &Remote<'_>, mut wanted: Entries, source: Option<&Remote<'_>>) -> Result<()> {
    if let Some(source) = source {
        wanted.narrow_to(&of_tenant(source.admin, source.tenant)?);
    }
    if wanted.is_empty() {
        return Ok(());
    }
    let before = of_tenant(target.admin, target.tenant)?;
    let keys = BTreeSet::from_iter(wanted.iter().chain(before.iter()).map(|(key, _)| key));
    let tenant = target.tenant;
    let post = |path: &str, body: Value| patiently(|| target.admin.post(path, &body));
    // A project comes before those below it, whose entry it would otherwise decide.
    for key in keys {
        let access = wanted.access(key).max(before.access(key));
        let own = wanted.iter().find(|(own, _)| *own == key);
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

/// Adds the backup's list to the target's, so that the projects stay shared. A tenant from before lists shared all that it has.
pub(super) fn list(target: &Remote<'_>, rows: TenantRows<'_>) -> Result<()> {
    let view = rows.policy_view();
    let mut names = Vec::from_iter(view.projects.list().entries().map(str::to_owned));
    let stored = rows.projects(usize::MAX);
    let first_use = stored.iter().map(|project| project.first_used_at).min();
    if !view.has_list && first_use.is_some_and(|at| view.settings.predates_lists(rows.format(), at)) {
        let stored = stored.into_iter().map(|project| project.name);
        names = Projects::first_list(stored.collect(), view.projects.entries());
    }
    if names.is_empty() {
        return Ok(());
    }
    let changes = Vec::from_iter(names.iter().map(|name| json!({"action": "add", "name": name})));
    let path = format!("{PATH}?tenant_id={}", target.tenant);
    let body = json!({"changes": changes, "create": true, "confirm": true});
    patiently(|| target.admin.post(&path, &body)).map(drop)
}

/// Gives the target the shown names and finished states of the backup, or of the running source where that knows the project.
pub(super) fn name_and_finish(target: &Remote<'_>, of_backup: &Projects, source: Option<&Remote<'_>>) -> Result<()> {
    let mut changes = BTreeMap::new();
    let mut states = BTreeMap::new();
    let mut note = |name: &str, mut names: Vec<String>, shown: Option<&str>, is_finished: bool| {
        names.retain(|other| shown.is_some_and(|shown| name_key(shown) != *other));
        names.extend(shown.map(str::to_owned));
        let renames = names
            .iter()
            .map(|new_name| json!({"action": "rename", "name": name, "new_name": new_name}));
        let finish = is_finished.then(|| json!({"action": "finish", "name": name}));
        states.insert(name_key(name), is_finished);
        changes.insert(name_key(name), Vec::from_iter(renames.chain(finish)));
    };
    let list = of_backup.list();
    for name in of_backup.names().into_iter().map(|name| list.resolve(path_of(name))) {
        note(
            name,
            list.names_of(name),
            of_backup.shown_name(name),
            of_backup.is_finished(name),
        );
    }
    if let Some(source) = source {
        let response = patiently(|| source.admin.get(&format!("{PATH}?tenant_id={}", source.tenant)))?;
        for project in response["projects"].as_array().into_iter().flatten() {
            let listed = path_of(project["name"].as_str().unwrap_or_default());
            let others = project["other_names"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str);
            let names = others.chain([listed]).map(name_key).collect();
            note(
                project["stored_as"].as_str().unwrap_or(listed),
                names,
                project["shown_name"].as_str(),
                project["finished"] == true,
            );
        }
    }
    // A project may have been resumed below a finished one.
    for (key, _) in states.iter().filter(|(_, is_finished)| !**is_finished) {
        let mut above = key
            .match_indices('/')
            .filter_map(|(end, _)| states.get(key.get(..end)?));
        if above.any(|is_finished| *is_finished) {
            let resume = json!({"action": "add", "name": key});
            changes.entry(key.clone()).or_default().push(resume);
        }
    }
    let path = format!("{PATH}?tenant_id={}", target.tenant);
    for (name, own) in changes.into_iter().filter(|(_, own)| !own.is_empty()) {
        // The target may use a name otherwise, which must not cost it the records.
        if let Err(error) = patiently(|| {
            target
                .admin
                .post(&path, &json!({"changes": own, "create": true, "confirm": true}))
        }) {
            print_error(&format!(
                "warning: {name:?} has neither its new name nor its state in {}: {error}",
                target.tenant
            ));
        }
    }
    Ok(())
}
