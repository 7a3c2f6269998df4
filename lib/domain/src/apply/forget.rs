//! Forgets: deletes memories and turns as one batch, and hides the spans that repeat them in other turns. From format 8.

use std::collections::BTreeSet;

use super::transaction::Transaction;
use super::{delete, removal};
use crate::federation::{Move, RecordKey};
use crate::graph::removal::RemovalKey;
use crate::state::forget::{Forget, MovedNote, Watch, WatchChange, Watched, Watches};
use crate::state::outcome::{Outcome, Rejection};
use crate::state::recovery::RemovalRow;

pub(super) fn apply(tx: &mut Transaction<'_>, command: &Forget) -> Result<Outcome, Rejection> {
    for moved in &command.moves {
        if let Some(original) = tx.rows().memory(moved.original)
            && moved
                .expected_version
                .is_some_and(|expected| expected != original.version)
        {
            return Err(Rejection::VersionConflict {
                current: original.version,
            });
        }
    }
    for moved in &command.moves {
        note_move(tx, moved);
    }
    let last_batch = tx.rows().removal_state().last_batch;
    tx.removing.batch = command.batch.filter(|batch| *batch <= last_batch);
    for hidden in &command.hidden {
        removal::hide_spans(tx, hidden);
    }
    for id in &command.memories {
        if tx.rows().resolved(*id).is_some() {
            delete::apply_delete(tx, *id, None)?;
        }
    }
    for id in &command.turns {
        removal::delete_turn_alone(tx, *id);
    }
    if let Some((owner, change)) = command.watch {
        watch(tx, owner, change);
    }
    Ok(Outcome::Done)
}

/// The tombstone will have no revisions, so this keeps which of them the copy was made from.
fn note_move(tx: &mut Transaction<'_>, moved: &MovedNote) {
    if tx.rows().memory(moved.original).is_none() {
        return;
    }
    let [text, validity] = [RecordKey::Memory, RecordKey::Validity].map(|part| tx.rows().record(part(moved.original)));
    let generation = text.as_ref().map_or(0, |record| record.generation);
    let mut revisions = BTreeSet::new();
    for record in text.into_iter().chain(validity) {
        revisions.extend(record.heads.into_iter().map(|head| head.id).chain(record.superseded));
    }
    let mut sites = BTreeSet::new();
    let row = Move {
        original: moved.original,
        copy: moved.copy,
        generation,
        seen: revisions
            .into_iter()
            .rev()
            .filter(|id| sites.insert(id.site.clone()))
            .collect(),
        is_narrowed: moved.is_narrowed,
    };
    removal::put(tx, RemovalKey::Moved(moved.original.into()), RemovalRow::Moved(row));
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
        WatchChange::ChatCame(item) => {
            let batch = tx.rows().removal(item).map(|removal| Watched::Batch(removal.batch));
            for watch in &mut watches.all {
                if watch.subject == Watched::PrivateNote(item) || Some(watch.subject) == batch {
                    watch.awaits_chat = false;
                }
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
