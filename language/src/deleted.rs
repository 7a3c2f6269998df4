//! Recognises what a user deleted, so that it does not return by way of a note or of the assistant quoting it. Clearing a
//! project and retention leave no such record. Written from format 3 on.

use waggle_domain::base::id::{ErasedId, MemoryId, TurnId, derived_uuid};
use waggle_domain::base::kind::Role;
use waggle_domain::base::statement::{Fingerprint, Statement};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::deleted_source::DeletedSource;
use waggle_domain::graph::removal::HiddenPassages;
use waggle_domain::graph::speaker;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;

use crate::extract::{ExtractInput, extract_with_lists};
use crate::text::cues::informative_terms;

/// How often one note can be cleared or removed and imported again under a derived ID.
const GENERATIONS_MAX: usize = 64;

/// Whether a memory with this text was deleted from the project.
pub fn is_deleted(rows: TenantRows<'_>, project_key: &str, statement: &Statement) -> bool {
    rows.is_erased(ErasedId::of_statement(project_key, statement.exact))
}

/// The byte ranges of a turn from which deleted memories were extracted.
pub fn deleted_spans(rows: TenantRows<'_>, turn: &Turn) -> Vec<(usize, usize)> {
    if is_wholly_hidden(rows, turn.id) {
        return vec![(0, turn.text.len())];
    }
    deleted_passages(rows, turn).into_iter().map(|(span, _)| span).collect()
}

/// What another tenant or site needs to hide the same passages of a turn.
pub fn hidden_passages(rows: TenantRows<'_>, turn: TurnId) -> Option<HiddenPassages> {
    let turn = rows
        .is_erased(ErasedId::of_deleted_source(turn))
        .then(|| rows.turn(turn))??;
    let project_key = turn.scope.project_key();
    let mut statements = Vec::from_iter(deleted_passages(rows, &turn).into_iter().map(|(_, exact)| exact));
    // The receiver would bar these from the whole project, which an imported file must not cause. It hides the turn instead.
    let is_imported = |exact: &Fingerprint| !rows.is_erased(ErasedId::of_statement(&project_key, *exact));
    if is_wholly_hidden(rows, turn.id) || statements.iter().any(is_imported) {
        statements.clear();
    }
    Some(HiddenPassages::new(project_key, turn.id, statements))
}

fn is_wholly_hidden(rows: TenantRows<'_>, turn: TurnId) -> bool {
    rows.is_erased(ErasedId::of_imported_deletion(turn, None))
}

/// Lets a turn of an export say what recall leaves out of it.
pub fn mark_for_export(rows: TenantRows<'_>, turn: &mut Turn) {
    if !rows.is_erased(ErasedId::of_deleted_source(turn.id)) {
        return;
    }
    let mut sources = Vec::from_iter(deleted_spans(rows, turn).into_iter().map(source_at));
    if sources.is_empty() || is_wholly_hidden(rows, turn.id) {
        sources = vec![DeletedSource::WholeTurn];
    }
    DeletedSource::attach(turn, &sources);
}

/// Names the statements of a file's deleted passages, once the turn has the author and text that it will be stored with. If a
/// passage is not found, as after a redaction before it, the whole turn is left out.
pub fn mark_for_import(turn: &mut Turn, in_file: &[DeletedSource]) {
    if in_file.is_empty() {
        return;
    }
    let mut found = passages(turn);
    found.retain(|(span, _)| in_file.contains(&source_at(*span)));
    let is_found = |source: &DeletedSource| found.iter().any(|(span, _)| source_at(*span) == *source);
    let sources = if in_file.iter().all(is_found) {
        found
            .iter()
            .map(|(_, exact)| DeletedSource::Statement(*exact))
            .collect()
    } else {
        vec![DeletedSource::WholeTurn]
    };
    DeletedSource::attach(turn, &sources);
}

const fn source_at((start, end): (usize, usize)) -> DeletedSource {
    DeletedSource::Span(start as u32, end as u32)
}

fn deleted_passages(rows: TenantRows<'_>, turn: &Turn) -> Vec<((usize, usize), Fingerprint)> {
    let project_key = turn.scope.project_key();
    let mut deleted = passages(turn);
    deleted.retain(|(_, exact)| {
        rows.is_erased(ErasedId::of_statement(&project_key, *exact))
            || rows.is_erased(ErasedId::of_imported_deletion(turn.id, Some(*exact)))
    });
    deleted
}

/// The byte range and the statement of each memory that can be extracted from a turn.
fn passages(turn: &Turn) -> Vec<((usize, usize), Fingerprint)> {
    let said_by = |role: Role| if turn.role == role { turn.text.as_str() } else { "" };
    let extraction = extract_with_lists(&ExtractInput {
        user_message: said_by(Role::User),
        assistant_response: said_by(Role::Assistant),
        author: &turn.author.0,
        observed_at: turn.observed_at,
    });
    let drafts = extraction.drafts.iter();
    drafts.map(|draft| (draft.span, draft.statement.exact)).collect()
}

/// A turn with blanks for the passages of deleted memories, so that offsets still hold. `None` if nothing else is left, or
/// if the passage cannot be found because the memory was in other words.
pub fn without_deleted(rows: TenantRows<'_>, mut turn: Turn) -> Option<Turn> {
    if !rows.is_erased(ErasedId::of_deleted_source(turn.id)) {
        return (!repeats_deleted(rows, &turn)).then_some(turn);
    }
    let spans = deleted_spans(rows, &turn);
    for &(start, end) in &spans {
        let rest = turn.text.get(end..)?;
        let end = end + rest.len() - rest.trim_start_matches(['.', '!', ';', '。']).len();
        let length = turn.text.get(start..end)?.len();
        turn.text.replace_range(start..end, &" ".repeat(length));
    }
    (!spans.is_empty() && !informative_terms(speaker::split(&turn.text).1).is_empty()).then_some(turn)
}

/// Whether a reply has a third of the words of a deleted passage of the message before it, as a confirmation does.
fn repeats_deleted(rows: TenantRows<'_>, reply: &Turn) -> bool {
    let before = reply
        .turn_index
        .checked_sub(1)
        .filter(|_| reply.role == Role::Assistant);
    let id = before.and_then(|index| rows.turn_at(&reply.scope.project_key(), &reply.scope.session_id, index));
    let Some(message) = id
        .filter(|id| rows.is_erased(ErasedId::of_deleted_source(*id)))
        .and_then(|id| rows.turn(id))
    else {
        return false;
    };
    let mut spans = deleted_spans(rows, &message);
    if spans.is_empty() || is_wholly_hidden(rows, message.id) {
        // The passage is unknown, so it may be any statement of the message, or all of it.
        spans = Vec::from_iter(passages(&message).into_iter().map(|(span, _)| span));
        spans.push((0, message.text.len()));
    }
    let said = informative_terms(&reply.text);
    spans.into_iter().any(|(start, end)| {
        let terms = informative_terms(message.text.get(start..end).unwrap_or_default());
        3 * terms.intersection(&said).count() >= terms.len()
    })
}

/// The IDs that the successive memories of one note get.
pub fn generations(first: MemoryId) -> impl Iterator<Item = MemoryId> {
    let next = |id: &MemoryId| Some(MemoryId::from_bytes(derived_uuid(Millis(0), &[&id.bytes(), b"note"])));
    std::iter::successors(Some(first), next).take(GENERATIONS_MAX)
}

/// The first unused ID of those that follow from `stable`, else `fresh`. `None` if one of them was deleted or erased.
pub fn unused_id(rows: TenantRows<'_>, stable: MemoryId, fresh: MemoryId) -> Option<MemoryId> {
    for id in generations(stable) {
        let last = rows.follow(id);
        if rows.is_erased(ErasedId::on_request(last)) || rows.is_erased(ErasedId::of_deletion(last)) {
            return None;
        }
        if rows.resolved(id).is_none() && rows.tombstone(last).is_none() {
            return Some(id);
        }
    }
    Some(fresh)
}
