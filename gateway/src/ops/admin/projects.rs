//! Shows who reads each project, and what one person reads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use waggle_domain::base::scope::name_key;
use waggle_domain::governance::members::{Access, Entry, Member, Membership, Projects, Standings};
use waggle_domain::governance::permissions::{Permissions, Right};
use waggle_domain::governance::repositories::Repositories;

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
        /// Without a list, every other project is open. With one, a person's work anywhere else is personal.
        has_list: bool,
    }

    pub(crate) struct Project {
        name: String,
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
        /// With `person`: `read`, `write`, or `provider` if a group of the identity provider decides. A key's rules can narrow it.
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

/// A tenant's projects with their members, and its list.
pub(super) async fn fetch(cx: &Context<'_>, tenant: &str) -> Result<(Projects, Repositories), Fault> {
    let request = wire::PeopleRequest {
        tenant: tenant.to_owned(),
        sharing: true,
        with_members: true,
        ..Default::default()
    };
    let found = cx.send_meta(request).await?.sharing.unwrap_or_default();
    let mut list = Repositories::new(found.has_list.then_some(found.repositories), found.aliases);
    list.descriptions = found.descriptions;
    Ok((found.projects.into_iter().map(Entry::from).collect(), list))
}

/// A person, and the groups that they are in.
pub(super) fn member_as(id: &str, groups: &[String]) -> BTreeSet<Member> {
    let mut all = BTreeSet::from_iter(id.parse().map(Member::Person));
    all.extend(groups.iter().map(|group| Member::Group(name_key(group))));
    all
}

/// A tenant's projects and people.
pub(super) struct Directory {
    pub(super) projects: Projects,
    pub(super) list: Repositories,
    /// By ID.
    people: BTreeMap<String, Person>,
}

impl Directory {
    pub(super) async fn read(cx: &Context<'_>, tenant: &str) -> Result<Self, Fault> {
        let (projects, list) = fetch(cx, tenant).await?;
        let people = people::all(cx).await?.into_iter();
        Ok(Self {
            projects,
            list,
            people: people.map(|person| (person.id.clone(), person)).collect(),
        })
    }

    /// By ID, or else by name. Of several with one name, one who has not been removed is meant.
    pub(super) fn person(&self, field: &str, given: &str) -> Result<&Person, Fault> {
        if let Some(person) = self.people.get(given.trim()) {
            return Ok(person);
        }
        let key = name_key(given);
        let mut named = Vec::from_iter(self.people.values().filter(|person| name_key(&person.name) == key));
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

    pub(super) fn people_in(&self, group: &str) -> Vec<PersonName> {
        let mut names = Vec::new();
        for person in self.people.values().filter(|person| person.removed_at.is_none()) {
            if person.groups.iter().any(|own| name_key(own) == group) {
                names.push(PersonName {
                    id: person.id.clone(),
                    name: person.name.clone(),
                });
            }
        }
        names.sort_by(|a, b| a.name.cmp(&b.name));
        names
    }

    /// What a node would decide for a person who has no rules, apart from the groups of a provider.
    pub(super) fn view_of(&self, id: &str, groups: &[String]) -> Permissions {
        let membership = Membership {
            is_stated: true,
            member_as: member_as(id, groups),
            ..Membership::default()
        };
        let standings = Standings::new(self.projects.clone(), self.list.clone(), &membership);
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
                shown.people = self.people_in(group);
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
    pub(super) fn describe(&self, name: &str) -> Project {
        let path = name.strip_suffix("/*").unwrap_or(name);
        let names = self.list.names_of(path);
        let mut project = Project {
            name: name.to_owned(),
            access: Access::Open.word(),
            listed: self.list.admits(self.list.resolve(name)) || self.list.admits(&format!("{path}/*")),
            description: self.list.description(name).to_owned(),
            other_names: names
                .iter()
                .filter(|other| **other != name_key(path))
                .cloned()
                .collect(),
            ..Project::default()
        };
        if let Some(entry) = self.projects.narrowest(&self.list, path) {
            project.access = entry.access.word();
            project.suspended = entry.is_suspended;
            project.members = entry.members.iter().map(|member| self.member(member)).collect();
            project.members.sort_by(|a, b| a.name.cmp(&b.name));
            if !names.contains(&name_key(&entry.name)) {
                project.members_of.clone_from(&entry.name);
            }
        }
        project
    }

    /// The entries of the list in its order, and then the other projects with members, a description or another name.
    fn names(&self) -> Vec<&str> {
        let mut names = Vec::from_iter(self.list.shared.iter().flatten().map(String::as_str));
        names.extend(self.projects.entries().map(|(_, entry)| entry.name.as_str()));
        for pair in self.list.descriptions.iter().chain(&self.list.aliases) {
            names.extend(pair.split_once('=').map(|(name, _)| name.trim()));
        }
        let mut seen = BTreeSet::new();
        names.retain(|name| {
            let path = name.strip_suffix("/*").unwrap_or(name);
            seen.insert(name_key(self.list.resolve(path)))
        });
        names
    }
}

/// `None` if the person cannot read the project.
fn right_in(view: &Permissions, project: &Project) -> Option<&'static str> {
    let has_provider_group = project.members.iter().any(|member| member.kind == "provider_group");
    if view.allows_project(Right::Write, &project.name) {
        Some("write")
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
            None => directory.names(),
        };
        let mut projects = Vec::from_iter(names.into_iter().map(|name| directory.describe(name)));
        if let Some(given) = &self.person {
            let person = directory.person("person", &given.0)?;
            let view = directory.view_of(&person.id, &person.groups);
            for project in projects.iter_mut().filter(|_| person.removed_at.is_none()) {
                project.right = right_in(&view, project).unwrap_or_default();
            }
            projects.retain(|project| !project.right.is_empty());
        }
        Ok(Reply::from(ProjectList {
            projects,
            has_list: directory.list.shared.is_some(),
        }))
    }
}
