//! Reads removal records and the trash.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::erasure::residue;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, EvidenceId, LinkId, MemoryId, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::namespace_of;
use crate::base::time::Millis;
use crate::graph::link::Link;
use crate::graph::memory::{Memory, Usage};
use crate::graph::record::{MemoryRecord, Record};
use crate::graph::removal::{Removal, RemovalCause, RemovalKey, RemovedKind, TRASH_DAYS, TRASH_DAYS_DEFAULT};
use crate::graph::transcript::storage::TranscriptKey;
use crate::state::recovery::{Difference, RemovalRow, RemovalState, TrashEntry};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Key, ReadTables, Row, ShardKey, TenantKey};

pub(crate) const FIRST_ID: ErasedId = ErasedId::from_bytes([0; 16]);
pub(crate) const LAST_ID: ErasedId = ErasedId::from_bytes([0xff; 16]);

/// The trash under the keys that its rows had, so that every query can read it.
struct TrashTables<'a>(TenantRows<'a>);

impl TrashTables<'_> {
    fn range(&self, from: &Key, to: &Key, limit: usize, is_backwards: bool) -> Vec<(Key, Row)> {
        let (Key::Tenant(tenant, from), Key::Tenant(_, to)) = (from, to) else {
            return Vec::new();
        };
        let [from, to] = [from, to].map(|key| TenantKey::Trash(Box::new(key.clone())));
        let rows = if is_backwards {
            self.0.range_back(from, to, limit)
        } else {
            self.0.range(from, to, limit)
        };
        let original = |(key, row)| match key {
            TenantKey::Trash(key) => Some((Key::Tenant(tenant.clone(), *key), unwrapped(row)?)),
            _ => None,
        };
        rows.into_iter().filter_map(original).collect()
    }
}

fn unwrapped(row: Row) -> Option<Row> {
    let Row::Removal(row) = row else { return None };
    let RemovalRow::Trashed(row) = *row else { return None };
    Some(*row)
}

impl ReadTables for TrashTables<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        match key {
            // A compressed body stays in place: moving it would decode it, and a corrupt turn must be deletable.
            Key::Tenant(_, key @ TenantKey::Transcript(TranscriptKey::Body(_))) => self.0.get(key.clone()),
            Key::Tenant(_, key) => self.0.trashed(key),
            Key::Shard(ShardKey::Format) => Some(Row::Format(self.0.format())),
            Key::Shard(_) => None,
        }
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.range(from, to, limit, false)
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.range(from, to, limit, true)
    }
}

impl TenantRows<'_> {
    /// Runs `read` on the trash as if it were the tenant.
    pub fn in_trash<T>(self, read: impl FnOnce(TenantRows<'_>) -> T) -> T {
        read(TenantRows::new(&TrashTables(self), self.tenant()))
    }

    /// Reads from the live rows, or else from the trash.
    pub(crate) fn live_or_trashed<T>(self, read: impl Fn(TenantRows<'_>) -> Option<T>) -> Option<T> {
        read(self).or_else(|| self.in_trash(read))
    }

    pub(crate) fn trashed(&self, key: &TenantKey) -> Option<Row> {
        unwrapped(self.get(TenantKey::Trash(Box::new(key.clone())))?)
    }

    pub(crate) fn removal_row(&self, key: RemovalKey) -> Option<RemovalRow> {
        match self.get(TenantKey::Removal(key))? {
            Row::Removal(row) => Some(*row),
            _ => None,
        }
    }

    pub(crate) fn removal_range(
        &self,
        from: RemovalKey,
        to: RemovalKey,
        limit: usize,
    ) -> Vec<(RemovalKey, RemovalRow)> {
        let typed = |entry| match entry {
            (TenantKey::Removal(key), Row::Removal(row)) => Some((key, *row)),
            _ => None,
        };
        self.range(TenantKey::Removal(from), TenantKey::Removal(to), limit)
            .into_iter()
            .filter_map(typed)
            .collect()
    }

    pub fn removal_state(&self) -> RemovalState {
        match self.removal_row(RemovalKey::State) {
            Some(RemovalRow::State(state)) => state,
            _ => RemovalState::default(),
        }
    }

    /// Whether a restore is half applied. Nobody may read or write the tenant then.
    pub fn is_switching(&self) -> bool {
        self.removal_state().switching.is_some()
    }

    pub fn removal(&self, id: impl Into<ErasedId>) -> Option<Removal> {
        match self.removal_row(RemovalKey::Record(id.into()))? {
            RemovalRow::Record(removal) => Some(removal),
            _ => None,
        }
    }

    /// Also true for an erasure in format 3, which left no removal record.
    pub fn was_erased(&self, id: impl Into<ErasedId>) -> bool {
        self.has_flag(RemovalFlag::erased(id))
    }

    /// Whether an item was deleted for good before an erasure searched the tenant, so that it may have the erased text.
    pub fn escaped_search(&self, id: impl Into<ErasedId>) -> bool {
        let gone_at = self
            .removal(id)
            .filter(|removal| removal.cause.uses_trash())
            .and_then(|removal| removal.gone_at);
        gone_at.is_some_and(|at| at <= self.retention().unmarked_until())
    }

    /// Whether this site dropped a live memory because it had only an erased wording. It returns when a peer undoes that edit.
    pub(crate) fn awaits_wording(&self, id: MemoryId) -> bool {
        self.removal(id).is_some_and(|removal| {
            removal.cause == RemovalCause::Evicted
                && self.format() >= FormatVersion::FIFTH
                && self.has_flag(RemovalFlag::VersionErased(id, removal.version))
        })
    }

    pub fn trash_entry(&self, id: impl Into<ErasedId>) -> Option<TrashEntry> {
        match self.removal_row(RemovalKey::Entry(id.into()))? {
            RemovalRow::Entry(entry) => Some(entry),
            _ => None,
        }
    }

    /// How long a deletion in this project stays in the trash.
    pub fn trash_days(&self, project: &str) -> i64 {
        let set = self.settings().number(TRASH_DAYS, &namespace_of(project));
        set.unwrap_or_else(|| {
            if self.format() < FormatVersion::TENTH {
                return self.removal_state().default_days.into();
            }
            TRASH_DAYS_DEFAULT.into()
        })
    }

    /// The items of these batches after a position, each with its own position.
    pub fn trash_page(
        &self,
        batches: RangeInclusive<u64>,
        after: Option<RemovalKey>,
        newest_first: bool,
        limit: usize,
    ) -> Vec<(RemovalKey, ErasedId)> {
        let first = RemovalKey::Batch(*batches.start(), RemovedKind::Session, FIRST_ID);
        let last = RemovalKey::Batch(*batches.end(), RemovedKind::Link, LAST_ID);
        let at = |end| TenantKey::Removal(after.map_or(end, |after| after.max(first).min(last)));
        let rows = if newest_first {
            self.range_back(TenantKey::Removal(first), at(last), limit.saturating_add(1))
        } else {
            self.range(at(first), TenantKey::Removal(last), limit.saturating_add(1))
        };
        let item = |(key, _)| match key {
            TenantKey::Removal(key @ RemovalKey::Batch(_, _, id)) if Some(key) != after => Some((key, id)),
            _ => None,
        };
        rows.into_iter().filter_map(item).take(limit).collect()
    }

    /// The items whose period in the trash has ended.
    pub fn trash_due(&self, now: Millis, limit: usize) -> Vec<ErasedId> {
        self.indexed(
            RemovalKey::Expiry(0, FIRST_ID),
            RemovalKey::Expiry(now.0.unsigned_abs(), LAST_ID),
            limit,
        )
    }

    /// The evidence and links in the trash that refer to a memory or turn.
    pub(crate) fn trash_dependents(&self, parent: ErasedId) -> Vec<ErasedId> {
        self.indexed(
            RemovalKey::Dependent(parent, FIRST_ID),
            RemovalKey::Dependent(parent, LAST_ID),
            usize::MAX,
        )
    }

    /// What a turn has lost: the memories that were deleted in this tenant, and the statements that a peer or a file gave as deleted.
    pub fn deletions_from(&self, turn: TurnId) -> Vec<ErasedId> {
        self.trash_dependents(RemovalFlag::HasDeletedPassage(turn).key())
    }

    pub(crate) fn trashed_links(&self, end: MemoryId) -> Vec<Link> {
        let dependents = self.trash_dependents(end.into()).into_iter();
        self.in_trash(|trash| {
            dependents
                .filter_map(|id| trash.link(LinkId::from_bytes(id.bytes())))
                .collect()
        })
    }

    pub(crate) fn indexed(&self, from: RemovalKey, to: RemovalKey, limit: usize) -> Vec<ErasedId> {
        let id = |(key, _)| match key {
            RemovalKey::Expiry(_, id)
            | RemovalKey::Dependent(_, id)
            | RemovalKey::Retired(_, id)
            | RemovalKey::Entry(id) => Some(id),
            _ => None,
        };
        self.removal_range(from, to, limit).into_iter().filter_map(id).collect()
    }

    /// The IDs that a piece of evidence has had, and last the one that it has or would return under. Peers take the
    /// removal of evidence as final, so each return needs a new ID.
    pub(crate) fn evidence_lineage(self, id: EvidenceId) -> impl Iterator<Item = EvidenceId> {
        std::iter::successors(Some(id), move |id| {
            let next = self
                .is_gone(*id)
                .then(|| EvidenceId::from_bytes(super::undelete::successor(id.bytes(), b"restored")))?;
            Some(id.act().map_or(next, |act| next.with_act(act)))
        })
    }
}

/// An item in the trash, and what would return with it, as the records that redaction reads.
pub fn contents(rows: TenantRows<'_>, id: ErasedId) -> Vec<Difference> {
    let record = |key: TenantKey| {
        Some(match rows.trashed(&key)? {
            Row::Turn(turn) => Record::Turn(Box::new(rows.in_trash(|trash| trash.turn(turn.id))?), None),
            Row::Link(link) => Record::Link(link),
            Row::Session(session) => Record::Session(session),
            _ => return None,
        })
    };
    let (mut all, mut pending, mut seen) = (Vec::new(), vec![id], BTreeSet::new());
    while let Some(id) = pending.pop() {
        pending.extend(seen.insert(id).then(|| rows.trash_dependents(id)).into_iter().flatten());
        match rows.trash_entry(id).map(|entry| entry.key) {
            Some(TenantKey::Memory(of) | TenantKey::Evidence(of, _))
                if !all.iter().any(|one: &Difference| one.id() == of.into()) =>
            {
                let Some(memory) = rows.in_trash(|trash| trash.memory(of)).or_else(|| rows.resolved(of)) else {
                    continue;
                };
                let (evidence, versions) =
                    rows.in_trash(|trash| (trash.evidence(of, usize::MAX), trash.versions(of, usize::MAX)));
                let record = MemoryRecord {
                    memory: Memory { id: of, ..memory },
                    evidence: evidence.into_iter().rev().collect(),
                    versions: Vec::new(),
                    usage: Usage::default(),
                };
                all.push(Difference::Put(Record::Memory(Box::new(record)), None));
                all.extend(
                    versions
                        .into_iter()
                        .map(|version| Difference::Version(of, Box::new(version))),
                );
                pending.push(of.into());
            }
            key => all.extend(key.and_then(record).map(|record| Difference::Put(record, None))),
        }
    }
    all
}

/// The texts of a memory or link in the trash. Evidence that quotes a turn is left out, because reading that takes another permission.
pub fn texts(rows: TenantRows<'_>, entry: &TrashEntry) -> Vec<String> {
    let texts = rows.in_trash(|trash| match entry.key {
        TenantKey::Memory(id) => {
            let (memory, versions, evidence) = (
                trash.memory(id)?,
                trash.versions(id, usize::MAX),
                trash.evidence(id, usize::MAX),
            );
            let mut all = residue::texts(&memory, &versions);
            all.extend(
                evidence
                    .iter()
                    .filter(|(_, one)| one.turn.is_none())
                    .map(|(_, one)| one.text.as_str()),
            );
            Some(Vec::from_iter(all.into_iter().map(str::to_owned)))
        }
        TenantKey::Link(id) => Some(residue::of_link(&trash.link(id)?).map(str::to_owned).collect()),
        _ => None,
    });
    texts.into_iter().flatten().filter(|text| !text.is_empty()).collect()
}
