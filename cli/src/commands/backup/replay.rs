//! Reads a continuous backup: its base, and its log up to a moment or to its end.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use tempfile::TempDir;
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_node::Replay;

use super::encryption::Identities;
use super::location::{Location, Unavailable};
use super::manifest::{Manifest, PART_BYTES};
use super::segment::Segment;
use super::{errors, scratch};
use crate::progress::Progress;

/// Why a log cannot be read to its end.
pub(super) struct Broken {
    cause: anyhow::Error,
    /// The last moment that it can restore, if there is one.
    until: Option<Millis>,
}

impl Broken {
    /// The file may be intact.
    pub(super) fn is_unavailable(&self) -> bool {
        self.cause.is::<Unavailable>()
    }

    pub(super) fn into_failure(self) -> Failure {
        let next = match self.until {
            _ if self.is_unavailable() => return errors::refused(&self.cause),
            Some(until) => format!("repair the file from a copy, or pass --at {until}"),
            None => "repair the file from a copy, or name another backup of `waggle backup list`".to_owned(),
        };
        Failure::new(failure::CHECK_FAILED, format!("nothing was restored: {self}")).next(next)
    }
}

impl std::fmt::Display for Broken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.until {
            Some(until) => write!(
                f,
                "{:#}; the last moment that this backup can restore is {until}",
                self.cause
            ),
            None => write!(f, "{:#}; this backup can restore no moment", self.cause),
        }
    }
}

/// A position in the log of a backup.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'a> {
    location: &'a Location,
    backup: &'a Manifest,
    /// The segments that were read, and the time that they reach.
    pub(super) segments: u64,
    until: i64,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(location: &'a Location, backup: &'a Manifest) -> Self {
        Self {
            location,
            backup,
            segments: 0,
            until: 0,
        }
    }

    /// Passes the next segment to `take`. Returns false at the end, which may be later than the head's if a follower is running.
    pub(super) fn advance(&mut self, take: impl FnOnce(Segment) -> Result<()>) -> Result<bool, Broken> {
        let (id, number) = (&self.backup.id, self.segments + 1);
        let end = self
            .backup
            .head
            .as_ref()
            .map_or((0, 0), |end| (end.segments, end.until));
        let read = Segment::read(self.location, id, number).and_then(|segment| match segment {
            Some(segment) => {
                let until = segment.head().until;
                take(segment).map(|()| (until, true))
            }
            None if number <= end.0 => Err(Segment::missing(id, number)),
            None => Ok((if self.segments == end.0 { end.1 } else { self.until }, false)),
        });
        let from = self.backup.base.as_ref().map_or(0, |base| base.from);
        let (until, has_read) = read.map_err(|cause| Broken {
            cause,
            until: (self.until >= from).then_some(Millis(self.until)),
        })?;
        (self.segments, self.until) = (self.segments + u64::from(has_read), until);
        Ok(has_read)
    }
}

/// The cluster of a continuous backup in a temporary store.
pub(super) struct Unpacked<'a> {
    // Closed before its directory is removed.
    pub(super) shards: Replay,
    directory: TempDir,
    keys: &'a Identities,
    /// Behind the last segment that was applied whole.
    cursor: Cursor<'a>,
}

impl<'a> Unpacked<'a> {
    /// Loads the base. `moment` is the one that [`Self::replay`] will stop at.
    pub(super) fn base(
        location: &'a Location,
        backup: &'a Manifest,
        keys: &'a Identities,
        moment: Option<Millis>,
    ) -> Result<Self> {
        let (directory, mut progress) = (scratch::directory()?, Progress::new());
        let mut shards = Replay::create(&directory.path().join("store"), moment)?;
        let (files, mut done) = (backup.parts().count(), 0);
        for base in backup.base.iter().flat_map(|base| &base.shards) {
            let shard = ShardId(base.shard);
            shards.load(shard, base.next_index, &[])?;
            for part in &base.rows {
                let rows = part
                    .read(location, &backup.id, keys)
                    .map_err(|cause| Broken { cause, until: None });
                shards.load(shard, base.next_index, &rows.map_err(Broken::into_failure)?)?;
                done += 1;
                progress.show(|| format!("file {done} of {files}"));
            }
        }
        let cursor = Cursor::new(location, backup);
        Ok(Self {
            shards,
            directory,
            keys,
            cursor,
        })
    }

    /// Applies the log up to a moment, or to its end.
    pub(super) fn replay(&mut self, moment: Option<Millis>) -> Result<(), Broken> {
        let (mut cursor, mut progress) = (self.cursor, Progress::new());
        while moment.is_none_or(|moment| cursor.until < moment.0) {
            if !self.apply_next(&mut cursor)? {
                return Ok(());
            }
            progress.show(|| format!("segment {} of the log", cursor.segments));
        }
        // A deposed leader can call its log complete for some seconds, and the next segment then has what it lacked.
        // A log from before 0.4.0 does not say whether a clock went back, so all the rest of it is searched for earlier writes.
        loop {
            match self.apply_next(&mut cursor) {
                Ok(true) if cursor.backup.lineage.is_none() => {}
                Err(broken) if broken.is_unavailable() => return Err(broken),
                _ => return Ok(()),
            }
            progress.show(|| format!("segment {} of the log", cursor.segments));
        }
    }

    fn apply_next(&mut self, cursor: &mut Cursor<'a>) -> Result<bool, Broken> {
        let mut is_whole = None;
        let has_read = cursor.advance(|segment| {
            is_whole = Some(self.shards.apply(&segment.unpack(self.keys)?)?);
            Ok(())
        })?;
        if is_whole.unwrap_or(self.cursor.segments == cursor.segments) {
            self.cursor = *cursor;
        }
        Ok(has_read)
    }

    /// Goes on to the end of the log, and writes the erasures that it knows then to files like those of a full backup. Only the
    /// backup that `is_restored` may end at a missing or corrupt file, because that is what --at is then for.
    pub(super) fn into_erasures(mut self, is_restored: bool) -> Result<Erasures> {
        self.shards.go_on();
        match self.replay(None) {
            Err(broken) if is_restored && !broken.is_unavailable() => {
                print_error(&format!("warning: later erasures are unknown, because {broken}"));
            }
            Err(broken) => return Err(errors::refused(&broken.cause).into()),
            Ok(()) => {}
        }
        let (mut files, mut open, mut bytes) = (Vec::new(), None::<BufWriter<File>>, PART_BYTES);
        self.shards.erasures(&mut |row| {
            if bytes >= PART_BYTES {
                let path = self.directory.path().join(format!("erasures-{}", files.len()));
                open.replace(BufWriter::new(File::create(&path)?))
                    .map_or(Ok(()), |mut full| full.flush())?;
                files.push(path);
                bytes = 0;
            }
            bytes += row.len();
            open.as_mut().map_or(Ok(()), |file| file.write_all(row))
        })?;
        open.map_or(Ok(()), |mut file| file.flush())?;
        drop(self.shards);
        std::fs::remove_dir_all(self.directory.path().join("store")).context("remove the temporary store")?;
        Ok(Erasures {
            _directory: self.directory,
            files,
            until: self.cursor.until,
        })
    }
}

pub(super) struct Erasures {
    _directory: TempDir,
    pub(super) files: Vec<PathBuf>,
    pub(super) until: i64,
}
