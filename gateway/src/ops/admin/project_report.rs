//! Tells an administrator what a change of projects opens, and who loses access by it.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::TenantId;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::members::{Access, Change, Member};
use waggle_domain::governance::permissions::Right;
use waggle_domain::governance::projects::path_of;

use super::projects::{Directory, Project};
use crate::ops::prelude::*;

/// The projects of one request whose recent writers are looked up.
const LOOKUPS_MAX: usize = 20;

output! {
    pub(crate) struct ChangedProject {
        project: Project,
        applied: bool,
        /// What everybody can read because of this change. Absent if the project was not restricted, or still is.
        opened?: Option<OpenedHistory>,
        /// Those who have written there in the last 90 days, and lose the right to read or to write.
        writers_losing_access?: Vec<PersonName>,
        /// The sites to which the share rules send the project while it is not restricted. They keep the copies that they have.
        sites?: Vec<String>,
        /// The projects below it, with members of their own, that have changed too.
        reached?: Vec<String>,
        /// Those to which the change, or a part of it, does not apply.
        missed?: Vec<String>,
        warnings?: Vec<String>,
    }

    pub(crate) struct OpenedHistory {
        memories: u64,
        turns: u64,
    }
}

/// Counts and authors of the projects whose members change, without any text.
#[derive(Default)]
pub(super) struct Activity {
    /// By key.
    stored: BTreeMap<String, wire::ProjectInfo>,
    /// By the name in the request. A name is missing if its writers could not be looked up.
    writers: BTreeMap<String, Vec<wire::PersonInfo>>,
}

impl Activity {
    pub(super) async fn of(
        cx: &Context<'_>,
        tenant: &TenantId,
        directory: &Directory,
        changes: &[(&str, Change)],
    ) -> Result<Self, Fault> {
        let mut activity = Self::default();
        if changes.is_empty() {
            return Ok(activity);
        }
        let keys_of = |name: &str| directory.projects.list().names_of(path_of(name));
        let keeps_access = |(name, change): &(&str, Change)| {
            change.access.is_none() && directory.projects.access(path_of(name)) != Access::Open
        };
        let all = match look_up(cx, tenant, changes.iter().flat_map(|(name, _)| keys_of(name)).collect()).await {
            // Taking a right away must not wait for the tenant's data.
            Err(fault) if fault.status == 503 && changes.iter().all(keeps_access) => return Ok(activity),
            found => found?,
        };
        activity.stored = all
            .projects
            .into_iter()
            .map(|project| (name_key(&project.name), project))
            .collect();
        let mut lookups = 0;
        for (name, _) in changes {
            let authors = if changes.len() == 1 {
                all.writers.clone()
            } else if activity.under(directory, name).is_empty() {
                Vec::new()
            } else if lookups < LOOKUPS_MAX {
                lookups += 1;
                look_up(cx, tenant, keys_of(name)).await?.writers
            } else {
                continue;
            };
            activity
                .writers
                .insert((*name).to_owned(), owners(cx, tenant, authors).await?);
        }
        Ok(activity)
    }

    /// What is stored at and below each name of a project.
    fn under(&self, directory: &Directory, name: &str) -> BTreeMap<&String, &wire::ProjectInfo> {
        let mut found = BTreeMap::new();
        for key in directory.projects.list().names_of(path_of(name)) {
            found.extend(self.stored.get_key_value(&key));
            // '0' follows '/'.
            found.extend(self.stored.range(format!("{key}/")..format!("{key}0")));
        }
        found
    }

    /// A mistyped name must not look as if the real project had been restricted.
    pub(super) fn require_known(&self, directory: &Directory, name: &str, change: &Change) -> Result<(), Fault> {
        let path = path_of(name);
        let is_exception = change.access == Some(Access::Open) && directory.projects.access(path) != Access::Open;
        let is_renamed = directory.projects.shown_name(path).is_some();
        if is_exception || is_renamed || directory.projects.knows(path) || !self.under(directory, name).is_empty() {
            return Ok(());
        }
        let what = format!(
            "no project {path:?} is listed or in use; see `waggle project list`, or create it with `waggle project add`"
        );
        Err(Fault::new("not_found", what).with_field("name"))
    }
}

async fn look_up(cx: &Context<'_>, tenant: &TenantId, keys: Vec<String>) -> Result<wire::ListScopesReply, Fault> {
    let mut caller = cx.caller.on_tenant(tenant);
    caller.identity.is_privileged = true;
    let request = wire::ListScopesRequest {
        activity_of: keys,
        ..Default::default()
    };
    let call = crate::route::Call::new(String::new(), 0, cx.call.deadline, false);
    cx.app.cluster.call(&caller, &call, request).await
}

/// The people and services that these authors belong to, each once, unless they were removed.
async fn owners(cx: &Context<'_>, tenant: &TenantId, authors: Vec<String>) -> Result<Vec<wire::PersonInfo>, Fault> {
    if authors.is_empty() {
        return Ok(Vec::new());
    }
    let request = wire::PeopleRequest {
        tenant: tenant.to_string(),
        authors,
        ..Default::default()
    };
    let found = cx.send_meta(request).await?.owners.into_values();
    let by_id = BTreeMap::from_iter(found.map(|owner| (owner.id.clone(), owner)));
    Ok(by_id.into_values().filter(|owner| owner.removed_at.is_none()).collect())
}

/// The projects before and after a request, as the node reports them.
pub(super) struct Comparison {
    pub(super) before: Directory,
    pub(super) after: Directory,
    pub(super) activity: Activity,
}

impl Comparison {
    /// What only members could read before, and everybody can now.
    fn opened(&self, name: &str) -> Option<OpenedHistory> {
        let opens = |name: &str| {
            // The same request may have given it this name.
            self.before.projects.access(self.after.projects.list().resolve(name)) == Access::Restricted
                && self.after.projects.access(name) != Access::Restricted
        };
        let mut history = opens(path_of(name)).then(OpenedHistory::default)?;
        for project in self
            .activity
            .under(&self.after, name)
            .values()
            .filter(|project| opens(&project.name))
        {
            history.memories += project.memories;
            history.turns += project.turns;
        }
        Some(history)
    }

    pub(super) fn needs_confirmation(&self, edited: &wire::EditedProjects) -> Fault {
        let mut parts = Vec::new();
        for name in &edited.opened {
            let OpenedHistory { memories, turns } = self.opened(name).unwrap_or_default();
            parts.push(format!(
                "everybody could then read the whole history of {name:?}: {memories} memories and {turns} turns"
            ));
        }
        parts.extend(
            edited
                .joined
                .iter()
                .map(|name| format!("{name:?} is in use, so two projects would become one")),
        );
        Fault::new("confirm_required", parts.join("; ") + "; call again with confirm: true")
    }

    pub(super) fn report(&self, names: &[&str], of_members: &[(&str, Change)], applied: bool) -> Vec<ChangedProject> {
        let changes = BTreeMap::from_iter(of_members.iter().map(|(name, change)| (*name, change)));
        let mut seen = BTreeSet::new();
        let mut all = Vec::new();
        for name in names.iter().filter(|name| seen.insert(**name)) {
            let mut changed = ChangedProject {
                project: self.after.describe(name),
                applied,
                ..ChangedProject::default()
            };
            if let Some(change) = changes.get(name) {
                changed.project.name = path_of(name).to_owned();
                changed.opened = self.opened(name);
                self.add_losers(name, &mut changed);
                changed.warnings.extend(self.warnings(&changed.project, change));
            } else if self.after.projects.access(path_of(name)) > self.before.projects.access(path_of(name)) {
                self.add_losers(name, &mut changed);
            }
            all.push(changed);
        }
        all
    }

    fn add_losers(&self, name: &str, changed: &mut ChangedProject) {
        let Some(writers) = self.activity.writers.get(name) else {
            return changed
                .warnings
                .push("recent writers could not be looked up".to_owned());
        };
        for writer in writers {
            let may_write = |directory: &Directory| {
                directory
                    .view_of(&writer.id, &writer.groups)
                    .allows_project(Right::Write, path_of(name))
            };
            if may_write(&self.before) && !may_write(&self.after) {
                changed.writers_losing_access.extend(PersonName::of(writer));
            }
        }
    }

    fn warnings(&self, project: &Project, change: &Change) -> Vec<String> {
        let mut warnings = Vec::new();
        for member in change.members.iter().flatten().chain(&change.add) {
            if let Member::Group(group) = member
                && self.after.people_in(group).is_empty()
            {
                warnings.push(format!("nobody is in {member} yet; see `waggle person edit --groups`"));
            }
        }
        for member in &change.remove {
            if let Member::Person(id) = member
                && let Ok(person) = self.after.person("remove", id.as_str())
                && self
                    .after
                    .view_of(&person.id, &person.groups)
                    .allows_project(Right::Write, &project.name)
            {
                warnings.push(format!("{:?} is still a member through a group", person.name));
            }
        }
        if project.members.is_empty() && project.access != Access::Open.word() {
            warnings
                .push("it has no members now, which opens nothing; add one, or run `waggle project open`".to_owned());
        }
        if project.suspended {
            warnings.push("it admits nobody until you run `waggle project confirm`".to_owned());
        }
        warnings
    }
}
