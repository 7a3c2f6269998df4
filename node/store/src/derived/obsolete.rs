//! The turns of which table files may hold an obsolete text or vector. A scrub rewrites only their ranges.
//!
//! A range is given by the first four bytes of two IDs, which is about a minute of UUIDv7.

use rocksdb::WriteBatch;
use waggle_domain::base::id::{Item, TenantId, TurnId};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::unit::Unit;
use waggle_domain::graph::transcript::storage::{TranscriptKey, TranscriptRow};
use waggle_domain::state::tables::{Key, Row, TenantKey};

use super::{Change, Kind, OPERATION, key_of};
use crate::fault::Fault;
use crate::key_kind::Family;
use crate::keys::{self, encode_key};
use crate::open::Database;

/// Each range rewrites at least one file of each level, so further ones are joined.
const RANGES_MAX: usize = 4;

type KeyRange = (Family, (Vec<u8>, Vec<u8>));
type KeyOfTurn = fn(TurnId) -> TenantKey;

/// The marks of one tenant at one moment.
#[derive(Debug)]
pub(crate) struct Obsolete {
    pub(crate) shard: ShardId,
    tenant: TenantId,
    /// Each range with the sequence number of its last marking.
    marks: Vec<(u64, Vec<u8>)>,
}

fn prefix_of(id: TurnId) -> u32 {
    (u128::from_be_bytes(id.bytes()) >> 96) as u32
}

/// Whether a change takes anything away that a turn has said, or by which it can be attributed.
fn obsolete_turn(change: &Change<'_>, all: &[Change<'_>]) -> Result<Option<TurnId>, Fault> {
    let (TenantKey::Turn(id) | TenantKey::Transcript(TranscriptKey::Body(id)) | TenantKey::Vector(Item::Turn(id))) =
        *change.key
    else {
        return Ok(None);
    };
    let is_compressed = |text: &str| {
        let body = TenantKey::Transcript(TranscriptKey::Body(id));
        let written = all
            .binary_search_by(|other| other.key.cmp(&body))
            .ok()
            .and_then(|at| all[at].new);
        matches!(written, Some(Row::Transcript(row)) if matches!(&**row, TranscriptRow::Body(body) if body.text == text))
    };
    let old = match change.new.map(|_| (change.old)()) {
        None | Some(Err(Fault::MalformedRow { .. })) => return Ok(Some(id)),
        Some(old) => old?,
    };
    let is_kept = match (old, change.new) {
        (None, _) => true,
        (Some(Row::Turn(old)), Some(Row::Turn(new))) => {
            (&old.scope, &old.author) == (&new.scope, &new.author) && (old.text == new.text || is_compressed(&old.text))
        }
        (Some(_), _) => false,
    };
    Ok((!is_kept).then_some(id))
}

/// Joins the sorted ranges that are nearest to each other.
fn joined(ranges: &[(u32, u32)]) -> Vec<(u32, u32)> {
    let (mut gaps, mut end) = (Vec::new(), None::<u32>);
    for (first, last) in ranges {
        gaps.extend(end.filter(|end| end < first).map(|end| (end, *first)));
        end = end.max(Some(*last));
    }
    gaps.sort_unstable_by_key(|(end, first)| std::cmp::Reverse(first - end));
    gaps.truncate(RANGES_MAX - 1);
    gaps.sort_unstable();
    let firsts = ranges
        .first()
        .map(|(first, _)| *first)
        .into_iter()
        .chain(gaps.iter().map(|(_, first)| *first));
    firsts.zip(gaps.iter().map(|(end, _)| *end).chain(end)).collect()
}

impl Database {
    fn note_obsolete(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        range: (u32, u32),
        batch: &mut WriteBatch,
    ) -> Result<(), Fault> {
        let key = key_of(
            shard,
            tenant,
            Kind::Obsolete,
            &[&range.0.to_be_bytes(), &range.1.to_be_bytes()],
        );
        batch.put_cf(
            self.family(Family::RaftMeta)?,
            key,
            self.rocks().latest_sequence_number().to_be_bytes(),
        );
        Ok(())
    }

    pub(super) fn note_obsolete_turns(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        changes: &[Change<'_>],
        batch: &mut WriteBatch,
    ) -> Result<(), Fault> {
        for change in changes {
            if let Some(id) = obsolete_turn(change, changes)? {
                self.note_obsolete(shard, tenant, (prefix_of(id), prefix_of(id)), batch)?;
            }
        }
        Ok(())
    }

    /// Before a tenant is tracked, any turn may have been deleted.
    pub(super) fn note_unknown_turns(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        batch: &mut WriteBatch,
    ) -> Result<(), Fault> {
        self.note_obsolete(shard, tenant, (0, u32::MAX), batch)
    }

    /// What a scrub that begins now has to compact of a tenant. `None` if it is not tracked.
    pub(crate) fn obsolete(&self, shard: ShardId, tenant: &TenantId) -> Result<Option<Obsolete>, Fault> {
        let (tracked, mut marks) = (self.tracked.read(), Vec::new());
        if !tracked.contains_key(&(shard, tenant.clone())) {
            return Ok(None);
        }
        self.visit_derived(
            &self.rocks().snapshot(),
            &key_of(shard, tenant, Kind::Obsolete, &[]),
            &[],
            |range, sequence| {
                marks.extend(
                    range
                        .try_into()
                        .ok()
                        .map(|range| (u64::from_be_bytes(range), sequence.to_vec())),
                );
                true
            },
        )?;
        Ok(Some(Obsolete {
            shard,
            tenant: tenant.clone(),
            marks,
        }))
    }

    /// After their compaction. A range that has been marked again stays.
    pub(crate) fn forget_obsolete(&self, done: &Obsolete) -> Result<(), Fault> {
        let family = self.family(Family::RaftMeta)?;
        for marks in done.marks.chunks(1_024) {
            let (_no_commit, mut batch) = (self.tracked.write(), WriteBatch::default());
            for (range, sequence) in marks {
                let key = key_of(done.shard, &done.tenant, Kind::Obsolete, &[&range.to_be_bytes()]);
                let stored = self
                    .rocks()
                    .get_cf(family, &key)
                    .map_err(|error| Fault::read(OPERATION, error))?;
                if stored.as_ref() == Some(sequence) {
                    batch.delete_cf(family, key);
                }
            }
            self.write_unsynced(batch, OPERATION)?;
        }
        Ok(())
    }
}

impl Obsolete {
    /// All of the tenant's rows but the texts and vectors of the turns that are not marked.
    pub(crate) fn ranges(&self) -> Vec<KeyRange> {
        let (first, end) = keys::unit_range(self.shard, &Unit::Tenant(self.tenant.clone()));
        let key = |key| encode_key(self.shard, &Key::Tenant(self.tenant.clone(), key));
        let id = |prefix: u32, rest: u128| TurnId::from_bytes((u128::from(prefix) << 96 | rest).to_be_bytes());
        let mut ranges = vec![
            (Family::State, (first.clone(), end.clone())),
            (Family::Index, (first.clone(), end.clone())),
            (
                Family::Transcript,
                (key(TenantKey::Transcript(TranscriptKey::Totals(String::new()))), end),
            ),
            (Family::Vector, (first, key(TenantKey::Vector(Item::Turn(id(0, 0)))))),
        ];
        let of_turn: [(Family, KeyOfTurn); 4] = [
            (Family::Transcript, TenantKey::Turn),
            (Family::Transcript, |id| TenantKey::Transcript(TranscriptKey::Info(id))),
            (Family::Transcript, |id| TenantKey::Transcript(TranscriptKey::Body(id))),
            (Family::Vector, |id| TenantKey::Vector(Item::Turn(id))),
        ];
        let marked = Vec::from_iter(
            self.marks
                .iter()
                .map(|(range, _)| ((range >> 32) as u32, *range as u32)),
        );
        for (from, to) in joined(&marked) {
            let bounds = |of: KeyOfTurn| (key(of(id(from, 0))), keys::successor(&key(of(id(to, u128::MAX >> 32)))));
            ranges.extend(of_turn.map(|(family, of)| (family, bounds(of))));
        }
        ranges
    }
}

#[cfg(test)]
mod tests;
