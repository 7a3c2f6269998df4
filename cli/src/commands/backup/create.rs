//! `waggle backup create`: once, on a schedule, or continuously.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use waggle_client::output::{OutputArgs, print_error};
use waggle_config::identity::{self, Access, DataDir};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;

use super::catalog::{Catalog, Found};
use super::encryption::{self, Recipient};
use super::findings::Monitor;
use super::follow;
use super::lines::{Continues, Fork, Lines};
use super::location::{Location, Unavailable, is_refusal};
use super::manifest::{self, Manifest, Series};
use super::report::{describe, summary};
use super::retry::Retry;
use crate::progress::Progress;
use crate::roles::seeds::Expected;
use crate::roles::shard_reader::{Interrupted, ShardReader, Source};

const BASE_EVERY: Duration = Duration::from_secs(6 * 3_600);
/// The file in a server's data directory that has the device and the path of its directory of backups.
const LAST_USED: &str = "identity/backup-location";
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
    /// After a success, delete all but this many backups of the same timeline, tenant and kind [default: keep all].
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

/// Backs up the server that runs on `data` continuously, for as long as this process lives. The location must be there only at
/// the first start.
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
    let (dir, absolute) = (DataDir::new(data), std::path::absolute(to)?);
    let (last_used, path) = (dir.root().join(LAST_USED), format!(" {}", absolute.display()));
    let last = std::fs::read_to_string(&last_used).unwrap_or_default();
    let last_device = last.strip_suffix(&path).and_then(|device| device.parse().ok());
    let device = match Location::open_to_write(to, last_device) {
        Err(error) if error.is::<Unavailable>() && dir.started().exists() => last_device,
        opened => opened?.device(),
    };
    Ok(move || {
        if let Some(device) = device.filter(|_| device != last_device)
            && let Err(error) = identity::write(&last_used, format!("{device}{path}").as_bytes(), Access::Owner)
        {
            print_error(&format!("warning: {error}"));
        }
        schedule(&args, args.every.unwrap_or(BASE_EVERY), device)
    })
}

pub(super) fn run(args: &Args) -> Result<()> {
    let may_follow = args.follow.is_some_and(|when| when != When::Never);
    if may_follow {
        follow::stop::on_signals()?;
    }
    // A schedule outlasts an outage, but a wrong configuration should fail at once.
    let location = Location::open(&args.to, true)?;
    let Some(every) = args.every.or(may_follow.then_some(BASE_EVERY)) else {
        let mut monitor = Monitor::new(&args.to, args.data.as_deref(), args.keep.is_some(), None);
        return once(args, &location, &mut monitor);
    };
    source(args)?;
    drop(location);
    schedule(args, every, None)
}

fn schedule(args: &Args, every: Duration, last_device: Option<u64>) -> ! {
    let (begin, find) = (|| begin(args), || ShardReader::find(&source(args)?, &args.cluster));
    let mut monitor = Monitor::new(
        &args.to,
        args.data.as_deref(),
        args.keep.is_some(),
        Some((every, &find)),
    );
    let mut retry = Retry::new(every);
    loop {
        let began = Instant::now();
        let done = Location::open_to_write(&args.to, last_device).and_then(|location| {
            if !follows(args, &location)? {
                return once(args, &location, &mut monitor);
            }
            let settings = follow::Settings {
                location: &location,
                begin: &begin,
                find: &find,
                recipients: &args.recipients,
                every,
                keep: args.keep,
                output: args.output,
            };
            follow::run(&settings, &mut monitor)
        });
        if let Err(error) = &done {
            monitor.failed(error);
        }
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
    let catalog = Catalog::read(location)?;
    // A backup that cannot be read may be a full one, whose owner has not agreed to more.
    let may_be_full = |(_, found): &(String, Found)| !matches!(found, Found::Incomplete { .. });
    Ok(catalog.complete().any(|backup| backup.base.is_some()) || !catalog.backups.iter().any(may_be_full))
}

/// Read again for each backup, so that a schedule gets renewed certificates and new addresses.
fn source(args: &Args) -> Result<Source> {
    Source::of(args.config.as_deref(), args.data.as_deref())?.context("pass --config or --data")
}

fn begin(args: &Args) -> Result<ShardReader> {
    let tenant = args.tenant.as_ref().map_or("", TenantId::as_str);
    ShardReader::begin(&source(args)?, &args.cluster, tenant)
}

/// What every kind of backup says of its cluster.
pub(super) fn describe_cluster(
    reader: &ShardReader,
    id: String,
    recipients: &[Recipient],
    now: Millis,
) -> Result<Manifest> {
    let placement = reader.placement();
    Ok(Manifest {
        id,
        recipients: recipients.iter().map(Recipient::to_string).collect(),
        cluster_id: placement.cluster.to_string(),
        format: placement.format.0,
        shards: u32::try_from(placement.shards.len().saturating_sub(1))?,
        replication: placement.replication,
        secret_marks: placement.secret_marks.clone(),
        started_at: now.0,
        ..Manifest::default()
    })
}

pub(super) fn parent_of(reader: &ShardReader) -> Result<Option<Fork>> {
    let parent = reader.parent()?.map(|text| serde_json::from_str(&text));
    parent.transpose().context("read what the cluster was restored from")
}

fn once(args: &Args, location: &Location, monitor: &mut Monitor<'_>) -> Result<()> {
    location.set_patient(true);
    if args.keep.is_some() || args.every.is_some() {
        monitor.abilities(location)?;
    }
    let mut attempts = 0;
    let manifest = loop {
        attempts += 1;
        let catalog = match Catalog::read(location) {
            // A credential that may only write can still add a backup.
            Err(error) if is_refusal(&error) => Catalog::default(),
            catalog => catalog?,
        };
        let started_at = System::new().wall();
        let (reader, id) = (begin(args)?, catalog.new_id(started_at));
        let error = match write(args, location, &reader, &Lines::of(&catalog), id.clone(), started_at) {
            Ok(manifest) => break manifest,
            Err(error) => error,
        };
        location.set_patient(false);
        manifest::discard(location, &id);
        if attempts == ATTEMPTS_MAX || !error.is::<Interrupted>() {
            return Err(error);
        }
        location.set_patient(true);
        print_error(&format!("{error}; starting again"));
    };
    args.output
        .show(&describe(&manifest), || format!("Created {}\n", summary(&manifest)))?;
    let pruned = args.keep.map_or(Ok(()), |keep| prune(location, &manifest, keep));
    monitor.succeeded();
    monitor.survey(location, &manifest.line());
    pruned
}

fn write(
    args: &Args,
    location: &Location,
    reader: &ShardReader,
    lines: &Lines<'_>,
    id: String,
    started_at: Millis,
) -> Result<Manifest> {
    let placement = reader.placement();
    let all = placement.shards.iter().map(|known| known.shard);
    let mut shards: Vec<ShardId> = match &args.tenant {
        Some(tenant) => placement.shard_of(tenant).into_iter().collect(),
        None => all.filter(|shard| *shard != ShardId::META).collect(),
    };
    // Last, so that it knows every tenant and policy that the data refers to.
    shards.push(ShardId::META);
    let mut manifest = Manifest {
        version: if args.recipients.is_empty() {
            manifest::VERSION
        } else {
            manifest::ENCRYPTED_VERSION
        },
        tenant: args.tenant.as_ref().map(TenantId::to_string),
        erasures_only: args.erasures_only,
        ..describe_cluster(reader, id.clone(), &args.recipients, started_at)?
    };
    let (mut rows, mut erasures) = (
        Series::new(&args.recipients, location, &id, "rows"),
        Series::new(&args.recipients, location, &id, "erasures"),
    );
    let mut progress = Progress::new();
    for (done, shard) in shards.iter().enumerate() {
        reader.read(*shard, args.erasures_only, &mut |page| {
            manifest.row_count += page.count;
            manifest.position.0.insert(shard.0, page.next_index);
            progress.show(|| format!("shard {} of {}, {} rows", done + 1, shards.len(), manifest.row_count));
            rows.append(&page.rows)?;
            erasures.append(&page.erasures)
        })?;
    }
    (manifest.rows, manifest.erasures) = (rows.finish()?, erasures.finish()?);
    manifest.finished_at = System::new().wall().0;
    lines.place(&mut manifest, parent_of(reader)?, &Continues::UNKNOWN);
    manifest.write(location)?;
    if args.tenant.is_none() && !args.erasures_only {
        reader.finish(started_at.0, manifest.bytes());
    }
    Ok(manifest)
}

/// The oldest backups like `newest`, which itself always stays.
pub(super) fn expired<'a>(lines: &Lines<'a>, newest: &Manifest, keep: u32) -> Vec<&'a Manifest> {
    let is_alike = |other: &&Manifest| {
        other.id != newest.id
            && other.tenant == newest.tenant
            && other.erasures_only == newest.erasures_only
            && other.base.is_none()
    };
    let alike = lines.governed_by(&newest.line()).into_iter().filter(is_alike);
    alike.skip(keep as usize - 1).collect()
}

fn prune(location: &Location, newest: &Manifest, keep: u32) -> Result<()> {
    let catalog = Catalog::read(location)?;
    let old = expired(&Lines::of(&catalog), newest, keep);
    manifest::expire(location, old.iter().map(|it| it.id.as_str()).collect())
}
