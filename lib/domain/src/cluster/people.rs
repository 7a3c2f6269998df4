//! The people and services of a tenant, and the credentials that belong to them.

use crate::base::id::{Principal, TenantId};
use crate::base::owner::PersonId;
use crate::base::time::Millis;
use crate::cluster::meta::ApiKey;

/// The owner of keys and sign-ins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Person {
    pub id: PersonId,
    pub name: String,
    pub kind: PersonKind,
    /// A group can be a member of projects.
    pub groups: Vec<String>,
    pub created_at: Millis,
    /// While this is set, none of the credentials is accepted.
    pub removed_at: Option<Millis>,
}

impl Person {
    /// Somebody who first appears as this author.
    pub fn of_author(author: &Principal, name: &str, kind: PersonKind, created_at: Millis) -> Self {
        Self {
            id: PersonId::derived(&author.0),
            name: name.to_owned(),
            kind,
            groups: Vec::new(),
            created_at,
            removed_at: None,
        }
    }
}

/// The numbers are persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PersonKind {
    /// Has personal memory.
    Person = 1,
    Service = 2,
    /// The holder of a key that was not issued to one person, and that a team may share.
    Unclaimed = 3,
    /// An operator's restore of the tenant, which reaches every personal project.
    Restore = 4,
}

impl PersonKind {
    pub fn from_number(number: u32) -> Option<Self> {
        [Self::Person, Self::Service, Self::Unclaimed, Self::Restore]
            .into_iter()
            .find(|kind| *kind as u32 == number)
    }

    pub const fn word(self) -> &'static str {
        match self {
            Self::Person => "person",
            Self::Service => "service",
            Self::Unclaimed => "unclaimed",
            Self::Restore => "restore",
        }
    }
}

/// What is known of one author. It outlives the key, so that old writes keep their name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credential {
    pub person: PersonId,
    pub last_used_at: Option<Millis>,
}

/// A command of the meta shard. Every change is idempotent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangePeople {
    pub tenant: TenantId,
    pub change: PeopleChange,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeopleChange {
    /// Adds a person, with credentials that exist already or sign-ins to come.
    Add(Person, Vec<Principal>),
    Edit(PersonId, PersonEdit),
    /// Revokes every key, and blocks every sign-in.
    Remove(PersonId),
    /// The holder of an unclaimed key confirms that it is theirs alone.
    Claim(Principal),
    CreateKey(ApiKey, KeyOwner),
    /// Notes the use of credentials. Each comes with the person to add if it is a first sign-in.
    NoteUse(Vec<(Principal, Option<Person>)>),
}

/// `None` keeps a value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PersonEdit {
    pub name: Option<String>,
    pub groups: Option<Vec<String>>,
    /// Credentials that become this person's.
    pub authors: Vec<Principal>,
    /// Ends a removal. Revoked keys stay revoked.
    pub readmit: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyOwner {
    /// Named as the key is.
    New(PersonKind),
    Existing(PersonId),
}
