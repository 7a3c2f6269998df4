//! Projects, their members and their edits on the wire.

use std::collections::BTreeSet;

use waggle_domain::governance::members::{Access, Change, Member};
use waggle_domain::governance::projects::{self, Decision, Edit, Projects};
use waggle_domain::state::tables::Row;

use super::BadField;
use super::generated::federation::decisions;
use super::generated::project_edits::edit::Kind;
use super::generated::{EditedProjects, MembersChange, Membership, ProjectEdits};
use crate::log::{RowKind, decode_row, encode_row};

fn words(members: &BTreeSet<Member>) -> Vec<String> {
    members.iter().map(Member::to_string).collect()
}

/// A word that this release does not know stands for nobody.
fn known(words: &[String]) -> BTreeSet<Member> {
    words.iter().filter_map(|word| word.parse().ok()).collect()
}

impl From<Membership> for projects::Membership {
    fn from(stated: Membership) -> Self {
        Self {
            is_stated: true,
            member_as: known(&stated.member_as),
            are_groups_unconfirmed: stated.are_groups_unconfirmed,
            destinations: stated.destinations,
        }
    }
}

impl MembersChange {
    pub fn new(name: &str, change: &Change) -> Self {
        Self {
            name: name.to_owned(),
            access: change.access.map(|access| access as u32),
            replaces: change.members.is_some(),
            members: change.members.as_ref().map(words).unwrap_or_default(),
            add: words(&change.add),
            remove: words(&change.remove),
            inherits: change.inherits,
        }
    }

    /// Fails on a member that this release does not know, because a removal must not be skipped.
    pub fn read(&self) -> Result<Change, BadField> {
        let read = |words: &[String]| -> Result<BTreeSet<Member>, BadField> {
            let members = words.iter().map(|word| word.parse());
            members
                .collect::<Result<_, String>>()
                .map_err(|why| BadField::new("members", why))
        };
        Ok(Change {
            access: self.access.map(|number| Access::from_number(number.into())),
            members: self.replaces.then(|| read(&self.members)).transpose()?,
            add: read(&self.add)?,
            remove: read(&self.remove)?,
            inherits: self.inherits,
        })
    }
}

impl ProjectEdits {
    pub fn read(&self) -> Result<Vec<Edit>, BadField> {
        let mut edits = Vec::new();
        for edit in &self.edits {
            let unknown = || BadField::new("changes", "has a change of a later release; upgrade the nodes first");
            edits.push(match edit.kind.clone().ok_or_else(unknown)? {
                Kind::Add(name) => Edit::Add(name),
                Kind::Remove(name) => Edit::Remove(name),
                Kind::Finish(name) => Edit::Finish(name),
                Kind::Rename(given) => Edit::Rename {
                    name: given.name,
                    new_name: given.text,
                },
                Kind::Describe(given) => Edit::Describe {
                    name: given.name,
                    description: given.text,
                },
                Kind::Members(change) => Edit::Members(change.name.clone(), change.read()?),
                Kind::Confirm(name) => Edit::Confirm(name),
                Kind::SetList(given) => Edit::SetList(given.lines),
                Kind::SetAliases(given) => Edit::SetAliases(given.lines),
                Kind::SetDescriptions(given) => Edit::SetDescriptions(given.lines),
            });
        }
        Ok(edits)
    }
}

impl EditedProjects {
    pub fn pack(projects: &Projects) -> Vec<u8> {
        encode_row(&Row::Policy(projects.to_policy()))
    }

    pub fn unpack(bytes: &[u8]) -> Option<Projects> {
        match decode_row(RowKind::Policy, bytes) {
            Ok(Row::Policy(policy)) => Some(Projects::of_tenant(&policy)),
            _ => None,
        }
    }
}

impl From<Decision> for decisions::Decision {
    fn from(one: Decision) -> Self {
        Self {
            name: one.name,
            other_names: one.other_names,
            shown_name: one.shown_name,
            description: one.description,
            is_listed: one.is_listed,
            is_read_only: one.is_read_only,
            is_finished: one.is_finished,
            is_restricted: one.is_restricted,
        }
    }
}

impl From<decisions::Decision> for Decision {
    fn from(one: decisions::Decision) -> Self {
        Self {
            name: one.name,
            other_names: one.other_names,
            shown_name: one.shown_name,
            description: one.description,
            is_listed: one.is_listed,
            is_read_only: one.is_read_only,
            is_finished: one.is_finished,
            is_restricted: one.is_restricted,
        }
    }
}
