//! Changes the members of projects, and asks before anything opens.

use anyhow::Result;
use serde::Deserialize;
use serde_json::{Value, json};
use waggle_domain::base::scope::name_key;

use super::listing::{Named, PATH, Project, names};
use super::{Add, Confirm, Members, Open};
use crate::client::{Client, percent};
use crate::commands::repository::{Change, change_list};
use crate::failure::{self, Failure};
use crate::output::{agrees, decode, escape, print_error};

#[derive(Default, Deserialize)]
#[serde(default)]
struct Changed {
    project: Project,
    opened: Option<History>,
    writers_losing_access: Vec<Named>,
    sites: Vec<String>,
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct History {
    memories: u64,
    turns: u64,
}

impl Changed {
    fn to_text(&self) -> String {
        let mut text = self.project.to_text();
        if !self.writers_losing_access.is_empty() {
            let lost = if self.project.access == "restricted" {
                "read or write"
            } else {
                "write"
            };
            let writers = names(&self.writers_losing_access);
            text += &format!("These recent writers can no longer {lost} there: {writers}.\n");
        }
        if !self.sites.is_empty() {
            let sites = self.sites.join(", ");
            text += &match self.opened {
                Some(_) => format!("It now crosses to {sites}.\n"),
                None => {
                    format!("It does not cross to {sites}. Any earlier copies there stay, so restrict it there too.\n")
                }
            };
        }
        for warning in &self.warnings {
            text += &format!("Note: {warning}.\n");
        }
        text
    }
}

fn unconfirmed(what: &str) -> anyhow::Error {
    let failure = Failure::new(failure::USAGE, format!("nothing was {what}"));
    failure.next("answer the question at a terminal, or pass --yes").into()
}

/// Sends a change. If it would open a restricted project, this shows its size and asks first.
fn send(client: &Client, path: &str, mut body: Value, mut is_confirmed: bool) -> Result<Value> {
    if !is_confirmed {
        body["dry_run"] = json!(true);
        let planned: Changed = decode(&client.post(path, &body)?)?;
        if let Some(History { memories, turns }) = planned.opened {
            let name = &planned.project.name;
            print_error(&format!(
                "Everybody could then read the whole history of {name:?} (memories: {memories}, turns of conversations: {turns})."
            ));
            if !planned.sites.is_empty() {
                print_error(&format!("It would also cross to {}.", planned.sites.join(", ")));
            }
            if !agrees("Go on? [y/N] ") {
                return Err(unconfirmed("opened"));
            }
            is_confirmed = true;
        }
    }
    body["dry_run"] = json!(false);
    body["confirm"] = json!(is_confirmed);
    client.post(path, &body)
}

/// `--members ""` names nobody.
fn given(members: &[String]) -> Vec<&str> {
    let trimmed = members.iter().map(|member| member.trim());
    trimmed.filter(|member| !member.is_empty()).collect()
}

pub(super) fn add(args: &Add) -> Result<()> {
    let (projects, common) = (&args.projects.names, &args.projects.common);
    let (client, tenant) = common.connect()?;
    let (mut changes, mut report) = (Vec::new(), String::new());
    // Members come first, so that a project is at no moment listed and open.
    if let Some(members) = &args.members {
        let path = format!("{PATH}/members?tenant_id={tenant}");
        for name in projects {
            let body = json!({"name": name, "members": given(members), "everybody_reads": args.everybody_reads, "create": true});
            let changed = send(&client, &path, body, args.yes)?;
            report += &format!("{}\n", decode::<Changed>(&changed)?.to_text());
            changes.push(changed);
        }
    }
    let (mut response, list) = change_list(&client, tenant, &Change::Add(projects))?;
    if !changes.is_empty() {
        response["changes"] = changes.into();
    }
    common.output.show(&response, || report + &list)
}

pub(super) fn change(args: &Members) -> Result<()> {
    let (client, tenant) = args.common.connect()?;
    let everybody_reads = (args.everybody_reads || args.only_members).then_some(args.everybody_reads);
    if args.add.is_empty() && args.remove.is_empty() && everybody_reads.is_none() {
        let mut found = client.get(&format!("{PATH}?tenant_id={tenant}&name={}", percent(&args.name)))?;
        let response = json!({"project": found["projects"][0].take()});
        let project: Project = decode(&response["project"])?;
        return args.common.output.show(&response, || project.to_text());
    }
    let body = json!({"name": args.name, "add": given(&args.add), "remove": given(&args.remove), "everybody_reads": everybody_reads});
    let response = send(&client, &format!("{PATH}/members?tenant_id={tenant}"), body, args.yes)?;
    let changed: Changed = decode(&response)?;
    args.common.output.show(&response, || changed.to_text())
}

pub(super) fn open(args: &Open) -> Result<()> {
    let (client, tenant) = args.common.connect()?;
    let path = format!("{PATH}/open?tenant_id={tenant}");
    let response = send(&client, &path, json!({"name": args.name}), args.yes)?;
    let changed: Changed = decode(&response)?;
    args.common.output.show(&response, || changed.to_text())
}

pub(super) fn confirm(args: &Confirm) -> Result<()> {
    let (client, tenant) = args.common.connect()?;
    let response = client.get(&format!("{PATH}?tenant_id={tenant}"))?;
    let mut suspended: Vec<Project> = decode(&response["projects"])?;
    suspended.retain(|project| project.suspended && project.members_of.is_empty());
    let key = |name: &str| name_key(name.strip_suffix("/*").unwrap_or(name));
    for name in &args.names {
        if suspended.iter().all(|project| key(&project.name) != key(name)) {
            let failure = Failure::new(failure::NOT_FOUND, format!("{name:?} is no suspended project"));
            return Err(failure.next("see `waggle project list`").into());
        }
    }
    if !args.names.is_empty() {
        suspended.retain(|project| args.names.iter().any(|name| key(name) == key(&project.name)));
    }
    if !args.yes && !suspended.is_empty() {
        for project in &suspended {
            eprintln!("{}", escape(&project.to_text()));
        }
        print_error("These members and groups are as a backup had them. Correct them first if anybody has left since.");
        if !agrees("Let them in? [y/N] ") {
            return Err(unconfirmed("confirmed"));
        }
    }
    let (mut confirmed, mut report) = (Vec::new(), String::new());
    for project in &suspended {
        let mut changed = client.post(
            &format!("{PATH}/confirm?tenant_id={tenant}"),
            &json!({"name": project.name}),
        )?;
        report += &decode::<Changed>(&changed)?.to_text();
        confirmed.push(changed["project"].take());
    }
    if confirmed.is_empty() {
        report += "No project is suspended.\n";
    }
    args.common.output.show(&json!({"confirmed": confirmed}), || report)
}
