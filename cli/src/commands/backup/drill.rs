//! `waggle backup drill`: restores into a temporary directory, checks the result, and tells the cluster. It only reads the location.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, cell, print_error};
use waggle_proto::wire::BackupReport;

use super::create::interval;
use super::encryption::IdentityArgs;
use super::findings::{self, REPORT_TIME_MIN};
use super::selection::Selection;
use super::{errors, restore, scratch};
use crate::roles::rebuild::NewCluster;
use crate::roles::seeds::Expected;
use crate::roles::shard_reader::{ShardReader, Source};

#[derive(clap::Args)]
pub(crate) struct Args {
    /// A directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION")]
    from: String,
    /// The configuration file of a gateway. The drill then restores that cluster's timeline, and reports to it.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Instead of --config, the data directory of a running `waggle standalone` or `waggle dev`.
    #[arg(long, value_name = "DIR", conflicts_with = "config")]
    data: Option<PathBuf>,
    /// The timeline to restore if the location has several.
    #[arg(long, value_name = "LINE")]
    line: Option<String>,
    #[command(flatten)]
    identity: IdentityArgs,
    /// Your copy of the pepper, to check that a real restore would accept it.
    #[arg(long, value_name = "FILE", requires = "cluster_secret_file")]
    pepper_file: Option<PathBuf>,
    /// Your copy of the cluster secret.
    #[arg(long, value_name = "FILE", requires = "pepper_file")]
    cluster_secret_file: Option<PathBuf>,
    /// Keep running, and start a drill at this interval, such as 24h.
    #[arg(long, value_name = "INTERVAL", value_parser = interval)]
    every: Option<Duration>,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let Some(every) = args.every else {
        return once(args);
    };
    // A wrong configuration should fail at once.
    source(args)?;
    args.identity.read()?;
    loop {
        let began = Instant::now();
        if let Err(error) = once(args) {
            print_error(&format!(
                "error: the drill failed, and the schedule continues: {error:#}"
            ));
        }
        #[expect(clippy::disallowed_methods, reason = "a schedule waits for a time")]
        std::thread::sleep(every.saturating_sub(began.elapsed()));
    }
}

fn source(args: &Args) -> Result<Option<Source>> {
    Source::of(args.config.as_deref(), args.data.as_deref())
}

fn once(args: &Args) -> Result<()> {
    let find = |source| ShardReader::find(&source, &Expected::default());
    let cluster = source(args)?.map(find).transpose()?;
    let cluster_id = cluster.as_ref().map(|it| it.placement().cluster.to_string());
    let done = drill(args, cluster_id).map_err(errors::explained);
    if let Some(cluster) = cluster {
        let failed = done.as_ref().err();
        let report = BackupReport {
            subject: format!("{}{}", findings::DRILLS_OF, args.from),
            findings: Vec::from_iter(failed.map(|error| findings::failed_drill(&args.from, error))),
            valid_for: findings::valid_for(args.every.unwrap_or(7 * REPORT_TIME_MIN)),
            has_passed_drill: done.is_ok(),
            has_found_corruption: failed.is_some_and(|error| Failure::from_error(error).exit == failure::CHECK_FAILED),
            ..BackupReport::default()
        };
        if !cluster.report(&report) {
            print_error("warning: no node has recorded the result");
        }
    }
    let fields = done?;
    args.output.show(&fields, || {
        let [id, until, tenants, memories, seconds] =
            ["backup_id", "restored_until", "tenants", "memories", "seconds"].map(|name| cell(&fields[name]));
        format!(
            "The drill passed in {seconds} s: backup {id} restores {tenants} tenants with {memories} memories, as of {until}.\n"
        )
    })
}

fn drill(args: &Args, cluster_id: Option<String>) -> Result<Value> {
    let (began, directory) = (Instant::now(), scratch::directory()?);
    let secrets = args.pepper_file.clone().zip(args.cluster_secret_file.clone());
    let cluster = NewCluster::for_drill(directory.path().join("data"), secrets);
    let selection = Selection {
        from: args.from.clone(),
        line: args.line.clone(),
        identity: args.identity.clone(),
        cluster_id: cluster_id.clone(),
        ..Selection::default()
    };
    let built = restore::restore(&selection, &cluster, None)?.fields;
    if let Some(running) = cluster_id.filter(|running| built["source_cluster_id"] != *running) {
        let what = format!("{} has no backup of the running cluster {running}", args.from);
        return Err(Failure::new(failure::NOT_FOUND, what).into());
    }
    let mut fields = json!({"passed": true, "seconds": began.elapsed().as_secs()});
    for name in ["backup_id", "line", "restored_until", "tenants", "memories", "rows"] {
        fields[name] = built[name].clone();
    }
    Ok(fields)
}
