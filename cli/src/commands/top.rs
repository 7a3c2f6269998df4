//! `waggle top`: who causes the load.

use anyhow::Result;
use serde_json::Value;
use waggle_client::client::ClientArgs;
use waggle_client::output::{OutputArgs, cell, table};

use super::load;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// How many tenants and keys to list, up to 100.
    #[arg(long, default_value_t = 10)]
    limit: u32,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn run(args: &Args) -> Result<()> {
    let client = args.client.admin()?;
    let mut busiest = client.get(&format!("/api/admin/cluster/busiest?limit={}", args.limit))?;
    for tenant in busiest["tenants"].as_array_mut().into_iter().flatten() {
        let size = tenant["tenant_id"].as_str().and_then(|id| load::of_tenant(&client, id));
        tenant["bytes"] = size.into();
    }
    args.output.show(&busiest, || {
        let mut tenants = rows(&busiest["tenants"], &["tenant_id", "calls_per_minute"]);
        for (row, tenant) in tenants
            .iter_mut()
            .zip(busiest["tenants"].as_array().into_iter().flatten())
        {
            row.push(load::bytes(tenant["bytes"].as_u64()));
        }
        if tenants.is_empty() {
            return "No node has served a call in the last minute.\n".to_owned();
        }
        let keys = rows(
            &busiest["keys"],
            &["tenant_id", "credential", "name", "calls_per_minute"],
        );
        table(&["TENANT", "CALLS/MIN", "SIZE"], &tenants)
            + "\n"
            + &table(&["TENANT", "CREDENTIAL", "NAME", "CALLS/MIN"], &keys)
    })
}

fn rows(list: &Value, fields: &[&str]) -> Vec<Vec<String>> {
    let row = |item: &Value| fields.iter().map(|field| cell(&item[field])).collect();
    list.as_array().into_iter().flatten().map(row).collect()
}
