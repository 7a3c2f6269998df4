//! What accepting a team's invitation does to the tenant's list of projects.

use std::collections::BTreeSet;

use waggle_config::policy_file::{self, Owner};
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::scope::name_key;
use waggle_domain::federation::{Share, Sharing};
use waggle_domain::governance::members::{Access, Change, Projects};
use waggle_domain::governance::policy::{Pattern, Policies, Policy};
use waggle_domain::governance::repositories::{Repositories, check_description, check_entry, is_shared_name};
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::site::{Accept, Project, Terms};

use super::registry::encode_policy;
use super::terms::{Agreement, crosses, path_of};
use super::{Site, call, team};
use crate::error::CallError;

#[derive(Default)]
pub(super) struct Listing {
    /// As it will be.
    pub(super) list: Repositories,
    /// With only what is new here.
    pub(super) added: Vec<Project>,
    /// The projects in use, for a list that is new.
    pub(super) kept: Vec<String>,
    pub(super) warnings: Vec<String>,
    /// The list as a policy, if it changes.
    changed: Option<Policy>,
    /// The projects whose access changes, in order.
    access: Vec<(String, Change)>,
}

/// The read-only projects among those that cross, and the open ones below them.
pub(super) fn access_of(sharing: &Sharing) -> Vec<Project> {
    let members = Projects::of(&sharing.clone().into_policy());
    let mut names = BTreeSet::from_iter(members.entries().map(|(key, _)| key.to_owned()));
    names.extend(sharing.rules().map(|(pattern, _)| pattern.to_string()));
    let mut all = Vec::new();
    for name in names.into_iter().filter(|name| crosses(sharing, name)) {
        if let Some((_, entry)) = members.nearest(&name_key(path_of(&name)))
            && entry.access != Access::Restricted
        {
            all.push(Project {
                name,
                description: String::new(),
                is_read_only: entry.access == Access::ReadOnly,
            });
        }
    }
    all
}

/// The names come from another site.
fn is_valid(name: &str) -> bool {
    name != "*" && check_entry(name).is_ok() && is_shared_name(path_of(name)) && !name.contains(char::is_control)
}

impl Listing {
    /// Takes the inviter's access for a project that is open here.
    fn take_access(&mut self, members: &mut Projects, project: &Project) {
        let path = path_of(&project.name);
        let access = if project.is_read_only {
            Access::ReadOnly
        } else {
            Access::Open
        };
        if members.access(&name_key(path)) != access {
            let change = Change {
                access: Some(access),
                members: Some(BTreeSet::new()),
                ..Change::default()
            };
            members.change(&self.list, path, &change);
            self.access.push((path.to_owned(), change));
        }
        let shown = self
            .added
            .iter_mut()
            .find(|added| name_key(&added.name) == name_key(&project.name));
        match shown {
            Some(added) => added.is_read_only = project.is_read_only,
            None => self.added.push(project.clone()),
        }
    }
}

impl Site {
    /// The shared projects that hold anything, or have members.
    pub(super) async fn projects_in_use(&self, tenant: &TenantId) -> Result<Vec<String>, CallError> {
        let all = Sharing::from_rules(Pattern::covering("default").map(|any| (any, Share::from_bits(1))));
        let plan = Kind::Plan(encode_policy(&all.into_policy()));
        let planned = self.at_leader(call(tenant, "", plan)).await?.planned;
        let mut names = Vec::from_iter(planned.into_iter().map(|planned| planned.project));
        let members = self
            .directory()
            .policies
            .get(tenant)
            .map(Projects::of)
            .unwrap_or_default();
        names.extend(members.entries().map(|(_, entry)| entry.name.clone()));
        let mut seen = BTreeSet::new();
        names.retain(|name| is_shared_name(name) && seen.insert(name_key(name)));
        Ok(names)
    }

    pub(super) async fn plan_listing(
        &self,
        peer: &str,
        agreement: &Agreement,
        terms: &Terms,
        accept: &Accept,
    ) -> Result<Listing, CallError> {
        let before = self.repositories(&agreement.tenant).await?;
        let agreed = self.under_terms(peer, agreement);
        let members = Projects::of(&agreed.clone().into_policy());
        let is_new_link = self.directory().sites.peer(peer).is_none();
        let has_members = self.engine.require_format(FormatVersion::EIGHTH).is_ok();
        let mut listing = Listing {
            list: before.clone(),
            ..Listing::default()
        };
        for project in terms.projects.iter().filter(|_| !accept.without_projects) {
            let name = &project.name;
            if !is_valid(name) || !crosses(&agreed, name) {
                continue;
            }
            let entries = listing.list.shared.get_or_insert_default();
            let is_new = entries.iter().all(|entry| name_key(entry) != name_key(name));
            entries.extend(is_new.then(|| name.clone()));
            let mut added = Project {
                name: name.clone(),
                ..Project::default()
            };
            let description = format!("{name}={}", project.description);
            if !project.description.is_empty()
                && before.description(name).is_empty()
                && check_description(&description).is_ok()
            {
                listing.list.descriptions.push(description);
                added.description.clone_from(&project.description);
            }
            if is_new || !added.description.is_empty() {
                listing.added.push(added);
            }
        }
        let earlier_rules = self.directory().sharing(&agreement.tenant, peer);
        let mut changed_members = members.clone();
        for project in terms
            .access
            .iter()
            .filter(|_| !accept.without_projects)
            .take(Projects::ENTRIES_MAX)
        {
            let name = &project.name;
            // Accepting again, as after a change of address, does not undo what an administrator has decided since.
            let is_new = is_new_link || !crosses(&earlier_rules, name);
            let is_open = members.access(&name_key(path_of(name))) == Access::Open;
            if !is_valid(name) || !crosses(&agreed, name) || !is_new || !is_open {
                continue;
            }
            if has_members {
                listing.take_access(&mut changed_members, project);
            } else if project.is_read_only {
                listing.warnings.push(format!(
                    "{name:?} is read-only at {peer}, but that needs data format 8 here"
                ));
            }
        }
        if before.shared.is_none() && listing.list.shared.is_some() {
            self.keep_shared(&agreement.tenant, &mut listing).await?;
        }
        if listing.list != before {
            let file = policy_file::parse(&listing.list.to_policy_file(), Owner::Tenant).map_err(|problems| {
                let why = format!(
                    "its projects cannot be listed here ({}); pass --no-projects",
                    problems.join("; ")
                );
                CallError::invalid("invitation", why)
            })?;
            listing.changed = Some(file.policy);
        }
        Ok(listing)
    }

    /// Without a list every project is shared, and a first one must not end that for work in progress.
    async fn keep_shared(&self, tenant: &TenantId, listing: &mut Listing) -> Result<(), CallError> {
        for name in self.projects_in_use(tenant).await? {
            if listing.list.admits(listing.list.resolve(&name)) {
                continue;
            }
            if check_entry(&name).is_err() || name.contains(char::is_control) {
                listing.warnings.push(format!(
                    "no list can name {name:?}, so people's new work there becomes personal"
                ));
                continue;
            }
            listing.list.shared.get_or_insert_default().push(name.clone());
            listing.kept.push(name);
        }
        Ok(())
    }

    /// For a tenant's policy that had no list. It must stay changeable while the tenant's data cannot be read.
    pub(super) async fn first_list_warning(&self, tenant: &TenantId, policy: &Policy) -> Option<String> {
        let before = self.repositories(tenant).await.ok()?;
        let after = Repositories::of(&Policies {
            tenant: policy.clone(),
            cluster: Policy::default(),
        });
        after.shared.as_ref()?;
        let mut names = self.projects_in_use(tenant).await.ok()?;
        names.retain(|name| before.admits(name) && !after.admits(after.resolve(name)));
        (!names.is_empty()).then(|| {
            format!("people's new work in these projects becomes personal, because the list omits them: {names:?}")
        })
    }

    pub(super) async fn apply_listing(&self, by: &str, tenant: &TenantId, listing: &Listing) -> Result<(), CallError> {
        if listing.added.is_empty() {
            return Ok(());
        }
        let change = |policy: &mut Policy| {
            if let Some(list) = &listing.changed {
                team::replace_list(policy, list);
            }
            for (name, change) in &listing.access {
                let mut members = Projects::of(policy);
                members.change(&listing.list, name, change);
                members.store(policy);
            }
        };
        self.change_policy(by, tenant, change).await.map(drop)
    }
}
