//! Reads a tenant's people from the meta shard.

use crate::base::id::{Principal, TenantId};
use crate::base::owner::PersonId;
use crate::cluster::meta::{ApiKey, KeyId};
use crate::cluster::people::{Credential, Person};
use crate::state::tables::{Key, ReadTables, Row, ShardKey, typed};

/// Sorts after every ID and every author.
pub(crate) const LAST: &str = "~";

#[derive(Clone, Copy)]
pub struct People<'a> {
    tables: &'a dyn ReadTables,
    tenant: &'a TenantId,
}

impl<'a> People<'a> {
    pub fn new(tables: &'a dyn ReadTables, tenant: &'a TenantId) -> Self {
        Self { tables, tenant }
    }

    pub fn person(self, id: &PersonId) -> Option<Person> {
        match self
            .tables
            .get(&Key::Shard(ShardKey::Person(self.tenant.clone(), id.to_string())))?
        {
            Row::Person(person) => Some(person),
            _ => None,
        }
    }

    pub fn credential(self, author: &Principal) -> Option<Credential> {
        match self
            .tables
            .get(&Key::Shard(ShardKey::Credential(self.tenant.clone(), author.0.clone())))?
        {
            Row::Credential(credential) => Some(credential),
            _ => None,
        }
    }

    pub fn owner(self, author: &Principal) -> Option<Person> {
        let known = self.credential(author).map(|credential| credential.person);
        self.person(&known.unwrap_or_else(|| PersonId::derived(&author.0)))
    }

    /// The API key that writes as this author, if it is this tenant's.
    pub fn key(self, author: &Principal) -> Option<ApiKey> {
        let id = KeyId(author.0.strip_prefix("key:")?.to_owned());
        typed::api_key(self.tables, &id).filter(|key| key.tenant == *self.tenant)
    }

    pub fn authors(self, id: &PersonId, limit: usize) -> Vec<Principal> {
        let at = |author: &str| {
            Key::Shard(ShardKey::AuthorOfPerson(
                self.tenant.clone(),
                id.to_string(),
                author.to_owned(),
            ))
        };
        let author = |(key, _)| match key {
            Key::Shard(ShardKey::AuthorOfPerson(_, _, author)) => Some(Principal(author)),
            _ => None,
        };
        self.tables
            .scan(&at(""), &at(LAST), limit)
            .into_iter()
            .filter_map(author)
            .collect()
    }

    /// In the order of their IDs. The empty text precedes all.
    pub fn after(self, id: &str, limit: usize) -> Vec<Person> {
        let at = |id: String| Key::Shard(ShardKey::Person(self.tenant.clone(), id));
        let rows = self
            .tables
            .scan(&at(format!("{id}!")), &at(LAST.to_owned()), limit)
            .into_iter();
        rows.filter_map(|(_, row)| {
            if let Row::Person(person) = row {
                Some(person)
            } else {
                None
            }
        })
        .collect()
    }
}
