//! Finds the passages of deletions before format 8, which stored only that a turn had lost a memory. It extracts from the turn
//! again, and compares words.

use waggle_domain::base::id::{ErasedId, MemoryId, TurnId};
use waggle_domain::base::kind::Role;
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::graph::removal::HiddenPassages;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;

use crate::extract::{ExtractInput, Speaker, extract_as_released};
use crate::fragment::sentences;
use crate::text::cues::informative_terms;

/// Stands for a deleted statement that is no longer known. It matches no passage; zero means "no statement" between sites.
const UNKNOWN_STATEMENT: Fingerprint = Fingerprint(1);

/// A byte range of a turn, and the statement that is extracted from it.
type Passage = ((usize, usize), Fingerprint);

/// What is hidden of a turn. `None` if all of it is.
pub(crate) fn spans(rows: TenantRows<'_>, turn: &Turn) -> Option<Vec<(usize, usize)>> {
    if !rows.has_flag(RemovalFlag::HasDeletedPassage(turn.id)) {
        return (!repeats_deleted(rows, turn)).then(Vec::new);
    }
    let found = all_deleted_passages(rows, turn)?;
    Some(found.into_iter().map(|(span, _)| span).collect())
}

/// What another tenant or site needs to hide the same passages of a turn.
pub fn hidden_passages(rows: TenantRows<'_>, turn: TurnId) -> Option<HiddenPassages> {
    let turn = rows
        .has_flag(RemovalFlag::HasDeletedPassage(turn))
        .then(|| rows.turn(turn))??;
    let project_key = turn.scope.project_key();
    let found = deleted_passages(rows, &turn);
    let mut statements = Vec::from_iter(found.iter().copied().map(|(_, exact)| exact));
    // The receiver would bar these from the whole project, which an imported file must not cause. It hides the turn instead.
    let is_imported = |exact: &Fingerprint| !rows.has_flag(RemovalFlag::StatementDeleted(&project_key, *exact));
    if is_wholly_hidden(rows, turn.id) || statements.iter().any(is_imported) {
        statements.clear();
    } else if !explains_every_deletion(rows, &turn, &found) {
        // The receiver hides the whole turn for a statement that it cannot find there, until that memory is restored.
        let mut missing = trashed_statements(rows, &turn);
        missing.retain(|exact| !statements.contains(exact));
        if missing.is_empty() && !statements.is_empty() {
            missing.push(UNKNOWN_STATEMENT);
        }
        statements = [missing, statements].concat();
        statements.truncate(Turn::MEMORIES_MAX);
    }
    Some(HiddenPassages::new(project_key, turn.id, statements))
}

/// The statements of a turn's deleted memories that are still in the trash.
fn trashed_statements(rows: TenantRows<'_>, turn: &Turn) -> Vec<Fingerprint> {
    let mut statements = Vec::new();
    for deletion in rows.deletions_from(turn.id) {
        let id = MemoryId::from_bytes(deletion.bytes());
        // Another project may not be shared with the receiver.
        if let Some(memory) = rows.in_trash(|trash| trash.memory(id))
            && memory.scope.project_key() == turn.scope.project_key()
        {
            statements.push(memory.statement.exact);
        }
    }
    statements
}

fn is_wholly_hidden(rows: TenantRows<'_>, turn: TurnId) -> bool {
    rows.has_flag(RemovalFlag::ImportedDeletion(turn, None))
}

/// The passages of a turn's deleted memories. `None` if one of them cannot be found, as when its memory was in other words.
pub(crate) fn all_deleted_passages(rows: TenantRows<'_>, turn: &Turn) -> Option<Vec<Passage>> {
    if is_wholly_hidden(rows, turn.id) {
        return None;
    }
    let found = deleted_passages(rows, turn);
    explains_every_deletion(rows, turn, &found).then_some(found)
}

fn explains_every_deletion(rows: TenantRows<'_>, turn: &Turn, found: &[Passage]) -> bool {
    let deletions = rows.deletions_from(turn.id);
    // A memory that was deleted here leaves no statement to compare, so it can only be counted.
    if found.is_empty() || deletions.len() > found.len() {
        return false;
    }
    let project_key = turn.scope.project_key();
    let mut statements = Vec::new();
    for (_, exact) in found {
        statements.push(RemovalFlag::StatementDeleted(&project_key, *exact).key());
        statements.push(RemovalFlag::ImportedDeletion(turn.id, Some(*exact)).key());
    }
    let is_memory = |id: &ErasedId| rows.has_flag(RemovalFlag::Deleted(MemoryId::from_bytes(id.bytes())));
    deletions.iter().all(|id| statements.contains(id) || is_memory(id))
}

fn deleted_passages(rows: TenantRows<'_>, turn: &Turn) -> Vec<Passage> {
    let project_key = turn.scope.project_key();
    let mut deleted = passages(turn);
    deleted.retain(|(_, exact)| {
        rows.has_flag(RemovalFlag::StatementDeleted(&project_key, *exact))
            || rows.has_flag(RemovalFlag::ImportedDeletion(turn.id, Some(*exact)))
    });
    deleted
}

/// The byte range and the statement of each memory that can be extracted from a turn.
pub(crate) fn passages(turn: &Turn) -> Vec<Passage> {
    let speaker = match turn.role {
        Role::User => Speaker::User,
        Role::Assistant => Speaker::Assistant,
        Role::Tool | Role::System => return Vec::new(),
    };
    let input = ExtractInput {
        message: &turn.text,
        author: &turn.author.0,
        observed_at: turn.observed_at,
    };
    let extraction = extract_as_released(&input, speaker);
    let drafts = extraction.drafts.iter();
    drafts.map(|draft| (draft.span, draft.statement.exact)).collect()
}

/// Whether a reply has a third of the words of a deleted passage of the message before it, as a confirmation does.
fn repeats_deleted(rows: TenantRows<'_>, reply: &Turn) -> bool {
    let before = reply
        .turn_index
        .checked_sub(1)
        .filter(|_| reply.role == Role::Assistant);
    let id = before.and_then(|index| rows.turn_at(&reply.scope.project_key(), &reply.scope.session_id, index));
    let Some(message) = id
        .filter(|id| rows.has_flag(RemovalFlag::HasDeletedPassage(*id)))
        .and_then(|id| rows.turn(id))
    else {
        return false;
    };
    let said = informative_terms(&reply.text);
    let found = all_deleted_passages(rows, &message).unwrap_or_default();
    let mut spans = Vec::from_iter(found.into_iter().map(|(span, _)| span));
    if spans.is_empty() {
        // The passage is unknown, so it may be any statement of the message, or all of it.
        spans = Vec::from_iter(passages(&message).into_iter().map(|(span, _)| span));
        spans.push((0, message.text.len()));
        // A model also makes memories of sentences that extraction skips, as in other languages.
        for sentence in sentences(&message.text) {
            let terms = informative_terms(&message.text[sentence.clone()]);
            // Nearly every reply shares one word with some short line of a message.
            if terms.intersection(&said).count() > 1 {
                spans.push((sentence.start, sentence.end));
            }
        }
    }
    spans.into_iter().any(|(start, end)| {
        let terms = informative_terms(message.text.get(start..end).unwrap_or_default());
        3 * terms.intersection(&said).count() >= terms.len()
    })
}
