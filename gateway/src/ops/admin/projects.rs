//! Shows who reads each project, and what one person reads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::members::{Access, Member};
use waggle_domain::governance::permissions::{Permissions, Right};
use waggle_domain::governance::projects::{Membership, Projects, Standings, path_of};

use super::erase::target;
use crate::ops::people::{self, Person};
use crate::ops::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListProjects {
    /// Only this project, whether it is listed or not
    name: Option<Text<1024>>,
    /// Only the projects that this person or service can read, by ID or name
    person: Option<Text<NAME_BYTES_MAX>>,
}

output! {
    pub(crate) struct ProjectList {
        /// The listed projects, and all that have members.
        projects: Vec<Project>,
    }

    pub(crate) struct Project {
        name: String,
        /// What people call it since a rename.
        shown_name?: String,
        /// The name under which its memory is stored, if that is another.
        stored_as?: String,
        /// It takes no new text.
        finished?: bool,
        /// The site that has finished it or made it read-only, if that is another.
        decided_by?: String,
        /// It has members of its own, and also gets whoever is added to this pattern.
        inherits_from?: String,
        /// `open`, `read_only` or `restricted`.
        access: &'static str,
        members: Vec<ProjectMember>,
        /// The project above it, if it has that one's members.
        members_of?: String,
        /// Its members come from a backup, and count only once they are confirmed.
        suspended: bool,
        listed: bool,
        description?: String,
        other_names?: Vec<String>,
        /// With `person`: `read`, `write`, or `provider` if a group of the identity provider decides. The scopes and rules of their keys count too.
        right?: &'static str,
    }

    pub(crate) struct ProjectMember {
        /// An ID, group:NAME or idp:NAME.
        id: String,
        name: String,
        /// `person`, `service`, `unclaimed`, `removed`, `group` or `provider_group`.
        kind: String,
        /// Those who are in one of Waggle's groups.
        people?: Vec<PersonName>,
    }
}

/// A tenant's projects with their members.
pub(super) async fn fetch(cx: &Context<'_>, tenant: &str) -> Result<Projects, Fault> {
    let request = wire::PeopleRequest {
        tenant: tenant.to_owned(),
        sharing: true,
        with_members: true,
        known_projects: Some(0),
        ..Default::default()
    };
    let found = cx.send_meta(request).await?.sharing.unwrap_or_default();
    crate::sharing::projects_in(&found)
}

/// A person, and the groups that they are in.
pub(super) fn member_as(id: &str, groups: &[String]) -> BTreeSet<Member> {
    let mut all = BTreeSet::from_iter(id.parse().map(Member::Person));
    all.extend(groups.iter().map(|group| Member::Group(name_key(group))));
    all
}

/// A tenant's projects and people.
#[derive(Clone)]
pub(in crate::ops) struct Directory {
    pub(super) projects: Arc<Projects>,
    /// By ID.
    people: Arc<BTreeMap<String, Person>>,
    /// The IDs of those with a name, by its key.
    named: Arc<BTreeMap<String, Vec<String>>>,
    /// By the key of the group.
    groups: Arc<BTreeMap<String, Vec<PersonName>>>,
}

impl Directory {
    pub(in crate::ops) async fn read(cx: &Context<'_>, tenant: &str) -> Result<Self, Fault> {
        let projects = Arc::new(fetch(cx, tenant).await?);
        let mut people = people::all(cx).await?;
        people.order_by(|a, b| a.name.cmp(&b.name));
        let mut named: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut groups: BTreeMap<String, Vec<PersonName>> = BTreeMap::new();
        for person in &people {
            named.entry(name_key(&person.name)).or_default().push(person.id.clone());
            for group in person.groups.iter().filter(|_| person.removed_at.is_none()) {
                groups.entry(name_key(group)).or_default().push(PersonName {
                    id: person.id.clone(),
                    name: person.name.clone(),
                });
            }
        }
        Ok(Self {
            projects,
            people: Arc::new(people.into_iter().map(|person| (person.id.clone(), person)).collect()),
            named: Arc::new(named),
            groups: Arc::new(groups),
        })
    }

    /// The same people, with the projects of a node's reply.
    pub(super) fn with(&self, packed: &[u8]) -> Result<Self, Fault> {
        let projects = wire::EditedProjects::unpack(packed).ok_or_else(Fault::internal)?;
        Ok(Self {
            projects: Arc::new(projects),
            ..self.clone()
        })
    }

    /// The shown names of the projects in which nobody else is a member.
    pub(in crate::ops) fn depending_on(&self, id: &str) -> BTreeSet<String> {
        let own = self.people.get(id).filter(|person| person.removed_at.is_none());
        let own = own.map(|person| member_as(id, &person.groups)).unwrap_or_default();
        let has_another = |member: &Member| match member {
            Member::Person(other) => other.as_str() != id,
            Member::Group(group) => self.people_in(group).iter().any(|other| other.id != id),
            Member::ProviderGroup(_) => true,
        };
        let mut names = BTreeSet::new();
        for (_, entry) in self.projects.entries().iter() {
            if !entry.members.is_disjoint(&own) && !entry.members.iter().any(has_another) {
                names.insert(self.projects.shown(&entry.name).to_owned());
            }
        }
        names
    }

    /// By ID, or else by name. Of several with one name, one who has not been removed is meant.
    pub(super) fn person(&self, field: &str, given: &str) -> Result<&Person, Fault> {
        if let Some(person) = self.people.get(given.trim()) {
            return Ok(person);
        }
        let ids = self.named.get(&name_key(given)).into_iter().flatten();
        let mut named = Vec::from_iter(ids.filter_map(|id| self.people.get(id)));
        if named.iter().any(|person| person.removed_at.is_none()) {
            named.retain(|person| person.removed_at.is_none());
        }
        match named.as_slice() {
            [person] => Ok(person),
            [] => {
                let what = format!(
                    "no person or service is called {given:?}; see `waggle person list`, or write a group as group:NAME"
                );
                Err(Fault::new("not_found", what).with_field(field))
            }
            several => {
                let ids = Vec::from_iter(several.iter().map(|person| person.id.as_str())).join(", ");
                let what = format!(
                    "{} people are called {given:?}; give one of their IDs: {ids}",
                    several.len()
                );
                Err(Fault::validation(field, what))
            }
        }
    }

    pub(super) fn people_in(&self, group: &str) -> &[PersonName] {
        self.groups.get(group).map_or(&[], Vec::as_slice)
    }

    /// What a node would decide for a person who has no rules, apart from the groups of a provider.
    pub(super) fn view_of(&self, id: &str, groups: &[String]) -> Permissions {
        let membership = Membership {
            is_stated: true,
            member_as: member_as(id, groups),
            ..Membership::default()
        };
        let standings = Standings::new(Arc::clone(&self.projects), Arc::new(membership));
        Permissions::of_viewer(None, &Arc::default()).with_standings(Some(Arc::new(standings)))
    }

    fn member(&self, member: &Member) -> ProjectMember {
        let id = member.to_string();
        let mut shown = ProjectMember {
            name: id.clone(),
            id,
            ..ProjectMember::default()
        };
        let kind = match (member, self.people.get(&shown.id)) {
            (Member::Group(group), _) => {
                shown.people = self.people_in(group).to_vec();
                "group"
            }
            (Member::ProviderGroup(_), _) => "provider_group",
            (Member::Person(_), Some(person)) => {
                shown.name.clone_from(&person.name);
                if person.removed_at.is_some() {
                    "removed"
                } else {
                    &person.kind
                }
            }
            (Member::Person(_), None) => "removed",
        };
        shown.kind = kind.to_owned();
        shown
    }

    /// `name` is a project or an entry of the list.
    pub(in crate::ops) fn describe(&self, name: &str) -> Project {
        let path = path_of(name);
        let list = self.projects.list();
        let names = list.names_of(path);
        let decided_by = self
            .projects
            .finished_by(path)
            .or_else(|| self.projects.read_only_by(path));
        let mut project = Project {
            name: name.to_owned(),
            shown_name: self.projects.shown_name(name).unwrap_or_default().to_owned(),
            stored_as: Some(list.resolve(name))
                .filter(|stored| *stored != name)
                .unwrap_or_default()
                .to_owned(),
            finished: self.projects.is_finished(path),
            decided_by: decided_by.unwrap_or_default().to_owned(),
            access: Access::Open.word(),
            listed: list.admits(name) || list.admits(&format!("{path}/*")),
            description: list.description(name).to_owned(),
            other_names: names
                .iter()
                .filter(|other| **other != name_key(path))
                .cloned()
                .collect(),
            ..Project::default()
        };
        if let Some(entry) = self.projects.narrowest(path) {
            project.access = entry.access.word();
            project.suspended = entry.is_suspended;
            project.members = entry.members.iter().map(|member| self.member(member)).collect();
            project.members.order_by(|a, b| a.name.cmp(&b.name));
            if names.contains(&name_key(&entry.name)) {
                project.inherits_from = entry.pattern.clone().unwrap_or_default();
            } else {
                project.members_of.clone_from(&entry.name);
            }
        }
        project
    }
}

/// A person's valid keys, which also limit the sign-ins that began with them. Empty if a provider's grant may allow more.
async fn only_keys(cx: &Context<'_>, person: &Person) -> Result<Vec<wire::KeyInfo>, Fault> {
    if person.credentials.iter().any(|one| !one.author.starts_with("key:")) {
        return Ok(Vec::new());
    }
    let request = wire::ListKeysRequest {
        tenant_id: target(cx, "").await?.to_string(),
        person: person.id.clone(),
        ..Default::default()
    };
    let mut keys = cx.send_meta(request).await?.keys;
    keys.retain(|key| key.revoked_at.is_none() && key.expires_at.is_none_or(|end| end > cx.now.0));
    Ok(keys)
}

fn key_allows(key: &wire::KeyInfo, right: Right, project: &str) -> bool {
    let scope = if right == Right::Write {
        waggle_domain::cluster::meta::KeyScopes::GRAPH_WRITE
    } else {
        waggle_domain::cluster::meta::KeyScopes::GRAPH_READ
    };
    let is_allowed = |rules: Option<Permissions>| rules.is_none_or(|rules| rules.allows_project(right, project));
    key.granted_scopes().contains(scope) && key.permissions().is_ok_and(is_allowed)
}

/// `None` if the person cannot read the project.
fn right_in(view: &Permissions, project: &Project) -> Option<&'static str> {
    let has_provider_group = project.members.iter().any(|member| member.kind == "provider_group");
    if view.allows_project(Right::Write, &project.name) {
        Some(if project.finished { "read" } else { "write" })
    } else if has_provider_group && !project.suspended {
        Some("provider")
    } else {
        view.allows_project(Right::Read, &project.name).then_some("read")
    }
}

impl Operation for ListProjects {
    type Output = ProjectList;
    const TITLE: &str = "List projects";
    const DESCRIPTION: &str = "Who reads and writes each project, or the projects of one person.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let directory = Directory::read(cx, target(cx, "").await?.as_str()).await?;
        let names = match &self.name {
            Some(name) => vec![name.0.trim()],
            None => directory.projects.names(),
        };
        let mut projects = Vec::from_iter(names.into_iter().map(|name| directory.describe(name)));
        if let Some(given) = &self.person {
            let person = directory.person("person", &given.0)?;
            let view = directory.view_of(&person.id, &person.groups);
            let keys = Box::pin(only_keys(cx, person)).await?;
            for project in projects.iter_mut().filter(|_| person.removed_at.is_none()) {
                let allows = |right| keys.is_empty() || keys.iter().any(|key| key_allows(key, right, &project.name));
                project.right = match right_in(&view, project) {
                    Some(right) if allows(Right::Write) => right,
                    Some(_) if allows(Right::Read) && view.allows_project(Right::Read, &project.name) => "read",
                    _ => "",
                };
            }
            projects.retain(|project| !project.right.is_empty());
        }
        Ok(Reply::from(ProjectList { projects }))
    }
}
