//! `waggle repository`: the repositories whose conversations a tenant shares.

use anyhow::Result;
use serde::Deserialize;
use serde_json::json;
use waggle_domain::base::scope::name_key;

use super::person::Common;
use crate::failure::{self, Failure};
use crate::output::{decode, table};

#[derive(clap::Subcommand)]
#[non_exhaustive]
pub enum Verb {
    /// List the shared repositories and their other names.
    List(Common),
    /// Share repositories. Once there is a list, conversations anywhere else are personal.
    Add(Names),
    /// Stop sharing new conversations of repositories. What is stored stays.
    Remove(Names),
    /// Let a repository's new name lead to the memory of its old one.
    Rename(Rename),
}

#[derive(clap::Args)]
pub struct Names {
    /// Such as github.com/acme/api or 'github.com/acme/*'.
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

#[derive(Deserialize)]
struct Team {
    repositories: Option<Vec<String>>,
    aliases: Vec<String>,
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
    | Verb::Rename(Rename { common, .. })) = verb;
    let (client, tenant) = common.connect()?;
    let mut response = client.get(&format!("/api/admin/team?tenant_id={tenant}"))?;
    let Team { repositories, aliases } = decode(&response)?;
    let listed = repositories.unwrap_or_default();
    let has = |list: &[String], name: &String| list.iter().any(|other| name_key(other) == name_key(name));
    let without = |names: &[String]| Vec::from_iter(listed.iter().filter(|name| !has(names, name)).cloned());
    let change = match verb {
        Verb::List(_) => None,
        Verb::Add(Names { names, .. }) => Some(json!({"repositories": ([without(names), names.clone()].concat())})),
        Verb::Remove(Names { names, .. }) => {
            if let Some(name) = names.iter().find(|name| !has(&listed, name)) {
                let failure = Failure::new(failure::NOT_FOUND, format!("{name:?} is no entry of the list"));
                return Err(failure.next("see `waggle repository list`").into());
            }
            Some(json!({"repositories": without(names)}))
        }
        Verb::Rename(Rename { old, new, .. }) => {
            Some(json!({"aliases": ([aliases, vec![format!("{new}={old}")]].concat())}))
        }
    };
    if let Some(body) = change {
        response = client.put(&format!("/api/admin/team/repositories?tenant_id={tenant}"), &body)?;
    }
    let team: Team = decode(&response)?;
    common.output.show(&response, || {
        let shared = team
            .repositories
            .iter()
            .flatten()
            .map(|name| vec![name.clone(), String::new()]);
        let aliases = team
            .aliases
            .iter()
            .map(|alias| alias.splitn(2, '=').map(str::to_owned).collect());
        let rows: Vec<Vec<String>> = shared.chain(aliases).collect();
        let note = match team.repositories {
            Some(_) => "Conversations anywhere else are personal.",
            None => "There is no list, so every repository is shared.",
        };
        format!("{}{note}\n", table(&["REPOSITORY", "USES THE MEMORY OF"], &rows))
    })
}
