//! `waggle model check`: tries a model with a short and a long text.

use std::path::PathBuf;

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::client::block_on;
use waggle_client::commands::curate::{ModelArgs, check_curator};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, cell, print_error, table};
use waggle_config::checked::embedding::EmbeddingConfig;
use waggle_config::raw::Raw;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// A node's configuration. Default: the variables that start with WAGGLE__EMBEDDING__.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["endpoint", "command", "preset"])]
    config: Option<PathBuf>,
    #[command(flatten)]
    curator: ModelArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(args: &Args) -> Result<()> {
    print_error("trying a short and a long text");
    let results = if args.curator.is_given() {
        check_curator(&args.curator)?
    } else {
        let mut raw = args.config.as_deref().map_or_else(Raw::default, Raw::load);
        raw.overlay_environment(crate::config_file::variables());
        let config = EmbeddingConfig::check(&raw)?;
        block_on(async { Ok(waggle_node::check_embeddings(config).await) })?
    };
    let row = |(name, result): &(&str, Result<String, String>)| {
        let (Ok(detail) | Err(detail)) = result;
        json!({"check": name, "status": if result.is_ok() { "ok" } else { "fail" }, "detail": detail})
    };
    let checks: Vec<Value> = results.iter().map(row).collect();
    args.output.show(&json!({"checks": checks}), || {
        let rows = checks
            .iter()
            .map(|check| ["check", "status", "detail"].map(|name| cell(&check[name])).to_vec());
        table(&["CHECK", "STATUS", "DETAIL"], &rows.collect::<Vec<_>>())
    })?;
    if results.iter().any(|(_, result)| result.is_err()) {
        return Err(Failure::new(failure::CHECK_FAILED, "the model will not work as it is set up").into());
    }
    Ok(())
}
