//! `waggle erase`: removes data from a tenant, then waits until it has left every node's files.

mod records;
mod scan;

use std::collections::BTreeSet;
use std::io::Read;
use std::time::{Duration, Instant};

use crate::client::{Client, ClientArgs, block_on, percent};
use crate::connect::hooks::quoted;
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, cell, print_error};
use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_config::limits::KEY_CACHE_AGE_MAX;
use waggle_domain::base::encoding::{LineEndings, decode};
use waggle_domain::base::id::TenantId;
use waggle_domain::base::owner::PERSONAL;

use super::person::Person;
use super::person::Writers;
use crate::input::Terminal;
use crate::output::short_id;
use scan::{add_lists, findings, left_to_do, own, print_lists, scan};

const PATH: &str = "/api/admin/erasures";
const STDIN_BYTES_MAX: u64 = 4_096;
const WAIT_SECONDS: u32 = 300;
const POLL_EVERY: Duration = Duration::from_millis(300);

#[derive(clap::Args)]
pub struct Args {
    /// A memory, and the messages that it is derived from.
    #[arg(long, group = "what", value_name = "ID")]
    memory: Option<String>,
    /// A conversation, and the memories that only it supports. Without admin:write, only what you wrote in it.
    #[arg(long, group = "what", value_name = "ID")]
    session: Option<String>,
    /// Everything that one writer wrote under any credential. Give their name, or a credential such as key:Q1xVlMAHLO73.
    #[arg(long, group = "what")]
    author: Option<String>,
    /// Everything that matches a regular expression. For a secret use --stdin.
    #[arg(long, group = "what", value_name = "REGEX")]
    pattern: Option<String>,
    /// Everything that contains the text on standard input, in any case or escaping, and what was derived from it.
    #[arg(long, group = "what")]
    stdin: bool,
    /// Erase nothing new; list what earlier erasures left to review, and wait for them.
    #[arg(long, group = "what", conflicts_with = "dry_run")]
    status: bool,
    /// Erase nothing; record that this memory has been reviewed and has no erased words. May be repeated.
    #[arg(long, group = "what", value_name = "ID", conflicts_with_all = ["dry_run", "project"])]
    reviewed: Vec<String>,
    /// Erase nothing; list the erased texts that imports mask, by date and receipt.
    #[arg(long, group = "what", conflicts_with_all = ["dry_run", "project"])]
    records: bool,
    /// Erase nothing; let imports store the erased text with this receipt again.
    #[arg(long, group = "what", value_name = "RECEIPT", conflicts_with_all = ["dry_run", "project"])]
    lift: Option<String>,
    /// A whole project or end user, with its name. With --session: only that conversation of it.
    #[arg(long, required_unless_present = "what", conflicts_with_all = ["memory", "author", "pattern", "stdin", "status"])]
    project: Option<String>,
    /// Only count and list.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask. A script is never asked.
    #[arg(long)]
    yes: bool,
    /// How long to wait for the nodes. The work continues afterwards.
    #[arg(long, value_name = "SECONDS", default_value_t = WAIT_SECONDS)]
    wait: u32,
    /// Required with an operator key. Default: the tenant of the key.
    #[arg(long)]
    tenant_id: Option<TenantId>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub fn run(args: &Args) -> Result<()> {
    let terminal = Terminal::find(args.stdin).filter(|_| !args.yes && !args.dry_run);
    if let Some(session) = &args.session
        && let Some(author) = as_author(args)
    {
        let body = json!({"session_id": session, "project": args.project, "dry_run": args.dry_run});
        if let Some(terminal) = &terminal {
            confirm(&author, scan::OWN_PATH, std::slice::from_ref(&body), terminal)?;
        }
        return own(&author, body, args.output);
    }
    let client = args.client.tenant_admin()?;
    let (mut report, tenant) = (json!({}), args.tenant_id.as_ref().map_or("", TenantId::as_str));
    if !args.reviewed.is_empty() {
        return mark_reviewed(&client, tenant, args);
    }
    if args.records {
        return records::list(&client, tenant, args.output);
    }
    if let Some(receipt) = &args.lift {
        return records::lift(&client, tenant, receipt, args.output);
    }
    let author = args
        .author
        .as_deref()
        .map(|given| Writers::credential(&client, tenant, given))
        .transpose()?;
    if args.status {
        add_review(&client, tenant, &mut report)?;
    } else {
        refuse_message(args)?;
        let body = selector(args, author.as_deref())?;
        if let Some(terminal) = &terminal {
            confirm(&client, PATH, std::slice::from_ref(&body), terminal)?;
        }
        scan(&client, PATH, body, &mut report)?;
    }
    if !args.dry_run {
        add_status(&client, tenant, args.wait, &mut report)?;
        let others = report["other_authors"].as_array().into_iter().flatten().map(cell);
        let authors = BTreeSet::from_iter(others.chain(author));
        add_peer_commands(&mut report, &Vec::from_iter(authors), &[]);
    }
    args.output.show(&report, || summary(&report))?;
    check(&report)
}

/// A search prints the IDs of messages too. "No such memory" would tell somebody who has just seen a secret that it is gone.
fn refuse_message(args: &Args) -> Result<()> {
    if let Some(id) = &args.memory
        && let Ok(reader) = args.client.public()
        && let Some(message) = super::memory::message(&reader, id)
    {
        let conversation = quoted(&cell(&message["session"]));
        let next = format!("erase its words with --stdin, or its conversation with --session {conversation}");
        return Err(Failure::new(failure::USAGE, format!("{id} is a message, not a memory"))
            .next(next)
            .into());
    }
    Ok(())
}

/// Shows what these selectors would take, and fails unless the person agrees.
fn confirm(client: &Client, path: &str, selectors: &[Value], terminal: &Terminal) -> Result<()> {
    let mut preview = json!({});
    for selector in selectors {
        let mut body = selector.clone();
        body["dry_run"] = json!(true);
        scan(client, path, body, &mut preview)?;
    }
    print_error(format!("{}{}", findings(&preview), left_to_do(&preview)).trim_end());
    records::verdict(&preview).iter().for_each(|line| print_error(line));
    if terminal.agrees("Erase this for good? [y/N] ") {
        return Ok(());
    }
    let failure = Failure::new(failure::USAGE, "nothing was erased");
    Err(failure.next("answer the question with y, or pass --yes").into())
}

fn mark_reviewed(client: &Client, tenant: &str, args: &Args) -> Result<()> {
    let mut reviewed = Vec::new();
    for ids in args.reviewed.chunks(waggle_config::limits::IDS_PER_CALL_MAX) {
        let reply = client.post(
            &format!("{PATH}/review"),
            &json!({"tenant_id": tenant, "memory_ids": ids}),
        )?;
        reviewed.extend(reply["reviewed"].as_array().into_iter().flatten().map(cell));
    }
    let ids = Vec::from_iter(reviewed.iter().map(|id| short_id(id))).join(", ");
    args.output.show(&json!({"reviewed": reviewed}), || {
        format!("Reviewed: {ids}. `waggle erase --status` lists what is left.\n")
    })
}

/// The public listener, for a caller who is no administrator. An administrator never gets less than the whole session.
fn as_author(args: &Args) -> Option<Client> {
    let tenant = args.tenant_id.as_ref().map_or("", TenantId::as_str);
    let refusal = args
        .client
        .tenant_admin()
        .and_then(|admin| admin.post(PATH, &json!({"tenant_id": tenant})))
        .err()?;
    let refusal = Failure::from_error(&refusal);
    // Only an administrator is told that the request has no selector.
    if refusal.code.as_deref() == Some("validation_failed") {
        return None;
    }
    let client = args.client.public().ok()?;
    let (me, _) = client.tool("memory_capabilities", &json!({})).ok()?;
    let is_administrator = me["scopes"].as_array()?.contains(&json!("admin:write"));
    (!is_administrator && (tenant.is_empty() || me["tenant_id"] == tenant)).then_some(client)
}

fn personal_projects(person: &Person) -> [String; 2] {
    ["", "/*"].map(|below| format!("{PERSONAL}/{}{below}", person.id))
}

/// The selectors of a person's own projects, and then that of what they wrote elsewhere.
fn selectors_of(tenant: &str, person: &Person) -> Vec<Value> {
    let projects = personal_projects(person).map(|name| json!({"tenant_id": tenant, "whole_project": name}));
    let first = person.credentials.first();
    let written = first.map(|first| json!({"tenant_id": tenant, "author": first.author}));
    projects.into_iter().chain(written).collect()
}

pub(super) fn confirm_person(client: &Client, tenant: &str, person: &Person, terminal: &Terminal) -> Result<()> {
    // Their own projects have only their own words, which the last selector counts too.
    let selectors = selectors_of(tenant, person);
    confirm(client, PATH, &selectors[selectors.len() - 1..], terminal)
}

/// Erases the personal projects of a removed person, and what they wrote elsewhere.
pub(super) fn person(client: &Client, tenant: &str, person: &Person) -> Result<Value> {
    // Other gateways accept the credentials for this long.
    pause(KEY_CACHE_AGE_MAX)?;
    let mut report = json!({});
    for body in selectors_of(tenant, person) {
        if body["author"].is_string() {
            // Only the person could copy a personal line, and their copies go now.
            report["review"] = Value::Null;
        }
        scan(client, PATH, body, &mut report)?;
    }
    add_status(client, tenant, WAIT_SECONDS, &mut report)?;
    let authors = Vec::from_iter(person.credentials.iter().map(|one| one.author.clone()));
    add_peer_commands(&mut report, &authors, &personal_projects(person));
    Ok(report)
}

fn add_review(client: &Client, tenant: &str, report: &mut Value) -> Result<()> {
    let mut after = String::new();
    loop {
        let page = client.get(&format!("{PATH}/review?tenant_id={tenant}&after={}", percent(&after)))?;
        add_lists(report, &page);
        let Some(next) = page["next"].as_str() else {
            return Ok(());
        };
        next.clone_into(&mut after);
        print_error(&format!(
            "scanning: {} memories to review so far",
            report["review"].as_array().map_or(0, Vec::len)
        ));
    }
}

/// A peer knows this site's authors under other names, and only its own erasure reaches its trash and its history.
fn add_peer_commands(report: &mut Value, authors: &[String], projects: &[String]) {
    let Some(site) = report["site"].as_str().filter(|_| report["peers"].is_array()) else {
        return;
    };
    let own = authors.iter().filter(|author| !author.starts_with("site:"));
    let selectors = own.map(|author| ("author", format!("site:{site}/{author}")));
    let selectors = selectors.chain(projects.iter().map(|name| ("project", name.clone())));
    let tenant = cell(&report["tenant_id"]);
    let command =
        |(flag, name): (&str, String)| format!("waggle erase --tenant-id {tenant} --{flag} {}", quoted(&name));
    let commands: Vec<String> = selectors.map(command).collect();
    if !commands.is_empty() {
        report["peer_commands"] = json!(commands);
    }
}

fn add_status(client: &Client, tenant: &str, seconds: u32, report: &mut Value) -> Result<()> {
    let status =
        wait(seconds, || client.get(&format!("{PATH}?tenant_id={tenant}"))).inspect_err(|_| print_lists(report))?;
    for (name, value) in status.as_object().into_iter().flatten() {
        report[name] = value.clone();
    }
    Ok(())
}

pub(super) fn check(report: &Value) -> Result<()> {
    if let Some(residue) = report["residue"].as_object() {
        let found: Vec<String> = residue
            .iter()
            .map(|(kind, count)| format!("{kind} ({count})"))
            .collect();
        let what = format!("the search after the erasure still found it in: {}", found.join(", "));
        let next = "stop whatever writes it and run this again; a conversation's ID goes with --session, a project name with --project, \
                    an agent name only with its tenant, and merged tags after `waggle cluster finalize-upgrade`";
        return Err(Failure::new(failure::CHECK_FAILED, what).next(next).into());
    }
    check_complete(report, "waggle erase --status")?;
    if report["needs_review"] == true && report["dry_run"] != true {
        let what = "the erasure is not finished, because the listed memories may still have erased words";
        let next = "erase those that do, and record the others with `waggle erase --reviewed ID`";
        return Err(Failure::new(failure::PARTIAL, what).next(next).into());
    }
    Ok(())
}

/// `again` is the command that asks once more.
pub fn check_complete(report: &Value, again: &str) -> Result<()> {
    if report["complete"] == false {
        let what = "the data is no longer served, but some nodes have not confirmed that it has left their files";
        let next = format!("they continue in the background; check with `{again}`");
        return Err(Failure::new(failure::PARTIAL, what).next(next).into());
    }
    Ok(())
}

fn selector(args: &Args, author: Option<&str>) -> Result<Value> {
    let mut body = json!({
        "tenant_id": args.tenant_id.as_ref().map(TenantId::as_str),
        "memory_id": args.memory,
        "session_id": args.session,
        "project": args.project,
        "author": author,
        "pattern": args.pattern,
        "text": args.stdin.then(|| read_text(std::io::stdin(), "standard input")).transpose()?,
        "dry_run": args.dry_run,
    });
    if args.session.is_none() && args.project.is_some() {
        body["whole_project"] = body["project"].take();
    }
    Ok(body)
}

pub fn read_text(input: impl Read, name: &str) -> Result<String> {
    let mut bytes = Vec::new();
    let read = input.take(STDIN_BYTES_MAX + 1).read_to_end(&mut bytes);
    if read.with_context(|| format!("read {name}"))? as u64 > STDIN_BYTES_MAX {
        let what = format!("{name} has more than {STDIN_BYTES_MAX} bytes");
        return Err(Failure::new(failure::USAGE, what)
            .next("give a distinctive part of the text")
            .into());
    }
    let text = decode(&bytes, LineEndings::Keep)
        .map_err(|why| Failure::new(failure::USAGE, format!("{name} is not UTF-8: {why}")))?;
    Ok(text.trim_start_matches('\u{feff}').trim().to_owned())
}

/// Asks for the status until it is complete or `seconds` have passed.
pub fn wait(seconds: u32, status: impl Fn() -> Result<Value>) -> Result<Value> {
    let deadline = Instant::now() + Duration::from_secs(seconds.into());
    let mut shown: Vec<String> = Vec::new();
    loop {
        let status = status()?;
        if status["complete"] == true || Instant::now() >= deadline {
            return Ok(status);
        }
        let lines = pending_nodes(&status);
        for line in lines.iter().filter(|line| !shown.contains(*line)) {
            print_error(line);
        }
        shown = lines;
        pause(POLL_EVERY)?;
    }
}

/// Between two polls.
pub fn pause(duration: Duration) -> Result<()> {
    block_on(async {
        tokio::time::sleep(duration).await;
        Ok(())
    })
}

fn pending_nodes(status: &Value) -> Vec<String> {
    let nodes = status["pending_nodes"].as_array().into_iter().flatten();
    nodes
        .map(|node| format!("Waiting for node {}: {}", node["node"], cell(&node["reason"])))
        .collect()
}

pub(super) fn summary(report: &Value) -> String {
    let mut lines = Vec::new();
    if !report["memories"].is_null() {
        lines.push(findings(report).trim_end().to_owned());
    }
    if report["dry_run"] == true {
        lines.push("Dry run: nothing was erased.".to_owned());
    } else if report["erased_at"].is_null() {
        lines.push("This tenant has had no erasure.".to_owned());
    } else if report["complete"] == true && report["residue"].is_null() {
        let subject = if report["needs_review"] == true {
            "What was erased so far"
        } else {
            "The erased data"
        };
        lines.push(format!(
            "{subject} has left the tables, logs and snapshots of every node."
        ));
    }
    lines.extend(records::verdict(report));
    lines.extend(pending_nodes(report));
    for peer in report["unconfirmed_peers"].as_array().into_iter().flatten() {
        if report["peers"].as_array().is_some_and(|peers| peers.contains(peer)) {
            lines.push(format!("Peer {} has not confirmed the deletions yet.", cell(peer)));
        } else {
            lines.push(format!(
                "The former peer {} has missed this erasure or an earlier one. Ask its operator to repeat it.",
                cell(peer)
            ));
        }
    }
    for peer in report["peers"].as_array().into_iter().flatten() {
        let commands = report["peer_commands"].as_array();
        let what = if commands.is_some() {
            "these"
        } else {
            "the same erasure"
        };
        lines.push(format!(
            "If this tenant is shared with {}, have its operator run {what}, to scrub its files even if nothing matches{}",
            cell(peer),
            if commands.is_some() { ':' } else { '.' }
        ));
        lines.extend(
            commands
                .into_iter()
                .flatten()
                .map(|command| format!("  {}", cell(command))),
        );
    }
    let again = if report["needs_review"] == true && report["dry_run"] == false {
        "`waggle erase --status` lists those that an erasure has rewritten or cannot judge.\n"
    } else {
        ""
    };
    format!("{}\n{}{again}", lines.join("\n"), left_to_do(report))
}
