//! Finds the position of a returning turn. A session that went on after a clear has used its positions again. From format 5.

use crate::apply::transaction::Transaction;
use crate::base::id::Item;
use crate::graph::transcript::Turn;
use crate::state::tables::{Row, TenantKey};

/// Returns a free position after the older turns, and moves the newer ones behind it.
pub(super) fn make_room(tx: &mut Transaction<'_>, turn: &Turn) -> u32 {
    let (rows, project, name) = (tx.rows(), turn.scope.project_key(), &turn.scope.session_id);
    let at = |index| TenantKey::TurnAt(project.clone(), name.clone(), index);
    let only = |mut found: Vec<(TenantKey, Row)>| match found.pop()? {
        (_, Row::TurnId(id)) => rows.turn_row(id),
        _ => None,
    };
    let up_to = |index| only(rows.range_back(at(0), at(index), 1));
    // Imports and peers bring turns out of the order of time, so only what was written after the removal counts as newer.
    let removed_at = rows.removal(turn.id).map(|removal| removal.at);
    let is_newer = |other: &Turn| removed_at.is_some_and(|removed_at| other.recorded_at >= removed_at);
    if up_to(turn.turn_index).is_none_or(|before| before.turn_index < turn.turn_index && !is_newer(&before)) {
        return turn.turn_index;
    }
    let (mut newer, mut older) = (Vec::new(), up_to(u32::MAX));
    while let Some(other) = older.take_if(|other| is_newer(other)) {
        older = other.turn_index.checked_sub(1).and_then(up_to);
        newer.push(other);
    }
    let position = older
        .map_or(0, |older| older.turn_index.saturating_add(1))
        .max(turn.turn_index);
    let shift = newer
        .last()
        .map_or(0, |first| position.saturating_add(1).saturating_sub(first.turn_index));
    let Some(mut session) = rows.session(&project, name).filter(|_| shift > 0) else {
        return position;
    };
    session.curated_turns = session.curated_turns.min(position);
    for mut other in newer {
        tx.delete(at(other.turn_index));
        other.turn_index = other.turn_index.saturating_add(shift);
        session.turn_count = session.turn_count.max(other.turn_index.saturating_add(1));
        tx.put(at(other.turn_index), Row::TurnId(other.id));
        renumber_evidence(tx, &other);
        tx.changed(Item::Turn(other.id));
        tx.put(TenantKey::Turn(other.id), Row::Turn(Box::new(other)));
    }
    tx.put(TenantKey::Session(project, name.clone()), Row::Session(session));
    position
}

fn renumber_evidence(tx: &mut Transaction<'_>, turn: &Turn) {
    for memory in &turn.memories {
        for (number, mut evidence) in tx.rows().evidence(*memory, usize::MAX) {
            if let Some(span) = evidence.turn.as_mut().filter(|span| span.turn == turn.id) {
                span.turn_index = turn.turn_index;
                tx.put(TenantKey::Evidence(*memory, number), Row::Evidence(Box::new(evidence)));
            }
        }
    }
}
