//! Lists, adds, changes and removes people. Studio uses these on the public listener, and the CLI on the admin one.

use waggle_domain::base::id::{Principal, TenantId};
use waggle_domain::base::owner::PersonId;
use waggle_domain::cluster::people::{self as stored, PeopleChange, PersonEdit, PersonKind};

use super::prelude::*;

type Groups = List<Text<64>, 32>;
type Authors = List<Text<256>, 64>;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListPeople {
    /// The `next` of the previous page
    after: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListNames {
    /// The `next` of the previous page
    after: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct AddPerson {
    name: Text<NAME_BYTES_MAX>,
    /// A group can be a member of projects
    groups: Option<Groups>,
    /// A program or a team, which has no personal memory
    service: bool,
    /// Their keys and sign-ins, as key:ID or user:SUBJECT
    authors: Option<Authors>,
    /// Their ID in the tenant that this one was restored from. Default: a new one
    id: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct UpdatePerson {
    id: String,
    name: Option<Text<NAME_BYTES_MAX>>,
    /// Replaces the groups
    groups: Option<Groups>,
    /// Further keys and sign-ins, as key:ID or user:SUBJECT
    authors: Option<Authors>,
    /// Ends a removal. Revoked keys stay revoked
    readmit: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct RemovePerson {
    id: String,
}

output! {
    #[derive(Deserialize)]
    pub struct Person {
        id: String,
        name: String,
        /// `person`, `service` or `unclaimed`.
        kind: String,
        groups: Vec<String>,
        /// In a list, at most 64.
        credentials: Vec<PersonCredential>,
        created_at: String,
        /// Exact to an hour.
        last_used_at?: Option<String>,
        removed_at?: Option<String>,
    }

    #[derive(Deserialize)]
    pub struct PersonCredential {
        author: String,
        last_used_at?: Option<String>,
    }

    #[derive(Deserialize)]
    pub struct PeoplePage {
        people: Vec<Person>,
        truncated: bool,
        next?: Option<String>,
    }

    pub(super) struct NamesPage {
        people: Vec<PersonName>,
        next?: Option<String>,
    }
}

impl From<wire::PersonInfo> for Person {
    fn from(person: wire::PersonInfo) -> Self {
        let credential = |one: wire::person_info::Credential| PersonCredential {
            author: one.author,
            last_used_at: one.last_used_at.map(time),
        };
        Self {
            id: person.id,
            name: person.name,
            kind: PersonKind::from_number(person.kind)
                .map_or("", PersonKind::word)
                .to_owned(),
            groups: person.groups,
            last_used_at: person
                .credentials
                .iter()
                .filter_map(|one| one.last_used_at)
                .max()
                .map(time),
            credentials: person.credentials.into_iter().map(credential).collect(),
            created_at: time(person.created_at),
            removed_at: person.removed_at.map(time),
        }
    }
}

async fn tenant(cx: &Context<'_>) -> Result<TenantId, Fault> {
    if cx.entry.is_admin() {
        super::admin::erase::target(cx, "").await
    } else {
        Ok(cx.caller.tenant.clone())
    }
}

fn person_id(text: &str) -> Result<PersonId, Fault> {
    text.parse().map_err(|why: String| Fault::new("not_found", why))
}

fn the_person(reply: wire::PeopleReply) -> Result<wire::PersonInfo, Fault> {
    reply
        .people
        .into_iter()
        .next()
        .ok_or_else(|| Fault::new("not_found", "there is no such person; see `waggle person list`"))
}

/// Every author that a person has written as. It is empty only without a person, so that it can serve as a filter.
pub(super) async fn authors_of(
    cx: &Context<'_>,
    tenant: &TenantId,
    person: Option<String>,
) -> Result<Vec<String>, Fault> {
    let Some(id) = person.filter(|id| !id.is_empty()) else {
        return Ok(Vec::new());
    };
    let credentials = find(cx, tenant, &id).await?.credentials;
    Ok(if credentials.is_empty() {
        vec![id]
    } else {
        credentials.into_iter().map(|one| one.author).collect()
    })
}

/// The authors of the first people and services whose name and ID match.
pub(super) async fn authors_named(
    cx: &Context<'_>,
    matches: impl Fn(&str, &str) -> bool,
) -> Result<Vec<String>, Fault> {
    const PAGES_MAX: usize = 10;
    const PEOPLE_MAX: usize = 8;
    let mut people = Vec::new();
    let mut after = None;
    for _ in 0..PAGES_MAX {
        let found = page(cx, after).await?;
        people.extend(
            found
                .people
                .into_iter()
                .filter(|person| matches(&person.name, &person.id)),
        );
        after = found.next;
        if after.is_none() {
            break;
        }
    }
    let mut authors = Vec::new();
    for person in people.into_iter().take(PEOPLE_MAX) {
        authors.extend(authors_of(cx, &cx.caller.tenant, Some(person.id)).await?);
    }
    Ok(authors)
}

pub(super) async fn find(cx: &Context<'_>, tenant: &TenantId, id: &str) -> Result<wire::PersonInfo, Fault> {
    let request = wire::PeopleRequest {
        tenant: tenant.to_string(),
        id: id.to_owned(),
        ..Default::default()
    };
    the_person(cx.send_meta(request).await?)
}

/// Refuses to take the last credential from somebody who has personal memory, which nobody could reach any more.
async fn check_attachment(cx: &Context<'_>, to: &PersonId, authors: &[Principal]) -> Result<(), Fault> {
    if authors.is_empty() {
        return Ok(());
    }
    let tenant = tenant(cx).await?;
    let request = wire::PeopleRequest {
        tenant: tenant.to_string(),
        authors: authors.iter().map(|author| author.0.clone()).collect(),
        ..Default::default()
    };
    let is_taken =
        |credential: &wire::person_info::Credential| authors.iter().any(|author| author.0 == credential.author);
    for former in cx.send_meta(request).await?.owners.into_values() {
        if former.id == to.as_str()
            || former.kind != PersonKind::Person as u32
            || !former.credentials.iter().all(is_taken)
        {
            continue;
        }
        let (name, own) = (former.name.clone(), person_id(&former.id)?.project());
        let mut reader = crate::auth::Caller::for_upkeep(tenant.clone());
        reader.identity.owner = Some(former.into());
        let request = wire::ListScopesRequest {
            project_only: true,
            ..Default::default()
        };
        let projects = Box::pin(cx.app.cluster.call(&reader, &cx.call, request))
            .await?
            .projects;
        if projects
            .iter()
            .any(|project| project.name.starts_with(&own) && project.memories + project.turns > 0)
        {
            let what = format!(
                "this is the last credential of {name:?}, who has personal memory; its holder can export each of \
                 their `.personal` projects, import it under their other key, and then delete it"
            );
            return Err(Fault::validation("authors", what));
        }
    }
    Ok(())
}

async fn page(cx: &Context<'_>, after: Option<String>) -> Result<PeoplePage, Fault> {
    let (tenant, after) = (tenant(cx).await?.to_string(), Some(after.unwrap_or_default()));
    let page = cx
        .send_meta(wire::PeopleRequest {
            tenant,
            after,
            ..Default::default()
        })
        .await?;
    let next = page
        .people
        .last()
        .filter(|_| page.truncated)
        .map(|last| last.id.clone());
    let people = page
        .people
        .into_iter()
        .filter(|person| person.kind != PersonKind::Restore as u32);
    Ok(PeoplePage {
        people: people.map(Into::into).collect(),
        truncated: page.truncated,
        next,
    })
}

/// Everybody, also those who were removed.
pub(super) async fn all(cx: &Context<'_>) -> Result<Vec<Person>, Fault> {
    let mut people = Vec::new();
    let mut after = None;
    loop {
        let found = page(cx, after).await?;
        people.extend(found.people);
        after = found.next;
        if after.is_none() {
            return Ok(people);
        }
    }
}

async fn apply(cx: &Context<'_>, id: &PersonId, change: PeopleChange) -> Outcome<AddPerson> {
    let tenant = tenant(cx).await?;
    let request = crate::people::change(tenant.clone(), &cx.caller.principal, change);
    let person = the_person(
        cx.send_meta(wire::PeopleRequest {
            id: id.to_string(),
            ..request
        })
        .await?,
    )?;
    cx.app.sharing.forget(Some(&tenant));
    for credential in &person.credentials {
        cx.app.auth.people.forget(&tenant, &credential.author);
        credential
            .author
            .strip_prefix("key:")
            .inspect(|key| cx.app.auth.forget(key));
    }
    cx.app
        .audit
        .touch(&tenant, waggle_domain::governance::audit::Chain::Control);
    // They are refused already, but must not work again after a readmission.
    let removed = person.credentials.iter().filter(|_| person.removed_at.is_some());
    let authors: Vec<String> = removed.map(|credential| credential.author.clone()).collect();
    for grant in crate::oauth::grants::of(cx.app, &tenant, &authors).await? {
        grant.end(cx.app, &cx.caller.principal, "grant.ended").await?;
    }
    Ok(Person::from(person).into())
}

fn printable(field: &str, text: &str) -> Result<String, Fault> {
    if text.trim().is_empty() || text.contains(char::is_control) {
        return Err(Fault::validation(
            field,
            format!("field '{field}' must not be blank or have control characters"),
        ));
    }
    Ok(text.trim().to_owned())
}

fn groups(given: Groups) -> Result<Vec<String>, Fault> {
    let mut groups = given
        .0
        .iter()
        .map(|group| printable("groups", &group.0))
        .collect::<Result<Vec<_>, _>>()?;
    groups.sort();
    groups.dedup();
    Ok(groups)
}

fn authors(given: Option<Authors>) -> Result<Vec<Principal>, Fault> {
    given
        .iter()
        .flat_map(|list| &list.0)
        .map(|author| printable("authors", &author.0).map(Principal))
        .collect()
}

impl Operation for ListPeople {
    type Output = PeoplePage;
    const TITLE: &str = "List people";
    const DESCRIPTION: &str = "The people and services of a tenant, with their credentials and last use.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        page(cx, self.after).await.map(Into::into)
    }
}

impl Operation for ListNames {
    type Output = NamesPage;
    const TITLE: &str = "List names";
    const DESCRIPTION: &str = "The IDs and names of a tenant's people and services, for the filter `person`.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let PeoplePage { people, next, .. } = page(cx, self.after).await?;
        let people = people
            .into_iter()
            .map(|Person { id, name, .. }| PersonName { id, name })
            .collect();
        Ok(NamesPage { people, next }.into())
    }
}

impl Operation for AddPerson {
    type Output = Person;
    const TITLE: &str = "Add a person";
    const DESCRIPTION: &str = "Add a person or a service. It creates no key.";
    const EFFECT: Effect = Effect::Write;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        // A retry with the same idempotency key finds the same person.
        let of_request = || {
            Ok(PersonId::derived(&format!(
                "request:{} {} {}",
                cx.caller.principal, cx.call.request_id, cx.call.fingerprint
            )))
        };
        let person = stored::Person {
            id: self.id.as_deref().map_or_else(of_request, person_id)?,
            name: printable("name", &self.name.0)?,
            kind: if self.service {
                PersonKind::Service
            } else {
                PersonKind::Person
            },
            groups: self.groups.map(groups).transpose()?.unwrap_or_default(),
            created_at: cx.now,
            removed_at: None,
        };
        let authors = authors(self.authors)?;
        check_attachment(cx, &person.id, &authors).await?;
        apply(cx, &person.id.clone(), PeopleChange::Add(person, authors)).await
    }
}

impl Operation for UpdatePerson {
    type Output = Person;
    const TITLE: &str = "Change a person";
    const DESCRIPTION: &str = "Rename or regroup a person, give them further credentials, or end their removal.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let id = person_id(&self.id)?;
        let edit = PersonEdit {
            name: self.name.map(|name| printable("name", &name.0)).transpose()?,
            groups: self.groups.map(groups).transpose()?,
            authors: authors(self.authors)?,
            readmit: self.readmit,
        };
        check_attachment(cx, &id, &edit.authors).await?;
        if edit.readmit {
            let tenant = tenant(cx).await?;
            if let Some(removed_at) = find(cx, &tenant, id.as_str()).await?.removed_at {
                crate::sharing::note_absence(cx.app, &tenant, id.as_str(), removed_at).await?;
            }
        }
        apply(cx, &id, PeopleChange::Edit(id.clone(), edit)).await
    }
}

impl Operation for RemovePerson {
    type Output = Person;
    const TITLE: &str = "Remove a person";
    const DESCRIPTION: &str = "Revoke a person's keys and refuse their sign-ins. What they wrote stays.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if cx.caller.identity.owner.as_ref().is_some_and(|own| own.id == self.id) {
            return Err(Fault::validation(
                "id",
                "you cannot remove yourself; ask another administrator",
            ));
        }
        let id = person_id(&self.id)?;
        // Nothing may keep a removal from happening.
        let directory = super::admin::projects::Directory::read(cx, tenant(cx).await?.as_str()).await;
        let orphaned = directory.map(|all| all.depending_on(id.as_str())).unwrap_or_default();
        // A readmission must not bring the promotion back.
        let demoted = super::admin::team::demote(cx, &tenant(cx).await?, self.id)
            .await
            .map(drop);
        let mut removed = apply(cx, &id, PeopleChange::Remove(id.clone())).await?;
        for name in orphaned {
            removed.answer.warn(Some(format!(
                "{name:?} has no members now, which opens nothing; add one with `waggle project members`"
            )));
        }
        demoted.map(|()| removed)
    }
}
