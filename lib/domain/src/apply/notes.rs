//! Confirms, demotes and retires a curator's earlier notes. A note that a person has edited is explicit, and stays as it is.

use super::curation::apply_curate;
use super::duplicates::united;
use super::policy::check_count;
use super::removal;
use super::text::prefix;
use super::transaction::{Transaction, is_open};
use crate::base::id::TurnId;
use crate::graph::attributes::{Annotated, Attribute};
use crate::graph::memory::{ChangeReason, Evidence, Memory, TurnSpan};
use crate::graph::removal::RemovalKey;
use crate::graph::transcript::Turn;
use crate::state::command::NewEvidence;
use crate::state::curation::{Curate, CurateNotes, DEMOTED, NoteChange, OPERATIONS_MAX, is_curated};
use crate::state::outcome::{Outcome, Rejection};
use crate::state::recovery::RemovalRow;
use crate::state::tables::{Row, TenantKey};

pub(super) fn apply_notes(tx: &mut Transaction<'_>, command: &CurateNotes) -> Result<Outcome, Rejection> {
    check_count("operations of one kind", command.changes.len(), OPERATIONS_MAX)?;
    let curate = &command.curate;
    let outcome = apply_curate(tx, curate, Some(&command.reworded))?;
    let Outcome::Remembered(done) = &outcome else {
        return Ok(outcome);
    };
    // Another curator may have added the same note since this one read the page.
    let added = curate.remember.memories.iter().zip(&done.memories);
    let repeats = added
        .filter(|(_, stored)| stored.merged.is_some())
        .map(|(new, stored)| (stored.id, NoteChange::Confirm(new.evidence.clone())));
    let project = curate.remember.scope.project_key();
    for (id, change) in repeats.chain(command.changes.iter().cloned()) {
        let may_change =
            |note: &Memory| is_curated(note) && is_open(note, tx.now) && note.scope.project_key() == project;
        let Some(note) = tx.rows().resolved(id).filter(may_change) else {
            continue;
        };
        match change {
            NoteChange::Confirm(evidence) => confirm(tx, curate, &note, &evidence).unwrap_or_default(),
            // The note stands for a replacement in the same words.
            _ if done.memories.iter().any(|stored| stored.id == note.id) => {}
            NoteChange::Retire => removal::retire_note(tx, note),
            NoteChange::RetireBy(turn) => {
                removal::put(tx, RemovalKey::Retired(turn.into(), note.id.into()), RemovalRow::Index);
                removal::retire_note(tx, note);
            }
            NoteChange::Demote => {
                let mut demoted = note.clone();
                demoted.set_stored_tags(united(tx.format, &note.stored_tags(), &[DEMOTED.to_owned()]));
                if demoted != note {
                    tx.change_memory(&note, demoted, ChangeReason::Update);
                }
            }
        }
    }
    Ok(outcome)
}

fn confirm(tx: &mut Transaction<'_>, command: &Curate, note: &Memory, new: &NewEvidence) -> Option<()> {
    let span = new.span.as_ref()?;
    let mut turn = tx.rows().turn(*command.turns.get(span.turn as usize)?)?;
    let quote = turn.text.get(span.start as usize..span.end as usize)?;
    let known = tx.rows().evidence_of(note, Memory::EVIDENCE_KEPT_MAX as usize);
    let is_counted = known
        .iter()
        .any(|(_, evidence)| evidence.scope.session_id == turn.scope.session_id);
    // An erasure finds evidence through its turn, so the turn must have room to name the note.
    if is_counted || turn.memories.len() >= Turn::MEMORIES_MAX {
        return None;
    }
    let evidence = Evidence {
        id: new.id,
        turn: Some(TurnSpan {
            turn: turn.id,
            turn_index: turn.turn_index,
            role: turn.role,
            start: span.start,
            end: span.end,
        }),
        scope: turn.scope.clone(),
        text: prefix(quote, Evidence::TEXT_BYTES_MAX).to_owned(),
        observed_at: turn.observed_at,
        author: turn.author.clone(),
    };
    let mut confirmed = note.clone();
    confirmed.attributes.remove(&Attribute::Demoted);
    super::lines::repeated(tx, note, &mut confirmed, &[], &evidence);
    tx.add_evidence(&mut confirmed, evidence);
    tx.change_memory(note, confirmed, ChangeReason::Update);
    turn.memories.push(note.id);
    tx.put(TenantKey::Turn(turn.id), Row::Turn(Box::new(turn)));
    Some(())
}

/// Sets the curator's progress in a session back to this turn.
pub(super) fn curate_again(tx: &mut Transaction<'_>, turn: TurnId) {
    let Some(turn) = tx.rows().turn_row(turn) else { return };
    let (project, name) = (turn.scope.project_key(), turn.scope.session_id);
    if let Some(mut session) = tx.rows().session(&project, &name) {
        session.curated_turns = session.curated_turns.min(turn.turn_index);
        tx.put(TenantKey::Session(project, name), Row::Session(session));
    }
}
