//! Keeps people and their credentials, from format 4.

use super::meta;
use crate::base::format::FormatVersion;
use crate::base::id::{Principal, TenantId};
use crate::base::owner::PersonId;
use crate::base::time::Millis;
use crate::cluster::meta::{ApiKey, KeyId};
use crate::cluster::people::{ChangePeople, Credential, KeyOwner, PeopleChange, Person, PersonEdit, PersonKind};
use crate::governance::audit::AuditRow;
use crate::query::people::{LAST, People};
use crate::state::outcome::{Outcome, Rejection};
use crate::state::tables::{Key, Row, ShardKey, Tables, typed};

/// Rows that are read at once.
const PAGE: usize = 1_000;
/// People whose names a first sign-in is compared with.
const NAMES_COMPARED_MAX: usize = 10_000;

pub(super) fn apply(tables: &mut dyn Tables, command: &ChangePeople, now: Millis) -> Result<Outcome, Rejection> {
    let tenant = &command.tenant;
    typed::tenant_info(&*tables, tenant).ok_or_else(|| not_found("tenant", tenant))?;
    let mut directory = Directory { tables, tenant };
    match &command.change {
        PeopleChange::Add(person, authors) => {
            directory.check_authors(authors)?;
            directory.add(Person {
                created_at: now,
                ..person.clone()
            });
            directory.active(&person.id)?;
            authors.iter().for_each(|author| directory.attach(author, &person.id));
        }
        PeopleChange::Edit(id, edit) => directory.edit(id, edit)?,
        PeopleChange::Remove(id) => directory.remove(id, now)?,
        PeopleChange::Claim(author) => directory.claim(author, now)?,
        PeopleChange::CreateKey(key, owner) => return create_key(directory.tables, key, owner, now),
        PeopleChange::NoteUse(uses) => {
            for (author, newcomer) in uses {
                directory.note_use(author, newcomer.as_ref(), now);
            }
        }
    }
    Ok(Outcome::Done)
}

pub(super) fn create_key(
    tables: &mut dyn Tables,
    key: &ApiKey,
    owner: &KeyOwner,
    now: Millis,
) -> Result<Outcome, Rejection> {
    let mut directory = Directory {
        tables,
        tenant: &key.tenant,
    };
    let person = match owner {
        KeyOwner::New(kind) => Person::of_author(&author_of(&key.id), &key.name, *kind, now),
        KeyOwner::Existing(id) => directory.active(id)?,
    };
    meta::create_key(directory.tables, key, now)?;
    directory.adopt(&author_of(&key.id), person);
    Ok(Outcome::Done)
}

/// The successor of a key belongs to the same person.
pub(super) fn inherit(tables: &mut dyn Tables, new: &ApiKey, old: &KeyId) {
    let mut directory = Directory {
        tables,
        tenant: &new.tenant,
    };
    if let Some(person) = directory.read().owner(&author_of(old)) {
        directory.adopt(&author_of(&new.id), person);
    }
}

/// Gives every key of an earlier format an unclaimed person. Only the audit log knows which keys replaced each other.
pub(super) fn adopt_keys(tables: &mut dyn Tables) {
    let chains = (
        ShardKey::Audit(TenantId::before_all(), 0),
        ShardKey::Audit(TenantId::after_all(), 0),
    );
    for_each_row(tables, chains, &mut |tables, key, row| {
        if let (Key::Shard(ShardKey::Audit(tenant, _)), Row::Audit(AuditRow::Event(event))) = (key, row)
            && let ("api_key.rotated", [old, new]) = (
                event.activity.event_type.as_str(),
                event.activity.resource_ids.as_slice(),
            )
            && typed::tenant_info(&*tables, &tenant).is_some()
        {
            let [old, new] = [old, new].map(|id| author_of(&KeyId(id.clone())));
            let mut directory = Directory {
                tables,
                tenant: &tenant,
            };
            let known = directory.read().owner(&old);
            let person = known.unwrap_or_else(|| Person::of_author(&old, &old.0, PersonKind::Unclaimed, event.at));
            directory.adopt(&old, person.clone());
            directory.adopt(&new, person);
        }
    });
    let keys = (
        ShardKey::ApiKey(KeyId(String::new())),
        ShardKey::ApiKey(KeyId(LAST.to_owned())),
    );
    for_each_row(tables, keys, &mut |tables, _, row| {
        let Row::ApiKey(key) = row else { return };
        let (mut directory, author) = (
            Directory {
                tables,
                tenant: &key.tenant,
            },
            author_of(&key.id),
        );
        match directory.read().owner(&author) {
            Some(chain) if chain.kind == PersonKind::Unclaimed => directory.put(Person {
                name: key.name.clone(),
                created_at: chain.created_at.min(key.created_at),
                ..chain
            }),
            Some(_) => {}
            None => directory.adopt(
                &author,
                Person::of_author(&author, &key.name, PersonKind::Unclaimed, key.created_at),
            ),
        }
    });
}

pub(super) fn delete_all(tables: &mut dyn Tables, tenant: &TenantId) {
    let kinds: [fn(TenantId, String) -> ShardKey; 3] = [ShardKey::Person, ShardKey::Credential, |tenant, id| {
        ShardKey::AuthorOfPerson(tenant, id, String::new())
    }];
    for kind in kinds {
        let range = (
            kind(tenant.clone(), String::new()),
            kind(tenant.clone(), LAST.to_owned()),
        );
        for_each_row(tables, range, &mut |tables, key, _| tables.delete(key));
    }
}

fn for_each_row(
    tables: &mut dyn Tables,
    (from, to): (ShardKey, ShardKey),
    visit: &mut dyn FnMut(&mut dyn Tables, Key, Row),
) {
    let (mut next, to) = (Some(Key::Shard(from)), Key::Shard(to));
    while let Some(from) = next.take() {
        let mut page = tables.scan(&from, &to, PAGE + 1);
        if page.len() > PAGE {
            next = page.pop().map(|(key, _)| key);
        }
        page.into_iter().for_each(|(key, row)| visit(tables, key, row));
    }
}

fn author_of(key: &KeyId) -> Principal {
    Principal(format!("key:{key}"))
}

fn not_found(what: &'static str, id: &dyn ToString) -> Rejection {
    Rejection::NotFound {
        what,
        id: id.to_string(),
    }
}

fn invalid(why: &str) -> Rejection {
    Rejection::Invalid {
        field: "person",
        why: why.to_owned(),
    }
}

struct Directory<'a> {
    tables: &'a mut dyn Tables,
    tenant: &'a TenantId,
}

impl Directory<'_> {
    fn read(&self) -> People<'_> {
        People::new(&*self.tables, self.tenant)
    }

    fn find(&self, id: &PersonId) -> Result<Person, Rejection> {
        let found = self
            .read()
            .person(id)
            .filter(|person| person.kind != PersonKind::Restore);
        found.ok_or_else(|| not_found("person", id))
    }

    fn active(&self, id: &PersonId) -> Result<Person, Rejection> {
        let person = Some(self.find(id)?).filter(|person| person.removed_at.is_none());
        person.ok_or_else(|| invalid("was removed; run `waggle person edit --readmit` first"))
    }

    fn key_of(&self, id: &PersonId) -> Key {
        Key::Shard(ShardKey::Person(self.tenant.clone(), id.to_string()))
    }

    fn put(&mut self, person: Person) {
        self.tables.put(self.key_of(&person.id), Row::Person(person));
    }

    fn put_credential(&mut self, author: &Principal, credential: Credential) {
        let key = ShardKey::Credential(self.tenant.clone(), author.0.clone());
        self.tables.put(Key::Shard(key), Row::Credential(credential));
    }

    fn add(&mut self, person: Person) {
        if self.read().person(&person.id).is_none() {
            self.put(person);
        }
    }

    /// Gives an author that has no owner to a person.
    fn adopt(&mut self, author: &Principal, person: Person) {
        if typed::format(&*self.tables) >= FormatVersion::FOURTH && self.read().credential(author).is_none() {
            self.attach_after(None, author, &person.id);
            self.add(person);
        }
    }

    fn attach(&mut self, author: &Principal, to: &PersonId) {
        self.attach_after(self.read().credential(author), author, to);
    }

    fn attach_after(&mut self, before: Option<Credential>, author: &Principal, to: &PersonId) {
        let tenant = self.tenant;
        let index = |id: &PersonId| {
            Key::Shard(ShardKey::AuthorOfPerson(
                tenant.clone(),
                id.to_string(),
                author.0.clone(),
            ))
        };
        if let Some(former) = before
            .as_ref()
            .map(|before| &before.person)
            .filter(|former| *former != to)
        {
            self.tables.delete(index(former));
            // Anybody else stays, because they may have personal memory.
            let is_unclaimed = self
                .find(former)
                .is_ok_and(|person| person.kind == PersonKind::Unclaimed);
            if is_unclaimed && self.read().authors(former, 1).is_empty() {
                self.tables.delete(self.key_of(former));
            }
        }
        self.tables.put(index(to), Row::Mark);
        let last_used_at = before.and_then(|before| before.last_used_at);
        self.put_credential(
            author,
            Credential {
                person: to.clone(),
                last_used_at,
            },
        );
    }

    fn check_authors(&self, authors: &[Principal]) -> Result<(), Rejection> {
        let is_unknown =
            |author: &&Principal| !author.0.starts_with("user:") && self.read().credential(author).is_none();
        authors
            .iter()
            .find(is_unknown)
            .map_or(Ok(()), |author| Err(not_found("key", author)))
    }

    fn edit(&mut self, id: &PersonId, edit: &PersonEdit) -> Result<(), Rejection> {
        let person = if edit.readmit || edit.authors.is_empty() {
            self.find(id)?
        } else {
            self.active(id)?
        };
        self.check_authors(&edit.authors)?;
        self.put(Person {
            name: edit.name.clone().unwrap_or(person.name),
            groups: edit.groups.clone().unwrap_or(person.groups),
            removed_at: person.removed_at.filter(|_| !edit.readmit),
            ..person
        });
        edit.authors.iter().for_each(|author| self.attach(author, id));
        Ok(())
    }

    fn keys(&self, id: &PersonId) -> Vec<ApiKey> {
        let authors = self.read().authors(id, usize::MAX);
        authors.iter().filter_map(|author| self.read().key(author)).collect()
    }

    fn remove(&mut self, id: &PersonId, now: Millis) -> Result<(), Rejection> {
        let person = self.find(id)?;
        for key in self.keys(id) {
            meta::revoke_key(self.tables, &key.id, None, now)?;
        }
        self.put(Person {
            removed_at: person.removed_at.or(Some(now)),
            ..person
        });
        Ok(())
    }

    fn claim(&mut self, author: &Principal, now: Millis) -> Result<(), Rejection> {
        let person = self.read().owner(author).ok_or_else(|| not_found("person", author))?;
        let is_valid = |key: &ApiKey| key.revoked_at.is_none() && key.expires_at.is_none_or(|end| end > now);
        match person.kind {
            PersonKind::Person => Ok(()),
            PersonKind::Service | PersonKind::Restore => {
                Err(invalid("is a service; ask an administrator for a key of your own"))
            }
            PersonKind::Unclaimed if self.keys(&person.id).into_iter().filter(is_valid).count() > 1 => Err(invalid(
                "has another valid key, whose holder would read your personal memory; have it revoked, or wait until it expires",
            )),
            PersonKind::Unclaimed => {
                self.put(Person {
                    kind: PersonKind::Person,
                    ..person
                });
                Ok(())
            }
        }
    }

    fn note_use(&mut self, author: &Principal, newcomer: Option<&Person>, now: Millis) {
        if let Some(newcomer) = newcomer.filter(|_| self.read().credential(author).is_none()) {
            // At many providers people choose their own name, and might choose a colleague's.
            let others = self.read().after("", NAMES_COMPARED_MAX);
            let is_taken = others
                .iter()
                .any(|other| other.name.eq_ignore_ascii_case(&newcomer.name));
            let name = if is_taken {
                format!("{} ({author})", newcomer.name)
            } else {
                newcomer.name.clone()
            };
            self.adopt(author, Person::of_author(author, &name, newcomer.kind, now));
        }
        if let Some(credential) = self.read().credential(author) {
            self.put_credential(
                author,
                Credential {
                    last_used_at: Some(now),
                    ..credential
                },
            );
        }
    }
}
