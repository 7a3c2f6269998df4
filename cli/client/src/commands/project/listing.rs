//! Shows projects and their members.

use anyhow::Result;
use serde::Deserialize;
use waggle_domain::base::scope::name_key;

use crate::client::percent;
use crate::commands::person::Common;
use crate::output::{decode, row, table};

pub(super) const PATH: &str = "/api/admin/projects";

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Project {
    pub(super) name: String,
    pub(super) access: String,
    members: Vec<Member>,
    pub(super) members_of: String,
    pub(super) suspended: bool,
    listed: bool,
    description: String,
    pub(super) other_names: Vec<String>,
    shown_name: Option<String>,
    finished: bool,
    decided_by: String,
    inherits_from: String,
    right: String,
}

#[derive(Deserialize)]
struct Member {
    name: String,
    kind: String,
    #[serde(default)]
    people: Vec<Named>,
}

#[derive(Deserialize)]
pub(super) struct Named {
    name: String,
}

pub(super) fn names(people: &[Named]) -> String {
    Vec::from_iter(people.iter().map(|person| person.name.as_str())).join(", ")
}

impl Project {
    pub(super) fn shown(&self) -> &str {
        self.shown_name.as_ref().unwrap_or(&self.name)
    }

    fn names_beside(&self, first: &str) -> String {
        let all = std::iter::once(&self.name).chain(&self.other_names).map(String::as_str);
        Vec::from_iter(all.filter(|name| name_key(name) != name_key(first))).join(", ")
    }

    fn readers(&self) -> &'static str {
        match (self.access.as_str(), self.suspended) {
            ("restricted", true) => "nobody (suspended)",
            ("restricted", false) => "only members",
            ("read_only", true) => "everybody reads (suspended)",
            ("read_only", false) => "everybody reads, members write",
            ("open", _) => "everybody",
            _ => "",
        }
    }

    /// Who reads it, with the people in each group.
    pub(super) fn to_text(&self) -> String {
        let name = self.shown();
        let mut text = match self.access.as_str() {
            "restricted" if self.finished => format!("{name:?} is finished. Only its members read it."),
            "read_only" if self.finished => format!("{name:?} is finished. Everybody reads it."),
            _ if self.finished => return format!("{name:?} is finished. Everybody reads it.\n"),
            "restricted" => format!("Only its members read and write {name:?}."),
            "read_only" => format!("Everybody reads {name:?}, and only its members write there."),
            _ if !self.listed => {
                return format!("{name:?} is not listed and has no members. What people write there is personal.\n");
            }
            _ => return format!("Everybody reads and writes {name:?}.\n"),
        };
        if !self.members_of.is_empty() {
            text += &format!(" They are those of {:?}.", self.members_of);
        }
        if !self.inherits_from.is_empty() {
            text += &format!(" Whoever is added to {:?} is added here too.", self.inherits_from);
        }
        if !self.decided_by.is_empty() {
            text += &format!(" {} has decided that.", self.decided_by);
        }
        if self.suspended {
            text += " It is suspended, so these do not count yet.";
        }
        if self.members.is_empty() {
            return text + " It has no members.\n";
        }
        let mut rows = Vec::new();
        for member in &self.members {
            let (kind, people) = match member.kind.as_str() {
                "provider_group" => ("group", "as the identity provider says".to_owned()),
                "group" if member.people.is_empty() => ("group", "nobody".to_owned()),
                kind => (kind, names(&member.people)),
            };
            rows.push(vec![member.name.clone(), kind.to_owned(), people]);
        }
        format!("{text}\n{}", table(&["MEMBER", "KIND", "PEOPLE"], &rows))
    }
}

pub(super) const ELSEWHERE: &str = "Conversations anywhere else are personal.\n";

pub(super) fn to_table(projects: &[Project]) -> String {
    let mut rows = Vec::new();
    for project in projects {
        let members = Vec::from_iter(project.members.iter().map(|member| member.name.as_str()));
        let state = match (project.finished, project.listed) {
            (true, _) => " (finished)",
            (false, true) => "",
            (false, false) => " (not listed)",
        };
        let first = project.shown();
        rows.push(vec![
            format!("{first}{state}"),
            project.readers().to_owned(),
            members.join(", "),
            project.names_beside(first),
            project.description.clone(),
        ]);
    }
    table(&["PROJECT", "ACCESS", "MEMBERS", "OTHER NAMES", "DESCRIPTION"], &rows) + ELSEWHERE
}

pub(super) fn show_for(common: &Common, person: &str) -> Result<()> {
    let (client, tenant) = common.connect()?;
    let response = client.get(&format!("{PATH}?tenant_id={tenant}&person={}", percent(person)))?;
    let mut rows = Vec::new();
    for project in decode::<Vec<Project>>(&response["projects"])? {
        let right = match (project.right.as_str(), project.access.as_str()) {
            ("write", _) => "read and write",
            ("provider", "restricted") => "read and write, if they are in its provider's group",
            ("provider", _) => "read, and write if they are in its provider's group",
            _ => "read",
        };
        rows.push(row![project.shown(), right, project.readers()]);
    }
    common.output.show(&response, || {
        format!("{}{ELSEWHERE}", table(&["PROJECT", "THEY CAN", "ACCESS"], &rows))
    })
}
