//! What a batch says beside its records: when its site last erased a text, and which passages recall must leave out.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::federation::{Action, Batch, Move, Record, RecordKey, Value, check_site_name};
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::removal::HiddenPassages;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_federation::spans;
use waggle_language::deleted::hidden_passages;
use waggle_proto::log::{decode_erased_parts, decode_moves, decode_shipped, encode_erased_parts, encode_move};
use waggle_proto::wire::federation;

use crate::engine::Engine;
use crate::rpc::forget::repetitions_of;

/// Turns in one command.
const HIDDEN_AT_ONCE: usize = 256;
/// For decoding the moves or the erased parts of one batch.
const NOTICE_STEPS_MAX: usize = 200_000;
/// A search that a peer dates further ahead is noted once its time has come.
const AHEAD_MAX: i64 = 300 * Millis::SECOND;

pub(super) fn attach(rows: TenantRows<'_>, peer: &str, batch: &mut federation::Batch) {
    batch.searched_at = rows.retention().unmarked_until().0;
    // Nothing was ever removed.
    if rows.removal_state().last_batch == 0 {
        return;
    }
    // A digest lets its holder test a guess, so a partner gets none.
    let takes_parts = rows.sharing(peer).is_office();
    // The peer's own turn may have lost words here.
    for echo in &batch.echoes {
        if let Some(RecordKey::Turn(id)) = RecordKey::from_bytes(&echo.key) {
            batch.spans.extend(spans::pack(rows, id));
        }
    }
    for shipped in batch
        .records
        .iter()
        .filter_map(|bytes| decode_shipped(bytes, &mut { usize::MAX }).ok())
    {
        if let RecordKey::Memory(id) = shipped.record.key
            && takes_parts
            && shipped.record.is_deleted()
            && let Some(mut parts) = rows.erased_parts(id)
            && std::mem::take(&mut parts.holders).iter().any(|holder| holder == peer)
        {
            batch.erased_parts.extend(encode_erased_parts(&parts));
        }
        match (shipped.record.key, shipped.record.is_deleted()) {
            (RecordKey::Memory(id), true) if rows.has_flag(RemovalFlag::Deleted(id)) => {
                batch.deleted.extend(id.bytes());
                batch.moves.extend(rows.move_of(id).iter().flat_map(encode_move));
            }
            // A hub passes on the moves of others.
            (RecordKey::Memory(id), true) => batch.moves.extend(rows.move_of(id).iter().flat_map(encode_move)),
            (RecordKey::Turn(id), false) => {
                batch.spans.extend(spans::pack(rows, id));
                let Some(hidden) = hidden_passages(rows, id) else {
                    continue;
                };
                let whole_turn = hidden.statements.is_empty().then_some(Fingerprint(0));
                for statement in hidden.statements.into_iter().chain(whole_turn) {
                    batch
                        .passages
                        .extend(id.bytes().into_iter().chain(statement.0.to_be_bytes()));
                }
            }
            _ => {}
        }
    }
}

#[derive(Default)]
pub(super) struct Notices {
    searched_at: Millis,
    deleted: Vec<u8>,
    passages: Vec<u8>,
    spans: Vec<u8>,
    moves: Vec<u8>,
    erased_parts: Vec<u8>,
}

impl Notices {
    pub(super) fn take(batch: &mut federation::Batch) -> Self {
        Self {
            searched_at: Millis(batch.searched_at),
            deleted: std::mem::take(&mut batch.deleted),
            passages: std::mem::take(&mut batch.passages),
            spans: std::mem::take(&mut batch.spans),
            moves: std::mem::take(&mut batch.moves),
            erased_parts: std::mem::take(&mut batch.erased_parts),
        }
    }

    /// What to propose before the batch, while its deleted memories still have their evidence. A notice counts only for a
    /// record of the batch.
    pub(super) fn actions(&self, engine: &Engine, rows: TenantRows<'_>, peer: &str, batch: &Batch) -> Vec<Action> {
        let now = engine.clock.wall();
        let (mut tombstones, mut projects) = (BTreeSet::new(), BTreeMap::new());
        for record in batch.records.iter().map(|shipped| &shipped.record) {
            match (record.key, record.value()) {
                (RecordKey::Memory(id), None)
                    if rows
                        .record(record.key)
                        .is_some_and(|own| own.generation <= record.generation) =>
                {
                    _ = tombstones.insert(id)
                }
                (RecordKey::Turn(id), Some(Value::Turn(turn))) => _ = projects.insert(id, turn.scope.project_key()),
                _ => {}
            }
        }
        let mut hidden = BTreeMap::new();
        let mut hide = |project: &str, turn: TurnId, statement: Fingerprint| {
            let passages = hidden
                .entry(turn)
                .or_insert_with(|| HiddenPassages::new(project.to_owned(), turn, Vec::new()));
            if statement != Fingerprint(0) && passages.statements.len() < Turn::MEMORIES_MAX {
                passages.statements.push(statement);
            }
        };
        let moves = self.moves_among(&tombstones);
        let mut parts = decode_erased_parts(&self.erased_parts, &mut { NOTICE_STEPS_MAX }).unwrap_or_default();
        let erased = batch.records.iter().filter(|shipped| shipped.erased);
        let erased = BTreeSet::from_iter(erased.map(|shipped| shipped.record.key));
        parts.retain(|found| erased.contains(&RecordKey::Memory(found.section)));
        parts.retain(|found| tombstones.contains(&found.section) && rows.sharing(peer).is_office());
        if rows.format() < FormatVersion::TENTH {
            parts.iter_mut().for_each(|found| found.text = None);
        }
        let deleted = self.deleted.as_chunks().0.iter().map(|id| MemoryId::from_bytes(*id));
        let deleted = deleted
            .filter(|id| tombstones.remove(id))
            .filter_map(|id| rows.memory(id));
        let deleted = Vec::from_iter(deleted);
        let mut actions = self.hiding_spans(rows, &projects);
        // The replies that repeat a moved note stay readable, unless it now has fewer readers than they have.
        let is_gone = |memory: &&Memory| moves.get(&memory.id).is_none_or(|moved| moved.is_narrowed);
        let replies = Vec::from_iter(
            deleted
                .iter()
                .filter(is_gone)
                .flat_map(|memory| repetitions_of(rows, memory)),
        );
        actions.extend(
            replies
                .chunks(HIDDEN_AT_ONCE)
                .map(|some| Action::HideSpans(Vec::new(), some.to_vec())),
        );
        let ids = Vec::from_iter(deleted.iter().map(|memory| memory.id));
        actions.extend((!ids.is_empty()).then(|| Action::HideSpans(ids, Vec::new())));
        for entry in self.passages.chunks_exact(24) {
            if let Some((turn, statement)) = entry
                .first_chunk()
                .map(|id| TurnId::from_bytes(*id))
                .zip(entry.last_chunk())
                && let Some(project) = projects.get(&turn)
            {
                hide(project, turn, Fingerprint(u64::from_be_bytes(*statement)));
            }
        }
        let hidden: Vec<HiddenPassages> = hidden.into_values().collect();
        let is_news = self.searched_at > rows.peer_searched_at(peer) && self.searched_at <= now.plus(AHEAD_MAX);
        let search = is_news.then_some(Action::NoteSearch(self.searched_at));
        actions.extend(hidden.chunks(HIDDEN_AT_ONCE).map(|some| Action::Hide(some.to_vec())));
        actions.extend(search);
        actions.extend((!moves.is_empty()).then(|| Action::NoteMoves(moves.into_values().collect())));
        actions.extend(
            parts
                .chunks(HIDDEN_AT_ONCE)
                .map(|some| Action::MarkParts(some.to_vec())),
        );
        actions
    }

    /// By their originals. Without its notice, a move is a deletion.
    fn moves_among(&self, tombstones: &BTreeSet<MemoryId>) -> BTreeMap<MemoryId, Move> {
        let mut moves = decode_moves(&self.moves, &mut { NOTICE_STEPS_MAX }).unwrap_or_default();
        moves.retain(|moved| {
            let is_valid =
                moved.seen.len() <= Record::HEADS_MAX && moved.seen.iter().all(|id| check_site_name(&id.site).is_ok());
            is_valid && tombstones.contains(&moved.original)
        });
        moves.into_iter().map(|moved| (moved.original, moved)).collect()
    }

    /// For the spans that are new, in turns that are here or among `arriving`.
    fn hiding_spans(&self, rows: TenantRows<'_>, arriving: &BTreeMap<TurnId, String>) -> Vec<Action> {
        let mut hidden = spans::unpack(&self.spans);
        hidden.retain(|one| {
            let is_known = arriving.contains_key(&one.turn) || rows.turn_row(one.turn).is_some();
            is_known && rows.hidden_spans(one.turn).as_ref() != Some(one)
        });
        let parts = hidden.chunks(HIDDEN_AT_ONCE);
        parts.map(|some| Action::HideSpans(Vec::new(), some.to_vec())).collect()
    }
}
