//! The SQLite file of the older product Waggle into a tenant: it is read without writing to it, becomes a file like
//! Waggle's own JSON backup, and is imported like one. `waggle import FILE` knows such a file by its first bytes;
//! `migrate-sqlite` is its name in Waggle's command line.

mod database;
mod error;
mod lines;
mod positions;
mod schema;
mod spool;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use anyhow::Result;
use serde_json::{Value, json};

use super::transfer::How;
use crate::client::{Client, ClientArgs};
use crate::failure::{self, Failure};
use crate::output::{JsonArgs, decode};
use crate::responses::Capabilities;

pub(super) use database::is_one;

/// The tenant of the original Waggle where none is configured.
const ORIGINAL_DEFAULT: &str = "local-default";

#[derive(clap::Args)]
pub struct Args {
    /// Waggle's SQLite database. It is not modified.
    #[arg(long, value_name = "FILE")]
    db_path: PathBuf,
    /// Source tenant, required if the database has several. Data is always imported into the API key's tenant.
    #[arg(long, value_name = "ID")]
    tenant_id: Option<String>,
    /// The API key's tenant, to confirm that it is meant although --tenant-id names another.
    #[arg(long, value_name = "ID")]
    into: Option<String>,
    #[command(flatten)]
    how: How,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: JsonArgs,
}

pub fn run(args: Args) -> Result<()> {
    let client = args.client.public()?;
    let filled = tenant_of_key(&client)?;
    // In the original Waggle, --tenant-id named the tenant to fill. Its default name, and the only tenant of `waggle dev`, cannot
    // be such a mistake.
    let implied = args
        .tenant_id
        .as_ref()
        .filter(|named| *named != ORIGINAL_DEFAULT && filled != crate::context::DEV_TENANT);
    if let Some(meant) = args.into.as_ref().or(implied).filter(|meant| **meant != filled) {
        let what = format!("the API key belongs to the tenant {filled}, not to {meant}; nothing was imported");
        let next = format!("use a key of {meant}, or pass --into {filled}");
        return Err(Failure::new(failure::USAGE, what).next(next).into());
    }
    args.output
        .show(&migrate(&args.db_path, args.tenant_id.as_deref(), args.how, &client)?)
}

fn tenant_of_key(client: &Client) -> Result<String> {
    let capabilities = client.post("/api/tools/memory_capabilities", &json!({}))?;
    Ok(decode::<Capabilities>(&capabilities)?.tenant_id)
}

/// Reads all of the file before anything is sent: one that turns out to be damaged changes nothing.
pub(super) fn migrate(path: &Path, tenant: Option<&str>, how: How, client: &Client) -> Result<Value> {
    let spooled = spool::spool(path, tenant).map_err(Failure::from)?;
    let filled = tenant_of_key(client)?;
    let mut query = how.query();
    query.push(("format", "backup".to_owned()));
    let mut report = client.upload("/api/graph/import", &query, spooled.file)?;
    let counts = &spooled.counts;
    report["format"] = json!("waggle_sqlite");
    report["tenant_id"] = json!(filled);
    report["source"] = json!({
        "tenant_id": spooled.tenant,
        "schema_version": spooled.schema_version,
        "values_unreadable": counts.unreadable,
        "messages_known": counts.messages_known,
        "messages_unknown": counts.messages_unknown,
        "columns_ignored": spooled.columns_ignored,
    });
    Ok(report)
}
