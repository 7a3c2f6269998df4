//! The list of the projects that a tenant shares, with their descriptions and other names. `waggle project` changes it.

use std::io::IsTerminal as _;

use anyhow::Result;
use serde::Deserialize;
use serde_json::{Value, json};
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::repositories::Repositories;

use super::person::Common;
use super::project::edit::{self, Changed};
use super::project::listing;
use crate::client::Client;
use crate::failure::{self, Failure};
use crate::output::{Detail, decode, print_error, table};

#[derive(clap::Subcommand)]
#[non_exhaustive]
pub enum Verb {
    /// List the shared repositories and their other names.
    List(Common),
    /// Share repositories, or projects such as `sales`. Conversations anywhere else are personal.
    Add(Names),
    /// Stop sharing new conversations of repositories. What is stored stays.
    Remove(Names),
    /// Let a repository's new name lead to the memory of its old one.
    Rename(Rename),
    /// Tell agents what belongs in a shared project or repository.
    Describe(Describe),
}

#[derive(clap::Args)]
pub struct Names {
    /// Such as sales, github.com/acme/api or 'github.com/acme/*'.
    #[arg(required = true, value_parser = name)]
    pub(super) names: Vec<String>,
    #[command(flatten)]
    pub(super) common: Common,
}

#[derive(clap::Args)]
pub struct Rename {
    /// Any name that the project has.
    #[arg(value_parser = name)]
    old: String,
    /// Its new name. If that is in use, the two projects become one.
    #[arg(value_parser = name)]
    new: String,
    /// Do not ask before two projects become one.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    pub(super) common: Common,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub struct Describe {
    /// An entry of the list, or a project that it covers.
    #[arg(value_parser = name)]
    name: String,
    /// One sentence of at most 200 characters. An empty one removes the description.
    description: String,
    #[command(flatten)]
    pub(super) common: Common,
    #[command(flatten)]
    detail: Detail,
}

#[derive(Deserialize)]
struct Team {
    repositories: Vec<String>,
    aliases: Vec<String>,
    #[serde(default)]
    descriptions: Vec<String>,
    #[serde(default)]
    no_longer_shared: Vec<String>,
}

impl Team {
    fn list(&self) -> Repositories {
        let mut list = Repositories::new(self.repositories.clone(), self.aliases.clone());
        list.descriptions.clone_from(&self.descriptions);
        list
    }

    /// The descriptions with this one in the place of an earlier one.
    fn described(&self, name: &str, sentence: &str) -> Result<Vec<String>> {
        if !self.list().admits(name) {
            let failure = Failure::new(failure::NOT_FOUND, format!("{name:?} is not shared"));
            return Err(failure.next("add it with `waggle project add`").into());
        }
        let mut all = self.descriptions.clone();
        all.retain(|one| {
            one.split_once('=')
                .is_some_and(|(other, _)| name_key(other) != name_key(name))
        });
        if !sentence.trim().is_empty() {
            all.push(format!("{name}={sentence}"));
        }
        Ok(all)
    }

    /// The list in the form of the route for projects, without members.
    fn as_projects(&self) -> Value {
        let list = self.list();
        let mut projects = Vec::new();
        for name in self.repositories.iter() {
            let other_names = list.names_of(name).into_iter().filter(|other| *other != name_key(name));
            projects.push(json!({
                "name": name,
                "listed": true,
                "description": list.description(name),
                "other_names": Vec::from_iter(other_names),
            }));
        }
        projects.into()
    }

    /// The table of release 0.5.0: a row for each entry, and then one for each further name.
    fn to_repository_table(&self) -> String {
        let list = self.list();
        let mut names = Vec::from_iter(self.repositories.iter().map(String::as_str));
        for (name, _) in self.descriptions.iter().filter_map(|one| one.split_once('=')) {
            if !names.iter().any(|listed| name_key(listed) == name_key(name)) {
                names.push(name);
            }
        }
        let mut rows = Vec::new();
        for name in names {
            rows.push(vec![name.to_owned(), String::new(), list.description(name).to_owned()]);
        }
        for (name, project) in self.aliases.iter().filter_map(|alias| alias.split_once('=')) {
            rows.push(vec![name.to_owned(), project.to_owned(), String::new()]);
        }
        let listed = table(&["REPOSITORY", "USES THE MEMORY OF", "DESCRIPTION"], &rows);
        listed + listing::ELSEWHERE + &self.no_longer_shared("repository")
    }

    fn no_longer_shared(&self, command: &str) -> String {
        if self.no_longer_shared.is_empty() {
            return String::new();
        }
        let rows = Vec::from_iter(self.no_longer_shared.iter().map(|name| vec![name.clone()]));
        format!(
            "\nNew work in these active projects is now personal. `waggle {command} add` shares them again.\n{}",
            table(&["NO LONGER SHARED"], &rows)
        )
    }
}

/// A project's name, also from the address of a clone.
pub(super) fn name(text: &str) -> Result<String, String> {
    if !text.contains(':') {
        return Ok(text.trim_end_matches('/').trim_end_matches(".git").to_owned());
    }
    crate::project::Project::name_of_remote(text).ok_or_else(|| "give a name such as github.com/acme/api".to_owned())
}

/// One change of the list.
pub(super) enum Change<'a> {
    None,
    Add(&'a [String]),
    Remove(&'a [String]),
    Rename(&'a Rename),
    Describe(&'a Describe),
    Finish(&'a [String]),
}

impl Change<'_> {
    pub(super) fn to_edits(&self) -> Vec<Value> {
        let for_each = |action: &str, names: &[String]| {
            names
                .iter()
                .map(|name| json!({"action": action, "name": name}))
                .collect()
        };
        match self {
            Self::None => Vec::new(),
            Self::Add(names) => for_each("add", names),
            Self::Remove(names) => for_each("remove", names),
            Self::Finish(names) => for_each("finish", names),
            Self::Rename(given) => vec![json!({"action": "rename", "name": given.old, "new_name": given.new})],
            Self::Describe(given) => {
                vec![json!({"action": "describe", "name": given.name, "description": given.description})]
            }
        }
    }
}

impl Rename {
    pub(super) fn run(&self) -> Result<()> {
        change_and_show(&self.common, &Change::Rename(self))
    }
}

impl Describe {
    pub(super) fn run(&self) -> Result<()> {
        change_and_show(&self.common, &Change::Describe(self))
    }
}

pub fn run(verb: &Verb) -> Result<()> {
    let (common, change) = match verb {
        Verb::List(common) => (common, Change::None),
        Verb::Add(given) => (&given.common, Change::Add(&given.names)),
        Verb::Remove(given) => (&given.common, Change::Remove(&given.names)),
        Verb::Rename(given) => (&given.common, Change::Rename(given)),
        Verb::Describe(given) => (&given.common, Change::Describe(given)),
    };
    if std::io::stdout().is_terminal() {
        return change_and_show(common, &change);
    }
    change_and_show_repositories(common, &change)
}

pub(super) fn change_and_show_repositories(common: &Common, change: &Change<'_>) -> Result<()> {
    let (client, tenant) = common.connect()?;
    let (response, _) = change_list(&client, tenant, change)?;
    let team: Team = decode(&response)?;
    common.output.show(&response, || team.to_repository_table())
}

pub(super) fn change_and_show(common: &Common, change: &Change<'_>) -> Result<()> {
    let (client, tenant) = common.connect()?;
    let (response, text) = change_list(&client, tenant, change)?;
    common.output.show(&response, || match change {
        Change::Rename(Rename { old, new, detail, .. }) if detail.is_summary() => {
            format!("Renamed {old:?} to {new:?}. Both names work.\n")
        }
        Change::Finish(names) => format!(
            "Finished {}. Searches still find what is stored, and `waggle project add` resumes a project.\n",
            names.join(", ")
        ),
        Change::Describe(Describe {
            name,
            description,
            detail,
            ..
        }) if detail.is_summary() => {
            let verb = if description.trim().is_empty() {
                "Removed"
            } else {
                "Stored"
            };
            format!("{verb} the description of {name:?}.\n")
        }
        Change::Remove(_) if std::io::stdout().is_terminal() => {
            format!("What is stored stays, and so do its readers.\n\n{text}")
        }
        _ => text,
    })
}

fn change_list(client: &Client, tenant: &str, change: &Change<'_>) -> Result<(Value, String)> {
    if matches!(change, Change::None) {
        return after_change(client, tenant, &Value::Null);
    }
    let is_confirmed = matches!(change, Change::Rename(given) if given.yes);
    let edited = match edit::send(client, tenant, &change.to_edits(), is_confirmed)? {
        Some(edited) => edited,
        None => replace_list(client, tenant, change)?,
    };
    let changed: Changed = decode(&edited)?;
    for writers in changed.losers() {
        print_error(&format!(
            "note: these recent writers can no longer write there: {writers}"
        ));
    }
    for name in changed.joined {
        print_error(&format!("note: {name:?} was in use, so the two projects are one now"));
    }
    for warning in changed.warnings {
        print_error(&format!("note: {warning}"));
    }
    after_change(client, tenant, &edited)
}

/// A gateway from before release 0.7.0 takes only whole lists.
pub(super) fn replace_list(client: &Client, tenant: &str, change: &Change<'_>) -> Result<Value> {
    let mut response = client.get(&format!("/api/admin/team?tenant_id={tenant}"))?;
    let before: Team = decode(&response)?;
    let listed = before.repositories.clone();
    let has = |list: &[String], name: &String| list.iter().any(|other| name_key(other) == name_key(name));
    let without = |names: &[String]| Vec::from_iter(listed.iter().filter(|name| !has(names, name)).cloned());
    let body = match change {
        Change::None => None,
        Change::Finish(_) => return Err(edit::needs_upgrade("finish a project")),
        Change::Describe(given) => Some(json!({"descriptions": before.described(&given.name, &given.description)?})),
        Change::Add(names) => Some(json!({"repositories": ([without(names), names.to_vec()].concat())})),
        Change::Remove(names) => {
            if let Some(name) = names.iter().find(|name| !has(&listed, name)) {
                let failure = Failure::new(failure::NOT_FOUND, format!("{name:?} is no entry of the list"));
                return Err(failure.next("see `waggle project list`").into());
            }
            Some(json!({"repositories": without(names)}))
        }
        Change::Rename(Rename { old, new, .. }) => {
            Some(json!({"aliases": ([before.aliases, vec![format!("{new}={old}")]].concat())}))
        }
    };
    if let Some(body) = body {
        response = client.put(&format!("/api/admin/team/repositories?tenant_id={tenant}"), &body)?;
    }
    Ok(response)
}

/// Returns the tenant's settings with its projects and with what a change has reported, for programs and for people.
pub(super) fn after_change(client: &Client, tenant: &str, edited: &Value) -> Result<(Value, String)> {
    let mut response = client.get(&format!("/api/admin/team?tenant_id={tenant}"))?;
    for (field, value) in edited.as_object().into_iter().flatten() {
        response[field] = value.clone();
    }
    let team: Team = decode(&response)?;
    response["projects"] = match client.get(&format!("{}?tenant_id={tenant}", listing::PATH)) {
        Ok(mut found) => found["projects"].take(),
        // A gateway of an earlier release has no such route, and a cluster before format 4 has no people.
        Err(error) if listing::is_unsupported(&error) => team.as_projects(),
        Err(error) => return Err(error),
    };
    let projects = listing::to_table(&decode::<Vec<_>>(&response["projects"])?);
    Ok((response, projects + &team.no_longer_shared("project")))
}
