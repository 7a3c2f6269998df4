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
use super::location::Location;
use super::manifest::{Head, Manifest, PART_BYTES};
use super::scratch;
use super::segment::{Segment, Unread};
use crate::progress::Progress;

/// Why a log cannot be read to its end.
pub(super) struct Broken {
    cause: anyhow::Error,
    /// The last moment that it can restore, if there is one.
    until: Option<Millis>,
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
    /// After the segments that were read.
    pub(super) head: Head,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(location: &'a Location, backup: &'a Manifest) -> Self {
        Self {
            location,
            backup,
            head: Head::default(),
        }
    }

    /// Passes the next segment to `take`. Returns false at the end, which may be later than the head's if a follower is running.
    pub(super) fn advance(&mut self, take: impl FnOnce(Segment) -> Result<()>) -> Result<bool, Broken> {
        let (id, number) = (&self.backup.id, self.head.segments + 1);
        let read = Segment::read(self.location, id, number).and_then(|segment| match (segment, self.backup.head) {
            (Some(segment), _) => {
                let head = segment.head();
                take(segment).map(|()| (head, true))
            }
            (None, Some(end)) if number <= end.segments => Err(Segment::missing(id, number)),
            (None, Some(end)) => Ok((
                Head {
                    until: self.head.until.max(end.until),
                    ..self.head
                },
                false,
            )),
            // Without it, nobody knows whether this is the end.
            (None, None) => Head::read(self.location, id).and(Err(Segment::missing(id, number))),
        });
        let from = self.backup.base.as_ref().map_or(0, |base| base.from);
        let (head, has_read) = read.map_err(|cause| Broken {
            cause,
            until: (self.head.until >= from).then_some(Millis(self.head.until)),
        })?;
        self.head = head;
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
                shards.load(shard, base.next_index, &rows.map_err(|broken| refused(&broken))?)?;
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
        while moment.is_none_or(|moment| cursor.head.until < moment.0) {
            if !self.apply_next(&mut cursor)? {
                return Ok(());
            }
            progress.show(|| format!("segment {} of the log", cursor.head.segments));
        }
        // A deposed leader can call its log complete for some seconds, and the next segment then has what it lacked.
        match self.apply_next(&mut cursor) {
            Err(broken) if broken.cause.is::<Unread>() => Err(broken),
            _ => Ok(()),
        }
    }

    fn apply_next(&mut self, cursor: &mut Cursor<'a>) -> Result<bool, Broken> {
        let mut is_whole = None;
        let has_read = cursor.advance(|segment| {
            is_whole = Some(self.shards.apply(&segment.unpack(self.keys)?)?);
            Ok(())
        })?;
        if is_whole.unwrap_or(self.cursor.head.segments == cursor.head.segments) {
            self.cursor = *cursor;
        }
        Ok(has_read)
    }

    /// Goes on to the end of the log, and writes the erasures that it knows then to files like those of a full backup. Only the
    /// backup that `is_restored` may end at a missing or corrupt file, because that is what --at is then for.
    pub(super) fn into_erasures(mut self, is_restored: bool) -> Result<Erasures> {
        self.shards.go_on();
        match self.replay(None) {
            Err(broken) if is_restored && !broken.cause.is::<Unread>() => {
                print_error(&format!("warning: later erasures are unknown, because {broken}"));
            }
            Err(broken) => return Err(super::restore::refused(&broken.cause).into()),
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
            until: self.cursor.head.until,
        })
    }
}

pub(super) struct Erasures {
    _directory: TempDir,
    pub(super) files: Vec<PathBuf>,
    pub(super) until: i64,
}

pub(super) fn refused(broken: &Broken) -> Failure {
    let next = match broken.until {
        Some(until) => format!("repair the file from a copy, or pass --at {until}"),
        None => "repair the file from a copy, or name another backup of `waggle backup list`".to_owned(),
    };
    Failure::new(failure::CHECK_FAILED, format!("nothing was restored: {broken}")).next(next)
}
