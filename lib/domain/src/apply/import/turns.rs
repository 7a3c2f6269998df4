//! Sessions and turns of an import. A turn takes the next position of its session: into an empty tenant that is the one
//! it had, behind what is there it is the first that is free.

use super::{Import, deleted};
use crate::apply::transaction::Transaction;
use crate::apply::turn_rows::{add_agent, append, insert_session, note_message, note_project, put_session};
use crate::base::format::FormatVersion;
use crate::base::id::{Item, MemoryId, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::name_key;
use crate::graph::memory::{Evidence, VectorDraft};
use crate::graph::transcript::{Message, Session, Turn};
use crate::query::erased::Erased;
use crate::state::import::{ConflictReason, ImportStrategy, RecordKind};
use crate::state::tables::{Row, TenantKey};

/// Makes or widens the session that turns and memories of this import belong to. Counts follow with them.
pub(super) fn open_session(tx: &mut Transaction<'_>, import: &mut Import, session: &Session) {
    let key = name_key(&session.project);
    let found = tx.rows().session(&key, &session.session_id);
    if Erased::by(tx.rows()).session(session) {
        import.report.sessions.unchanged += 1;
        return;
    }
    let Some(there) = found else {
        import.report.sessions.created += 1;
        note_project(tx, &session.project, "", session.first_used_at, session.last_used_at);
        let new = Session {
            project: session.project.trim().to_owned(),
            turn_count: 0,
            memory_count: 0,
            curated_turns: 0,
            ..session.clone()
        };
        insert_session(tx, &key, new);
        return;
    };
    let mut wider = there.clone();
    if import.strategy != ImportStrategy::SkipExisting {
        wider.first_used_at = there.first_used_at.min(session.first_used_at);
        wider.last_used_at = there.last_used_at.max(session.last_used_at);
        if wider.title.is_empty() || import.strategy == ImportStrategy::Overwrite {
            wider.title.clone_from(&session.title);
        }
        session.agents.iter().for_each(|agent| add_agent(&mut wider, agent));
    }
    if wider == there {
        import.report.sessions.unchanged += 1;
    } else {
        import.report.sessions.updated += 1;
        put_session(tx, &key, wider);
    }
}

/// Memories of the session that were merged or erased before the export count as well.
pub(super) fn close_session(tx: &mut Transaction<'_>, session: &Session) {
    let key = name_key(&session.project);
    if let Some(mut there) = tx.rows().session(&key, &session.session_id)
        && there.memory_count < session.memory_count
        && !Erased::by(tx.rows()).session(session)
    {
        there.memory_count = session.memory_count;
        put_session(tx, &key, there);
    }
}

pub(super) fn take_in(tx: &mut Transaction<'_>, import: &mut Import, turn: &Turn, message: Option<Message>) {
    if let Some(there) = tx.rows().turn(turn.id) {
        if import.strategy != ImportStrategy::SkipExisting && note_message(tx, &there, message) {
            import.report.turns.updated += 1;
        } else {
            import.report.turns.unchanged += 1;
        }
        let differs = differing(&there, turn);
        if !differs.is_empty() {
            import.conflict(RecordKind::Turn, turn.id.bytes(), ConflictReason::Differs, &differs);
        }
        return;
    }
    if Erased::by(tx.rows()).turn(turn, message) {
        // Under another id it was that message: what rests on it is known by this one.
        tx.set_flag(RemovalFlag::gone(turn.id));
        import.report.turns.unchanged += 1;
        import.conflict(RecordKind::Turn, turn.id.bytes(), ConflictReason::Erased, "");
        return;
    }
    append(tx, turn, message, &awaited(import));
    deleted::hide(tx, turn);
    import.report.turns.created += 1;
}

/// Lets turns name the memories that rest on them: those of the file that are here, then those that evidence names.
pub(super) fn note_memories(tx: &mut Transaction<'_>, import: &mut Import, turns: &[(&Turn, Option<Message>)]) {
    let mut rests_on = std::mem::take(&mut import.rests_on);
    for (turn, _) in turns {
        let resting = rests_on.entry(turn.id).or_default();
        let evident = std::mem::replace(resting, turn.memories.clone());
        resting.extend(evident);
    }
    for (id, resting) in rests_on {
        let Some(there) = tx.rows().turn(id) else { continue };
        let mut memories = there.memories.clone();
        for memory in resting {
            let here = memories.len() < Turn::MEMORIES_MAX && !memories.contains(&memory);
            if here && tx.rows().memory(memory).is_some() && may_name(tx, id, memory) {
                memories.push(memory);
                deleted::unhide(tx, id, memory);
            }
        }
        if memories != there.memories {
            tx.changed(Item::Turn(id));
            tx.put(TenantKey::Turn(id), Row::Turn(Box::new(Turn { memories, ..there })));
        }
    }
}

/// A deletion or a merge finds a memory's turns through its evidence, so no other turn may name it.
fn may_name(tx: &Transaction<'_>, turn: TurnId, memory: MemoryId) -> bool {
    let quotes = |evidence: &Evidence| evidence.turn.as_ref().is_some_and(|span| span.turn == turn);
    let rows = tx.rows();
    rows.format() < FormatVersion::FIFTH || rows.evidence(memory, usize::MAX).iter().any(|(_, one)| quotes(one))
}

fn differing(there: &Turn, turn: &Turn) -> String {
    let pairs = [
        ("text", there.text != turn.text),
        ("role", there.role != turn.role),
        ("observed_at", there.observed_at != turn.observed_at),
        ("session_id", there.scope.session_id != turn.scope.session_id),
        ("project", there.scope.project_key() != turn.scope.project_key()),
    ];
    crate::state::import::names_of(&pairs)
}

/// What stands for a vector until the background has made it.
pub(super) fn awaited(import: &Import) -> VectorDraft {
    if import.await_vectors {
        VectorDraft::Pending
    } else {
        VectorDraft::None
    }
}

/// Notes that a memory rests on the turns that its evidence names.
pub(super) fn rests_on(import: &mut Import, memory: MemoryId, turn: TurnId) {
    let resting = import.rests_on.entry(turn).or_default();
    if !resting.contains(&memory) && resting.len() < Turn::MEMORIES_MAX {
        resting.push(memory);
    }
}
