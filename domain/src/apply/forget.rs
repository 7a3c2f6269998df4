//! Deletes several items as one batch, and stores the spans that a deletion hides. From format 8.

use super::transaction::Transaction;
use super::{delete, erasure, removal};
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, MemoryId, TurnId};
use crate::graph::hidden::{HiddenSpan, HiddenSpans};
use crate::graph::memory::TurnSpan;
use crate::graph::removal::RemovalKey;
use crate::state::forget::{Forget, Watch, WatchChange, Watched, Watches};
use crate::state::outcome::{Outcome, Rejection};
use crate::state::recovery::RemovalRow;
use crate::state::tables::TenantKey;

pub(super) fn apply(tx: &mut Transaction<'_>, command: &Forget) -> Result<Outcome, Rejection> {
    let last_batch = tx.rows().removal_state().last_batch;
    tx.removing.batch = command.batch.filter(|batch| *batch <= last_batch);
    for hidden in &command.hidden {
        hide(tx, hidden);
    }
    for id in &command.memories {
        if tx.rows().resolved(*id).is_some() {
            delete::apply_delete(tx, *id, None)?;
        }
    }
    for id in &command.turns {
        erasure::delete_turn_alone(tx, *id);
    }
    if let Some((owner, change)) = command.watch {
        watch(tx, owner, change);
    }
    Ok(Outcome::Done)
}

fn watch(tx: &mut Transaction<'_>, owner: u64, change: WatchChange) {
    let mut watches = tx.rows().watches(owner);
    let subject = match change {
        WatchChange::Deletion => tx.removing.batch.map(Watched::Batch),
        WatchChange::PrivateNote(id) => Some(Watched::PrivateNote(id)),
        WatchChange::ChatRecorded => {
            for watch in &mut watches.all {
                watch.awaits_chat = false;
            }
            None
        }
        WatchChange::Joined(joined) => {
            watches
                .all
                .retain(|watch| !matches!(watch.subject, Watched::Batch(batch) if batch <= joined));
            None
        }
    };
    if let Some(subject) = subject {
        watches.all.push(Watch {
            at: tx.now,
            subject,
            awaits_chat: true,
        });
    }
    if watches.all.len() > Watches::KEPT_MAX {
        watches.all.remove(0);
    }
    removal::put(tx, RemovalKey::Watches(owner), RemovalRow::Watches(watches));
}

/// It decodes no text, because a corrupt turn must not stop a deletion.
fn size_of(tx: &Transaction<'_>, turn: TurnId) -> Option<u32> {
    let (_, info) = tx.rows().turn_without_body(turn)?;
    Some(u32::try_from(info.original_size).unwrap_or(u32::MAX))
}

/// Adds spans to a turn's row. The turn may still be on its way from a peer.
pub(super) fn hide(tx: &mut Transaction<'_>, new: &HiddenSpans) {
    let old = tx.rows().hidden_spans(new.turn);
    let turn_bytes = size_of(tx, new.turn)
        .or(old.as_ref().map(|old| old.turn_bytes))
        .unwrap_or(new.turn_bytes);
    let mut row = match old.clone() {
        Some(old) => old.fitted(turn_bytes),
        None => HiddenSpans::new(new.turn, turn_bytes),
    };
    for span in new.clone().fitted(turn_bytes).spans {
        row.add(span);
    }
    if row.spans.is_empty() || old.as_ref() == Some(&row) {
        return;
    }
    remove_quoting_title(tx, &row);
    removal::put(tx, RemovalKey::Hidden(row.turn.into()), RemovalRow::Hidden(row));
    tx.removing.hidden.insert(new.turn);
    // Peers are told of hidden passages only by a tenant that has removed something.
    removal::change_state(tx, |state| state.last_batch = state.last_batch.max(1));
}

/// For a backup that may be of an earlier format, which has no such row. That hides all of the turn.
pub(super) fn hide_in_any_format(tx: &mut Transaction<'_>, hidden: &HiddenSpans) {
    let is_gone = |span: &HiddenSpan| span.memory.is_none_or(|id| tx.rows().resolved(id).is_none());
    if tx.format >= FormatVersion::EIGHTH {
        hide(tx, hidden);
    } else if hidden.spans.iter().any(is_gone) {
        super::clear::mark(tx, ErasedId::of_deleted_source(hidden.turn));
        super::clear::mark(tx, ErasedId::of_imported_deletion(hidden.turn, None));
    }
}

/// A session's title is the start of a turn. For one that is compressed or still to arrive, its reader checks the first turn.
fn remove_quoting_title(tx: &mut Transaction<'_>, row: &HiddenSpans) {
    let Some(turn) = tx.rows().turn_row(row.turn) else {
        return;
    };
    let project = turn.scope.project_key();
    let session = tx.rows().session(&project, &turn.scope.session_id);
    let title = session.map(|session| session.title).unwrap_or_default();
    if turn.text.starts_with(&title) && row.spans.iter().any(|span| (span.start as usize) < title.len()) {
        erasure::remove_title(tx, &project, &turn.scope.session_id);
    }
}

/// Hides what a memory rests on, for as long as it is gone. Evidence without a range stands for its whole turn.
pub(super) fn hide_evidence(tx: &mut Transaction<'_>, memory: MemoryId, source: &TurnSpan) {
    // A peer may send the turn later. Its size is unknown, so all of it is hidden then.
    let turn_bytes = size_of(tx, source.turn).unwrap_or(0);
    let has_range = source.start < source.end && source.end <= turn_bytes;
    let mut hidden = HiddenSpans::new(source.turn, turn_bytes);
    hidden.add(HiddenSpan {
        start: if has_range { source.start } else { 0 },
        end: if has_range { source.end } else { turn_bytes },
        memory: Some(memory),
    });
    hide(tx, &hidden);
}

/// Takes back the spans without a memory that are mostly this evidence, whose memory has come from a file or the trash.
pub(super) fn show_evidence(tx: &mut Transaction<'_>, source: &TurnSpan) {
    let Some(mut row) = tx.rows().hidden_spans(source.turn) else {
        return;
    };
    let is_shown = |span: &HiddenSpan| {
        let shared = span.end.min(source.end).saturating_sub(span.start.max(source.start));
        span.memory.is_none() && shared > 0 && shared >= span.end.saturating_sub(span.start) / 2
    };
    if row.spans.iter().any(is_shown) {
        row.spans.retain(|span| !is_shown(span));
        replace(tx, row);
    }
}

fn replace(tx: &mut Transaction<'_>, row: HiddenSpans) {
    let key = RemovalKey::Hidden(row.turn.into());
    if row.spans.is_empty() {
        tx.delete(TenantKey::Removal(key));
    } else {
        removal::put(tx, key, RemovalRow::Hidden(row));
    }
}
