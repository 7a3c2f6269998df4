//! What accepting a team's invitation does to the tenant's projects.

use std::collections::BTreeSet;

use waggle_domain::base::scope::name_key;
use waggle_domain::federation::Sharing;
use waggle_domain::governance::members::{Access, entry_name};
use waggle_domain::governance::projects::{Decision, Decisions, Edit, List, path_of};
use waggle_proto::wire::site::{Accept, Project, Terms};

use super::Site;
use super::projects::{Edited, Request};
use super::terms::{Agreement, crosses};
use crate::error::CallError;

/// The most projects whose access an invitation states. A branch fetches the others.
const ACCESS_MAX: usize = 500;

#[derive(Default)]
pub(super) struct Listing {
    /// As it will be.
    pub(super) list: List,
    /// With only what is new here.
    pub(super) added: Vec<Project>,
    pub(super) warnings: Vec<String>,
    edits: Vec<Edit>,
}

/// The read-only projects among those that cross, and the open ones below them.
pub(super) fn access_of(sharing: &Sharing) -> Vec<Project> {
    let mut names = BTreeSet::from_iter(sharing.entries().iter().map(|(key, _)| key.to_owned()));
    names.extend(sharing.rules().map(|(pattern, _)| pattern.to_string()));
    let mut all = Vec::new();
    for name in names.into_iter().filter(|name| crosses(sharing, name)) {
        if let Some((_, entry)) = sharing.entries().nearest(&name_key(path_of(&name))) {
            all.push(Project {
                name,
                description: String::new(),
                is_read_only: entry.access == Access::ReadOnly,
            });
        }
    }
    all.truncate(ACCESS_MAX);
    all
}

/// What an invitation says about each project. Only for those that `is_new` does its access count.
fn decisions_in(terms: &Terms, is_new: impl Fn(&str) -> bool) -> Vec<Decision> {
    let aliases = Vec::from_iter(terms.aliases.iter().filter_map(|alias| alias.split_once('=')));
    let access = || terms.access.iter().take(ACCESS_MAX);
    let mut all: Vec<Decision> = Vec::new();
    let mut note = |name: &str, change: &dyn Fn(&mut Decision)| {
        let alias = aliases.iter().find(|(alias, _)| name_key(alias) == name_key(name));
        let name = alias.map_or(name, |(_, project)| project).trim();
        let place = all
            .iter()
            .position(|known| name_key(&known.name) == name_key(name))
            .unwrap_or(all.len());
        if place == all.len() {
            all.push(Decision {
                name: name.to_owned(),
                ..Decision::default()
            });
        }
        change(&mut all[place]);
    };
    for project in &terms.projects {
        note(&project.name, &|decision| {
            decision.is_listed = true;
            decision.description.clone_from(&project.description);
        });
    }
    for (alias, project) in &aliases {
        note(project, &|decision| decision.other_names.push(alias.trim().to_owned()));
    }
    for project in access() {
        note(&project.name, &|_| {});
    }
    for decision in all.iter_mut().filter(|one| is_new(&one.name)) {
        let below = format!("{}/", name_key(path_of(&decision.name)));
        let above = access().filter(|one| below.starts_with(&format!("{}/", name_key(path_of(&one.name)))));
        decision.is_read_only = above
            .max_by_key(|one| path_of(&one.name).len())
            .is_some_and(|one| one.is_read_only);
    }
    all
}

impl Site {
    pub(super) async fn plan_listing(
        &self,
        peer: &str,
        agreement: &Agreement,
        terms: &Terms,
        accept: &Accept,
    ) -> Result<Listing, CallError> {
        let tenant = &agreement.tenant;
        Box::pin(self.list_projects_in_use(tenant)).await?;
        let before = self.projects(tenant).await?;
        let agreed = self.under_terms(peer, agreement);
        let earlier_rules = self.directory().sharing(tenant, peer);
        let is_new_link = self.directory().sites.peer(peer).is_none();
        // Accepting again, as after a change of address, does not undo what an administrator has decided since.
        let mut said = decisions_in(terms, |name| is_new_link || !crosses(&earlier_rules, name));
        said.retain(|one| !accept.without_projects && entry_name(&one.name).is_ok() && crosses(&agreed, &one.name));
        let mut listing = Listing {
            list: before.list().clone(),
            ..Listing::default()
        };
        if said.is_empty() {
            return Ok(listing);
        }
        listing.edits.push(Edit::Follow(Decisions {
            site: peer.to_owned(),
            projects: said.clone(),
            only_add: true,
        }));
        let trial = Request {
            edits: &listing.edits,
            new_link: Some((peer, &agreed)),
            dry_run: true,
            ..Request::default()
        };
        let Edited { after, report, .. } = Box::pin(self.edit_projects("", tenant, trial)).await?;
        for Decision { name, .. } in said {
            let key = name_key(&name);
            let description =
                Some(after.list().description(&name)).filter(|new| *new != before.list().description(&name));
            let access = after.access(path_of(&name));
            let has_new_access = access != before.access(path_of(&name));
            if after.list().has_entry(&key) != before.list().has_entry(&key) || description.is_some() || has_new_access
            {
                listing.added.push(Project {
                    description: description.unwrap_or_default().to_owned(),
                    is_read_only: access == Access::ReadOnly,
                    name,
                });
            }
        }
        listing.warnings.extend(report.warnings);
        listing.list = after.list().clone();
        Ok(listing)
    }

    pub(super) async fn apply_listing(
        &self,
        by: &str,
        peer: &str,
        agreement: &Agreement,
        listing: &Listing,
    ) -> Result<(), CallError> {
        if listing.edits.is_empty() {
            return Ok(());
        }
        let agreed = self.under_terms(peer, agreement);
        let request = Request {
            edits: &listing.edits,
            new_link: Some((peer, &agreed)),
            ..Request::default()
        };
        self.edit_projects(by, &agreement.tenant, request).await.map(drop)
    }
}
