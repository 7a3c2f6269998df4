//! Snapshots of a shard: one compressed file per family with the rows in key order, and a manifest that says what is in
//! them and what they hash to. A directory is a snapshot only once it has its manifest and its final name; anything
//! else is left over from a crash and is removed.
//!
//! Installing goes through a durable intent. Before it is on the disk nothing of the old state is touched; after it the
//! installation is repeated at every start until it is complete. Rows are written through the log like all others;
//! ingesting table files instead would write them once less, and can replace this without a change of format.
//!
//! A replica that lags may write a snapshot of its own while one arrives from its leader: each has its own directory until
//! it is complete, and only one at a time is published ([`SnapshotLocks`]).

mod files;
mod locks;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rocksdb::{Snapshot, WriteBatch};
use waggle_domain::cluster::meta::ShardId;
use waggle_shard::Position;

use crate::fault::Fault;
use crate::key_kind::{Family, MetaKind};
use crate::keys;
use crate::open::Database;
use crate::paced_writer::PacedWriter;
pub(crate) use locks::SnapshotLocks;

use files::{
    MANIFEST, Manifest, copy_verified, damaged, file_fault, read_manifest, read_rows, write_manifest, write_rows,
};

/// Rows of one batch while installing.
const BATCH_BYTES_MAX: usize = 1 << 20;
/// One that is being written here.
const UNFINISHED: &str = "unfinished";
/// One that is being copied from elsewhere.
const ARRIVING: &str = "arriving";

/// Where a shard's snapshots are.
pub(crate) fn directory(database: &Database, shard: ShardId) -> PathBuf {
    database.path().join("snapshots").join(shard.0.to_string())
}

/// Writes the state of this moment. `taken` is called when later writes no longer matter. Without `into` the snapshot
/// becomes the shard's current one, and older ones are removed.
pub(crate) fn build(
    database: &Database,
    shard: ShardId,
    into: Option<&Path>,
    taken: impl FnOnce(),
) -> Result<(Position, Arc<Path>), Fault> {
    let shard_lock = database.snapshots.shard_lock(shard);
    // Not in the middle of an installation.
    let view = {
        let _guard = shard_lock.lock();
        database.rocks().snapshot()
    };
    taken();
    let position = position_in(database, shard, &view)?;
    if let Some(into) = into {
        write_files(database, shard, &view, &position, into)?;
        return Ok((position, Arc::from(into)));
    }
    let home = directory(database, shard);
    let (unfinished, finished) = (home.join(UNFINISHED), home.join(name(&position)));
    if let Some(there) = current(database, shard)?.filter(|(there, _)| *there == position) {
        return Ok(there);
    }
    // What a crash left.
    remove(&unfinished)?;
    check_room(database, shard, &home)?;
    if let Err(fault) = write_files(database, shard, &view, &position, &unfinished) {
        database.note_corruption(shard, &fault);
        // It may have filled the disk.
        let _ = remove(&unfinished);
        return Err(fault);
    }
    drop(view);
    // Whoever gets it may hold more than this node after a loss of power: so nothing that is in it may be lost here.
    database.sync("publish a snapshot")?;
    let _guard = shard_lock.lock();
    if let Some((newer, path)) = newest(&home, shard)?.filter(|(there, _)| there.applied >= position.applied) {
        // One from the leader came in the meantime.
        remove(&unfinished)?;
        return Ok((newer, database.snapshots.pin(path)));
    }
    // One with this name that cannot be read does not count.
    remove(&finished)?;
    publish(&unfinished, &finished)?;
    remove_others(database, &home, &[&finished], Duration::ZERO)?;
    Ok((position, database.snapshots.pin(finished)))
}

/// A snapshot is as large as the rows or the one before it, roughly, and must not take what the log and the rows need.
fn check_room(database: &Database, shard: ShardId, home: &Path) -> Result<(), Fault> {
    let mut before = 0_u64;
    for snapshot in entries(home)? {
        for file in entries(&snapshot)? {
            before += fs::metadata(&file).map_or(0, |file| file.len());
        }
    }
    let needed = before.max(database.approximate_rows_bytes(shard)?);
    let (free, reserve) = (database.free_bytes()?, database.reserve_bytes());
    if free >= reserve.saturating_add(needed) {
        return Ok(());
    }
    Err(Fault::FileSystem {
        operation: "write a snapshot",
        detail: format!("{free} bytes are free; the reserve has {reserve}, and the snapshot needs about {needed}"),
    })
}

/// The newest complete snapshot.
pub(crate) fn current(database: &Database, shard: ShardId) -> Result<Option<(Position, Arc<Path>)>, Fault> {
    let shard_lock = database.snapshots.shard_lock(shard);
    let _guard = shard_lock.lock();
    let newest = newest(&directory(database, shard), shard)?;
    Ok(newest.map(|(position, path)| (position, database.snapshots.pin(path))))
}

/// Removes the snapshots of a shard that nobody has read for so long. One that cannot be removed takes room and harms nothing.
pub(crate) fn remove_unread(database: &Database, shard: ShardId, idle: Duration) {
    let shard_lock = database.snapshots.shard_lock(shard);
    // An installation takes minutes, and there will be another time.
    let Some(_guard) = shard_lock.try_lock() else {
        return;
    };
    let home = directory(database, shard);
    // One that is being written here, or arrives, is not complete yet. An installation that failed needs its files.
    let removed = match database.meta(shard, MetaKind::SnapshotIntent) {
        Ok(None) => remove_others(database, &home, &[&home.join(UNFINISHED), &home.join(ARRIVING)], idle),
        Ok(Some(_)) => Ok(()),
        Err(fault) => Err(fault),
    };
    if let Err(fault) = removed {
        tracing::warn!(%shard, %fault, "could not remove an old snapshot");
    }
}

/// Removes the snapshots of a shard if one is older than `index` or incomplete. Returns false if such a one is still in use.
pub(crate) fn remove_before(database: &Database, shard: ShardId, index: u64) -> Result<bool, Fault> {
    let is_recent = |path: &PathBuf| {
        let applied = position_of(path, shard).ok().and_then(|position| position.applied);
        is_complete(path) && applied.is_some_and(|last| last.index >= index)
    };
    let home = directory(database, shard);
    if !entries(&home)?.iter().all(is_recent) {
        remove_unread(database, shard, Duration::ZERO);
    }
    Ok(entries(&home)?.iter().all(is_recent))
}

fn newest(home: &Path, shard: ShardId) -> Result<Option<(Position, PathBuf)>, Fault> {
    let mut newest: Option<(Position, PathBuf)> = None;
    for path in entries(home)? {
        if !is_complete(&path) {
            continue;
        }
        let position = match read_manifest(&path, shard) {
            Ok((_, position)) => position,
            // Another one can be written; this one would keep all followers waiting.
            Err(fault) => {
                tracing::warn!(%shard, %fault, "ignoring an unreadable snapshot");
                continue;
            }
        };
        if newest
            .as_ref()
            .is_none_or(|(known, _)| known.applied < position.applied)
        {
            newest = Some((position, path));
        }
    }
    Ok(newest)
}

/// What a snapshot is the result of.
pub(crate) fn position_of(from: &Path, shard: ShardId) -> Result<Position, Fault> {
    read_manifest(from, shard).map(|(_, position)| position)
}

/// Whether the files are what the manifest says.
pub(crate) fn check(from: &Path, shard: ShardId) -> Result<(), Fault> {
    verify(from, &read_manifest(from, shard)?.0)
}

/// Replaces the rows of a shard. Returns only after everything is on the disk.
pub(crate) fn install(database: &Database, shard: ShardId, from: &Path) -> Result<(Position, PathBuf), Fault> {
    let shard_lock = database.snapshots.shard_lock(shard);
    let _guard = shard_lock.lock();
    let (manifest, position) = read_manifest(from, shard)?;
    let home = directory(database, shard);
    let finished = home.join(name(&position));
    if from == finished {
        verify(from, &manifest)?;
    } else if !is_complete(&finished) {
        adopt(from, &manifest, &home.join(ARRIVING), &finished)?;
    }
    let mut intent = WriteBatch::default();
    let intent_key = keys::meta_key(shard, MetaKind::SnapshotIntent);
    intent.put_cf(database.family(Family::RaftMeta)?, intent_key, name(&position));
    database.snapshots.begin_install();
    database.write_untracking(shard, None, intent, "begin to install a snapshot")?;
    replace_rows(database, shard, &finished, &manifest, &position)?;
    database.snapshots.end_install();
    database.row_sums.forget(shard);
    // One that is being written here is not finished yet, and will not be published.
    remove_others(database, &home, &[&finished, &home.join(UNFINISHED)], Duration::ZERO)?;
    Ok((position, finished))
}

/// Whether a view shows all rows of a shard, and not the middle of an installation.
pub(crate) fn is_whole(database: &Database, shard: ShardId, view: &Snapshot<'_>) -> Result<(), Fault> {
    let key = keys::meta_key(shard, MetaKind::SnapshotIntent);
    match view.get_cf(database.family(Family::RaftMeta)?, key) {
        Ok(None) => Ok(()),
        Ok(Some(_)) => Err(Fault::Installing),
        Err(error) => Err(Fault::read("look for an installation", error)),
    }
}

/// Finishes every installation that a crash interrupted, before anybody reads.
pub(crate) fn finish_all(database: &Database) -> Result<(), Fault> {
    for shard in database.shards_with_meta()? {
        if database.meta(shard, MetaKind::SnapshotIntent)?.is_some() {
            finish_interrupted(database, shard)?;
        }
    }
    Ok(())
}

/// Finishes the installation that a crash interrupted, if there was one.
pub(crate) fn finish_interrupted(database: &Database, shard: ShardId) -> Result<(), Fault> {
    let home = directory(database, shard);
    // What a crash left of others. It takes room and harms nothing.
    let left = [UNFINISHED, ARRIVING].map(|name| remove(&home.join(name)));
    if let Some(fault) = left.into_iter().find_map(Result::err) {
        tracing::warn!(%shard, %fault, "could not remove a partial snapshot");
    }
    let Some(name) = database.meta(shard, MetaKind::SnapshotIntent)? else {
        return Ok(());
    };
    let name = String::from_utf8(name).map_err(|_| damaged("the intent is not a name".to_owned()))?;
    let path = home.join(name);
    tracing::warn!(%shard, path = %path.display(), "finishing an interrupted snapshot installation");
    let (manifest, position) = read_manifest(&path, shard)?;
    verify(&path, &manifest)?;
    database.snapshots.begin_install();
    replace_rows(database, shard, &path, &manifest, &position)?;
    database.snapshots.end_install();
    Ok(())
}

/// Old rows out, new rows in, then, synced and in one batch, the new position and the end of the intent.
fn replace_rows(
    database: &Database,
    shard: ShardId,
    from: &Path,
    manifest: &Manifest,
    position: &Position,
) -> Result<(), Fault> {
    let (first, end) = keys::shard_range(shard);
    let mut batch = WriteBatch::default();
    for family in Family::ROWS {
        batch.delete_range_cf(database.family(family)?, &first, &end);
    }
    for file in &manifest.files {
        let family = family_of(&file.family)?;
        let handle = database.family(family)?;
        let mut rows = 0;
        read_rows(&from.join(&file.name), |key, value| {
            batch.put_cf(handle, [first.as_slice(), key].concat(), value);
            rows += 1;
            if batch.size_in_bytes() >= BATCH_BYTES_MAX {
                database.write_unsynced(std::mem::take(&mut batch), "install a snapshot")?;
            }
            Ok(())
        })?;
        if rows != file.rows {
            return Err(damaged(format!(
                "{} has {rows} rows instead of {}",
                file.name, file.rows
            )));
        }
    }
    let meta = database.family(Family::RaftMeta)?;
    batch.put_cf(meta, keys::meta_key(shard, MetaKind::Applied), position.encode());
    batch.delete_cf(meta, keys::meta_key(shard, MetaKind::SnapshotIntent));
    database.write_untracking(shard, None, batch, "finish to install a snapshot")
}

fn position_in(database: &Database, shard: ShardId, view: &Snapshot<'_>) -> Result<Position, Fault> {
    let stored = view
        .get_cf(
            database.family(Family::RaftMeta)?,
            keys::meta_key(shard, MetaKind::Applied),
        )
        .map_err(|error| Fault::read("read the applied state", error))?;
    match stored {
        Some(bytes) => Position::decode(&bytes).map_err(|why| damaged(format!("the applied state: {why}"))),
        None => Ok(Position::default()),
    }
}

fn write_files(
    database: &Database,
    shard: ShardId,
    view: &Snapshot<'_>,
    position: &Position,
    into: &Path,
) -> Result<(), Fault> {
    let failed = |error: io::Error| file_fault("write a snapshot", into, &error);
    remove(into)?;
    fs::create_dir_all(into).map_err(failed)?;
    let mut files = Vec::new();
    for family in Family::ROWS {
        files.push(write_rows(database, shard, view, family, into)?);
    }
    let manifest = Manifest::new(shard, position, files);
    write_manifest(into, &manifest).map_err(failed)
}

fn verify(from: &Path, manifest: &Manifest) -> Result<(), Fault> {
    manifest
        .files
        .iter()
        .try_for_each(|file| copy_verified(from, file, &mut io::sink()))
}

/// Copies a snapshot from elsewhere, checking every hash on the way, and publishes it.
fn adopt(from: &Path, manifest: &Manifest, unfinished: &Path, finished: &Path) -> Result<(), Fault> {
    let failed = |error: io::Error| file_fault("receive a snapshot", unfinished, &error);
    remove(unfinished)?;
    fs::create_dir_all(unfinished).map_err(failed)?;
    for file in &manifest.files {
        let mut copy = PacedWriter::create(&unfinished.join(&file.name)).map_err(failed)?;
        copy_verified(from, file, &mut copy)?;
        copy.finish().map_err(failed)?;
    }
    write_manifest(unfinished, manifest).map_err(failed)?;
    publish(unfinished, finished)
}

fn publish(unfinished: &Path, finished: &Path) -> Result<(), Fault> {
    let failed = |error: io::Error| file_fault("publish a snapshot", finished, &error);
    remove(finished)?;
    fs::rename(unfinished, finished).map_err(failed)?;
    match finished.parent() {
        Some(home) => File::open(home).and_then(|home| home.sync_all()).map_err(failed),
        None => Ok(()),
    }
}

/// One that somebody reads stays until the next time.
fn remove_others(database: &Database, home: &Path, keep: &[&Path], idle: Duration) -> Result<(), Fault> {
    entries(home)?
        .iter()
        .filter(|path| !keep.contains(&path.as_path()) && !database.snapshots.is_pinned(path, idle))
        .try_for_each(|path| remove(path))
}

fn remove(path: &Path) -> Result<(), Fault> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_fault("remove a snapshot", path, &error)),
        _ => Ok(()),
    }
}

fn entries(home: &Path) -> Result<Vec<PathBuf>, Fault> {
    let failed = |error: io::Error| file_fault("list snapshots", home, &error);
    match fs::read_dir(home) {
        Ok(entries) => entries
            .map(|entry| entry.map(|entry| entry.path()).map_err(failed))
            .collect(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(failed(error)),
    }
}

fn is_complete(path: &Path) -> bool {
    let whole = |name: &std::ffi::OsStr| name != UNFINISHED && name != ARRIVING;
    path.file_name().is_some_and(whole) && path.join(MANIFEST).is_file()
}

/// Term, leader and index: the order of the numbers is the order of snapshots.
fn name(position: &Position) -> String {
    match position.applied {
        Some(last) => format!("{}-{}-{}", last.leader_id.term, last.leader_id.node_id, last.index),
        None => "empty".to_owned(),
    }
}

fn family_of(name: &str) -> Result<Family, Fault> {
    let found = Family::ROWS.into_iter().find(|family| family.name() == name);
    found.ok_or_else(|| damaged(format!("there is no family '{}'", name.escape_debug())))
}

#[cfg(test)]
mod tests;
