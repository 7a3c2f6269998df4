//! What the members of a tenant's projects mean for one caller.

use std::collections::{BTreeMap, BTreeSet};

use super::{Access, Entry, Member, Projects, nearest};
use crate::base::scope::name_key;
use crate::governance::permissions::Right;
use crate::governance::repositories::Repositories;

/// What a gateway says about its caller. The default, which stands for a gateway that says nothing, is a member of nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    /// Whether the gateway knows about members.
    pub is_stated: bool,
    /// The caller, and the groups that they are in.
    pub member_as: BTreeSet<Member>,
    /// The gateway could not confirm the caller's groups in time, and has left them out.
    pub are_groups_unconfirmed: bool,
    /// The projects in which the result will be recorded or filed. It then has nothing of any other restricted project.
    pub destinations: Vec<String>,
}

/// Why a caller may not use a project.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Denial {
    /// The credential's rules do not cover it.
    Rules,
    /// It belongs to another person or end user, or the call is confined to an end user.
    Owner,
    NotAMember,
    /// Its members come from a backup.
    Suspended,
    /// It has a group among its members, and the caller's groups are unknown.
    GroupsUnconfirmed,
    /// The gateway is of a release without members.
    NotStated,
    /// The result would be recorded where others read it.
    Recorded,
}

impl Denial {
    /// Whether the caller may be a member, and so should try again.
    pub const fn is_temporary(self) -> bool {
        matches!(self, Self::Suspended | Self::GroupsUnconfirmed | Self::NotStated)
    }
}

/// One caller's standing under one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Standing {
    is_restricted: bool,
    denial: Option<Denial>,
}

/// One caller's standing in every project.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Standings {
    projects: Projects,
    list: Repositories,
    by_entry: BTreeMap<String, Standing>,
    /// For each name of a renamed project, the keys of all its names.
    names: BTreeMap<String, Vec<String>>,
    is_insider: Result<bool, Denial>,
}

impl Membership {
    fn is_in(&self, entry: &Entry) -> bool {
        !self.member_as.is_disjoint(&entry.members)
    }

    /// Why it is unknown whether a caller who is not among an entry's members should be.
    fn doubt_about(&self, entry: &Entry) -> Option<Denial> {
        if !self.is_stated {
            return Some(Denial::NotStated);
        }
        let has_group = entry.members.iter().any(|member| matches!(member, Member::Group(_)));
        (self.are_groups_unconfirmed && has_group).then_some(Denial::GroupsUnconfirmed)
    }

    fn denial_by(&self, entry: &Entry) -> Option<Denial> {
        if entry.access == Access::Open {
            None
        } else if entry.is_suspended {
            Some(Denial::Suspended)
        } else if self.is_in(entry) {
            None
        } else {
            Some(self.doubt_about(entry).unwrap_or(Denial::NotAMember))
        }
    }
}

impl Standings {
    pub fn new(projects: Projects, list: Repositories, membership: &Membership) -> Self {
        let mut kept_to = Vec::new();
        for destination in &membership.destinations {
            kept_to.push(projects.restricting(&list, destination));
        }
        let mut by_entry = BTreeMap::new();
        let mut is_insider = Ok(false);
        for (key, entry) in projects.entries() {
            let is_restricted = entry.access == Access::Restricted;
            let mut denial = membership.denial_by(entry);
            if denial.is_none() && is_restricted && kept_to.iter().any(|keys| !keys.contains(key)) {
                denial = Some(Denial::Recorded);
            }
            if is_restricted && membership.is_in(entry) {
                is_insider = Ok(true);
            } else if is_restricted && is_insider == Ok(false) {
                is_insider = membership.doubt_about(entry).map_or(Ok(false), Err);
            }
            by_entry.insert(key.to_owned(), Standing { is_restricted, denial });
        }
        let mut names = BTreeMap::new();
        for (alias, project) in list.aliases.iter().filter_map(|alias| alias.split_once('=')) {
            for name in [alias, project] {
                let key = name_key(name);
                let mut all = list.names_of(name);
                all.push(key.clone());
                names.insert(key, all);
            }
        }
        Self {
            projects,
            list,
            by_entry,
            names,
            is_insider,
        }
    }

    /// The caller must be a member under every name of the project.
    pub(in crate::governance) fn decide(&self, right: Right, project_key: &str) -> Result<(), Denial> {
        let Some(names) = self.names.get(project_key) else {
            return self.decide_under(right, project_key);
        };
        names.iter().try_for_each(|name| self.decide_under(right, name))
    }

    fn decide_under(&self, right: Right, name: &str) -> Result<(), Denial> {
        let Some((_, standing)) = nearest(&self.by_entry, name) else {
            return Ok(());
        };
        match standing.denial {
            Some(denial) if standing.is_restricted || right == Right::Write => Err(denial),
            _ => Ok(()),
        }
    }

    /// Every hidden project has one of these keys, or lies below one.
    pub fn hidden(&self) -> impl Iterator<Item = &str> {
        let keys = self.by_entry.keys().chain(self.names.keys());
        keys.map(String::as_str)
            .filter(|key| self.decide(Right::Read, key).is_err())
    }

    /// Whether the caller is a member of any restricted project, or why that is unknown.
    pub const fn is_insider(&self) -> Result<bool, Denial> {
        self.is_insider
    }

    pub const fn projects(&self) -> &Projects {
        &self.projects
    }

    pub const fn list(&self) -> &Repositories {
        &self.list
    }

    /// Whether only members read a project.
    pub fn is_restricted(&self, project: &str) -> bool {
        !self.projects.restricting(&self.list, project).is_empty()
    }
}
