//! The records of a tenant while one command changes them, with the feed and the index of dependents.

use std::collections::{BTreeMap, BTreeSet};

use super::reach::Cause;
use crate::apply::removal;
use crate::apply::transaction::{Transaction, section_rows};
use crate::base::format::FormatVersion;
use crate::base::id::MemoryId;
use crate::base::time::{Millis, Stamp};
use crate::federation::{FederationKey, Record, RecordKey, Revision, RevisionId, Shipped, Value, site_of};
use crate::graph::memory::{Evidence, VectorDraft};
use crate::query::federation::wording;
use crate::state::federation_rows::{FederationRow, FeedState};
use crate::state::tables::{Row, TenantKey};

/// The newest feed entries are all kept. Of older ones, only the latest of each record is.
const FEED_KEPT: u64 = 1_000_000;
/// A revision that is further ahead does not advance this site's clock.
const SKEW_MAX: i64 = 60 * Millis::SECOND;

pub(super) type Projects = BTreeSet<String>;

pub(super) struct Records<'t, 'a> {
    pub(super) tx: &'t mut Transaction<'a>,
    pub(super) state: FeedState,
    stored_state: FeedState,
    pub(super) cause: Cause,
    /// The peer whose record is being stored.
    pub(super) sender: Option<String>,
    /// The stamp of the log entry.
    stamp: Stamp,
    /// The hybrid clock, advanced by what was received.
    clock: Stamp,
    /// Records to project. Key order puts memories before their evidence and links.
    queue: BTreeSet<RecordKey>,
    /// Shipped vectors, by the revision that they were made for.
    pub(super) vectors: BTreeMap<(MemoryId, RevisionId), VectorDraft>,
    /// The highest erased position of each session that lost turns.
    pub(super) gaps: BTreeMap<(String, String), u32>,
    /// Live memories that a peer has replaced by a new generation, so that their versions go.
    pub(super) renewed: BTreeMap<MemoryId, super::generations::Renewal>,
    /// Live evidence that a peer has erased. The same batch may move its memory to the trash.
    pub(super) erased_evidence: Vec<(MemoryId, Evidence)>,
    /// The command has added one to the feed.
    pub(super) has_tombstones: bool,
    pub(super) meetings: super::moves::Meetings,
}

impl<'t, 'a> Records<'t, 'a> {
    pub(super) fn new(tx: &'t mut Transaction<'a>, state: FeedState, stamp: Stamp, cause: Cause) -> Self {
        Self {
            tx,
            stored_state: state.clone(),
            state,
            cause,
            sender: None,
            stamp,
            clock: stamp,
            queue: BTreeSet::new(),
            vectors: BTreeMap::new(),
            gaps: BTreeMap::new(),
            renewed: BTreeMap::new(),
            erased_evidence: Vec::new(),
            has_tombstones: false,
            meetings: Default::default(),
        }
    }

    pub(super) fn is_at_least_format_3(&self) -> bool {
        self.tx.format >= FormatVersion::THIRD
    }

    /// A local value as a revision holds it.
    pub(super) fn outgoing(&self, mut value: Value) -> Value {
        if self.is_at_least_format_3() {
            value.retain_aliases(|alias| !wording::is_earlier(alias));
        }
        if self.tx.stores_facts() {
            self.prepare_facts(&mut value);
        }
        value.qualified(&self.state.site)
    }

    /// Projects what is left, and returns the hybrid clock.
    pub(super) fn finish(mut self) -> Stamp {
        self.project();
        let annotated = self.awaiting_own_erasure();
        for (memory, evidence) in std::mem::take(&mut self.erased_evidence) {
            self.follow_erasure(memory, evidence);
        }
        self.renewed.retain(|id, _| !annotated.contains(id));
        self.close_gaps();
        self.finish_renewals();
        if self.state != self.stored_state {
            self.put(FederationKey::State, FederationRow::State(self.state.clone()));
        }
        self.clock
    }

    pub(super) fn put(&mut self, key: FederationKey, row: FederationRow) {
        self.tx.put(TenantKey::Federation(key), Row::Federation(Box::new(row)));
    }

    /// A part or link counts only in the generation that its memories have here.
    pub(super) fn get(&self, key: RecordKey) -> Option<Record> {
        self.tx
            .rows()
            .record(key)
            .filter(|record| key.item().is_some() || record.generation == self.generation_of(key))
    }

    /// The winning value of a record, with this site's authors in their local form.
    pub(super) fn local_value(&self, record: &Record) -> Option<Value> {
        Some(record.value()?.clone().localized(&self.state.site))
    }

    /// Writes a revision of this site over all current ones.
    pub(super) fn write(&mut self, key: RecordKey, projects: Projects, value: Value) {
        self.write_in(self.generation_of(key), key, projects, value);
    }

    pub(super) fn write_in(&mut self, generation: u32, key: RecordKey, projects: Projects, value: Value) {
        let heads = self.get(key).map(|record| record.heads).unwrap_or_default();
        let after = |newest: &Revision| match newest.id.stamp {
            Stamp { wall, .. } if self.is_at_least_format_3() && newest.id.is_backdated() => Stamp {
                wall: wall.plus(1),
                logical: 0,
            },
            stamp => stamp.next(),
        };
        let stamp = heads.last().map_or(self.clock, |newest| self.clock.max(after(newest)));
        let site = self.state.site.clone();
        let revision = Revision {
            value: self.outgoing(value),
            id: RevisionId { stamp, site },
            mac: None,
        };
        let superseded = heads.into_iter().map(|head| head.id).collect();
        self.store(Record {
            key,
            projects,
            heads: vec![revision],
            superseded,
            generation,
        });
    }

    /// Like [`Self::write`], but only if there is no record yet.
    pub(super) fn create(&mut self, key: RecordKey, projects: Projects, value: Value) {
        if self.get(key).is_none_or(|record| record.projects != projects) {
            self.write(key, projects, value);
        }
    }

    /// Deletes a record, if there is one.
    pub(super) fn delete(&mut self, key: RecordKey) {
        if let Some(record) = self.get(key) {
            self.store(record.deleted());
        }
    }

    /// Appends a tombstone to the feed once more.
    pub(super) fn send_again(&mut self, key: RecordKey) {
        self.repeat_if(key, Record::is_deleted);
    }

    pub(super) fn repeat_if(&mut self, key: RecordKey, is_due: fn(&Record) -> bool) {
        let stored = self.tx.rows().sequenced_record(key);
        if let Some((previous, record)) = stored.filter(|(_, record)| is_due(record)) {
            self.has_tombstones |= record.is_deleted();
            let sequence = self.append_to_feed(key, Some(previous));
            self.put(FederationKey::Record(key), FederationRow::Record(sequence, record));
        }
    }

    /// Merges a checked record from a peer. Returns whether it brought anything new.
    pub(super) fn receive(&mut self, site: &str, shipped: &Shipped) -> bool {
        let mut record = shipped.record.clone();
        if !self.receive_generation(&mut record, shipped.erased) {
            return false;
        }
        if let Some(newest) = record.heads.last() {
            let is_plausible = newest.id.stamp.wall <= self.stamp.wall.plus(SKEW_MAX) && !newest.id.is_backdated();
            if is_plausible || !self.is_at_least_format_3() {
                self.clock = self.clock.max(newest.id.stamp);
            }
            if let RecordKey::Memory(id) = record.key {
                self.vectors.insert((id, newest.id.clone()), shipped.vector.clone());
                // A conflict copy names its original until somebody edits it.
                if matches!(&newest.value, Value::Memory(memory) if memory.id == id) {
                    removal::drop_copy_writer(self.tx, id);
                }
            }
        }
        self.receive_turn(&mut record, &shipped.vector);
        self.complete_attributes(site, &record);
        // Projected even if it is known, which repairs a graph that differs from its records.
        self.enqueue(record.key);
        if let Some(mark) = record.erasure_mark().filter(|mark| {
            shipped.erased
                && (self.is_at_least_format_4() || !matches!(record.key, RecordKey::Evidence(_)))
                && !self.tx.rows().has_flag_key(*mark)
        }) {
            self.tx.set_flag_key(mark);
            if let RecordKey::Memory(id) = record.key {
                section_rows::note_peers_erasure(self.tx, id);
            }
            record.key.item().into_iter().for_each(|id| removal::erase(self.tx, id));
            self.send_again(record.key);
        }
        if record.is_deleted() {
            self.pass_on(&record);
            self.note_deleted_at(site, record.key);
        }
        (self.cause, self.sender) = (Cause::Request, Some(site.to_owned()));
        let is_new = self.store(record);
        (self.cause, self.sender) = (Cause::Projection, None);
        is_new
    }

    /// Merges a record into the stored one. Returns whether that changed.
    pub(super) fn store(&mut self, record: Record) -> bool {
        let key = record.key;
        let (sequence, old) = self.tx.rows().sequenced_record(key).unzip();
        let new = match &old {
            Some(old) if old.projects == record.projects => old.clone().merge(record),
            // Only a local write gets here with other projects. It must not inherit a peer's claim about them.
            _ => record,
        };
        if old.as_ref() == Some(&new) {
            return false;
        }
        let (before, after) = (old.as_ref().map(dependencies).unwrap_or_default(), dependencies(&new));
        for id in before.difference(&after) {
            self.tx
                .delete(TenantKey::Federation(FederationKey::Dependent(*id, key)));
        }
        for id in after.difference(&before) {
            self.put(FederationKey::Dependent(*id, key), FederationRow::Dependent);
        }
        if self.is_at_least_format_3() && new.is_deleted() && !new.is_derived_tombstone() {
            self.set_reach(&new, old.as_ref());
        }
        if matches!(key, RecordKey::Link(..)) && old.is_some() {
            self.clear_link_reach(&new);
        }
        self.offer_to_team(old.as_ref(), &new);
        self.has_tombstones |= new.is_deleted();
        if let Some(old) = old.as_ref().filter(|_| new.is_deleted()) {
            self.owe_own_evidence(old);
            self.note_former_writer(old);
        }
        let sequence = self.append_to_feed(key, sequence);
        let (is_deleted, replaced) = (new.is_deleted(), old.filter(|old| old.value() != new.value()));
        self.put(FederationKey::Record(key), FederationRow::Record(sequence, new));
        // These need the old value, which the projection no longer has.
        match (key, replaced.as_ref().and_then(Record::value)) {
            (RecordKey::Evidence(id), Some(Value::Evidence(memory, _))) => {
                let home = self.tx.rows().follow(*memory);
                for (number, evidence) in self.remove_evidence(home, |_, evidence| evidence.id == id) {
                    if is_deleted {
                        removal::record_evidence(self.tx, home, number, &evidence);
                    }
                    if self.tx.format >= FormatVersion::FIFTH
                        && site_of(self.tx.principal).is_some()
                        && self.tx.rows().was_erased(id)
                    {
                        removal::note_erased_source(self.tx, home, number, &evidence);
                        self.erased_evidence
                            .extend(self.sender.is_some().then_some((home, evidence)));
                    }
                }
            }
            (RecordKey::Memory(id), Some(Value::Memory(memory))) if is_deleted && !self.is_local(key) => {
                self.remove_merged_wording(id, memory);
                if self.is_at_least_format_3() && memory.id != id {
                    self.remove_lost_text(memory);
                }
            }
            (RecordKey::Link(..), Some(Value::Link(old))) => self.forward_change(key, old),
            _ => {}
        }
        self.enqueue(key);
        true
    }

    pub(super) fn append_to_feed(&mut self, key: RecordKey, previous: Option<u64>) -> u64 {
        self.state.head += 1;
        let head = self.state.head;
        self.put(FederationKey::Feed(head), FederationRow::Feed(key, self.stamp));
        if let Some(horizon) = head.checked_sub(FEED_KEPT) {
            let rows = self.tx.rows();
            let is_outdated = matches!(
                rows.federation(FederationKey::Feed(horizon)),
                Some(FederationRow::Feed(key, _)) if rows.sequenced_record(key).is_some_and(|(latest, _)| latest > horizon)
            );
            let outdated = [
                is_outdated.then_some(horizon),
                previous.filter(|previous| *previous <= horizon),
            ];
            for sequence in outdated.into_iter().flatten() {
                self.tx.delete(TenantKey::Federation(FederationKey::Feed(sequence)));
            }
        }
        head
    }

    pub(super) fn enqueue(&mut self, key: RecordKey) {
        self.queue.insert(key.memory().map_or(key, RecordKey::Memory));
    }

    /// Enqueues what refers to a memory or turn, directly or through merges.
    pub(super) fn enqueue_dependents(&mut self, id: [u8; 16]) {
        let (mut pending, mut seen) = (vec![id], BTreeSet::from([id]));
        while let Some(id) = pending.pop() {
            let at = |key| FederationKey::Dependent(id, key);
            for (entry, _) in self
                .tx
                .rows()
                .federation_range(at(RecordKey::FIRST), at(RecordKey::LAST), usize::MAX)
            {
                let FederationKey::Dependent(_, key) = entry else {
                    continue;
                };
                self.enqueue(key);
                pending.extend(key.memory().map(MemoryId::bytes).filter(|id| seen.insert(*id)));
            }
        }
    }

    /// Makes the graph show what the enqueued records say.
    pub(super) fn project(&mut self) {
        // In sweeps: going back to the lowest key each time would project a chain of merges once per member.
        let mut at = RecordKey::FIRST;
        while let Some(key) = self.queue.range(at..).next().or(self.queue.first()).copied() {
            self.queue.remove(&key);
            at = key;
            self.discard_outdated(key);
            match key {
                RecordKey::Turn(id) => self.project_turn(id),
                RecordKey::Memory(id) | RecordKey::Attributes(id) | RecordKey::Validity(id) | RecordKey::Merge(id) => {
                    self.project_memory(id)
                }
                RecordKey::Evidence(id) => self.project_evidence(id),
                RecordKey::Link(source, relationship, target) => self.project_link(source, relationship, target),
            }
        }
    }
}

fn dependencies(record: &Record) -> BTreeSet<[u8; 16]> {
    let turn = match record.value() {
        None => return BTreeSet::new(),
        Some(Value::Evidence(_, evidence)) => evidence.turn.as_ref().map(|span| span.turn.bytes()),
        Some(_) => None,
    };
    record
        .references()
        .into_iter()
        .map(MemoryId::bytes)
        .chain(turn)
        .collect()
}
