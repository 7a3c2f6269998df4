//! Forgets: deletes memories and turns as one batch, and hides the spans that repeat them in other turns. From format 8.

use super::transaction::Transaction;
use super::{delete, removal};
use crate::graph::removal::RemovalKey;
use crate::state::forget::{Forget, Watch, WatchChange, Watched, Watches};
use crate::state::outcome::{Outcome, Rejection};
use crate::state::recovery::RemovalRow;

pub(super) fn apply(tx: &mut Transaction<'_>, command: &Forget) -> Result<Outcome, Rejection> {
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
