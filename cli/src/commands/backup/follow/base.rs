//! Begins a log: after a new base, or at the end of a stored one.

use std::collections::BTreeSet;
use std::time::Instant;

use anyhow::{Context as _, Result};
use waggle_client::output::print_error;
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::wire::ReadLogsRequest;

use super::log::{Log, Trouble};
use super::writer::{Fence, Writer};
use super::{BASE_PREFIX, Settings, keep};
use crate::commands::backup::catalog::Catalog;
use crate::commands::backup::create::{describe_cluster, parent_of};
use crate::commands::backup::findings::Monitor;
use crate::commands::backup::lines::{Continues, Line, Lines};
use crate::commands::backup::manifest::{self, Base, Head, Manifest, Series, ShardBase};
use crate::progress::Progress;
use crate::roles::shard_reader::ShardReader;

pub(super) struct Begun<'a> {
    pub(super) log: Log<'a>,
    pub(super) reader: ShardReader,
    pub(super) manifest: Manifest,
    /// Of the next scheduled base.
    pub(super) due: Instant,
}

fn look(settings: &Settings<'_>, monitor: &mut Monitor<'_>, reader: &ShardReader) -> Result<(Catalog, Fence)> {
    // First, so that the archive's age is a metric even if the location never works.
    reader.read_logs(&ReadLogsRequest::default());
    let can_fence = monitor.abilities(settings.location)?.can_fence;
    let fence = if can_fence { Fence::Conditional } else { Fence::Lookup };
    Ok((Catalog::read(settings.location)?, fence))
}

/// Finds the line that the cluster continues, and that line's log if it can be used.
pub(super) fn resume<'a>(settings: &Settings<'a>, monitor: &mut Monitor<'_>) -> Result<(Continues, Option<Begun<'a>>)> {
    let reader = (settings.begin)()?;
    let (catalog, fence) = look(settings, monitor, &reader)?;
    let (lines, mut diverged) = (Lines::of(&catalog), Vec::new());
    let mut found: Option<(&Line<'_>, &Manifest, Log<'a>)> = None;
    for line in lines.of_cluster(&reader.placement().cluster.to_string()) {
        let last = line.backups.iter().find(|backup| backup.base.is_some());
        let last = last.filter(|last| last.lineage.is_some() && !last.has_unknown_end);
        let Some((last, head)) = last.and_then(|last| Some((*last, last.head.clone()?))) else {
            continue;
        };
        let writer = Writer::new(settings.location, last.id.clone(), settings.recipients, fence, head);
        let log = Log::resume(writer, &reader);
        match log.trouble() {
            Some(Trouble::Diverged(_)) => diverged.push(line.name.clone()),
            // Purged entries cannot be compared, so another line may fit better.
            Some(Trouble::Gap(_)) => found = found.or(Some((line, last, log))),
            _ => {
                found = Some((line, last, log));
                break;
            }
        }
    }
    let Some((line, last, log)) = found else {
        if !diverged.is_empty() {
            print_error(
                "warning: the cluster's log does not continue the archive, as after a return to an older copy of the data",
            );
        }
        return Ok((Continues::NoneOf(diverged), None));
    };
    let waits = match log.trouble() {
        Some(trouble @ (Trouble::Gap(_) | Trouble::ClockWentBack)) => {
            print_error(&format!("{trouble}, so it needs a new base"));
            None
        }
        _ => keep::until_due(line.backups.iter().copied(), settings.every, System::new().wall().0),
    };
    let recipients = BTreeSet::from_iter(settings.recipients.iter().map(ToString::to_string));
    // Entries behind a missing file could never be restored.
    let is_usable = recipients == last.recipients.iter().cloned().collect()
        && last
            .first_missing(&settings.location.list(&last.id)?.files, last.segments())
            .is_none();
    let begun = Begun {
        log,
        reader,
        manifest: last.clone(),
        due: Instant::now() + waits.unwrap_or_default(),
    };
    Ok((Continues::Line(line.name.clone()), is_usable.then_some(begun)))
}

pub(super) fn take<'a>(settings: &Settings<'a>, monitor: &mut Monitor<'_>, known: &Continues) -> Result<Begun<'a>> {
    let (reader, began, started_at) = ((settings.begin)()?, Instant::now(), System::new().wall());
    let (catalog, fence) = look(settings, monitor, &reader)?;
    let lines = Lines::of(&catalog);
    let mut manifest = Manifest {
        version: manifest::CONTINUOUS_VERSION,
        ..describe_cluster(&reader, catalog.new_id(started_at), settings.recipients, started_at)?
    };
    let own = lines
        .of_cluster(&manifest.cluster_id)
        .into_iter()
        .find(|line| known.may_be(line));
    let waits = own.and_then(|line| keep::until_due(line.backups.iter().copied(), settings.every, started_at.0));
    let id = manifest.id.clone();
    let mut log = Log::new(Writer::new(
        settings.location,
        id,
        settings.recipients,
        fence,
        Head::default(),
    ));
    let written = write(settings, &reader, &mut log, &mut manifest, waits.is_none()).and_then(|()| {
        lines.place(&mut manifest, parent_of(&reader)?, known);
        manifest.write(settings.location)
    });
    if let Err(error) = written {
        manifest::discard(settings.location, &manifest.id);
        return Err(error);
    }
    log.publish();
    reader.finish(started_at.0, manifest.bytes());
    let due = began + waits.unwrap_or(settings.every);
    Ok(Begun {
        log,
        reader,
        manifest,
        due,
    })
}

fn write(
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
                log.add_shard(shard, page.next_index, page.taken_at);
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
    Ok(())
}
