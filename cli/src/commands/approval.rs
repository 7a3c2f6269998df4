//! `waggle approval`: writes that a namespace holds until somebody approves them.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::client::{Client, ClientArgs};
use waggle_client::commands::person::Writers;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, cell, table};

const PATH: &str = "/api/approvals";
const SUMMARY_CHARS_MAX: usize = 60;
const LINE_CHARS_MAX: usize = 100;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// List approvals, oldest first: the tenant's with an administrator's key, otherwise your own.
    List {
        /// Which approvals to list.
        #[arg(long, default_value = "pending", value_parser = ["pending", "executed", "failed", "rejected", "expired", "all"])]
        status: String,
        #[command(flatten)]
        common: Common,
    },
    /// Show one approval with the whole held write.
    Show {
        /// The approval.
        id: u64,
        #[command(flatten)]
        common: Common,
    },
    /// Execute or discard a held write. Fails if the approval ends otherwise than asked.
    Decide {
        /// The approval.
        id: u64,
        /// What to do with the held write.
        #[arg(value_parser = ["approve", "reject"])]
        decision: String,
        /// Why. The requester can read it.
        #[arg(long)]
        note: Option<String>,
        #[command(flatten)]
        common: Common,
    },
}

#[derive(clap::Args)]
pub(crate) struct Common {
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn run(verb: &Verb) -> Result<()> {
    let (Verb::List { common, .. } | Verb::Show { common, .. } | Verb::Decide { common, .. }) = verb;
    let client = if matches!(verb, Verb::Decide { .. }) {
        common.client.public()?
    } else {
        common.client.for_reading()?
    };
    match verb {
        Verb::List { status, .. } => {
            let all = list(&client, if status == "all" { "" } else { status })?;
            common.output.show(&json!({"approvals": all}), || {
                let admin = common.client.admin();
                overview(&all, &Writers::of(admin.as_ref().unwrap_or(&client), ""))
            })
        }
        Verb::Show { id, .. } => {
            let approval = client.get(&format!("{PATH}/{id}"))?;
            common.output.show(&approval, || details(&approval))
        }
        Verb::Decide { id, decision, note, .. } => {
            let approval = client.post(&format!("{PATH}/{id}"), &json!({"decision": decision, "note": note}))?;
            common.output.show(&approval, || details(&approval))?;
            let expected = if decision == "approve" { "executed" } else { "rejected" };
            if approval["status"] == expected {
                return Ok(());
            }
            let what = format!("approval {id} ended as {}, not {expected}", cell(&approval["status"]));
            Err(Failure::new(failure::GENERAL, what).into())
        }
    }
}

fn list(client: &Client, status: &str) -> Result<Vec<Value>> {
    let (mut all, mut after) = (Vec::new(), 0_u64);
    loop {
        let page = client.get(&format!("{PATH}?status={status}&limit=200&after={after}"))?;
        all.extend(page["approvals"].as_array().into_iter().flatten().cloned());
        match page["next_after"].as_str() {
            Some(next) => after = next.parse()?,
            None => return Ok(all),
        }
    }
}

fn overview(all: &[Value], writers: &Writers) -> String {
    let row = |approval: &Value| {
        let fields = ["id", "status", "operation", "namespace", "requester", "created_at"];
        let mut row = fields.map(|field| cell(&approval[field])).to_vec();
        row[4] = writers.name(&row[4]);
        row.push(waggle_client::output::text_cell(
            &cell(&approval["preview"]),
            SUMMARY_CHARS_MAX,
        ));
        row
    };
    let head = [
        "ID",
        "STATUS",
        "OPERATION",
        "NAMESPACE",
        "REQUESTER",
        "CREATED",
        "WRITE",
    ];
    table(&head, &all.iter().map(row).collect::<Vec<_>>())
}

fn details(approval: &Value) -> String {
    let mut rows = Vec::new();
    for (field, value) in approval.as_object().into_iter().flatten() {
        let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        for value in values {
            let characters: Vec<char> = cell(value).chars().collect();
            for (position, part) in characters.chunks(LINE_CHARS_MAX).enumerate() {
                let name = if position == 0 { field.clone() } else { String::new() };
                rows.push(vec![name, part.iter().collect::<String>()]);
            }
        }
    }
    table(&["FIELD", "VALUE"], &rows)
}
