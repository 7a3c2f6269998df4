//! Changes the members of projects.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::projects::path_of;

use super::edit::{self, Changed, post as send, unconfirmed};
use super::list_changes::{self, Change};
use super::listing::{PATH, Project};
use super::{Add, Confirm, Members, Open};
use crate::client::percent;
use crate::failure::{self, Failure};
use crate::output::{agrees, decode, escape, print_error};

/// `--members ""` names nobody.
fn given(members: &[String]) -> Vec<&str> {
    let trimmed = members.iter().map(|member| member.trim());
    trimmed.filter(|member| !member.is_empty()).collect()
}

pub(super) fn add(args: &Add) -> Result<()> {
    let (projects, common) = (&args.projects.names, &args.projects.common);
    let Some(members) = args.members.as_deref().map(given) else {
        return list_changes::change_and_show(common, &Change::Add(projects));
    };
    let (client, tenant) = common.connect()?;
    let mut changes = Change::Add(projects).to_edits();
    for name in projects {
        changes.push(
            json!({"action": "members", "name": name, "members": members, "everybody_reads": args.everybody_reads}),
        );
    }
    let edited = edit::send(&client, tenant, &changes, args.yes)?;
    let report = decode::<Changed>(&edited)?.to_text();
    let (response, list) = list_changes::after_change(&client, tenant, &edited)?;
    common.output.show(&response, || format!("{report}\n{list}"))
}

pub(super) fn change(args: &Members) -> Result<()> {
    let (client, tenant) = args.common.connect()?;
    let everybody_reads = (args.everybody_reads || args.only_members).then_some(args.everybody_reads);
    if args.add.is_empty() && args.remove.is_empty() && everybody_reads.is_none() && !args.inherit {
        let mut found = client.get(&format!("{PATH}?tenant_id={tenant}&name={}", percent(&args.name)))?;
        let response = json!({"project": found["projects"][0].take()});
        let project: Project = decode(&response["project"])?;
        return args.common.output.show(&response, || project.to_text());
    }
    let mut body = json!({"name": args.name, "add": given(&args.add), "remove": given(&args.remove), "everybody_reads": everybody_reads});
    let response = if args.inherit {
        body["action"] = json!("members");
        body["inherit"] = json!(true);
        as_one_change(edit::send(&client, tenant, &[body], args.yes)?)
    } else {
        send(&client, &format!("{PATH}/members?tenant_id={tenant}"), body, args.yes)?
    };
    let changed: Changed = decode(&response)?;
    args.common.output.show(&response, || changed.to_text())
}

/// The response to a request with one change, in the form of the route for members.
fn as_one_change(mut edited: Value) -> Value {
    let mut changed = edited["changes"][0].take();
    for field in ["sites", "reached", "missed", "warnings"] {
        let both = [&changed[field], &edited[field]]
            .into_iter()
            .filter_map(Value::as_array);
        changed[field] = both.flatten().cloned().collect();
    }
    changed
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
    let is_called = |project: &Project, name: &str| {
        let mut names = project.other_names.iter().chain([&project.name]);
        names.any(|own| name_key(path_of(own)) == name_key(path_of(name)))
    };
    for name in &args.names {
        if suspended.iter().all(|project| !is_called(project, name)) {
            let failure = Failure::new(failure::NOT_FOUND, format!("{name:?} is no suspended project"));
            return Err(failure.next("see `waggle project list`").into());
        }
    }
    if !args.names.is_empty() {
        suspended.retain(|project| args.names.iter().any(|name| is_called(project, name)));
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
