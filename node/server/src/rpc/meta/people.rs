//! Changes and reads the people of a tenant.

use std::collections::BTreeSet;

use waggle_domain::base::id::{Principal, TenantId};
use waggle_domain::base::owner::PersonId;
use waggle_domain::base::scope::name_key;
use waggle_domain::cluster::meta::{ApiKey, ShardId};
use waggle_domain::cluster::people::{ChangePeople, KeyOwner, PeopleChange, Person, PersonKind};
use waggle_domain::cluster::sign_in::SignInRecord;
use waggle_domain::governance::audit::CLUSTER_TENANT;
use waggle_domain::governance::members::Member;
use waggle_domain::governance::projects::PolicyView;
use waggle_domain::query::people::People;
use waggle_domain::state::command::{ClusterCommand, Command};
use waggle_domain::state::tables::{Key, ReadTables, ShardKey, typed};
use waggle_formats::redaction::Pass;
use waggle_language::text::word_terms;
use waggle_proto::log::decode_people;
use waggle_proto::wire::{self, KeyInfo, PeopleReply, PeopleRequest, PersonInfo, person_info};

use super::{MetaCalls, tenant_of};
use crate::engine::Engine;
use crate::error::CallError;

const PEOPLE_PER_PAGE: usize = 1_000;
/// Credentials that travel with a person who was not asked for by ID.
const CREDENTIALS_MAX: usize = 64;
/// People among whom equal names are told apart.
const NAMES_COMPARED_MAX: usize = 10_000;

pub(super) async fn handle(calls: &MetaCalls, request: PeopleRequest) -> Result<PeopleReply, CallError> {
    let (engine, tenant) = (&calls.engine, tenant_of(&request.tenant)?);
    let only_identifies = !request.authors.is_empty() || request.sharing || !request.name_terms.is_empty();
    if !request.change.is_empty() {
        let change = decode_people(&request.change)
            .ok()
            .filter(|change| change.tenant == tenant);
        let change = change.ok_or_else(|| CallError::invalid("change", "is malformed"))?;
        Box::pin(apply(calls, &request.principal, change)).await?;
    } else if !only_identifies || engine.shard(ShardId::META)?.status().is_led {
        // Without a leader nobody can be removed, so a replica may say who is who.
        calls.linearize().await?;
        let format = engine.placement.load().format;
        engine
            .activate(ShardId::META, format, engine.options.call_time_max)
            .await?;
    }
    if request.sharing {
        // Until this replica has been raised too, it has neither people nor lists.
        let format = engine.few_rows(ShardId::META, |_, tables| typed::format(tables));
        crate::migrate::raise::require_served(format.await?)?;
        Box::pin(calls.site.list_projects_in_use(&tenant)).await?;
    }
    calls
        .read(move |tables| {
            let asked = request.authors.iter().filter(|_| request.with_peers);
            let of_peers =
                Vec::from_iter(asked.filter_map(|author| Some((author.clone(), at_peer(tables, &tenant, author)?))));
            let mut reply = PeopleReply {
                sharing: request.sharing.then(|| sharing(tables, &tenant, &request)),
                names_nobody: !request.name_terms.is_empty() && names_nobody(tables, &tenant, &request.name_terms),
                ..read(People::new(tables, &tenant), request)
            };
            reply.owners.extend(of_peers);
            reply
        })
        .await
}

/// A removal ends a person's memberships, so that a readmission lets them into no project silently.
async fn apply(calls: &MetaCalls, by: &str, mut command: ChangePeople) -> Result<(), CallError> {
    let tenant = command.tenant.clone();
    if let PeopleChange::Edit(id, edit) = &mut command.change
        && edit.readmit
    {
        calls.linearize().await?;
        let (asked, known) = (id.clone(), tenant.clone());
        let found = calls.read(move |tables| People::new(tables, &known).person(&asked));
        if let Some(mut person) = found.await?.filter(|person| person.removed_at.is_some()) {
            // The removal may have been interrupted, and it leaves the person's groups as they were.
            let projects = calls.site.end_memberships(by, &tenant, id).await?;
            let count = person.groups.len();
            person
                .groups
                .retain(|group| !projects.has_member(&Member::Group(name_key(group))));
            if edit.groups.is_none() && person.groups.len() < count {
                edit.groups = Some(person.groups);
            }
        }
    }
    let removed = match &command.change {
        PeopleChange::Remove(id) => Some(id.clone()),
        _ => None,
    };
    calls
        .propose(by.to_owned(), ClusterCommand::ChangePeople(Box::new(command)).into())
        .await?;
    // The person is refused already, so the removal must succeed also while the tenant's shard is down.
    if let Some(id) = removed
        && let Err(error) = calls.site.end_memberships(by, &tenant, &id).await
    {
        tracing::warn!(?error, %tenant, "a removed person is still listed among the members of projects");
    }
    Ok(())
}

fn read(people: People<'_>, request: PeopleRequest) -> PeopleReply {
    let page = request
        .after
        .map(|after| people.after(&after, PEOPLE_PER_PAGE + 1))
        .unwrap_or_default();
    let named = request.id.parse().ok().and_then(|id| people.person(&id));
    let owner = |author: String| Some((author.clone(), owner(people, &Principal(author), CREDENTIALS_MAX)?));
    PeopleReply {
        truncated: page.len() > PEOPLE_PER_PAGE,
        people: (page
            .into_iter()
            .take(PEOPLE_PER_PAGE)
            .map(|person| info(people, person, CREDENTIALS_MAX)))
        .chain(named.map(|person| info(people, person, usize::MAX)))
        .collect(),
        owners: request.authors.into_iter().filter_map(owner).collect(),
        ..PeopleReply::default()
    }
}

fn sharing(tables: &dyn ReadTables, tenant: &TenantId, request: &PeopleRequest) -> wire::Sharing {
    let view = tables.policy_view(&Key::Shard(ShardKey::Policy(tenant.clone())));
    let policies = &view.settings;
    let mut names = BTreeSet::new();
    let people = People::new(tables, tenant).after("", NAMES_COMPARED_MAX).into_iter();
    let repeated = people
        .map(|person| person.name.to_lowercase())
        .filter(|name| !names.insert(name.clone()));
    let absence = |person: &str| {
        Key::Shard(ShardKey::SignIn(SignInRecord::key(
            "absence",
            &format!("{tenant} {person}"),
        )))
    };
    wire::Sharing {
        common_names: repeated.collect::<BTreeSet<_>>().into_iter().collect(),
        has_readmitted: !tables.scan(&absence(""), &absence("~"), 1).is_empty(),
        has_redaction: Pass::for_report(&view).covers(""),
        has_peers: waggle_domain::federation::Sharing::peers(&policies.tenant)
            .next()
            .is_some(),
        administrators: crate::federation::team::administrators(&policies.tenant),
        refuses_other_case: true,
        ..projects(&view, request)
    }
}

fn projects(view: &PolicyView, request: &PeopleRequest) -> wire::Sharing {
    let mut reply = wire::Sharing {
        projects_digest: Some(view.digest),
        ..wire::Sharing::default()
    };
    if request.known_projects == Some(view.digest) {
        return reply;
    }
    let projects = if request.with_members {
        &*view.projects
    } else {
        &view.projects.without_members()
    };
    reply.project_settings = Some(wire::EditedProjects::pack(projects));
    reply
}

fn names_nobody(tables: &dyn ReadTables, tenant: &TenantId, terms: &[String]) -> bool {
    let people = People::new(tables, tenant).after("", NAMES_COMPARED_MAX);
    if people.len() == NAMES_COMPARED_MAX {
        return false;
    }
    let mut names = crate::federation::names::all_shown(tables, tenant);
    names.extend(people.into_iter().map(|person| person.name));
    let terms = BTreeSet::from_iter(terms.iter().cloned());
    !names.iter().any(|name| terms.is_subset(&word_terms(name)))
}

/// The name always ends in the site, so that it cannot pass as a local person's.
fn at_peer(tables: &dyn ReadTables, tenant: &TenantId, author: &str) -> Option<PersonInfo> {
    let author = Principal(author.to_owned());
    let name = crate::federation::names::of_peer(tables, tenant, &author)?;
    Some(PersonInfo {
        name: crate::federation::names::with_site(&name, &author)?,
        id: author.0,
        ..PersonInfo::default()
    })
}

fn owner(people: People<'_>, author: &Principal, credentials_max: usize) -> Option<PersonInfo> {
    match people.owner(author) {
        Some(person) => Some(info(people, person, credentials_max)),
        None => people.key(author).map(|key| PersonInfo {
            name: key.name,
            kind: PersonKind::Unclaimed as u32,
            ..PersonInfo::default()
        }),
    }
}

fn last_use(people: People<'_>, author: &Principal) -> Option<i64> {
    Some(people.credential(author)?.last_used_at?.0)
}

fn info(people: People<'_>, person: Person, credentials_max: usize) -> PersonInfo {
    let credential = |author: Principal| person_info::Credential {
        last_used_at: last_use(people, &author),
        author: author.0,
    };
    PersonInfo {
        credentials: people
            .authors(&person.id, credentials_max)
            .into_iter()
            .map(credential)
            .collect(),
        id: person.id.to_string(),
        name: person.name,
        kind: person.kind as u32,
        groups: person.groups,
        created_at: person.created_at.0,
        removed_at: person.removed_at.map(|at| at.0),
    }
}

pub(super) fn keys_of(tables: &dyn ReadTables, tenant: &TenantId, person: &PersonId) -> Vec<ApiKey> {
    let people = People::new(tables, tenant);
    people
        .authors(person, usize::MAX)
        .iter()
        .filter_map(|author| people.key(author))
        .collect()
}

pub(super) fn key_info(tables: &dyn ReadTables, key: &ApiKey) -> KeyInfo {
    with_owner(tables, key, CREDENTIALS_MAX)
}

/// Without the owner's other credentials, which take a scan.
pub(super) fn listed_key(tables: &dyn ReadTables, key: &ApiKey) -> KeyInfo {
    with_owner(tables, key, 0)
}

fn with_owner(tables: &dyn ReadTables, key: &ApiKey, credentials_max: usize) -> KeyInfo {
    let (people, author) = (People::new(tables, &key.tenant), Principal(format!("key:{}", key.id)));
    KeyInfo {
        owner: owner(people, &author, credentials_max),
        last_used_at: last_use(people, &author),
        ..wire::key_info(key)
    }
}

/// An operator may need a key while the data waits to be raised. If its format has no people yet, the raise gives that key an owner.
pub(super) fn create_key(engine: &Engine, key: ApiKey, person: &str, new_kind: u32) -> Result<Command, CallError> {
    let owner = match PersonKind::from_number(new_kind) {
        _ if !person.is_empty() => KeyOwner::Existing(
            person
                .parse()
                .map_err(|why: String| CallError::invalid("person", why))?,
        ),
        Some(kind) => KeyOwner::New(kind),
        None => return Ok(Command::Cluster(ClusterCommand::CreateKey(key))),
    };
    let command = Command::Cluster(ClusterCommand::ChangePeople(Box::new(ChangePeople {
        tenant: key.tenant.clone(),
        change: PeopleChange::CreateKey(key.clone(), owner),
    })));
    if key.tenant.as_str() == CLUSTER_TENANT && !engine.placement.load().may_use(command.min_format()) {
        return Ok(Command::Cluster(ClusterCommand::CreateKey(key)));
    }
    Ok(command)
}
