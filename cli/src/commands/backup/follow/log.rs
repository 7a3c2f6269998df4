//! Reads the shards' logs every second, and appends them to one continuous backup every ten.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::SyncSender;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use prost::Message as _;
use waggle_client::output::print_error;
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::wire::{self, ReadLogsRequest, ShardLog, ShardLogs};

use crate::commands::backup::encryption::Recipient;
use crate::commands::backup::location::Location;
use crate::commands::backup::manifest::{self, Head, PART_BYTES};
use crate::commands::backup::segment;
use crate::roles::shard_reader::ShardReader;

/// Far more often than it uploads, because a busy node keeps only seconds of its log.
const READ_EVERY: Duration = Duration::from_secs(1);
const UPLOAD_EVERY: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_secs(2);
/// While nothing is written, the head's time advances this often. The folder's presence is checked as often.
const HEARTBEAT_EVERY: Duration = Duration::from_secs(60);
/// After so long without a shard's leader, its address, the certificate or the whole cluster may have been replaced.
const SILENCE_MAX: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Position {
    next_index: u64,
    complete_at: i64,
    has_gap: bool,
    /// When its leader last answered.
    heard_at: Option<Instant>,
}

pub(super) struct Log<'a> {
    location: &'a Location,
    id: String,
    recipients: &'a [Recipient],
    shards: BTreeMap<u32, Position>,
    /// Entries that were read and not yet stored. Reading pauses while they fill a part.
    pending: Vec<Vec<u8>>,
    /// The end of the stored segments, and what `head.json` says.
    head: Head,
    written: Head,
    /// The last head came with a segment, so one more follows, which covers the moments just after the last write.
    was_active: bool,
    has_base: bool,
    is_published: bool,
    placement: Option<wire::Placement>,
    read_at: Instant,
    uploaded_at: Instant,
    written_at: Instant,
}

impl<'a> Log<'a> {
    pub(super) fn new(location: &'a Location, id: String, recipients: &'a [Recipient]) -> Self {
        let now = Instant::now();
        Self {
            location,
            id,
            recipients,
            shards: BTreeMap::new(),
            pending: Vec::new(),
            head: Head::default(),
            written: Head::default(),
            was_active: true,
            has_base: false,
            is_published: false,
            placement: None,
            read_at: now,
            uploaded_at: now,
            written_at: now,
        }
    }

    pub(super) fn add_shard(&mut self, shard: u32, next_index: u64) {
        self.shards.entry(shard).or_insert(Position {
            next_index,
            heard_at: Some(Instant::now()),
            ..Position::default()
        });
    }

    /// Asks the nodes once. Returns whether more entries are waiting.
    pub(super) fn read(&mut self, reader: &ShardReader) -> bool {
        let readable = self.shards.iter().filter(|(_, position)| !position.has_gap);
        let request = ReadLogsRequest {
            next_indexes: readable
                .map(|(shard, position)| (*shard, position.next_index))
                .collect(),
            placement_version: self
                .placement
                .as_ref()
                .map_or(reader.placement().version, |known| known.version),
            archived_until: if self.is_published { self.written.until } else { 0 },
        };
        let (mut has_more, replies) = (false, reader.read_logs(&request));
        self.read_at = Instant::now();
        for reply in replies {
            self.placement = self
                .placement
                .take()
                .into_iter()
                .chain(reply.placement)
                .max_by_key(|known| known.version);
            for gap in reply.gaps {
                self.shards.entry(gap).or_default().has_gap = true;
            }
            for log in reply.logs {
                has_more |= self.take(log);
            }
        }
        // A shard that was added since the base is read from its first entry.
        let added: Vec<u32> = self
            .placement
            .iter()
            .flat_map(|known| &known.shards)
            .map(|known| known.shard)
            .collect();
        for shard in added
            .into_iter()
            .filter(|shard| reader.placement().shard(ShardId(*shard)).is_none())
        {
            self.add_shard(shard, 0);
        }
        self.head.format = self
            .placement
            .as_ref()
            .map_or(reader.placement().format.0, |known| known.format);
        has_more
    }

    /// An old and a new leader may both answer, with the same committed entries.
    fn take(&mut self, log: ShardLog) -> bool {
        let Some(position) = self.shards.get_mut(&log.shard) else {
            return false;
        };
        let (end, has_more) = (log.first_index + log.commands.len() as u64, log.complete_at == 0);
        (position.complete_at, position.heard_at) = (position.complete_at.max(log.complete_at), Some(self.read_at));
        if end > position.next_index {
            (position.next_index, position.has_gap) = (end, false);
            self.pending.push(ShardLogs { logs: vec![log] }.encode_to_vec());
        }
        has_more
    }

    /// Reads until nothing is waiting, a part is full, or an upload is due.
    fn catch_up(&mut self, reader: &ShardReader) -> bool {
        while !self.is_full() {
            let has_more = self.read(reader);
            if !has_more || self.uploaded_at.elapsed() >= UPLOAD_EVERY {
                return has_more;
            }
        }
        true
    }

    fn is_full(&self) -> bool {
        self.pending.iter().map(Vec::len).sum::<usize>() >= PART_BYTES
    }

    fn upload(&mut self) -> Result<()> {
        let complete_at = self.shards.values().map(|position| position.complete_at).min();
        let until = complete_at.filter(|_| self.has_base).unwrap_or(0).max(self.head.until);
        // One read of many nodes can bring more than a segment may hold.
        while !self.pending.is_empty() {
            let mut bytes = 0;
            let fitting = self.pending.iter().take_while(|log| {
                let has_room = bytes < PART_BYTES;
                bytes += log.len();
                has_room
            });
            let (count, mut head) = (fitting.count(), self.head);
            if count == self.pending.len() {
                head.until = until;
            }
            self.head = segment::write(
                self.location,
                &self.id,
                head,
                &self.pending[..count].concat(),
                self.recipients,
            )?;
            self.pending.drain(..count);
        }
        self.head.until = until;
        self.uploaded_at = Instant::now();
        Ok(())
    }

    fn write_head(&mut self) -> Result<()> {
        self.head.write(self.location, &self.id)?;
        (self.written, self.written_at) = (self.head, Instant::now());
        Ok(())
    }

    /// To be called often while the base is written.
    pub(super) fn keep_up(&mut self, reader: &ShardReader) -> Result<()> {
        if self.read_at.elapsed() >= READ_EVERY && self.catch_up(reader) {
            self.upload()?;
        }
        Ok(())
    }

    /// Stores the log up to now, which makes the base's moment restorable.
    pub(super) fn complete_base(&mut self, reader: &ShardReader, moment: i64) -> Result<Head> {
        self.has_base = true;
        loop {
            let has_more = self.catch_up(reader);
            self.problem()?;
            self.upload()?;
            if self.head.until >= moment {
                break;
            }
            if !has_more {
                #[expect(clippy::disallowed_methods, reason = "the nodes are polled")]
                std::thread::sleep(READ_EVERY);
            }
        }
        self.write_head().map(|()| self.head)
    }

    pub(super) const fn publish(&mut self) {
        self.is_published = true;
    }

    /// Runs until a newer base has replaced this one. `needs_base` is told why if this log can no longer restore new moments.
    pub(super) fn follow(mut self, mut reader: ShardReader, is_replaced: &AtomicBool, needs_base: &SyncSender<String>) {
        let (mut checked_at, mut has_failed, _following) = (Instant::now(), false, super::stop::hold());
        loop {
            let is_last = is_replaced.load(Ordering::Relaxed) || super::stop::is_asked();
            let has_more = self.catch_up(&reader);
            let mut why = self.problem().err().map(|why| why.to_string());
            if checked_at.elapsed() >= HEARTBEAT_EVERY || is_last {
                checked_at = Instant::now();
                if matches!(self.location.get(&self.id, manifest::FILE, u64::MAX), Ok(None)) {
                    why = Some(format!("backup {} was deleted", self.id));
                    self.is_published = false;
                }
            }
            if let Some(why) = why {
                let _ = needs_base.try_send(why);
            }
            if !self.is_published {
                let _ = manifest::delete(self.location, &self.id);
                return;
            }
            let stored = self
                .store(is_last)
                .and_then(|()| self.placement.take().map_or(Ok(()), |newer| reader.learn(newer)));
            match (&stored, std::mem::replace(&mut has_failed, stored.is_err())) {
                (Err(error), false) => print_error(&format!(
                    "error: archiving the log failed, and is tried again: {error:#}"
                )),
                (Ok(()), true) => print_error("archiving the log works again"),
                _ => {}
            }
            if is_last {
                return;
            }
            if has_failed || !has_more {
                #[expect(clippy::disallowed_methods, reason = "the nodes are polled")]
                std::thread::sleep(if has_failed { RETRY_AFTER } else { READ_EVERY });
            }
        }
    }

    fn problem(&self) -> Result<()> {
        if let Some((shard, _)) = self.shards.iter().find(|(_, position)| position.has_gap) {
            bail!("the log of {} was purged before it was archived", ShardId(*shard));
        }
        let is_silent = |at: Instant| self.read_at.saturating_duration_since(at) >= SILENCE_MAX;
        if let Some((shard, _)) = self
            .shards
            .iter()
            .find(|(_, position)| position.heard_at.is_some_and(is_silent))
        {
            bail!(
                "no leader of {} has answered for {} s",
                ShardId(*shard),
                SILENCE_MAX.as_secs()
            );
        }
        Ok(())
    }

    fn store(&mut self, is_last: bool) -> Result<()> {
        let is_due = is_last || self.is_full() || self.uploaded_at.elapsed() + READ_EVERY / 2 >= UPLOAD_EVERY;
        if is_due {
            self.upload()?;
        }
        let has_segment = self.head.segments != self.written.segments;
        let is_news = has_segment || self.was_active || is_last || self.written_at.elapsed() >= HEARTBEAT_EVERY;
        if is_news && self.head != self.written {
            self.write_head()?;
            self.was_active = has_segment;
        }
        Ok(())
    }
}
