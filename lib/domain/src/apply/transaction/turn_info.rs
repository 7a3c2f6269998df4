//! Keeps the index rows and the compressed body of a turn in step with the turn's own row.

use std::collections::BTreeSet;

use super::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::TurnId;
use crate::graph::transcript::storage::{Codec, TranscriptKey, TranscriptRow, TurnInfo};
use crate::state::tables::{Row, TenantKey};

/// Called before every write of a row. For a turn it updates the index, and leaves out a text that is stored compressed.
pub(in crate::apply) fn before_put(tx: &mut Transaction<'_>, row: &mut Row) {
    let Row::Turn(turn) = row else { return };
    if tx.format < FormatVersion::SECOND {
        return;
    }
    // The text of a turn never changes.
    let mut info = tx.rows().turn_info(turn.id).unwrap_or_else(|| TurnInfo::of(turn));
    info.linked = !turn.memories.is_empty();
    if info.linked {
        info.archived_at = None;
    }
    if info.codec == Codec::Zstd {
        turn.text = String::new();
    }
    set_info(tx, turn.id, Some(info));
}

/// Called before every deletion of a row. A turn takes its index rows with it, and its compressed body unless it goes to the trash.
pub(in crate::apply) fn before_delete(tx: &mut Transaction<'_>, key: &TenantKey) {
    if let TenantKey::Turn(id) = key
        && tx.format >= FormatVersion::SECOND
    {
        set_info(tx, *id, None);
    }
}

/// The only writer of a turn's state, so that queues and totals always agree with it.
pub(in crate::apply) fn set_info(tx: &mut Transaction<'_>, id: TurnId, new: Option<TurnInfo>) {
    let old = tx.rows().turn_info(id);
    let Some(known) = new.as_ref().or(old.as_ref()).filter(|_| old != new).cloned() else {
        return;
    };
    let queues = |info: Option<&TurnInfo>| info.into_iter().flat_map(TurnInfo::queues).collect::<BTreeSet<_>>();
    let (before, after) = (queues(old.as_ref()), queues(new.as_ref()));
    for entry in before.symmetric_difference(&after) {
        let key = TranscriptKey::Queued(entry.0, known.namespace.clone(), entry.1, id);
        let row = TranscriptRow::Queued(known.original_size);
        write(tx, key, after.contains(entry).then_some(row));
    }
    let mut totals = tx.rows().transcript_totals_of(&known.namespace);
    if let Some(old) = &old {
        totals.count(old, u64::saturating_sub);
    }
    match &new {
        Some(new) => totals.count(new, u64::saturating_add),
        None if known.codec == Codec::Zstd && tx.rows().trash_entry(id).is_none() => {
            write(tx, TranscriptKey::Body(id), None)
        }
        None => {}
    }
    let row = (totals.rows > 0).then_some(TranscriptRow::Totals(totals));
    write(tx, TranscriptKey::Totals(known.namespace), row);
    write(tx, TranscriptKey::Info(id), new.map(TranscriptRow::Info));
}

pub(in crate::apply) fn write(tx: &mut Transaction<'_>, key: TranscriptKey, row: Option<TranscriptRow>) {
    match row {
        Some(row) => tx.put(TenantKey::Transcript(key), Row::Transcript(Box::new(row))),
        None => tx.delete(TenantKey::Transcript(key)),
    }
}
