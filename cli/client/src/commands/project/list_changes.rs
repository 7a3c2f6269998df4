//! Changes the list of the projects that a tenant shares, with their descriptions and other names.

use anyhow::Result;
use serde::Deserialize;
use serde_json::{Value, json};

use super::edit::{self, Changed};
use super::listing;
use crate::client::Client;
use crate::commands::person::Common;
use crate::output::{Detail, decode, print_error, table};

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
    #[serde(default)]
    no_longer_shared: Vec<String>,
}

impl Team {
    fn no_longer_shared(&self) -> String {
        if self.no_longer_shared.is_empty() {
            return String::new();
        }
        let rows = Vec::from_iter(self.no_longer_shared.iter().map(|name| vec![name.clone()]));
        format!(
            "\nNew work in these active projects is now personal. `waggle project add` shares them again.\n{}",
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

pub(super) fn change_and_show(common: &Common, change: &Change<'_>) -> Result<()> {
    let (client, tenant) = common.connect()?;
    let (response, text) = change_list(&client, tenant, change)?;
    let detail = match change {
        Change::Rename(Rename { detail, .. }) | Change::Describe(Describe { detail, .. }) => *detail,
        _ => Detail::default(),
    };
    common.output.with(detail).show(&response, || match change {
        Change::Rename(Rename { old, new, .. }) => {
            format!("Renamed {old:?} to {new:?}. Both names work.\n")
        }
        Change::Finish(names) => format!(
            "Finished {}. Searches still find what is stored, and `waggle project add` resumes a project.\n",
            names.join(", ")
        ),
        Change::Describe(Describe { name, description, .. }) => {
            let verb = if description.trim().is_empty() {
                "Removed"
            } else {
                "Stored"
            };
            format!("{verb} the description of {name:?}.\n")
        }
        Change::Remove(_) => {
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
    let edited = edit::send(client, tenant, &change.to_edits(), is_confirmed)?;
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

/// Returns the tenant's settings with its projects and with what a change has reported, for programs and for people.
pub(super) fn after_change(client: &Client, tenant: &str, edited: &Value) -> Result<(Value, String)> {
    let mut response = client.get(&format!("/api/admin/team?tenant_id={tenant}"))?;
    for (field, value) in edited.as_object().into_iter().flatten() {
        response[field] = value.clone();
    }
    let team: Team = decode(&response)?;
    response["projects"] = client.get(&format!("{}?tenant_id={tenant}", listing::PATH))?["projects"].take();
    let projects = listing::to_table(&decode::<Vec<_>>(&response["projects"])?);
    Ok((response, projects + &team.no_longer_shared()))
}
