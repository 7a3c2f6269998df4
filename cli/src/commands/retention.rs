//! `waggle retention`: a tenant's policy for deleting unused memories, and its runs.

use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_client::client::{Client, ClientArgs};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{Format, OutputArgs, cell, print, table};
use waggle_domain::base::id::TenantId;

use waggle_client::commands::erase::pause;

const PATH: &str = "/api/admin/retention";
const POLL_EVERY: Duration = Duration::from_secs(2);

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Show the policy and the latest runs.
    Status(Common),
    /// Change the policy. Enabling it starts the first run at once.
    Set(Set),
    /// Run now, and wait for the result.
    Prune(Prune),
    /// List runs, newest first.
    Runs(Runs),
}

#[derive(clap::Args)]
pub(crate) struct Common {
    /// Required with an operator key. Default: the tenant of the key.
    #[arg(long)]
    tenant_id: Option<TenantId>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Set {
    /// Turn retention on, or off with `--enabled false`.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    enabled: Option<bool>,
    /// Turn retention off.
    #[arg(long, conflicts_with = "enabled")]
    no_enabled: bool,
    /// Delete what has been unused for this many days.
    #[arg(long)]
    days: Option<u32>,
    /// Hours between runs.
    #[arg(long, value_name = "HOURS")]
    interval_hours: Option<u32>,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub(crate) struct Prune {
    /// Items deleted per step. Default: 1000.
    #[arg(long, value_name = "COUNT")]
    batch_size: Option<u32>,
    /// Only count. Works while retention is disabled.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub(crate) struct Runs {
    /// How many runs to list. The newest 100 are kept.
    #[arg(long, default_value_t = 20)]
    limit: u32,
    #[command(flatten)]
    common: Common,
}

pub(crate) fn run(verb: &Verb) -> Result<()> {
    execute(verb, false)
}

/// Under Waggle's command names, which print JSON.
pub(crate) fn run_as_json(verb: &Verb) -> Result<()> {
    execute(verb, true)
}

fn execute(verb: &Verb, as_json: bool) -> Result<()> {
    let (Verb::Status(common)
    | Verb::Set(Set { common, .. })
    | Verb::Prune(Prune { common, .. })
    | Verb::Runs(Runs { common, .. })) = verb;
    let client = common.client.admin()?;
    let query = format!("tenant_id={}", common.tenant_id.as_ref().map_or("", TenantId::as_str));
    let data = match verb {
        Verb::Status(_) => client.get(&format!("{PATH}?{query}"))?,
        Verb::Set(set) => {
            let body = json!({
                "enabled": set.enabled.or(set.no_enabled.then_some(false)),
                "retention_days": set.days,
                "prune_interval_hours": set.interval_hours,
            });
            client.put(&format!("{PATH}?{query}"), &body)?
        }
        Verb::Prune(args) => prune(&client, &query, args)?,
        Verb::Runs(runs) => client.get(&format!("{PATH}/runs?{query}&limit={}", runs.limit))?,
    };
    let spared = match data["spared_sources"].as_u64() {
        None | Some(0) => String::new(),
        Some(count) => {
            format!("Sources that are spared, because their folders were imported within the period: {count}.\n")
        }
    };
    print(&match verb {
        _ if as_json || common.output.format() == Format::Json => format!("{data:#}\n"),
        Verb::Status(_) | Verb::Set(_) => {
            format!(
                "{}\n{}{spared}",
                policy_table(&data),
                runs_table(list(&data["recent_runs"]))
            )
        }
        Verb::Prune(_) => runs_table(std::slice::from_ref(&data)) + &spared,
        Verb::Runs(_) => runs_table(list(&data)),
    })?;
    if data["status"] == "failed" {
        let what = format!("the retention run failed: {}", cell(&data["error_message"]));
        return Err(Failure::new(failure::GENERAL, what).into());
    }
    Ok(())
}

fn prune(client: &Client, query: &str, args: &Prune) -> Result<Value> {
    let body = json!({"batch_size": args.batch_size, "dry_run": args.dry_run});
    let mut run = client.post(&format!("{PATH}/prune?{query}"), &body)?;
    let spared_sources = run.get("spared_sources").cloned();
    while run["status"] == "running" {
        eprintln!(
            "running: {} memories and {} messages deleted",
            run["deleted_nodes"], run["deleted_transcripts"]
        );
        pause(POLL_EVERY)?;
        let runs = client.get(&format!("{PATH}/runs?{query}"))?;
        let same = list(&runs).iter().find(|listed| listed["run_id"] == run["run_id"]);
        run = same.cloned().context("find the run among the latest ones")?;
    }
    if let Some(count) = spared_sources {
        run["spared_sources"] = count;
    }
    Ok(run)
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

fn policy_table(policy: &Value) -> String {
    let fields = [
        "tenant_id",
        "enabled",
        "retention_days",
        "prune_interval_hours",
        "last_pruned_at",
        "next_due_at",
    ];
    let head = ["TENANT", "ENABLED", "DAYS", "INTERVAL (H)", "LAST RUN", "NEXT RUN"];
    table(&head, &[fields.map(|field| cell(&policy[field])).to_vec()])
}

fn runs_table(runs: &[Value]) -> String {
    let row = |run: &Value| {
        let fields = [
            "run_id",
            "status",
            "started_at",
            "cutoff",
            "deleted_nodes",
            "deleted_edges",
            "deleted_transcripts",
        ];
        let spared = run["spared"].as_object().into_iter().flatten();
        let spared: u64 = spared.filter_map(|(_, count)| count.as_u64()).sum();
        let note = match run["status"].as_str() {
            _ if run["dry_run"] == true => "dry run: nothing was deleted",
            Some("skipped") => "retention is disabled",
            _ => run["error_message"].as_str().unwrap_or_default(),
        };
        let mut row = fields.map(|field| cell(&run[field])).to_vec();
        row.extend([spared.to_string(), note.to_owned()]);
        row
    };
    let head = [
        "RUN", "STATUS", "STARTED", "CUTOFF", "MEMORIES", "LINKS", "MESSAGES", "SPARED", "NOTE",
    ];
    table(&head, &runs.iter().map(row).collect::<Vec<_>>())
}
