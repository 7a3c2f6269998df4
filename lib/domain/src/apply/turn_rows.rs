//! Writes a turn that comes from a file, a peer, the trash or a backup, with the rows of its session, agent and project.

use super::text::prefix;
use super::transaction::Transaction;
use crate::base::id::Item;
use crate::base::scope::{Scope, name_key};
use crate::base::time::Millis;
use crate::graph::memory::{Evidence, Memory, VectorDraft};
use crate::graph::transcript::{Agent, Message, Session, Turn};
use crate::state::tables::{Row, TenantKey};

/// Stores a turn at the end of its session.
pub(super) fn append(tx: &mut Transaction<'_>, turn: &Turn, message: Option<Message>, vector: &VectorDraft) {
    insert(tx, turn, None, message, vector);
}

/// Stores a turn at a free position of its session, or else at the end.
pub(super) fn insert(
    tx: &mut Transaction<'_>,
    turn: &Turn,
    position: Option<u32>,
    message: Option<Message>,
    vector: &VectorDraft,
) {
    let key = turn.scope.project_key();
    note_scope(tx, &turn.scope, "", turn.recorded_at, turn.recorded_at);
    let mut session = session_of(tx, &key, &turn.scope, turn.recorded_at, &turn.text);
    let index = position.unwrap_or(session.turn_count);
    session.turn_count = session.turn_count.max(index.saturating_add(1));
    session.last_used_at = session.last_used_at.max(turn.recorded_at);
    put_session(tx, &key, session);
    count_agent(tx, &turn.scope, turn.recorded_at, |agent| {
        agent.turn_count = agent.turn_count.saturating_add(1);
    });
    let bytes = u64::try_from(turn.text.len()).unwrap_or(u64::MAX);
    tx.count(&key, |c| {
        c.turns += 1;
        c.text_bytes += bytes;
    });
    let new = Turn {
        turn_index: index,
        memories: Vec::new(),
        ..turn.clone()
    };
    tx.put(
        TenantKey::TurnAt(key, new.scope.session_id.clone(), index),
        Row::TurnId(new.id),
    );
    note_message(tx, &new, message);
    tx.put(TenantKey::Turn(new.id), Row::Turn(Box::new(new)));
    tx.set_vector(Item::Turn(turn.id), vector);
    tx.changed(Item::Turn(turn.id));
}

/// Keeps which message of its session a turn is, so that the same hand-off finds it stored. True when that was news.
/// Another turn may be that message here already, where the transcript was handed over again before this import; it
/// stays the message.
pub(super) fn note_message(tx: &mut Transaction<'_>, turn: &Turn, message: Option<Message>) -> bool {
    let Some(message) = message else { return false };
    if let Some(there) = tx.rows().message_of(turn.id) {
        let more = !there.extracted && message.extracted && message.identity == there.identity;
        if more {
            let extracted = true;
            tx.put(
                TenantKey::MessageOf(turn.id),
                Row::Message(Message { extracted, ..there }),
            );
        }
        return more;
    }
    let (project, session) = (turn.scope.project_key(), turn.scope.session_id.clone());
    if tx.rows().message(&project, &session, message.identity).is_some() {
        return false;
    }
    tx.put(
        TenantKey::Message(project, session, message.identity),
        Row::TurnId(turn.id),
    );
    tx.put(TenantKey::MessageOf(turn.id), Row::Message(message));
    true
}

/// Notes a memory at its project, session and agent.
pub(super) fn enter(tx: &mut Transaction<'_>, memory: &Memory) {
    let scope = &memory.scope;
    let key = scope.project_key();
    note_scope(tx, scope, &memory.namespace, memory.recorded_at, memory.updated_at);
    count_agent(tx, scope, memory.updated_at, |agent| {
        agent.memory_count = agent.memory_count.saturating_add(1);
    });
    // Turns without a session are numbered under the empty name; memories without one belong to none.
    if !scope.session_id.is_empty() {
        let mut session = session_of(tx, &key, scope, memory.recorded_at, "");
        session.memory_count = session.memory_count.saturating_add(1);
        session.last_used_at = session.last_used_at.max(memory.recorded_at);
        put_session(tx, &key, session);
    }
}

/// Opens the session that a piece of evidence names, if it is not known here: whoever clears a session finds it by its row.
pub(super) fn enter_evidence(tx: &mut Transaction<'_>, memory: &Memory, evidence: &Evidence) {
    // Its session is in the prompt's project, which the rule's readers may not see.
    if tx.stores_facts() && evidence.is_prompt_link() && evidence.scope.project_key() != memory.scope.project_key() {
        return;
    }
    let scope = Scope {
        project: memory.scope.project.clone(),
        ..evidence.scope.clone()
    };
    enter_session(tx, &scope, evidence.observed_at);
}

pub(super) fn enter_session(tx: &mut Transaction<'_>, scope: &Scope, at: Millis) {
    if !scope.session_id.is_empty() {
        session_of(tx, &scope.project_key(), scope, at, "");
    }
}

fn session_of(tx: &mut Transaction<'_>, key: &str, scope: &Scope, at: Millis, words: &str) -> Session {
    let found = tx.rows().session(key, &scope.session_id);
    let mut session = match found {
        Some(session) => session,
        None => {
            let session = Session {
                project: scope.project.trim().to_owned(),
                session_id: scope.session_id.clone(),
                first_used_at: at,
                last_used_at: at,
                ..Session::default()
            };
            insert_session(tx, key, session.clone());
            session
        }
    };
    if session.title.is_empty() {
        prefix(words, Session::TITLE_BYTES_MAX).clone_into(&mut session.title);
    }
    add_agent(&mut session, &scope.agent_id);
    session
}

pub(super) fn add_agent(session: &mut Session, agent: &str) {
    let agent = agent.trim();
    if !agent.is_empty() && session.agents.len() < Session::AGENTS_MAX && !session.agents.iter().any(|a| a == agent) {
        session.agents.push(agent.to_owned());
    }
}

pub(super) fn insert_session(tx: &mut Transaction<'_>, key: &str, session: Session) {
    if !session.session_id.is_empty() {
        tx.count(key, |c| c.sessions += 1);
    }
    put_session(tx, key, session);
}

pub(super) fn put_session(tx: &mut Transaction<'_>, key: &str, session: Session) {
    tx.put(
        TenantKey::Session(key.to_owned(), session.session_id.clone()),
        Row::Session(session),
    );
}

fn note_scope(tx: &mut Transaction<'_>, scope: &Scope, namespace: &str, first: Millis, last: Millis) {
    note_project(tx, &scope.project, namespace, first, last);
}

/// A project is as old as the oldest that is known of it.
pub(super) fn note_project(tx: &mut Transaction<'_>, name: &str, namespace: &str, first: Millis, last: Millis) {
    // The beginning of time stands for a project that was never used.
    let first = if first == Millis::default() {
        first.plus(1)
    } else {
        first
    };
    let project = tx.project_mut(&name_key(name));
    if project.first_used_at == Millis::default() {
        name.trim().clone_into(&mut project.name);
        project.first_used_at = first;
        project.last_used_at = last;
    }
    if project.namespace.is_empty() {
        namespace.clone_into(&mut project.namespace);
    }
    project.first_used_at = project.first_used_at.min(first);
    project.last_used_at = project.last_used_at.max(last);
}

fn count_agent(tx: &mut Transaction<'_>, scope: &Scope, at: Millis, count: impl FnOnce(&mut Agent)) {
    let key = scope.agent_key();
    if key.is_empty() {
        return;
    }
    let mut agent = tx.rows().agent(&scope.agent_id).unwrap_or_else(|| Agent {
        name: scope.agent_id.trim().to_owned(),
        last_used_at: at,
        ..Agent::default()
    });
    agent.last_used_at = agent.last_used_at.max(at);
    count(&mut agent);
    tx.put(TenantKey::Agent(key), Row::Agent(agent));
}
