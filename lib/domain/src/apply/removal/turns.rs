//! Removes turns, which are the single messages of a recorded conversation.
//!
//! Three things can quote a turn: the evidence of a memory, a note that the curator wrote from the turn, and the title of the session.
//! The entry points differ in what becomes of those:
//!
//! | Function | Evidence | A curator's note with no other evidence | The session's title |
//! |---|---|---|---|
//! | [`delete_turn`] | Goes | Goes | Goes |
//! | [`delete_turn_alone`] | Goes | Stays | Goes |
//! | [`expire_turn`] | Goes | Goes | Goes if it quotes the turn, or if no turn is left |
//! | [`delete_turn_rows`] | Left to the caller | Left to the caller | Left to the caller |
//!
//! Every other memory stays, even if the turn was its only evidence. The session's row stays too. A memory may store the sentence that it
//! came from, and the time at which that was said. When the command ends, `lines::dependents` removes both if they came from this turn.
//!
//! The trash keeps the turn, its evidence and the curator's notes, but not the title. The session's next turn supplies a new one.

use super::{delete_evidence, record_turn, remove_trashed_title, reopen_retired, take_evidence, turn_of};
use crate::apply::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{Item, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::graph::episode::is_conversation;
use crate::graph::transcript::Turn;
use crate::state::tables::{Row, TenantKey};

/// Deletes a turn that somebody named, for `DELETE` on a transcript and for an erasure.
///
/// A turn's text may be corrupt, and must be deletable all the same. So this never reads the text, and removes the session's title without
/// checking whether the title quotes this turn.
pub(in crate::apply) fn delete_turn(tx: &mut Transaction<'_>, id: TurnId) {
    if let Some((turn, _)) = tx.rows().turn_without_body(id) {
        remove_turn(tx, &turn);
        remove_title(tx, &turn.scope.project_key(), &turn.scope.session_id);
    }
}

/// Deletes a turn for the command `Forget`. The leader has already chosen which memories go, so even the curator's notes stay.
pub(in crate::apply) fn delete_turn_alone(tx: &mut Transaction<'_>, id: TurnId) {
    let memories = tx.rows().turn_row(id).map(|turn| turn.memories);
    for memory in memories.unwrap_or_default() {
        take_evidence(tx, memory, |evidence| turn_of(evidence) == Some(id));
    }
    if let Some((mut turn, _)) = tx.rows().turn_without_body(id) {
        // The evidence is gone already. With an empty list, `remove_turn` deletes no note.
        turn.memories.clear();
        remove_turn(tx, &turn);
        remove_title(tx, &turn.scope.project_key(), &turn.scope.session_id);
    }
}

/// Removes a turn for its age, or because a restored backup lacks it.
pub(in crate::apply) fn expire_turn(tx: &mut Transaction<'_>, id: TurnId) {
    let rows = tx.rows();
    let Some((turn, _)) = rows.turn_without_body(id) else {
        return;
    };
    let (project, name) = (turn.scope.project_key(), &turn.scope.session_id);
    let title = rows.session(&project, name).map(|session| session.title);
    let loses_title = title.filter(|title| !title.is_empty()).is_some_and(|title| {
        // Looking for the next turn first avoids a scan over those that were just removed.
        let is_last = rows
            .turn_at(&project, name, turn.turn_index.saturating_add(1))
            .is_none()
            && rows.turns_of_session(&project, name, 2).len() < 2;
        is_last || rows.turn(id).is_some_and(|whole| whole.text.starts_with(&title))
    });
    remove_turn(tx, &turn);
    if loses_title {
        remove_title(tx, &project, name);
    }
}

/// Removes a turn, the evidence that quotes the turn, and the curator's notes that have no other evidence.
fn remove_turn(tx: &mut Transaction<'_>, turn: &Turn) {
    for memory in &turn.memories {
        delete_evidence(tx, *memory, |evidence| turn_of(evidence) == Some(turn.id));
    }
    let (project, session) = (turn.scope.project_key(), &turn.scope.session_id);
    delete_turn_rows(tx, &project, session, turn.turn_index, turn.id);
}

/// Removes the rows of one turn: its text, its vector, its position in the session, and the identity of the message that it came from.
///
/// First the notes that this turn had retired become current again, and the rows are copied to the trash, if they go there. A hook sends a
/// conversation again and again, so flags remember the turn and its message, and keep both from being stored anew.
pub(in crate::apply) fn delete_turn_rows(
    tx: &mut Transaction<'_>,
    project: &str,
    session: &str,
    index: u32,
    id: TurnId,
) {
    reopen_retired(tx, id);
    record_turn(tx, project, id);
    // A peer can bring a turn back while its session stays in the trash. That session's title may quote the erased turn.
    if tx.format >= FormatVersion::FIFTH && tx.rows().was_erased(id) {
        remove_trashed_title(tx, project, session);
    }
    let bytes = tx
        .rows()
        .turn_without_body(id)
        .map_or(0, |(_, info)| info.original_size);
    if let Some(message) = tx.rows().message_of(id) {
        tx.set_flag(RemovalFlag::MessageGone(
            project,
            session,
            message.identity,
            message.content,
        ));
        if tx.format >= FormatVersion::FIFTH && tx.rows().turn_row(id).is_some_and(|turn| is_conversation(&turn.scope))
        {
            tx.set_flag(RemovalFlag::ConversationMessageGone(session, message.identity));
        }
        if tx.format >= FormatVersion::TENTH && tx.rows().has_erased_texts() {
            tx.set_flag(RemovalFlag::MessageIdGone(project, session, message.identity));
        }
        tx.delete(TenantKey::MessageOf(id));
        tx.delete(TenantKey::Message(
            project.to_owned(),
            session.to_owned(),
            message.identity,
        ));
    }
    tx.count(project, |c| {
        c.turns = c.turns.saturating_sub(1);
        c.text_bytes = c.text_bytes.saturating_sub(bytes);
    });
    tx.remove_vector(Item::Turn(id));
    tx.delete(TenantKey::Turn(id));
    tx.set_flag(RemovalFlag::gone(id));
    tx.delete(TenantKey::TurnAt(project.to_owned(), session.to_owned(), index));
    tx.changed(Item::Turn(id));
}

/// Empties a session's title. A title is the start of one of the session's turns, but does not say which. The flag keeps an import from
/// bringing the title back.
pub(in crate::apply) fn remove_title(tx: &mut Transaction<'_>, project: &str, name: &str) {
    let Some(mut session) = tx.rows().session(project, name) else {
        return;
    };
    session.title.clear();
    tx.put(
        TenantKey::Session(project.to_owned(), name.to_owned()),
        Row::Session(session),
    );
    tx.set_flag(RemovalFlag::TitleRemoved(project, name));
}
