//! `waggle backup create`: once, on a schedule, or continuously.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use waggle_client::output::{OutputArgs, print_error};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_config::{GatewayConfig, checked};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;

use super::encryption::{self, Recipient};
use super::follow;
use super::location::Location;
use super::manifest::{self, Found, Manifest, Series};
use super::report::{describe, summary};
use super::retry::Retry;
use crate::progress::Progress;
use crate::roles::seeds::Expected;
use crate::roles::shard_reader::{Interrupted, ShardReader, Source};

const BASE_EVERY: Duration = Duration::from_secs(6 * 3_600);
/// Attempts when a node stops or a tenant moves during the backup.
const ATTEMPTS_MAX: usize = 3;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// A directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION")]
    to: String,
    /// The configuration file of a gateway, for its certificate and node addresses.
    #[arg(long, value_name = "FILE", required_unless_present = "data")]
    config: Option<PathBuf>,
    /// Instead of --config, the data directory of a running `waggle standalone` or `waggle dev`.
    #[arg(long, value_name = "DIR", conflicts_with = "config")]
    data: Option<PathBuf>,
    #[command(flatten)]
    cluster: Expected,
    /// Encrypt to this public key of age. May be repeated.
    #[arg(long = "recipient", value_name = "KEY", value_parser = encryption::recipient)]
    recipients: Vec<Recipient>,
    /// Back up only this tenant, with its keys and policy.
    #[arg(long, value_name = "ID")]
    tenant: Option<TenantId>,
    /// Record only what has been erased or revoked, so that restoring an older backup does not bring it back.
    #[arg(long)]
    erasures_only: bool,
    /// Keep running, and start a backup at this interval, such as 15m or 24h.
    #[arg(long, value_name = "INTERVAL", value_parser = interval)]
    every: Option<Duration>,
    /// Keep running, and archive the cluster's log every ten seconds, so that any moment can be restored. --every then says how
    /// often a new base is taken [default: 6h].
    #[arg(long, value_name = "WHEN", num_args = 0..=1, require_equals = true, default_missing_value = "always", conflicts_with_all = ["tenant", "erasures_only"])]
    follow: Option<When>,
    /// After a success, delete all but this many backups of the same cluster, tenant and kind [default: keep all].
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..))]
    keep: Option<u32>,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum When {
    Always,
    /// Unless the location has backups, and none of them is continuous.
    Auto,
    Never,
}

pub(crate) fn interval(text: &str) -> Result<Duration, String> {
    let parsed = text.parse::<jiff::SignedDuration>().ok();
    parsed
        .and_then(|parsed| Duration::try_from(parsed).ok())
        .filter(|interval| *interval >= Duration::from_secs(1))
        .ok_or_else(|| "use hours, minutes or seconds, such as 24h or 15m; at least 1s".to_owned())
}

/// Backs up the server that runs on `data` continuously, for as long as this process lives. Checks the location first.
pub(crate) fn in_background(data: &std::path::Path, to: &str, options: &[String]) -> Result<impl FnOnce() + use<>> {
    #[derive(clap::Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }
    let fixed = [
        "backup".to_owned(),
        "--follow".to_owned(),
        format!("--to={to}"),
        format!("--data={}", data.display()),
    ];
    let args = <Line as clap::Parser>::try_parse_from(fixed.iter().chain(options))?.args;
    Location::open(to, true)?;
    Ok(move || {
        while let Err(error) = create(&args) {
            tracing::error!("continuous backup failed, and is tried again: {error:#}");
            #[expect(clippy::disallowed_methods, reason = "a schedule waits for a time")]
            std::thread::sleep(Duration::from_secs(60));
        }
    })
}

pub(super) fn run(args: &Args) -> Result<()> {
    if args.follow.is_some_and(|when| when != When::Never) {
        follow::stop::on_signals()?;
    }
    create(args)
}

fn create(args: &Args) -> Result<()> {
    // A backup holds every tenant's text.
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    let may_follow = args.follow.is_some_and(|when| when != When::Never);
    let location = Location::open(&args.to, true)?;
    let Some(every) = args.every.or(may_follow.then_some(BASE_EVERY)) else {
        return once(args, &location);
    };
    // A schedule outlasts an outage of the cluster, but a wrong configuration should fail at once.
    gateway_config(args)?;
    let mut retry = Retry::new(every);
    loop {
        let began = Instant::now();
        let done = match follows(args, &location) {
            Ok(true) => follow::run(&follow::Settings {
                location: &location,
                connect: &|| connect(args),
                recipients: &args.recipients,
                every,
                keep: args.keep,
                output: args.output,
            }),
            Ok(false) => once(args, &location),
            Err(error) => Err(error),
        };
        let pause = retry
            .after(done)
            .unwrap_or_else(|| every.saturating_sub(began.elapsed()));
        #[expect(clippy::disallowed_methods, reason = "a schedule waits for a time")]
        std::thread::sleep(pause);
    }
}

fn follows(args: &Args, location: &Location) -> Result<bool> {
    if args.follow != Some(When::Auto) {
        return Ok(args.follow == Some(When::Always));
    }
    let (mut has_full, mut has_continuous) = (false, false);
    for (_, found) in manifest::catalog(location)? {
        if let Found::Complete(backup) = found {
            has_full |= backup.base.is_none();
            has_continuous |= backup.base.is_some();
        }
    }
    Ok(has_continuous || !has_full)
}

fn gateway_config(args: &Args) -> Result<Option<GatewayConfig>> {
    let raw = args.config.as_deref().map(crate::config_file::load);
    Ok(raw.as_ref().map(checked::gateway).transpose()?)
}

fn connect(args: &Args) -> Result<ShardReader> {
    let config = gateway_config(args)?;
    let source = config
        .as_ref()
        .map(Source::Cluster)
        .or(args.data.as_deref().map(Source::Dev));
    let tenant = args.tenant.as_ref().map_or("", TenantId::as_str);
    ShardReader::begin(&source.context("pass --config or --data")?, &args.cluster, tenant)
}

fn once(args: &Args, location: &Location) -> Result<()> {
    let mut attempts = 0;
    let manifest = loop {
        attempts += 1;
        let started_at = System::new().wall();
        let id = manifest::new_id(&started_at.to_string());
        let error = match write(args, location, &id, started_at.0) {
            Ok(manifest) => break manifest,
            Err(error) => error,
        };
        if let Err(left) = manifest::delete(location, &id) {
            print_error(&format!(
                "warning: files of the failed backup {id} may remain: {left:#}"
            ));
        }
        if attempts == ATTEMPTS_MAX || !error.is::<Interrupted>() {
            return Err(error);
        }
        print_error(&format!("{error}; starting again"));
    };
    args.output
        .show(&describe(&manifest), || format!("Created {}\n", summary(&manifest)))?;
    args.keep.map_or(Ok(()), |keep| prune(location, &manifest, keep))
}

fn write(args: &Args, location: &Location, id: &str, started_at: i64) -> Result<Manifest> {
    let reader = connect(args)?;
    let placement = reader.placement();
    let all = placement.shards.iter().map(|known| known.shard);
    let data: Vec<ShardId> = all.filter(|shard| *shard != ShardId::META).collect();
    let mut shards = match &args.tenant {
        Some(tenant) => placement.shard_of(tenant).into_iter().collect(),
        None => data.clone(),
    };
    // Last, so that it knows every tenant and policy that the data refers to.
    shards.push(ShardId::META);

    let (mut rows, mut erasures) = (
        Series::new(&args.recipients, location, id, "rows"),
        Series::new(&args.recipients, location, id, "erasures"),
    );
    let (mut row_count, mut progress) = (0, Progress::new());
    for (done, shard) in shards.iter().enumerate() {
        reader.read(*shard, args.erasures_only, &mut |page| {
            row_count += page.count;
            progress.show(|| format!("shard {} of {}, {row_count} rows", done + 1, shards.len()));
            rows.append(&page.rows)?;
            erasures.append(&page.erasures)
        })?;
    }
    let manifest = Manifest {
        version: if args.recipients.is_empty() {
            manifest::VERSION
        } else {
            manifest::ENCRYPTED_VERSION
        },
        recipients: args.recipients.iter().map(Recipient::to_string).collect(),
        id: id.to_owned(),
        cluster_id: placement.cluster.to_string(),
        tenant: args.tenant.as_ref().map(TenantId::to_string),
        erasures_only: args.erasures_only,
        format: placement.format.0,
        shards: u32::try_from(data.len())?,
        replication: placement.replication,
        secret_marks: placement.secret_marks.clone(),
        row_count,
        rows: rows.finish()?,
        erasures: erasures.finish()?,
        started_at,
        finished_at: System::new().wall().0,
        ..Manifest::default()
    };
    manifest.write(location)?;
    if args.tenant.is_none() && !args.erasures_only {
        reader.finish(started_at);
    }
    Ok(manifest)
}

/// Deletes the oldest backups like `newest`, which itself always stays, whatever the clocks said before.
fn prune(location: &Location, newest: &Manifest, keep: u32) -> Result<()> {
    let is_alike = |other: &Manifest| {
        other.id != newest.id
            && other.cluster_id == newest.cluster_id
            && other.tenant == newest.tenant
            && other.erasures_only == newest.erasures_only
            && other.base.is_none()
    };
    let alike = manifest::catalog(location)?
        .into_iter()
        .filter(|(_, found)| matches!(found, Found::Complete(other) if is_alike(other)));
    for (id, _) in alike.skip(keep as usize - 1) {
        manifest::delete(location, &id)?;
        print_error(&format!("deleted the older backup {id}"));
    }
    Ok(())
}
