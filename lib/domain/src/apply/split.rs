//! Undoes a merge by turning an alias back into a memory.

use super::conflicts;
use super::transaction::{Transaction, is_open};
use crate::base::format::FormatVersion;
use crate::base::id::{Item, MemoryId, TurnId};
use crate::graph::memory::{Alias, ChangeReason, Evidence, Memory, VectorDraft};
use crate::state::command::SplitAlias;
use crate::state::outcome::{Outcome, Rejection};
use crate::state::tables::{Form, Row, TenantKey};

/// The outcome names the memory that now holds the text of the alias.
pub(super) fn apply_split(tx: &mut Transaction<'_>, command: &SplitAlias) -> Result<Outcome, Rejection> {
    let (old, alias) = check(tx, command)?;
    let existing = equal_memory(tx, command, &old);
    let mut target = existing.clone().unwrap_or_else(|| restored(tx, command, &old, alias));
    move_evidence(tx, command, &mut target);
    let mut remaining = old.clone();
    remaining.aliases.retain(|alias| alias.text != command.alias);
    tx.change_memory(&old, remaining, ChangeReason::Update);
    let id = target.id;
    let (previous_version, conflicts) = if let Some(existing) = existing {
        tx.change_memory(&existing, target, ChangeReason::Merge);
        (existing.version, Vec::new())
    } else {
        tx.insert_memory(target, &VectorDraft::Pending);
        (0, conflicts::detect(tx, id))
    };
    Ok(Outcome::Updated {
        id,
        previous_version,
        conflicts,
    })
}

fn check(tx: &Transaction<'_>, command: &SplitAlias) -> Result<(Memory, Alias), Rejection> {
    let rows = tx.rows();
    if rows.fate(command.new_id).was_stored() {
        return Err(Rejection::AlreadyExists {
            what: "memory",
            id: command.new_id.to_string(),
        });
    }
    let memory = rows.memory(command.id).ok_or_else(|| Rejection::NotFound {
        what: "memory",
        id: command.id.to_string(),
    })?;
    let alias = memory.aliases.iter().find(|alias| alias.text == command.alias).cloned();
    let alias = alias.ok_or(Rejection::VersionConflict {
        current: memory.version,
    })?;
    Ok((memory, alias))
}

/// The statement may have been stored again since the merge.
fn equal_memory(tx: &Transaction<'_>, command: &SplitAlias, old: &Memory) -> Option<Memory> {
    let wanted = |other: &Memory| {
        other.id != old.id
            && other.statement.canonical == command.statement.canonical
            && other.kind.may_merge_with(old.kind)
            && is_open(other, tx.now)
    };
    tx.rows()
        .newest_with_fingerprint(
            &old.scope.project_key(),
            Form::Exact,
            command.statement.exact,
            1,
            wanted,
        )
        .pop()
}

fn restored(tx: &Transaction<'_>, command: &SplitAlias, old: &Memory, alias: Alias) -> Memory {
    let editor = tx.rows().editor_of_wording(old, &alias.text);
    Memory {
        id: command.new_id,
        label: command.label.clone(),
        content: alias.text,
        author: editor
            .filter(|_| tx.format >= FormatVersion::FOURTH)
            .unwrap_or(alias.author),
        // The facts are those of the other wording.
        facts: tx.version_of(old, ChangeReason::Update).facts,
        tags: old.tags.clone(),
        attributes: old.attributes.clone(),
        aliases: Vec::new(),
        source_prompt: String::new(),
        metadata: String::new(),
        evidence_count: 0,
        // What superseded the other statement says nothing about this one.
        valid_to: old.valid_to.filter(|_| old.superseded_by.is_none()),
        superseded_by: None,
        recorded_at: tx.now,
        updated_at: tx.now,
        version: 1,
        text_version: 1,
        statement: command.statement.clone(),
        rules_version: command.rules_version,
        link_count: 0,
        open_conflict_count: 0,
        ..old.clone()
    }
}

fn move_evidence(tx: &mut Transaction<'_>, command: &SplitAlias, target: &mut Memory) {
    let all = tx.rows().evidence(command.id, Memory::EVIDENCE_KEPT_MAX as usize);
    // The oldest row always stays, so that the memory keeps some evidence (I-22).
    let oldest = all.last().map(|(number, _)| *number);
    let (moved, kept): (Vec<_>, Vec<_>) = all
        .into_iter()
        .rev()
        .partition(|(number, _)| Some(*number) != oldest && command.evidence.contains(number));
    let turn_of = |evidence: &Evidence| evidence.turn.as_ref().map(|span| span.turn);
    for (number, evidence) in moved {
        if target.id == command.new_id && target.evidence_count == 0 {
            target.scope.agent_id.clone_from(&evidence.scope.agent_id);
            target.scope.session_id.clone_from(&evidence.scope.session_id);
        }
        if let Some(turn) = turn_of(&evidence) {
            let shared = kept.iter().any(|(_, other)| turn_of(other) == Some(turn));
            repoint_turn(tx, turn, (!shared).then_some(command.id), target.id);
        }
        tx.delete(TenantKey::Evidence(command.id, number));
        tx.add_evidence(target, evidence);
    }
}

fn repoint_turn(tx: &mut Transaction<'_>, id: TurnId, removed: Option<MemoryId>, added: MemoryId) {
    let Some(mut turn) = tx.rows().turn(id) else { return };
    turn.memories.retain(|memory| Some(*memory) != removed);
    if !turn.memories.contains(&added) && turn.memories.len() < crate::graph::transcript::Turn::MEMORIES_MAX {
        turn.memories.push(added);
    }
    tx.changed(Item::Turn(id));
    tx.put(TenantKey::Turn(id), Row::Turn(Box::new(turn)));
}
