//! `waggle audit`: lists, verifies and exports a tenant's audit log, and sets its retention.

mod source;
mod verify;

use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_client::client::ClientArgs;
use waggle_client::output::{OutputArgs, cell, print, print_error, table};
use waggle_config::limits::AUDIT_PAGE_MAX;
use waggle_domain::base::id::TenantId;

use source::Line;
use waggle_client::commands::person::Writers;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// List events, newest first.
    List(Box<List>),
    /// Check the hashes and signatures of the log or of an export. Exits with 9 if a chain is broken.
    Verify(verify::Args),
    /// Write the log to a file that can be verified without a server.
    Export(Export),
    /// Show or set for how many days events are kept.
    Retention(Retention),
}

#[derive(clap::Args)]
pub(crate) struct Common {
    /// Required with an operator key; `system` has the cluster's own events. Default: the tenant of the key.
    #[arg(long)]
    tenant_id: Option<TenantId>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl Common {
    fn tenant(&self) -> &str {
        self.tenant_id.as_ref().map_or("", TenantId::as_str)
    }
}

#[derive(clap::Args)]
pub(crate) struct List {
    /// Only this event type, such as graph.node.deleted.
    #[arg(long = "type", value_name = "TYPE")]
    event_type: Option<String>,
    /// Only this credential or API key ID.
    #[arg(long)]
    actor_id: Option<String>,
    /// Only events that list this ID.
    #[arg(long)]
    resource_id: Option<String>,
    /// Only this kind of resource, such as node or api_key.
    #[arg(long)]
    resource_type: Option<String>,
    /// Only this status.
    #[arg(long, value_parser = ["ok", "denied", "failed"])]
    status: Option<String>,
    /// Only events from this time on.
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Only events up to this time.
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// How many events to list, up to 1000.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=AUDIT_PAGE_MAX as i64))]
    limit: u16,
    /// Continue from the next_cursor of an earlier listing.
    #[arg(long, value_name = "CURSOR")]
    after: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub(crate) struct Export {
    /// The file to create. An existing file is not replaced.
    file: PathBuf,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub(crate) struct Retention {
    /// Delete events after this many days; 0 keeps them all.
    #[arg(long)]
    days: Option<u32>,
    #[command(flatten)]
    common: Common,
}

pub(crate) fn run(verb: &Verb) -> Result<()> {
    match verb {
        Verb::List(args) => {
            let page = list(args)?;
            let client = args.common.client.admin()?;
            let tenant = args
                .common
                .tenant_id
                .as_ref()
                .map(ToString::to_string)
                .unwrap_or_default();
            args.common
                .output
                .show(&page, || events_table(&page, &Writers::of(&client, &tenant)))
        }
        Verb::Verify(args) => verify::run(args),
        Verb::Export(args) => export(args),
        Verb::Retention(args) => retention(args),
    }
}

/// Waggle's `list-audit-events`, which prints JSON.
pub(crate) fn list_as_json(args: &List) -> Result<()> {
    print(&format!("{:#}\n", list(args)?))
}

fn list(args: &List) -> Result<Value> {
    let client = args.common.client.admin()?;
    let (mut events, mut after) = (Vec::<Value>::new(), args.after.clone());
    let limit = usize::from(args.limit);
    loop {
        let missing = (limit - events.len()).to_string();
        let parameters = [
            ("tenant_id", Some(args.common.tenant())),
            ("type", args.event_type.as_deref()),
            ("actor_id", args.actor_id.as_deref()),
            ("resource_id", args.resource_id.as_deref()),
            ("resource_type", args.resource_type.as_deref()),
            ("status", args.status.as_deref()),
            ("since", args.since.as_deref()),
            ("until", args.until.as_deref()),
            ("limit", Some(missing.as_str())),
            ("after", after.as_deref()),
        ];
        let given = parameters.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let url = reqwest::Url::parse_with_params("http://localhost", given)?;
        let mut page = client.get(&format!("/api/admin/audit-events?{}", url.query().unwrap_or_default()))?;
        events.append(page["events"].as_array_mut().context("the response has no events")?);
        after = page["next_cursor"].as_str().map(str::to_owned);
        if after.is_none() || events.len() >= limit {
            page["events"] = Value::Array(events);
            return Ok(page);
        }
        print_error(&format!("searching older events; {} found", events.len()));
    }
}

fn events_table(page: &Value, writers: &Writers) -> String {
    let fields = [
        "event_id",
        "created_at",
        "event_type",
        "action",
        "status",
        "actor_id",
        "resource_id",
    ];
    let events = page["events"].as_array().into_iter().flatten();
    let mut rows = Vec::new();
    for event in events {
        let [id, time, kind, action, status, actor, resource] = fields.map(|field| cell(&event[field]));
        let resource = waggle_client::output::short_id(&resource);
        rows.push(vec![id, time, kind, action, status, writers.name(&actor), resource]);
    }
    let mut text = table(
        &["EVENT", "TIME", "TYPE", "ACTION", "STATUS", "ACTOR", "RESOURCE"],
        &rows,
    );
    if let Some(cursor) = page["next_cursor"].as_str() {
        text.push_str(&format!("\nFor older events, add --after {cursor}\n"));
    }
    text
}

fn export(args: &Export) -> Result<()> {
    let name = args.file.display();
    anyhow::ensure!(!args.file.exists(), "{name} exists; choose another name");
    let directory = args.file.parent().filter(|parent| !parent.as_os_str().is_empty());
    let file = tempfile::NamedTempFile::new_in(directory.unwrap_or(Path::new(".")));
    let file = file.with_context(|| format!("create {name}"))?;
    let mut writer = BufWriter::new(file.as_file());
    let (mut events, mut public_key) = (0_u64, String::new());
    source::from_server(&args.common, &mut |line| {
        match &line {
            Line::Head(head) => public_key.clone_from(&head.public_key),
            Line::Event(_) => events += 1,
        }
        writeln!(writer, "{}", serde_json::to_string(&line)?).with_context(|| format!("write {name}"))
    })?;
    let written = writer.flush().and_then(|()| file.as_file().sync_all());
    written.with_context(|| format!("write {name}"))?;
    drop(writer);
    file.persist_noclobber(&args.file)
        .with_context(|| format!("create {name}"))?;
    let report = json!({"file": name.to_string(), "events": events, "public_key": public_key});
    let text = format!("Wrote {events} events to {name}.\nPublic key: {public_key}\n");
    args.common.output.show(&report, || text)
}

fn retention(args: &Retention) -> Result<()> {
    let client = args.common.client.admin()?;
    let path = format!("/api/admin/audit-retention?tenant_id={}", args.common.tenant());
    let setting = match args.days {
        Some(days) => client.put(&path, &json!({"retention_days": days}))?,
        None => client.get(&path)?,
    };
    args.common
        .output
        .show(&setting, || match setting["retention_days"].as_u64() {
            Some(days @ 1..) => format!("Audit events are deleted after {days} days.\n"),
            _ => "Audit events are never deleted.\n".to_owned(),
        })
}
