//! `waggle repository`: the repositories whose conversations a tenant shares.

use anyhow::Result;
use serde::Deserialize;
use serde_json::json;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::repositories::Repositories;

use super::person::Common;
use crate::failure::{self, Failure};
use crate::output::{decode, print_error, table};

#[derive(clap::Subcommand)]
#[non_exhaustive]
pub enum Verb {
    /// List the shared repositories and their other names.
    List(Common),
    /// Share repositories, or projects such as `sales`. Once there is a list, conversations anywhere else are personal.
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
    names: Vec<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub struct Rename {
    /// The name under which the memory is stored.
    #[arg(value_parser = name)]
    old: String,
    /// The name that the repository has now.
    #[arg(value_parser = name)]
    new: String,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub struct Describe {
    /// An entry of the list, or a project that it covers.
    #[arg(value_parser = name)]
    name: String,
    /// One sentence of at most 200 characters. An empty one removes the description.
    description: String,
    #[command(flatten)]
    common: Common,
}

#[derive(Deserialize)]
struct Team {
    repositories: Option<Vec<String>>,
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
            return Err(failure.next("add it with `waggle repository add`").into());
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

    fn to_table(&self) -> String {
        let list = self.list();
        let mut names = Vec::from_iter(self.repositories.iter().flatten().map(String::as_str));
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
        let mut text = table(&["REPOSITORY", "USES THE MEMORY OF", "DESCRIPTION"], &rows);
        text += match self.repositories {
            Some(_) => "Conversations anywhere else are personal.\n",
            None => "There is no list, so every repository is shared.\n",
        };
        if !self.no_longer_shared.is_empty() {
            text += "\nNew work in these active projects is now personal. `waggle repository add` shares them again.\n";
            text += &table(
                &["NO LONGER SHARED"],
                &Vec::from_iter(self.no_longer_shared.iter().map(|name| vec![name.clone()])),
            );
        }
        text
    }
}

/// A project's name, also from the address of a clone.
fn name(text: &str) -> Result<String, String> {
    if !text.contains(':') {
        return Ok(text.trim_end_matches('/').trim_end_matches(".git").to_owned());
    }
    crate::project::Project::name_of_remote(text).ok_or_else(|| "give a name such as github.com/acme/api".to_owned())
}

pub fn run(verb: &Verb) -> Result<()> {
    let (Verb::List(common)
    | Verb::Add(Names { common, .. })
    | Verb::Remove(Names { common, .. })
    | Verb::Describe(Describe { common, .. })
    | Verb::Rename(Rename { common, .. })) = verb;
    let (client, tenant) = common.connect()?;
    let mut response = client.get(&format!("/api/admin/team?tenant_id={tenant}"))?;
    let before: Team = decode(&response)?;
    let listed = before.repositories.clone().unwrap_or_default();
    let has = |list: &[String], name: &String| list.iter().any(|other| name_key(other) == name_key(name));
    let without = |names: &[String]| Vec::from_iter(listed.iter().filter(|name| !has(names, name)).cloned());
    let change = match verb {
        Verb::List(_) => None,
        Verb::Describe(given) => Some(json!({"descriptions": before.described(&given.name, &given.description)?})),
        Verb::Add(Names { names, .. }) => Some(json!({"repositories": ([without(names), names.clone()].concat())})),
        Verb::Remove(Names { names, .. }) => {
            if let Some(name) = names.iter().find(|name| !has(&listed, name)) {
                let failure = Failure::new(failure::NOT_FOUND, format!("{name:?} is no entry of the list"));
                return Err(failure.next("see `waggle repository list`").into());
            }
            Some(json!({"repositories": without(names)}))
        }
        Verb::Rename(Rename { old, new, .. }) => {
            Some(json!({"aliases": ([before.aliases, vec![format!("{new}={old}")]].concat())}))
        }
    };
    if let Some(body) = change {
        response = client.put(&format!("/api/admin/team/repositories?tenant_id={tenant}"), &body)?;
    }
    if matches!(verb, Verb::Add(_) | Verb::Rename(_)) {
        remind_of_peers(verb, &crate::peers::of_tenant(&client, tenant));
    }
    let team: Team = decode(&response)?;
    common.output.show(&response, || team.to_table())
}

/// Each site has its own list, and its own share rules.
fn remind_of_peers(verb: &Verb, peers: &[crate::peers::Peer]) {
    if peers.is_empty() {
        return;
    }
    let names = Vec::from_iter(peers.iter().map(|peer| peer.name.as_str())).join(", ");
    print_error(&match verb {
        Verb::Rename(_) => {
            format!("warning: the new name does not cross to other sites; run this command at {names} too")
        }
        _ => format!("note: a project crosses to {names} only if `waggle site share` covers it at both sites"),
    });
}
