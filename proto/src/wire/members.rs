//! The members of projects on the wire.

use std::collections::BTreeSet;

use waggle_domain::governance::members::{self, Access, Change, Entry, Member};

use super::BadField;
use super::generated::{MembersChange, Membership, ProjectEntry};

fn words(members: &BTreeSet<Member>) -> Vec<String> {
    members.iter().map(Member::to_string).collect()
}

/// A word that this release does not know stands for nobody.
fn known(words: &[String]) -> BTreeSet<Member> {
    words.iter().filter_map(|word| word.parse().ok()).collect()
}

impl From<Membership> for members::Membership {
    fn from(stated: Membership) -> Self {
        Self {
            is_stated: true,
            member_as: known(&stated.member_as),
            are_groups_unconfirmed: stated.are_groups_unconfirmed,
            destinations: stated.destinations,
        }
    }
}

impl From<&Entry> for ProjectEntry {
    fn from(entry: &Entry) -> Self {
        Self {
            name: entry.name.clone(),
            access: entry.access as u32,
            members: words(&entry.members),
            is_suspended: entry.is_suspended,
        }
    }
}

impl From<ProjectEntry> for Entry {
    fn from(entry: ProjectEntry) -> Self {
        Self {
            name: entry.name,
            access: Access::from_number(entry.access.into()),
            members: known(&entry.members),
            is_suspended: entry.is_suspended,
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
        })
    }
}
