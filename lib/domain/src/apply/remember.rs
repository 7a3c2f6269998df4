//! Turns, memories and links of one call, in one step: all of it or nothing.

use super::text::prefix;
use super::transaction::{Transaction, project_key};
use super::{conflicts, duplicates};
use crate::base::id::{Item, LinkId, MemoryId, PairId};
use crate::base::scope::name_key;
use crate::base::time::Millis;
use crate::graph::attributes::Annotations;
use crate::graph::link::Link;
use crate::graph::memory::{Evidence, Memory, TurnSpan};
use crate::graph::transcript::{Agent, Session, Turn};
use crate::state::command::{NewLink, NewMemory, NewTurn, Remember};
use crate::state::outcome::{Outcome, Rejection, Remembered, StoredMemory};
use crate::state::tables::{Row, TenantKey};

/// Most turns of one call.
const TURNS_MAX: usize = 1_000;
/// Most memories of one call.
const MEMORIES_MAX: usize = 1_000;
/// Most links of one call.
const LINKS_MAX: usize = crate::graph::link::PER_CALL_MAX;

pub(super) fn apply_remember(tx: &mut Transaction<'_>, command: &Remember) -> Result<Outcome, Rejection> {
    check(tx, command)?;
    let project_key = project_key(&command.scope.project);
    let first_use_of_project = enter_scope(tx, command, &project_key);
    let pairs = std::iter::repeat_n(command.pair, command.turns.len());
    let turns = store_turns(tx, command, pairs, &project_key);
    Ok(remember_at(tx, command, &turns, &project_key, first_use_of_project))
}

/// Stores the memories and links of a command whose turns are stored.
pub(super) fn remember_at(
    tx: &mut Transaction<'_>,
    command: &Remember,
    turns: &[Turn],
    project_key: &str,
    first_use_of_project: bool,
) -> Outcome {
    tx.scope = command.scope.clone();
    let mut memories = Vec::new();
    let mut found_conflicts = Vec::new();
    for new in &command.memories {
        let stored = store_memory(tx, command, new, project_key, turns);
        found_conflicts.extend(conflicts::detect(tx, stored.id));
        memories.push(stored);
    }
    note_memories_at_turns(tx, command, turns, &memories);
    let links = command
        .links
        .iter()
        .filter_map(|link| store_link(tx, command, link, &memories))
        .collect();
    found_conflicts.sort_unstable();
    found_conflicts.dedup();
    Outcome::Remembered(Box::new(Remembered {
        turns: turns.iter().map(|turn| turn.id).collect(),
        memories,
        links,
        conflicts: found_conflicts,
        first_use_of_project,
    }))
}

fn check(tx: &Transaction<'_>, command: &Remember) -> Result<(), Rejection> {
    check_counts(command)?;
    check_turns(tx, &command.turns)?;
    let texts: Vec<&str> = command.turns.iter().map(|turn| turn.text.as_str()).collect();
    check_memories(tx, command, &texts)
}

/// No list is too long.
pub(super) fn check_counts(command: &Remember) -> Result<(), Rejection> {
    let limits = [
        ("turns", command.turns.len(), TURNS_MAX),
        ("memories", command.memories.len(), MEMORIES_MAX),
        ("links", command.links.len(), LINKS_MAX),
    ];
    for (what, count, max) in limits {
        if count > max {
            return Err(Rejection::LimitExceeded {
                why: format!("{count} {what} in one call; at most {max}"),
            });
        }
    }
    Ok(())
}

/// No turn is there already.
pub(super) fn check_turns<'a>(
    tx: &Transaction<'_>,
    turns: impl IntoIterator<Item = &'a NewTurn>,
) -> Result<(), Rejection> {
    for turn in turns {
        if tx.rows().turn(turn.id).is_some() {
            return Err(Rejection::AlreadyExists {
                what: "turn",
                id: turn.id.to_string(),
            });
        }
    }
    Ok(())
}

/// No memory is there already, and every span lies in the text of its turn.
pub(super) fn check_memories(tx: &Transaction<'_>, command: &Remember, texts: &[&str]) -> Result<(), Rejection> {
    command.memories.iter().try_for_each(|new| check_memory(tx, new, texts))
}

fn check_memory(tx: &Transaction<'_>, new: &NewMemory, texts: &[&str]) -> Result<(), Rejection> {
    let rows = tx.rows();
    if rows.fate(new.id).was_stored() {
        return Err(Rejection::AlreadyExists {
            what: "memory",
            id: new.id.to_string(),
        });
    }
    super::lines::check_copy(tx, new)?;
    let from = new.valid_from.or(new.default_valid_from).unwrap_or(tx.now);
    if new.valid_to.is_some_and(|to| to <= from) {
        return Err(Rejection::Invalid {
            field: "valid_to",
            why: format!("must lie after valid_from ({from})"),
        });
    }
    let Some(span) = &new.evidence.span else { return Ok(()) };
    let text = usize::try_from(span.turn).ok().and_then(|turn| texts.get(turn));
    let covered = text.and_then(|text| {
        let (start, end) = (usize::try_from(span.start).ok()?, usize::try_from(span.end).ok()?);
        text.get(start..end)
    });
    match covered {
        Some(_) => Ok(()),
        None => Err(Rejection::Invalid {
            field: "evidence",
            why: "span lies outside its turn".to_owned(),
        }),
    }
}

/// Notes that project, session and agent are used. True when the project was never used before.
pub(super) fn enter_scope(tx: &mut Transaction<'_>, command: &Remember, project_key: &str) -> bool {
    let now = tx.now;
    let scope = &command.scope;
    let project = tx.project_mut(project_key);
    let first_use = project.first_used_at == Millis::default();
    if first_use {
        project.name = scope.project.trim().to_owned();
        project.namespace = command.namespace.clone();
        project.first_used_at = now;
    }
    project.last_used_at = now;
    let agent_key = name_key(&scope.agent_id);
    if !agent_key.is_empty() {
        let mut agent = tx.rows().agent(&scope.agent_id).unwrap_or_else(|| Agent {
            name: scope.agent_id.trim().to_owned(),
            ..Agent::default()
        });
        agent.last_used_at = now;
        agent.memory_count = agent.memory_count.saturating_add(count_u32(command.memories.len()));
        agent.turn_count = agent.turn_count.saturating_add(count_u32(command.turns.len()));
        tx.put(TenantKey::Agent(agent_key), Row::Agent(agent));
    }
    first_use && !project_key.is_empty()
}

/// Stores the turns, each with the pair that it belongs to, at the next positions of their session (I-26).
pub(super) fn store_turns(
    tx: &mut Transaction<'_>,
    command: &Remember,
    pairs: impl IntoIterator<Item = PairId>,
    project_key: &str,
) -> Vec<Turn> {
    let scope = &command.scope;
    let found = tx.rows().session(project_key, &scope.session_id);
    let is_new = found.is_none();
    // A call without a session still numbers its turns, in the session with the empty name, which is not counted.
    // There, too, the agents are noted that never name one.
    if command.turns.is_empty() && scope.session_id.is_empty() && scope.agent_key().is_empty() {
        return Vec::new();
    }
    let mut session = found.unwrap_or_else(|| Session {
        project: scope.project.trim().to_owned(),
        session_id: scope.session_id.clone(),
        first_used_at: tx.now,
        ..Session::default()
    });
    session.last_used_at = tx.now;
    session.memory_count = session.memory_count.saturating_add(count_u32(command.memories.len()));
    let agent = scope.agent_id.trim();
    if !agent.is_empty() && session.agents.len() < Session::AGENTS_MAX && !session.agents.iter().any(|a| a == agent) {
        session.agents.push(agent.to_owned());
    }
    let mut turns = Vec::new();
    for (new, pair) in command.turns.iter().zip(pairs) {
        if session.title.is_empty() {
            session.title = prefix(&new.text, Session::TITLE_BYTES_MAX).to_owned();
        }
        let turn = store_turn(tx, command, (new, pair), session.turn_count, project_key);
        session.turn_count = session.turn_count.saturating_add(1);
        turns.push(turn);
    }
    if is_new && !scope.session_id.is_empty() {
        tx.count(project_key, |c| c.sessions += 1);
    }
    tx.put(
        TenantKey::Session(project_key.to_owned(), scope.session_id.clone()),
        Row::Session(session),
    );
    turns
}

fn store_turn(
    tx: &mut Transaction<'_>,
    command: &Remember,
    (new, pair): (&NewTurn, PairId),
    index: u32,
    project_key: &str,
) -> Turn {
    let turn = Turn {
        id: new.id,
        pair,
        scope: command.scope.clone(),
        role: new.role,
        turn_index: index,
        text: new.text.clone(),
        observed_at: new.observed_at,
        recorded_at: tx.now,
        author: tx.principal.clone(),
        memories: Vec::new(),
    };
    let bytes = u64::try_from(turn.text.len()).unwrap_or(u64::MAX);
    tx.count(project_key, |c| {
        c.turns += 1;
        c.text_bytes += bytes;
    });
    tx.put(
        TenantKey::TurnAt(project_key.to_owned(), turn.scope.session_id.clone(), index),
        Row::TurnId(turn.id),
    );
    tx.put(TenantKey::Turn(turn.id), Row::Turn(Box::new(turn.clone())));
    tx.set_vector(Item::Turn(turn.id), &new.vector);
    tx.changed(Item::Turn(turn.id));
    turn
}

fn store_memory(
    tx: &mut Transaction<'_>,
    command: &Remember,
    new: &NewMemory,
    project_key: &str,
    turns: &[Turn],
) -> StoredMemory {
    let evidence = evidence_of(tx, command, new, turns);
    if let Some(found) = duplicates::find(tx, project_key, new) {
        return duplicates::merge(tx, found, new, evidence);
    }
    insert(tx, command, new, project_key, evidence)
}

/// Stores a memory that has no duplicate.
pub(super) fn insert(
    tx: &mut Transaction<'_>,
    command: &Remember,
    new: &NewMemory,
    project_key: &str,
    evidence: Evidence,
) -> StoredMemory {
    let namespace = tx.project_mut(project_key).namespace.clone();
    let annotations = Annotations::from_stored(duplicates::united(tx.format, &[], &new.tags));
    let mut memory = Memory {
        id: new.id,
        namespace,
        scope: command.scope.clone(),
        label: new.label.clone(),
        content: new.content.clone(),
        kind: new.kind,
        tags: annotations.tags,
        attributes: annotations.attributes,
        facts: annotations.facts,
        aliases: Vec::new(),
        source_prompt: new.source_prompt.clone(),
        metadata: new.metadata.clone(),
        evidence_count: 0,
        confidence: new.confidence,
        valid_from: new.valid_from.or(new.default_valid_from).unwrap_or(tx.now),
        valid_from_stated: new.valid_from.is_some(),
        valid_to: new.valid_to,
        recorded_at: tx.now,
        updated_at: tx.now,
        version: 1,
        text_version: 1,
        author: tx.principal.clone(),
        due: new.due,
        superseded_by: None,
        statement: new.statement.clone(),
        rules_version: new.rules_version,
        link_count: 0,
        open_conflict_count: 0,
    };
    super::lines::created(tx, &mut memory, &evidence);
    tx.add_evidence(&mut memory, evidence);
    tx.insert_memory(memory, &new.vector);
    StoredMemory {
        id: new.id,
        merged: None,
        similarity_thousandths: 0,
        alias_added: false,
        aliases_full: false,
    }
}

pub(super) fn evidence_of(tx: &Transaction<'_>, command: &Remember, new: &NewMemory, turns: &[Turn]) -> Evidence {
    let turn = new.evidence.span.as_ref().and_then(|span| {
        let turn = turns.get(usize::try_from(span.turn).ok()?)?;
        Some(TurnSpan {
            turn: turn.id,
            turn_index: turn.turn_index,
            role: turn.role,
            start: span.start,
            end: span.end,
        })
    });
    Evidence {
        id: new.evidence.id,
        turn,
        scope: command.scope.clone(),
        text: prefix(&new.evidence.text, Evidence::TEXT_BYTES_MAX).to_owned(),
        observed_at: new.evidence.observed_at.unwrap_or(tx.now),
        author: tx.principal.clone(),
    }
}

/// Lets a turn name the memories that rest on it.
pub(super) fn note_memories_at_turns(
    tx: &mut Transaction<'_>,
    command: &Remember,
    turns: &[Turn],
    memories: &[StoredMemory],
) {
    for (position, turn) in turns.iter().enumerate() {
        let mut ids: Vec<MemoryId> = turn.memories.clone();
        for (new, stored) in command.memories.iter().zip(memories) {
            let here = new
                .evidence
                .span
                .as_ref()
                .is_some_and(|span| usize::try_from(span.turn) == Ok(position));
            if here && !ids.contains(&stored.id) && ids.len() < Turn::MEMORIES_MAX {
                ids.push(stored.id);
            }
        }
        if ids != turn.memories {
            let row = Turn {
                memories: ids,
                ..turn.clone()
            };
            tx.put(TenantKey::Turn(turn.id), Row::Turn(Box::new(row)));
        }
    }
}

fn store_link(
    tx: &mut Transaction<'_>,
    command: &Remember,
    new: &NewLink,
    memories: &[StoredMemory],
) -> Option<LinkId> {
    let end = |position: u32| memories.get(usize::try_from(position).ok()?).map(|stored| stored.id);
    let (source, target) = (end(new.source)?, end(new.target)?);
    let exists = tx.rows().link_of(source, new.relationship, target).is_some();
    // Two drafts may have merged into one memory: a link to itself says nothing.
    if source == target || exists || super::links::is_full(tx, source) || super::links::is_full(tx, target) {
        return None;
    }
    let link = Link {
        id: new.id,
        source,
        target,
        relationship: new.relationship,
        weight_thousandths: new.weight_thousandths.min(1_000),
        confidence: new.confidence,
        origin: command.origin,
        reason: new.reason.clone(),
        shared_terms: new.shared_terms.clone(),
        author: tx.principal.clone(),
        created_at: tx.now,
        version: 1,
        resolution: new
            .relationship
            .is_conflict()
            .then(crate::graph::link::Resolution::open),
    };
    tx.insert_link(link);
    Some(new.id)
}

fn count_u32(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
