//! `waggle backup create --follow`: takes a base on schedule and after a gap, and archives the log behind each one.
//!
//! A base and its log are one folder that needs no other. So followers share no file, and any folder can be deleted whole. The
//! log of the old base is followed until the new base is complete, so that no moment between them is lost.

mod keep;
mod log;
pub(super) mod stop;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow};
use waggle_client::output::{OutputArgs, print_error};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::cluster::meta::ShardId;

use super::encryption::Recipient;
use super::location::Location;
use super::manifest::{self, Base, Manifest, Series, ShardBase};
use super::report::{describe, summary};
use super::retry::Retry;
use crate::progress::Progress;
use crate::roles::shard_reader::ShardReader;
use log::Log;

/// Gaps that follow each other sooner are waited out like failures, so that bases do not pile up.
const GAPS_APART_MIN: Duration = Duration::from_secs(600);
/// The files of a base begin with it.
const BASE_PREFIX: &str = "base-";

pub(crate) struct Settings<'a> {
    pub(crate) location: &'a Location,
    pub(crate) connect: &'a dyn Fn() -> Result<ShardReader>,
    pub(crate) recipients: &'a [Recipient],
    pub(crate) every: Duration,
    pub(crate) keep: Option<u32>,
    pub(crate) output: OutputArgs,
}

pub(crate) fn run(settings: &Settings<'_>) -> ! {
    std::thread::scope(|scope| {
        let mut retry = Retry::new(settings.every);
        let mut is_replaced = Arc::new(AtomicBool::new(false));
        loop {
            while stop::is_asked() {
                std::thread::park();
            }
            let Taken {
                log,
                reader,
                manifest,
                due,
            } = match take_base(settings) {
                Ok(taken) => taken,
                Err(error) => {
                    pause(&mut retry, error);
                    continue;
                }
            };
            std::mem::take(&mut is_replaced).store(true, Ordering::Relaxed);
            let (ends, (needs_base, asked)) = (Arc::clone(&is_replaced), mpsc::sync_channel(1));
            scope.spawn(move || log.follow(reader, &ends, &needs_base));
            // A closed output must not end the backups.
            let _ = settings
                .output
                .show(&describe(&manifest), || format!("Created {}\n", summary(&manifest)));
            if let Some(Err(error)) = settings
                .keep
                .map(|keep| keep::prune(settings.location, &manifest, settings.every, keep))
            {
                print_error(&format!("warning: older backups were not deleted: {error:#}"));
            }
            let waiting_since = Instant::now();
            let why = asked.recv_timeout(due.saturating_duration_since(waiting_since)).ok();
            if why.is_none() || waiting_since.elapsed() >= GAPS_APART_MIN {
                retry = Retry::new(settings.every);
            }
            if let Some(why) = why {
                pause(&mut retry, anyhow!("{why}, so it needs a new base"));
            }
        }
    })
}

#[expect(clippy::disallowed_methods, reason = "a schedule waits for a time")]
fn pause(retry: &mut Retry, error: anyhow::Error) {
    std::thread::sleep(retry.after(Err(error)).unwrap_or_default());
}

struct Taken<'a> {
    log: Log<'a>,
    reader: ShardReader,
    manifest: Manifest,
    /// Of the next scheduled base.
    due: Instant,
}

fn take_base<'a>(settings: &Settings<'a>) -> Result<Taken<'a>> {
    let (reader, began, started_at) = ((settings.connect)()?, Instant::now(), System::new().wall());
    let id = manifest::new_id(&started_at.to_string());
    let mut log = Log::new(settings.location, id.clone(), settings.recipients);
    // First, so that the archive's age is a metric even if the location never works.
    log.read(&reader);
    let cluster_id = reader.placement().cluster.to_string();
    let waits = keep::until_due(
        &manifest::catalog(settings.location)?,
        &cluster_id,
        settings.every,
        started_at.0,
    );
    let mut manifest = Manifest {
        version: manifest::CONTINUOUS_VERSION,
        recipients: settings.recipients.iter().map(Recipient::to_string).collect(),
        id,
        cluster_id,
        format: reader.placement().format.0,
        shards: u32::try_from(reader.placement().shards.len().saturating_sub(1))?,
        replication: reader.placement().replication,
        secret_marks: reader.placement().secret_marks.clone(),
        started_at: started_at.0,
        ..Manifest::default()
    };
    if let Err(error) = write_base(settings, &reader, &mut log, &mut manifest, waits.is_none()) {
        if let Err(left) = manifest::delete(settings.location, &manifest.id) {
            print_error(&format!(
                "warning: files of the failed backup {} may remain: {left:#}",
                manifest.id
            ));
        }
        return Err(error);
    }
    reader.finish(started_at.0);
    let due = began + waits.unwrap_or(settings.every);
    Ok(Taken {
        log,
        reader,
        manifest,
        due,
    })
}

fn write_base(
    settings: &Settings<'_>,
    reader: &ShardReader,
    log: &mut Log<'_>,
    manifest: &mut Manifest,
    is_scheduled: bool,
) -> Result<()> {
    let mut base = Base {
        is_scheduled,
        ..Base::default()
    };
    let (shards, mut progress) = (
        Vec::from_iter(reader.placement().shards.iter().map(|known| known.shard)),
        Progress::new(),
    );
    for (done, &ShardId(shard)) in shards.iter().enumerate() {
        let mut rows = Series::new(
            settings.recipients,
            settings.location,
            &manifest.id,
            &format!("{BASE_PREFIX}{shard:04}"),
        );
        let mut next_index = None;
        reader.read_base(ShardId(shard), &mut |page| {
            if next_index.replace(page.next_index).is_none() {
                log.add_shard(shard, page.next_index);
                base.from = base.from.max(page.taken_at);
            }
            manifest.row_count += page.count;
            progress.show(|| format!("shard {} of {}, {} rows", done + 1, shards.len(), manifest.row_count));
            rows.append(&page.rows)?;
            // The nodes would purge the log of the first shards while a large base is read.
            log.keep_up(reader)
        })?;
        let (next_index, rows) = (next_index.context("the node sent no page")?, rows.finish()?);
        base.shards.push(ShardBase {
            shard,
            next_index,
            rows,
        });
    }
    manifest.head = Some(log.complete_base(reader, base.from)?);
    (manifest.base, manifest.finished_at) = (Some(base), System::new().wall().0);
    manifest.write(settings.location)?;
    log.publish();
    Ok(())
}
