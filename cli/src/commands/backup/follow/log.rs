//! Reads the shards' logs every second, and appends them to one continuous backup every ten.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::SyncSender;
use std::time::{Duration, Instant};

use anyhow::Result;
use parking_lot::Mutex;
use prost::Message as _;
use waggle_client::output::print_error;
use waggle_domain::cluster::meta::ShardId;
use waggle_proto::wire::{self, ReadLogsRequest, ShardLog, ShardLogs};

use super::Connect;
use super::shard::Shard;
use super::writer::{Taken, Writer};
use crate::commands::backup::clock::Step;
use crate::commands::backup::manifest::{self, Head, Manifest, PART_BYTES};
use crate::commands::backup::position::Position;
use crate::roles::shard_reader::ShardReader;

/// Far more often than it uploads, because a busy node keeps only seconds of its log.
const READ_EVERY: Duration = Duration::from_secs(1);
const UPLOAD_EVERY: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_secs(2);
/// While nothing is written, the head's time advances this often. The folder's files are counted as often.
const HEARTBEAT_EVERY: Duration = Duration::from_secs(60);
/// After so long without a shard's leader, its address, the certificate or the whole cluster may have been replaced.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// The pause between the reads that check whether a log can be continued.
const CHECK_EVERY: Duration = Duration::from_millis(200);

/// Why a log cannot restore new moments.
#[derive(Debug, thiserror::Error)]
pub(super) enum Trouble {
    #[error("the log of {0} was purged before it was archived")]
    Gap(ShardId),
    #[error(
        "the log of {0} no longer has the entries that were archived, as after a return to an older copy of the data"
    )]
    Diverged(ShardId),
    #[error("no leader of {0} has answered for {seconds} s", seconds = SILENCE_MAX.as_secs())]
    Silent(ShardId),
    #[error("a node's clock has gone back")]
    ClockWentBack,
    #[error("{0}")]
    Ended(String),
}

/// What the thread that follows a log shares with the one that takes the bases.
pub(super) struct Shared {
    pub(super) manifest: Manifest,
    pub(super) is_replaced: AtomicBool,
    /// Why the last attempt to store the log failed.
    pub(super) failure: Mutex<Option<String>>,
}

/// Entries of one shard that were read and not yet stored.
struct Pending {
    shard: u32,
    next_index: u64,
    bytes: Vec<u8>,
}

pub(super) struct Log<'a> {
    writer: Writer<'a>,
    shards: BTreeMap<u32, Shard>,
    /// Reading pauses while they fill a part.
    pending: Vec<Pending>,
    clock_steps: Vec<Step>,
    has_clock_gone_back: bool,
    /// The last head came with a segment, so one more follows, which covers the moments just after the last write.
    was_active: bool,
    has_base: bool,
    is_published: bool,
    placement: Option<wire::Placement>,
    format: u32,
    read_at: Instant,
    uploaded_at: Instant,
    published_at: Instant,
}

impl<'a> Log<'a> {
    /// For a base that is about to be written.
    pub(super) fn new(writer: Writer<'a>) -> Self {
        let now = Instant::now();
        Self {
            clock_steps: writer.head.clock_steps.clone(),
            format: writer.head.format,
            writer,
            shards: BTreeMap::new(),
            pending: Vec::new(),
            has_clock_gone_back: false,
            was_active: true,
            has_base: false,
            is_published: false,
            placement: None,
            read_at: now,
            uploaded_at: now,
            published_at: now,
        }
    }

    /// Continues a stored log. It reads until every shard is known to go on from there, or to have [`Self::trouble`].
    pub(super) fn resume(writer: Writer<'a>, reader: &ShardReader) -> Self {
        let head = writer.head.clone();
        let mut log = Self::new(writer);
        (log.has_base, log.is_published) = (true, true);
        let added = reader.placement().shards.iter().map(|known| (known.shard.0, 0));
        for (shard, next_index) in head.position.0.clone().into_iter().chain(added) {
            log.shards.entry(shard).or_insert_with(|| {
                let mut place = Shard::new(next_index, head.until);
                (place.complete_at, place.anchor) = (head.until, head.anchors.get(&shard).copied());
                place
            });
        }
        loop {
            log.read(reader, &|shard| !shard.is_checked);
            let has_ended = matches!(log.trouble(), Some(Trouble::Diverged(_) | Trouble::Silent(_)));
            if has_ended || log.shards.values().all(|shard| shard.is_checked) {
                return log;
            }
            #[expect(clippy::disallowed_methods, reason = "the nodes are polled")]
            std::thread::sleep(CHECK_EVERY);
        }
    }

    /// `taken_at` is the node's time, or 0.
    pub(super) fn add_shard(&mut self, shard: u32, next_index: u64, taken_at: i64) {
        self.shards
            .entry(shard)
            .or_insert_with(|| Shard::new(next_index, taken_at));
    }

    /// Asks the nodes once, for the `chosen` shards. Returns whether more entries are waiting.
    fn read(&mut self, reader: &ShardReader, chosen: &dyn Fn(&Shard) -> bool) -> bool {
        let readable = self.shards.iter().filter(|(_, shard)| !shard.has_gap && chosen(shard));
        let request = ReadLogsRequest {
            next_indexes: readable.map(|(number, shard)| (*number, shard.wanted())).collect(),
            placement_version: self
                .placement
                .as_ref()
                .map_or(reader.placement().version, |known| known.version),
            archived_until: if self.is_published {
                self.writer.published.until
            } else {
                0
            },
        };
        let (mut has_more, replies) = (false, reader.read_logs(&request));
        let now = Instant::now();
        self.read_at = now;
        for reply in replies {
            self.placement = self
                .placement
                .take()
                .into_iter()
                .chain(reply.placement)
                .max_by_key(|known| known.version);
            for gap in reply.gaps {
                if let Some((shard, asked)) = self.shards.get_mut(&gap).zip(request.next_indexes.get(&gap)) {
                    shard.note_gap(*asked, now);
                    has_more |= !shard.has_gap;
                }
            }
            for log in reply.logs {
                has_more |= log.complete_at == 0;
                self.take(log);
            }
        }
        for (number, shard) in &mut self.shards {
            // A node that was away may have come back with an older copy of its data.
            shard.is_checked &= shard.heard_at == Some(now) || !request.next_indexes.contains_key(number);
        }
        // A shard that was added since the base is read from its first entry.
        let known = self
            .placement
            .iter()
            .flat_map(|known| &known.shards)
            .map(|known| known.shard);
        for shard in Vec::from_iter(known.filter(|shard| reader.placement().shard(ShardId(*shard)).is_none())) {
            self.add_shard(shard, 0, 0);
        }
        self.format = self
            .placement
            .as_ref()
            .map_or(reader.placement().format.0, |known| known.format);
        has_more
    }

    fn take(&mut self, log: ShardLog) {
        let number = log.shard;
        let Some(shard) = self.shards.get_mut(&number) else {
            return;
        };
        let (new, step) = shard.take(log, self.read_at);
        if let Some(step) = step {
            step.add_to(&mut self.clock_steps);
            self.has_clock_gone_back |= step.needs_base();
        }
        self.pending.extend(new.map(|log| Pending {
            shard: number,
            next_index: shard.next_index,
            bytes: ShardLogs { logs: vec![log] }.encode_to_vec(),
        }));
    }

    /// Reads until nothing is waiting, a part is full, or an upload is due.
    fn catch_up(&mut self, reader: &ShardReader) -> bool {
        while !self.is_full() {
            let has_more = self.read(reader, &|_| true);
            if !has_more || self.uploaded_at.elapsed() >= UPLOAD_EVERY {
                return has_more;
            }
        }
        true
    }

    fn is_full(&self) -> bool {
        self.pending.iter().map(|it| it.bytes.len()).sum::<usize>() >= PART_BYTES
    }

    /// The end of the log once `count` of the pending entries are stored.
    fn head_after(&self, count: usize) -> Head {
        let mut head = Head {
            format: self.format,
            clock_steps: self.clock_steps.clone(),
            ..self.writer.head.clone()
        };
        let (stored, waiting) = self.pending.split_at(count);
        if !waiting.is_empty() {
            head.position
                .0
                .extend(stored.iter().map(|it| (it.shard, it.next_index)));
            return head;
        }
        let shards = self.shards.iter();
        head.position = Position(shards.clone().map(|(number, it)| (*number, it.next_index)).collect());
        head.anchors = shards.filter_map(|(number, it)| Some((*number, it.anchor?))).collect();
        let complete_at = self.shards.values().map(|shard| shard.complete_at).min();
        head.until = complete_at.filter(|at| *at > 0 && self.has_base).unwrap_or(head.until);
        head
    }

    fn upload(&mut self) -> Result<()> {
        self.writer.flush()?;
        // One read of many nodes can bring more than a segment may hold.
        while !self.pending.is_empty() {
            let mut bytes = Vec::new();
            let fitting = self.pending.iter().take_while(|log| {
                let has_room = bytes.len() < PART_BYTES;
                bytes.extend_from_slice(if has_room { &log.bytes[..] } else { &[] });
                has_room
            });
            let count = fitting.count();
            self.writer.stage(self.head_after(count), &bytes)?;
            self.pending.drain(..count);
            self.writer.flush()?;
        }
        self.writer.head = self.head_after(0);
        self.uploaded_at = Instant::now();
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
            self.trouble().map_or(Ok(()), Err)?;
            self.upload()?;
            if self.writer.head.until >= moment {
                return Ok(self.writer.head.clone());
            }
            if !has_more {
                #[expect(clippy::disallowed_methods, reason = "the nodes are polled")]
                std::thread::sleep(READ_EVERY);
            }
        }
    }

    /// To be called once the manifest is written.
    pub(super) fn publish(&mut self) {
        self.is_published = true;
        // Following the log repeats this, and reports a failure.
        let _ = self.writer.publish();
    }

    /// Runs until a newer base has replaced this one, or the log has ended. `troubles` is told if it needs a new base.
    pub(super) fn follow(
        mut self,
        mut reader: ShardReader,
        reconnect: Connect<'_>,
        shared: &Shared,
        troubles: &SyncSender<Trouble>,
    ) {
        let (mut checked_at, mut has_failed, _following) = (Instant::now(), false, super::stop::hold());
        let ended = loop {
            let is_last = shared.is_replaced.load(Ordering::Relaxed) || super::stop::is_asked();
            let has_more = self.catch_up(&reader);
            let is_check_due = checked_at.elapsed() >= HEARTBEAT_EVERY;
            checked_at = if is_check_due { Instant::now() } else { checked_at };
            if let Some(loss) = self.loss(&shared.manifest, is_check_due || is_last) {
                break Trouble::Ended(loss);
            }
            let trouble = match self.trouble() {
                Some(diverged @ Trouble::Diverged(_)) => break diverged,
                other => other,
            };
            let stored = self
                .store(is_last)
                .and_then(|()| self.placement.take().map_or(Ok(()), |newer| reader.learn(newer)));
            match (&stored, std::mem::replace(&mut has_failed, stored.is_err())) {
                (Err(error), _) if error.is::<Taken>() => break Trouble::Ended(error.to_string()),
                (Err(error), false) => print_error(&format!(
                    "error: archiving the log failed, and is tried again: {error:#}"
                )),
                (Ok(()), true) => print_error("archiving the log works again"),
                _ => {}
            }
            *shared.failure.lock() = stored.err().map(|error| format!("{error:#}"));
            if is_last {
                return;
            }
            match trouble {
                Some(silent @ Trouble::Silent(_)) if is_check_due => {
                    print_error(&format!("warning: {silent}"));
                    match reconnect() {
                        Ok(found) if found.placement().cluster == reader.placement().cluster => {
                            self.placement = Some(wire::placement(found.placement()));
                            reader.take_connections(found);
                        }
                        Ok(_) => break Trouble::Ended("another cluster answers".to_owned()),
                        Err(_) => {}
                    }
                }
                Some(Trouble::Silent(_)) | None => {}
                Some(trouble) => drop(troubles.try_send(trouble)),
            }
            if has_failed || !has_more {
                #[expect(clippy::disallowed_methods, reason = "the nodes are polled")]
                std::thread::sleep(if has_failed { RETRY_AFTER } else { READ_EVERY });
            }
        };
        // A stop must not wait until this is heard.
        drop(_following);
        let _ = troubles.send(ended);
    }

    /// What has become of the backup, if further segments could not be restored. An outage of the location is no loss.
    fn loss(&self, backup: &Manifest, is_check_due: bool) -> Option<String> {
        let (location, id) = (self.writer.location, &backup.id);
        if !is_check_due && !location.lacks_locally(id, manifest::FILE) {
            return None;
        }
        let files = location.list(id).ok()?.files;
        if files.iter().any(|file| file == manifest::FILE) {
            let missing = backup.first_missing(&files, self.writer.head.segments)?;
            return Some(format!("{id}/{missing} is missing"));
        }
        // Its other files stay, because somebody may be copying the folder back.
        let is_gone = matches!(location.get(id, manifest::FILE, u64::MAX), Ok(None));
        is_gone.then(|| format!("backup {id} is no longer in the location"))
    }

    /// The most serious one.
    pub(super) fn trouble(&self) -> Option<Trouble> {
        let first = |has: &dyn Fn(&Shard) -> bool| {
            let found = self.shards.iter().find(|(_, shard)| has(shard));
            found.map(|(number, _)| ShardId(*number))
        };
        let is_silent = |at: Instant| self.read_at.saturating_duration_since(at) >= SILENCE_MAX;
        let silent = first(&|shard| !shard.has_gap && !shard.is_checked && shard.heard_at.is_some_and(is_silent));
        (first(&|shard| shard.has_diverged).map(Trouble::Diverged))
            .or(silent.map(Trouble::Silent))
            .or(first(&|shard| shard.has_gap).map(Trouble::Gap))
            .or(self.has_clock_gone_back.then_some(Trouble::ClockWentBack))
    }

    fn store(&mut self, is_last: bool) -> Result<()> {
        // If the node has gone back, the other shards' new entries belong to another history too.
        if self
            .shards
            .values()
            .any(|shard| shard.is_in_doubt() && shard.heard_at == Some(self.read_at))
        {
            return Ok(());
        }
        let is_due = is_last || self.is_full() || self.uploaded_at.elapsed() + READ_EVERY / 2 >= UPLOAD_EVERY;
        if is_due {
            self.upload()?;
        }
        let (head, published) = (&self.writer.head, &self.writer.published);
        let has_news = head.segments != published.segments || head.clock_steps != published.clock_steps;
        let is_due = has_news || self.was_active || is_last || self.published_at.elapsed() >= HEARTBEAT_EVERY;
        if is_due && head != published {
            self.writer.publish()?;
            (self.was_active, self.published_at) = (has_news, Instant::now());
        }
        Ok(())
    }
}
