//! How often memories were of use. Repeating it is harmless: a day counts once.

use super::transaction::Transaction;
use crate::state::command::NoteUse;
use crate::state::outcome::Outcome;

pub(super) fn apply_note(tx: &mut Transaction<'_>, command: &NoteUse) -> Outcome {
    for given in command.memories.iter().take(NoteUse::MEMORIES_MAX) {
        // It may have been merged since it was shown.
        let Some(memory) = tx.rows().resolved(*given) else {
            continue;
        };
        let usage = tx.rows().usage(memory.id).on(command.day.day());
        tx.set_usage(memory.id, usage);
    }
    Outcome::Done
}
