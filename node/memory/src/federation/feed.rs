//! Reading a tenant's feed for one peer.

use std::collections::BTreeSet;

use xxhash_rust::xxh3::xxh3_64;

use super::{
    BATCH_RECORDS_MAX, Checkpoint, FederationKey, FederationRow, Record, RecordKey, RevisionId, Sharing, Shipped, Value,
};
use crate::memory::VectorDraft;
use crate::tables::Item;
use crate::tables::typed::TenantRows;
use crate::time::{Millis, Stamp};

/// Maximum number of feed entries that [`Outbound::backlog`] examines.
pub const BACKLOG_MAX: usize = 20_000;

/// A record without its content: enough to tell whether a site has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    pub key: RecordKey,
    /// Empty for a deleted record.
    pub heads: Vec<RevisionId>,
}

impl Summary {
    pub fn of(record: &Record) -> Self {
        Self {
            key: record.key,
            heads: record.heads.iter().map(|head| head.id.clone()).collect(),
        }
    }

    /// Whether these rows have that state of the record or a later one.
    pub fn is_known(&self, rows: TenantRows<'_>) -> bool {
        rows.record(self.key).is_some_and(|record| {
            record.is_deleted() || (!self.heads.is_empty() && self.heads.iter().all(|id| record.knows(id)))
        })
    }
}

/// What a peer has not acknowledged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    pub records: u64,
    /// Deleted memories and turns, and removed links.
    pub deletions: Vec<RecordKey>,
    pub oldest: Option<Millis>,
    /// More than [`BACKLOG_MAX`] entries are waiting, so the counts are lower bounds.
    pub truncated: bool,
}

/// The records that this site may send to a peer and that the peer accepts.
pub struct Outbound<'a> {
    rows: TenantRows<'a>,
    site: String,
    peer: &'a str,
    ours: Sharing,
    theirs: Option<&'a Sharing>,
}

impl<'a> Outbound<'a> {
    /// `theirs` holds the peer's own rules, where they are known.
    pub fn new(rows: TenantRows<'a>, peer: &'a str, theirs: Option<&'a Sharing>) -> Self {
        let site = rows.feed_state().unwrap_or_default().site;
        Self {
            rows,
            site,
            peer,
            ours: Sharing::new(rows.policy(), peer),
            theirs,
        }
    }

    /// Whether any namespace may be sent.
    pub fn sends(&self) -> bool {
        self.ours.rules().any(|(_, share)| share.send)
    }

    /// Where to continue: at `checkpoint` if it belongs to this feed and these rules, else at the start.
    pub fn resume(&self, checkpoint: Checkpoint) -> Checkpoint {
        let text = |sharing: &Sharing| -> Vec<String> {
            sharing
                .rules()
                .map(|(pattern, share)| format!("{pattern}={}", share.bits()))
                .collect()
        };
        let both = [text(&self.ours), self.theirs.map(text).unwrap_or_default()].map(|rules| rules.join(","));
        let rules = xxh3_64(both.join(";").as_bytes());
        match self.rows.federation(FederationKey::Feed(checkpoint.sequence)) {
            Some(FederationRow::Feed(_, stamp)) if stamp == checkpoint.stamp && rules == checkpoint.rules => checkpoint,
            _ => Checkpoint {
                rules,
                ..Checkpoint::default()
            },
        }
    }

    /// Offers the records that changed after `from` until `take` declines one. Returns the position reached.
    ///
    /// Each record is offered in its current state at its first entry, so it follows the records that it refers to.
    pub fn read(&self, from: Checkpoint, mut take: impl FnMut(Record) -> bool) -> Checkpoint {
        let mut entries = self.entries(from.sequence, BATCH_RECORDS_MAX);
        // Keep the changes of one command together where they fit.
        if entries.len() == BATCH_RECORDS_MAX
            && let Some((_, _, last)) = entries.last()
            && let Some(end) = entries.iter().rposition(|(_, _, stamp)| stamp != last)
        {
            entries.truncate(end + 1);
        }
        let (mut reached, mut seen) = (from, BTreeSet::new());
        for (sequence, key, stamp) in entries {
            if seen.insert(key) && self.record(key).is_some_and(|record| !take(record)) {
                break;
            }
            reached = Checkpoint {
                sequence,
                stamp,
                ..from
            };
        }
        reached
    }

    fn entries(&self, after: u64, limit: usize) -> Vec<(u64, RecordKey, Stamp)> {
        let (from, to) = (
            FederationKey::Feed(after.saturating_add(1)),
            FederationKey::Feed(u64::MAX),
        );
        let typed = |entry| match entry {
            (FederationKey::Feed(sequence), FederationRow::Feed(key, stamp)) => Some((sequence, key, stamp)),
            _ => None,
        };
        self.rows
            .federation_range(from, to, limit)
            .into_iter()
            .filter_map(typed)
            .collect()
    }

    /// The part of a record that may cross. Deletions have no content and no origin, so they need no transit.
    pub fn record(&self, key: RecordKey) -> Option<Record> {
        self.allowed(self.rows.record(key)?)
    }

    fn allowed(&self, mut record: Record) -> Option<Record> {
        let ours = self.ours.of_record(&record);
        let theirs = self.theirs.map(|theirs| theirs.of_record(&record));
        if !ours.send || record.is_derived_tombstone() || theirs.is_some_and(|theirs| !theirs.receive) {
            return None;
        }
        let transit = ours.transit && theirs.is_none_or(|theirs| theirs.transit);
        if !transit && !record.is_deleted() {
            record
                .heads
                .retain(|head| head.id.site == self.site || head.id.site == self.peer);
            let newest = &record.heads.last()?.id;
            record.superseded.retain(|id| id < newest);
        }
        Some(record)
    }

    /// Whether the peer wrote all of it, and needs it back only if it lost data.
    pub fn is_echo(&self, record: &Record) -> bool {
        !record.is_deleted() && record.heads.iter().all(|head| head.id.site == self.peer)
    }

    /// Adds what records do not store themselves: the text of a turn, and the vector.
    pub fn ship(&self, mut record: Record) -> Shipped {
        let item = match (record.key, record.value()) {
            (RecordKey::Memory(id), Some(Value::Memory(sent))) => {
                let is_shown = self
                    .rows
                    .memory(id)
                    .is_some_and(|shown| shown.label == sent.label && shown.content == sent.content);
                is_shown.then_some(Item::Memory(id))
            }
            (RecordKey::Turn(id), Some(_)) => Some(Item::Turn(id)),
            _ => None,
        };
        for head in &mut record.heads {
            if let Value::Turn(turn) = &mut head.value {
                turn.text = self.rows.turn(turn.id).map(|stored| stored.text).unwrap_or_default();
            }
        }
        let vector = item.and_then(|item| self.rows.vector(item));
        Shipped {
            record,
            vector: vector.map_or(VectorDraft::Pending, VectorDraft::Ready),
        }
    }

    /// Lists each record once, at its latest entry after `after`. Returns the sequence reached, or `None` at the end.
    pub fn inventory(&self, after: u64) -> (Vec<Summary>, Option<u64>) {
        let entries = self.entries(after, BATCH_RECORDS_MAX);
        let summary = |(sequence, key, _): &(u64, RecordKey, Stamp)| {
            let (_, record) = self
                .rows
                .sequenced_record(*key)
                .filter(|(latest, _)| latest == sequence)?;
            Some(Summary::of(&self.allowed(record)?))
        };
        let next = entries.get(BATCH_RECORDS_MAX - 1).map(|(sequence, ..)| *sequence);
        (entries.iter().filter_map(summary).collect(), next)
    }

    pub fn backlog(&self) -> Backlog {
        if !self.sends() {
            return Backlog::default();
        }
        let entries = self.entries(self.rows.peer_state(self.peer).acknowledged, BACKLOG_MAX);
        let mut backlog = Backlog {
            truncated: entries.len() == BACKLOG_MAX,
            ..Backlog::default()
        };
        let mut seen = BTreeSet::new();
        for (_, key, stamp) in entries.into_iter().filter(|(_, key, _)| seen.insert(*key)) {
            let Some(record) = self.record(key).filter(|record| !self.is_echo(record)) else {
                continue;
            };
            backlog.records += 1;
            backlog.oldest.get_or_insert(stamp.wall);
            if let (RecordKey::Memory(_) | RecordKey::Turn(_), None) | (RecordKey::Link(..), Some(Value::Removed)) =
                (key, record.value())
            {
                backlog.deletions.push(key);
            }
        }
        backlog
    }
}

/// A digest of what the graph shows for a record, or 0 if it shows nothing. Sites with equal records have equal digests.
pub fn digest(rows: TenantRows<'_>, key: RecordKey) -> u64 {
    let shown = || {
        Some(match key {
            RecordKey::Turn(id) => rows.turn(id)?.text,
            RecordKey::Memory(id) => rows.memory(id).map(|m| [m.label, m.content, m.metadata].join("\0"))?,
            RecordKey::Attributes(id) => {
                let memory = rows.memory(id)?;
                let aliases: Vec<String> = memory.aliases.into_iter().map(|alias| alias.text).collect();
                [memory.tags, aliases, vec![memory.kind.to_string()]]
                    .concat()
                    .join("\0")
            }
            RecordKey::Validity(id) => rows
                .memory(id)
                .map(|m| format!("{} {}", m.valid_from, m.valid_to.unwrap_or_default()))?,
            RecordKey::Merge(id) => rows.redirect(id)?.to_string(),
            // From the record: finding its row would mean reading all of the memory's evidence.
            RecordKey::Evidence(_) => match rows.record(key)?.value()? {
                Value::Evidence(memory, evidence) => format!("{memory} {}", evidence.text),
                _ => return None,
            },
            RecordKey::Link(source, relationship, target) => {
                let link = rows.link_of(source, relationship, target)?;
                let winner = link.resolution.as_ref().and_then(|resolution| resolution.winner);
                let winner = winner.map(|id| id.to_string()).unwrap_or_default();
                format!("{} {} {winner}", link.weight_thousandths, link.is_open_conflict())
            }
        })
    };
    shown().map_or(0, |text| xxh3_64(text.as_bytes()))
}
