//! Reads the projects from a policy, and writes them into one.

use std::hash::Hash as _;
use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use super::follow::{Followed, Switch};
use super::{List, Projects};
use crate::governance::approval::HOLD;
use crate::governance::members::{self, Entries};
use crate::governance::policy::{Pattern, Policies, Policy};
use crate::governance::repositories::{Repositories, SECTION};

const SHOWN_NAME: &str = "projects.shown_name";
const FINISHED: &str = "projects.finished";
/// The fields of [`Followed`], in their order.
const FOLLOWED: &str = "projects.followed";

/// A tenant's policy and the cluster's, decoded. A node keeps it for as long as neither row changes.
#[derive(Debug, Default)]
pub struct PolicyView {
    /// Without the projects, so that it is small enough to be copied for each call.
    pub settings: Policies,
    pub projects: Arc<Projects>,
    /// Changes whenever the projects do.
    pub digest: u64,
    /// Whether either policy states a list, even an empty one.
    pub has_list: bool,
}

impl PolicyView {
    pub fn new(mut policies: Policies) -> Self {
        let projects = Arc::new(Projects::of(&policies));
        let has_list = Repositories::are_listed_in(&policies);
        let is_of_projects = |name: &str| {
            name.starts_with(members::PREFIX) || name.split_once('.').is_some_and(|(section, _)| section == SECTION)
        };
        let mut hasher = Xxh3::new();
        for policy in [&mut policies.tenant, &mut policies.cluster] {
            for (name, values) in policy.settings.extract_if(.., |name, _| is_of_projects(name)) {
                values
                    .iter()
                    .for_each(|(pattern, value)| (&name, &pattern.0, value).hash(&mut hasher));
            }
            for (name, values) in policy.texts.extract_if(.., |name, _| is_of_projects(name)) {
                values
                    .iter()
                    .for_each(|(pattern, texts)| (&name, &pattern.0, texts).hash(&mut hasher));
            }
        }
        Self {
            settings: policies,
            projects,
            digest: hasher.digest(),
            has_list,
        }
    }
}

impl PolicyView {
    /// The name under which a project holds writes for approval, if it does.
    pub fn held_as(&self, project: &str) -> Option<String> {
        let names = self.projects.list.names_for_rules(project);
        self.settings.flagged_name(HOLD, &names).map(str::to_owned)
    }
}

impl Projects {
    pub fn of(policies: &Policies) -> Self {
        let policy = &policies.tenant;
        let mut projects = Self::new(&Repositories::of(policies), Entries::of(policy));
        for (key, names) in policy.texts.get(SHOWN_NAME).into_iter().flatten() {
            projects
                .shown_names
                .extend(names.first().map(|name| (key.to_string(), name.clone())));
        }
        for (key, number) in policy.settings.get(FINISHED).into_iter().flatten() {
            projects.finished.insert(key.to_string(), *number != 0);
        }
        for (key, fields) in policy.texts.get(FOLLOWED).into_iter().flatten() {
            if let [site, shown_name, description, listed, read_only, finished, ..] = fields.as_slice() {
                let followed = Followed {
                    site: site.clone(),
                    shown_name: shown_name.clone(),
                    description: description.clone(),
                    listed: Switch::from_word(listed),
                    read_only: Switch::from_word(read_only),
                    finished: Switch::from_word(finished),
                };
                projects.followed.insert(key.to_string(), followed);
            }
        }
        projects
    }

    /// Of a tenant's policy alone.
    pub fn of_tenant(policy: &Policy) -> Self {
        Self::of(&Policies {
            tenant: policy.clone(),
            cluster: Policy::default(),
        })
    }

    /// Writes into the tenant's policy. A tenant keeps following the cluster's list until its own differs.
    pub fn store(&self, policies: &mut Policies) {
        if List::new(&Repositories::of(policies)) != self.list {
            self.store_list(policies);
        }
        let policy = &mut policies.tenant;
        self.entries.store(policy);
        for setting in [SHOWN_NAME, FINISHED, FOLLOWED] {
            policy.remove(setting);
        }
        let pattern = |key: &String| Pattern::from_stored(key.clone());
        for (key, name) in &self.shown_names {
            policy.set_texts(SHOWN_NAME, &pattern(key), vec![name.clone()]);
        }
        for (key, is_finished) in &self.finished {
            policy.set(FINISHED, pattern(key), Some(i64::from(*is_finished)));
        }
        for (key, one) in &self.followed {
            let mut fields = vec![one.site.clone(), one.shown_name.clone(), one.description.clone()];
            fields.extend([one.listed, one.read_only, one.finished].map(|switch| switch.word().to_owned()));
            policy.set_texts(FOLLOWED, &pattern(key), fields);
        }
    }

    fn store_list(&self, policies: &mut Policies) {
        let Repositories {
            shared,
            aliases,
            descriptions,
        } = self.list.to_stored();
        // A node before format 7 knows no descriptions, so an empty list is stored only to hide the cluster's.
        let has_descriptions =
            !descriptions.is_empty() || policies.cluster.texts.contains_key(&format!("{SECTION}.descriptions"));
        let policy = &mut policies.tenant;
        policy.set(SECTION, Pattern::document(), Some(1));
        for (key, texts) in [
            ("shared", Some(shared)),
            ("aliases", Some(aliases)),
            ("descriptions", has_descriptions.then_some(descriptions)),
        ] {
            let setting = format!("{SECTION}.{key}");
            policy.remove(&setting);
            if let Some(texts) = texts {
                policy.texts.insert(setting, [(Pattern::document(), texts)].into());
            }
        }
    }

    /// A policy with nothing else.
    pub fn to_policy(&self) -> Policy {
        let mut policies = Policies::default();
        self.store(&mut policies);
        policies.tenant
    }

    /// For a gateway's cache, because no decision may rest on a copy of the members.
    #[must_use]
    pub fn without_members(&self) -> Self {
        let mut projects = self.clone();
        for entry in projects.entries_mut().values_mut() {
            entry.members.clear();
        }
        projects
    }

    /// Whether a policy has a setting that an earlier release would ignore, and drop at its next change.
    pub fn need_format_9(policy: &Policy) -> bool {
        policy.settings.contains_key(FINISHED)
            || [SHOWN_NAME, FOLLOWED, members::PATTERN]
                .iter()
                .any(|name| policy.texts.contains_key(*name))
    }

    /// For a restore. Nothing that either state closes is open afterwards, and the later one gives names, listings and finished states.
    pub fn take_from(&mut self, later: &Self) {
        Arc::make_mut(&mut self.entries).narrow_to(&later.entries);
        for (alias, project) in later.list.aliases() {
            if self.list.key_of(alias) != self.list.key_of(project) {
                self.list.add_alias(alias, project);
            }
        }
        for entry in later.list.entries() {
            if !self.list.admits(entry) {
                self.list.add(entry);
                self.list.describe(entry, later.list.description(entry));
            }
        }
        self.shown_names.extend(later.shown_names.clone());
        self.finished.clone_from(&later.finished);
        self.complete();
    }

    /// For a restore, whose members count only once an administrator confirms them.
    pub fn suspend(&mut self) {
        Arc::make_mut(&mut self.entries).suspend();
    }
}
