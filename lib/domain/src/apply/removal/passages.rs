//! Hides the words of a deleted memory in the turns that stay, and shows them again when the memory returns.
//!
//! Deleting a memory leaves its conversation, where a search would still find the statement. From format 8, a turn has a row of hidden
//! byte ranges, called spans. In formats 4 to 7, a turn has only the flag [`RemovalFlag::HasDeletedPassage`], and the reader finds the
//! passage by its statement. Peers and backups can still bring that earlier form.

use super::{change_state, put, remove_title};
use crate::apply::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, MemoryId, TurnId};
use crate::base::kind::Kind;
use crate::base::removal_flag::RemovalFlag;
use crate::graph::hidden::{HiddenSpan, HiddenSpans};
use crate::graph::memory::{Memory, TurnSpan};
use crate::graph::removal::{HiddenPassages, RemovalKey};
use crate::state::recovery::RemovalRow;
use crate::state::tables::TenantKey;

/// Hides the passages that a memory's evidence quotes, before the memory is deleted. An entity or a question asserts nothing, so its
/// passages stay.
pub(in crate::apply) fn hide_sources(tx: &mut Transaction<'_>, memory: &Memory) {
    if tx.format < FormatVersion::FOURTH || matches!(memory.kind, Kind::Entity | Kind::Question) {
        return;
    }
    let evidence = tx.rows().evidence(memory.id, Memory::EVIDENCE_KEPT_MAX as usize);
    for span in evidence.into_iter().filter_map(|(_, evidence)| evidence.turn) {
        if tx.format >= FormatVersion::EIGHTH {
            hide_evidence(tx, memory.id, &span);
            continue;
        }
        let source = RemovalFlag::HasDeletedPassage(span.turn).key();
        tx.set_flag_key(source);
        put(tx, RemovalKey::Dependent(source, memory.id.into()), RemovalRow::Index);
    }
}

/// Adds spans to a turn's row of hidden spans. A peer's spans can arrive before their turn, so the turn need not exist.
pub(in crate::apply) fn hide_spans(tx: &mut Transaction<'_>, new: &HiddenSpans) {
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
    put(tx, RemovalKey::Hidden(row.turn.into()), RemovalRow::Hidden(row));
    tx.removing.hidden.insert(new.turn);
    // Peers are told of hidden passages only by a tenant that has removed something.
    change_state(tx, |state| state.last_batch = state.last_batch.max(1));
}

/// Replays later spans onto a restored backup. A backup from before format 8 cannot store spans, so all of the turn is hidden there.
pub(in crate::apply) fn hide_spans_in_any_format(tx: &mut Transaction<'_>, hidden: &HiddenSpans) {
    let is_gone = |span: &HiddenSpan| span.memory.is_none_or(|id| tx.rows().resolved(id).is_none());
    if tx.format >= FormatVersion::EIGHTH {
        hide_spans(tx, hidden);
    } else if hidden.spans.iter().any(is_gone) {
        tx.set_flag(RemovalFlag::HasDeletedPassage(hidden.turn));
        tx.set_flag(RemovalFlag::ImportedDeletion(hidden.turn, None));
    }
}

/// The bytes of a turn's text. A corrupt turn must not stop a deletion, so the text is not decoded.
fn size_of(tx: &Transaction<'_>, turn: TurnId) -> Option<u32> {
    let (_, info) = tx.rows().turn_without_body(turn)?;
    Some(u32::try_from(info.original_size).unwrap_or(u32::MAX))
}

/// A session's title is the start of a turn, so the title goes if a span covers some of that start. If the turn is compressed or has not
/// arrived, its text is not at hand, and whoever reads the title checks it instead.
fn remove_quoting_title(tx: &mut Transaction<'_>, row: &HiddenSpans) {
    let Some(turn) = tx.rows().turn_row(row.turn) else {
        return;
    };
    let project = turn.scope.project_key();
    let session = tx.rows().session(&project, &turn.scope.session_id);
    let title = session.map(|session| session.title).unwrap_or_default();
    if turn.text.starts_with(&title) && row.spans.iter().any(|span| (span.start as usize) < title.len()) {
        remove_title(tx, &project, &turn.scope.session_id);
    }
}

/// Hides the range that one piece of evidence quotes, for as long as its memory is gone. Evidence without a range hides its whole turn.
pub(in crate::apply) fn hide_evidence(tx: &mut Transaction<'_>, memory: MemoryId, source: &TurnSpan) {
    // A peer may send the turn later. Its size is unknown, so all of it is hidden then.
    let turn_bytes = size_of(tx, source.turn).unwrap_or(0);
    let has_range = source.start < source.end && source.end <= turn_bytes;
    let mut hidden = HiddenSpans::new(source.turn, turn_bytes);
    hidden.add(HiddenSpan {
        start: if has_range { source.start } else { 0 },
        end: if has_range { source.end } else { turn_bytes },
        memory: Some(memory),
    });
    hide_spans(tx, &hidden);
}

/// A memory has returned from a file or the trash, so its evidence may be shown again. A span that names the memory ends by itself. This
/// removes the spans that name no memory and lie mostly inside the evidence.
pub(in crate::apply) fn show_evidence(tx: &mut Transaction<'_>, source: &TurnSpan) {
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
        put(tx, key, RemovalRow::Hidden(row));
    }
}

/// Hides passages whose memories were deleted in another tenant or site. Their statements stand for those memories.
pub(in crate::apply) fn hide_passages(tx: &mut Transaction<'_>, passages: &HiddenPassages) {
    let source = RemovalFlag::HasDeletedPassage(passages.turn).key();
    tx.set_flag_key(source);
    for statement in &passages.statements {
        let statement = RemovalFlag::StatementDeleted(&passages.project_key, *statement).key();
        tx.set_flag_key(statement);
        put(tx, RemovalKey::Dependent(source, statement), RemovalRow::Index);
    }
}

/// Takes [`hide_passages`] back for a memory that rests on the turn again.
pub(in crate::apply) fn show_passages(tx: &mut Transaction<'_>, memory: &Memory, turn: TurnId) {
    let source = RemovalFlag::HasDeletedPassage(turn).key();
    if tx.format >= FormatVersion::FIFTH && (tx.rows().has_flag_key(source) || tx.rows().hidden_spans(turn).is_some()) {
        let statement = RemovalFlag::StatementDeleted(&memory.scope.project_key(), memory.statement.exact).key();
        tx.delete(TenantKey::Erased(statement));
        show_source(tx, statement, turn);
    }
}

/// One memory that was deleted from a turn is back. Once all such memories are back, the turn loses its flag `HasDeletedPassage`.
pub(in crate::apply) fn show_source(tx: &mut Transaction<'_>, memory: impl Into<ErasedId>, turn: TurnId) {
    let source = RemovalFlag::HasDeletedPassage(turn).key();
    let key = RemovalKey::Dependent(source, memory.into());
    if tx.rows().removal_row(key).is_some() {
        tx.delete(TenantKey::Removal(key));
        if tx.rows().trash_dependents(source).is_empty() {
            tx.delete(TenantKey::Erased(source));
        }
    }
}
