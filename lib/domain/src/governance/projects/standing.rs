//! What the members of a tenant's projects mean for one caller.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Projects;
use crate::governance::members::{Access, Entry, Member};
use crate::governance::permissions::Right;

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

/// One caller's standing in every project. Each is worked out when it is asked for, so a call pays only for those that it touches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Standings {
    projects: Arc<Projects>,
    membership: Arc<Membership>,
    /// For each destination, the keys of the entries that restrict it.
    kept_to: Vec<BTreeSet<String>>,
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
    pub fn new(projects: Arc<Projects>, membership: Arc<Membership>) -> Self {
        let mut kept_to = Vec::new();
        for destination in &membership.destinations {
            kept_to.push(
                projects
                    .restricting(destination)
                    .into_iter()
                    .map(str::to_owned)
                    .collect(),
            );
        }
        Self {
            projects,
            membership,
            kept_to,
        }
    }

    /// The caller must be a member under every name of the project.
    pub(in crate::governance) fn decide(&self, right: Right, project_key: &str) -> Result<(), Denial> {
        if self.projects.list.has_other_names(project_key) {
            for name in self.projects.list.names_of(project_key) {
                self.decide_under(right, &name)?;
            }
        }
        self.decide_under(right, project_key)
    }

    fn decide_under(&self, right: Right, name: &str) -> Result<(), Denial> {
        let Some((key, entry)) = self.projects.entries.nearest(name) else {
            return Ok(());
        };
        let is_restricted = entry.access == Access::Restricted;
        if !is_restricted && right != Right::Write {
            return Ok(());
        }
        if let Some(denial) = self.membership.denial_by(entry) {
            return Err(denial);
        }
        if is_restricted && self.kept_to.iter().any(|keys| !keys.contains(key)) {
            return Err(Denial::Recorded);
        }
        Ok(())
    }

    /// Every hidden project has one of these keys, or lies below one.
    pub fn hidden(&self) -> impl Iterator<Item = &str> {
        let restricted = self.restricted().map(|(key, _)| key);
        let renamed = self.projects.list.renamed().map(String::as_str);
        restricted
            .chain(renamed)
            .filter(|key| self.decide(Right::Read, key).is_err())
    }

    fn restricted(&self) -> impl Iterator<Item = (&str, &Entry)> {
        self.projects
            .entries
            .iter()
            .filter(|(_, entry)| entry.access == Access::Restricted)
    }

    /// Whether the caller is a member of any restricted project, or why that is unknown.
    pub fn is_insider(&self) -> Result<bool, Denial> {
        if self.restricted().any(|(_, entry)| self.membership.is_in(entry)) {
            return Ok(true);
        }
        self.restricted()
            .find_map(|(_, entry)| self.membership.doubt_about(entry))
            .map_or(Ok(false), Err)
    }

    pub fn projects(&self) -> &Projects {
        &self.projects
    }

    /// Whether only members read a project.
    pub fn is_restricted(&self, project: &str) -> bool {
        self.projects.access(project) == Access::Restricted
    }
}
