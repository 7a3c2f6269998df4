//! People and their credentials.

use waggle_domain::base::id::Principal;
use waggle_domain::base::owner::PersonId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::people::{
    ChangePeople, Credential, KeyOwner, PeopleChange, Person, PersonEdit, PersonKind,
};

use super::generated as pb;
use super::generated::change_people::create_key::Owner;
use super::generated::change_people::{Add, Change, CreateKey, Edit, Groups, NoteUse, Use};
use super::malformed::{Malformed, bounded, need, tenant};
use super::message::{Persisted, needed};

fn person_id(text: &str) -> Result<PersonId, Malformed> {
    need("person.id", text.parse().ok())
}

fn kind(number: u32) -> Result<PersonKind, Malformed> {
    need("person.kind", PersonKind::from_number(number))
}

fn texts(authors: &[Principal]) -> Vec<String> {
    authors.iter().map(ToString::to_string).collect()
}

fn authors(texts: Vec<String>) -> Result<Vec<Principal>, Malformed> {
    bounded("people.authors", texts.len())?;
    Ok(texts.into_iter().map(Principal).collect())
}

impl Persisted for Person {
    type Message = pb::Person;

    fn to_message(&self) -> pb::Person {
        pb::Person {
            id: self.id.to_string(),
            name: self.name.clone(),
            kind: self.kind as u32,
            groups: self.groups.clone(),
            created_at: self.created_at.0,
            removed_at: self.removed_at.map(|at| at.0),
        }
    }

    fn from_message(m: pb::Person) -> Result<Self, Malformed> {
        Ok(Self {
            id: person_id(&m.id)?,
            name: m.name,
            kind: kind(m.kind)?,
            groups: m.groups,
            created_at: Millis(m.created_at),
            removed_at: m.removed_at.map(Millis),
        })
    }
}

impl Persisted for Credential {
    type Message = pb::Credential;

    fn to_message(&self) -> pb::Credential {
        pb::Credential {
            person: self.person.to_string(),
            last_used_at: self.last_used_at.map(|at| at.0),
        }
    }

    fn from_message(m: pb::Credential) -> Result<Self, Malformed> {
        Ok(Self {
            person: person_id(&m.person)?,
            last_used_at: m.last_used_at.map(Millis),
        })
    }
}

impl Persisted for ChangePeople {
    type Message = pb::ChangePeople;

    fn to_message(&self) -> pb::ChangePeople {
        let change = match &self.change {
            PeopleChange::Add(person, authors) => Change::Add(Add {
                person: Some(person.to_message()),
                authors: texts(authors),
            }),
            PeopleChange::Edit(id, edit) => Change::Edit(Edit {
                id: id.to_string(),
                name: edit.name.clone(),
                groups: edit.groups.clone().map(|names| Groups { names }),
                authors: texts(&edit.authors),
                readmit: edit.readmit,
            }),
            PeopleChange::Remove(id) => Change::Remove(id.to_string()),
            PeopleChange::Claim(author) => Change::Claim(author.to_string()),
            PeopleChange::CreateKey(key, owner) => Change::CreateKey(CreateKey {
                key: Some(key.to_message()),
                owner: Some(match owner {
                    KeyOwner::New(kind) => Owner::NewKind(*kind as u32),
                    KeyOwner::Existing(id) => Owner::Existing(id.to_string()),
                }),
            }),
            PeopleChange::NoteUse(uses) => {
                let uses = uses.iter().map(|(author, newcomer)| Use {
                    author: author.to_string(),
                    newcomer: newcomer.as_ref().map(Person::to_message),
                });
                Change::NoteUse(NoteUse { uses: uses.collect() })
            }
        };
        pb::ChangePeople {
            tenant: self.tenant.to_string(),
            change: Some(change),
        }
    }

    fn from_message(m: pb::ChangePeople) -> Result<Self, Malformed> {
        let change = match need("people.change", m.change)? {
            Change::Add(add) => PeopleChange::Add(needed("people.person", add.person)?, authors(add.authors)?),
            Change::Edit(edit) => PeopleChange::Edit(
                person_id(&edit.id)?,
                PersonEdit {
                    name: edit.name,
                    groups: edit.groups.map(|groups| groups.names),
                    authors: authors(edit.authors)?,
                    readmit: edit.readmit,
                },
            ),
            Change::Remove(id) => PeopleChange::Remove(person_id(&id)?),
            Change::Claim(author) => PeopleChange::Claim(Principal(author)),
            Change::CreateKey(create) => PeopleChange::CreateKey(
                needed("people.key", create.key)?,
                match need("people.owner", create.owner)? {
                    Owner::NewKind(number) => KeyOwner::New(kind(number)?),
                    Owner::Existing(id) => KeyOwner::Existing(person_id(&id)?),
                },
            ),
            Change::NoteUse(note) => {
                bounded("people.uses", note.uses.len())?;
                let read = |one: Use| {
                    Ok((
                        Principal(one.author),
                        one.newcomer.map(Person::from_message).transpose()?,
                    ))
                };
                PeopleChange::NoteUse(note.uses.into_iter().map(read).collect::<Result<_, Malformed>>()?)
            }
        };
        Ok(Self {
            tenant: tenant("people.tenant", &m.tenant)?,
            change,
        })
    }
}
