//! A write together with what it supersedes and the memories that its turns support: all of it or nothing.

use super::transaction::Transaction;
use super::{lines, links, remember, resolve, transcripts};
use crate::base::format::FormatVersion;
use crate::base::id::{LinkId, MemoryId};
use crate::base::kind::Relationship;

use crate::graph::attributes::facts::LineFacts;
use crate::graph::transcript::storage::TurnChange;
use crate::state::command::{RememberLinked, ResolveConflict, StoreLink};
use crate::state::outcome::{Outcome, Rejection};

/// It may fail after it has written, so the caller runs it on an overlay.
pub(super) fn apply(tx: &mut Transaction<'_>, command: &RememberLinked) -> Result<Outcome, Rejection> {
    let given = command.remember.memories.first().filter(|_| tx.stores_facts());
    let original = given.and_then(|given| LineFacts::read(&given.tags, &given.label, &given.content).copy_of);
    if let Some(given) = given.filter(|_| tx.format >= FormatVersion::TENTH) {
        let mut replaced = Vec::from_iter(command.supersedes.iter().map(|(old, _)| *old));
        replaced.retain(|old| original != Some(*old));
        if let Some(rival) = tx.rows().rivals(&replaced, &given.statement).first() {
            return Err(Rejection::VersionConflict { current: rival.version });
        }
    }
    let outcome = remember::apply_remember(tx, &command.remember)?;
    if let Outcome::Remembered(stored) = &outcome
        && let Some(new) = stored.memories.first()
    {
        for (old, link) in &command.supersedes {
            if original == Some(*old) {
                lines::dependents::continue_in_copy(tx, *old, new.id);
            } else {
                supersede(tx, command, new.id, *old, *link)?;
            }
        }
    }
    let is_new = |turn| command.remember.turns.iter().any(|new| new.id == turn);
    if !command.turn_links.iter().all(|link| is_new(link.turn)) {
        let why = "must start at a turn of the same write".to_owned();
        return Err(Rejection::Invalid { field: "links", why });
    }
    transcripts::apply_change(tx, &TurnChange::Link(command.turn_links.clone()))?;
    Ok(outcome)
}

/// A memory that has been deleted or replaced since the call was checked is left alone.
fn supersede(
    tx: &mut Transaction<'_>,
    command: &RememberLinked,
    new: MemoryId,
    old: MemoryId,
    id: LinkId,
) -> Result<(), Rejection> {
    let mut projects = vec![command.remember.scope.project_key()];
    if tx.format >= FormatVersion::TENTH {
        projects.extend(tx.rows().joined_keys(&projects[0]));
    }
    let Some(old) = tx
        .rows()
        .resolved(old)
        .filter(|old| old.id != new && old.superseded_by.is_none() && projects.contains(&old.scope.project_key()))
    else {
        return Ok(());
    };
    let tenant = command.remember.tenant.clone();
    let existing = tx.rows().conflict_between(new, old.id);
    if existing.is_none() {
        let link = StoreLink {
            tenant: tenant.clone(),
            id,
            source: new,
            target: old.id,
            relationship: Relationship::Updates,
            weight_thousandths: 1_000,
        };
        links::apply_store_link(tx, &link)?;
    }
    let resolution = ResolveConflict {
        tenant,
        link: existing.unwrap_or(id),
        winner: Some(new),
        note: RememberLinked::NOTE.to_owned(),
        valid_to: None,
    };
    resolve::apply_resolve(tx, &resolution).map(drop)
}
