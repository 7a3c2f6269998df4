//! Applies the steps that empty or restore the trash, and those of a tenant's restore.

use super::removal;
use super::removal::{mask, switch, untrash};
use super::transaction::Transaction;
use crate::state::outcome::{Outcome, Rejection};
use crate::state::recovery::RecoveryStep;

pub(super) fn apply_step(tx: &mut Transaction<'_>, step: &RecoveryStep) -> Result<Outcome, Rejection> {
    match step {
        RecoveryStep::Untrash { project, ids } => {
            for id in ids {
                if tx
                    .rows()
                    .trash_entry(*id)
                    .is_some_and(|entry| entry.project == *project)
                {
                    untrash::item(tx, *id);
                }
            }
        }
        RecoveryStep::Purge { last_batch, ids } => {
            for id in ids {
                if tx
                    .rows()
                    .trash_entry(*id)
                    .is_some_and(|entry| entry.batch <= *last_batch)
                {
                    removal::purge_with_dependents(tx, *id);
                }
            }
        }
        RecoveryStep::Begin(list) => switch::begin(tx, *list),
        RecoveryStep::Stage(list, differences) => switch::stage(tx, *list, differences)?,
        RecoveryStep::Switch { list, keeps_later } => switch::start(tx, *list, *keeps_later)?,
        RecoveryStep::Mask { erasures, items } => mask::apply(tx, *erasures, items)?,
        RecoveryStep::Continue => switch::advance(tx),
        RecoveryStep::Discard(until) => switch::discard(tx, *until),
    }
    Ok(Outcome::Done)
}
