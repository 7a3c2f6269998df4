//! Puts items back under their own IDs, from the trash or from a backup.

use super::{drop_former, show_evidence, show_passages, show_source};
use crate::apply::conflicts::leads_to;
use crate::apply::transaction::Transaction;
use crate::apply::turn_rows;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, EvidenceId, Item, MemoryId};
use crate::base::kind::Relationship;
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::name_key;
use crate::graph::link::Link;
use crate::graph::memory::{Evidence, Memory, Usage, Vector, VectorDraft};
use crate::graph::removal::{Removal, RemovalCause, RemovalKey};
use crate::graph::transcript::{Message, Session, Turn};
use crate::state::recovery::RemovalRow;
use crate::state::tables::{Row, TenantKey};

/// Undoes the removal of an item that is about to be written again.
pub(in crate::apply) fn lift(tx: &mut Transaction<'_>, id: ErasedId) {
    super::drop_entry(tx, id);
    if let Some(removal) = tx.rows().removal(id) {
        let restored = Removal {
            cause: RemovalCause::Restored,
            at: tx.now,
            author: tx.principal.clone(),
            batch: super::batch(tx),
            ..removal
        };
        super::put(tx, RemovalKey::Record(id), RemovalRow::Record(restored));
    }
}

impl Transaction<'_> {
    /// Removes all that says that a memory or turn is gone.
    pub(in crate::apply) fn unbury(&mut self, item: Item) {
        let id: ErasedId = match item {
            Item::Turn(id) => id.into(),
            Item::Memory(id) => {
                if let Some(deleted) = self.rows().in_trash(|trash| trash.memory(id)) {
                    self.delete(statement_mark(&deleted));
                }
                self.delete(TenantKey::Tombstone(id));
                self.clear_flag(RemovalFlag::Deleted(id));
                id.into()
            }
        };
        self.delete(TenantKey::Erased(id));
        lift(self, id);
    }
}

fn statement_mark(memory: &Memory) -> TenantKey {
    TenantKey::Erased(RemovalFlag::StatementDeleted(&memory.scope.project_key(), memory.statement.exact).key())
}

pub(super) fn draft(vector: Option<Vector>) -> VectorDraft {
    vector.map_or(VectorDraft::Pending, VectorDraft::Ready)
}

/// A session that exists keeps its own row.
pub(super) fn session(tx: &mut Transaction<'_>, session: &Session) {
    let key = name_key(&session.project);
    lift(tx, session.removal_id());
    if tx.rows().session(&key, &session.session_id).is_none() {
        let namespace = crate::base::scope::namespace_of(&session.project);
        turn_rows::note_project(
            tx,
            &session.project,
            &namespace,
            session.first_used_at,
            session.last_used_at,
        );
        turn_rows::insert_session(
            tx,
            &key,
            Session {
                memory_count: 0,
                ..session.clone()
            },
        );
    }
}

pub(super) fn turn(tx: &mut Transaction<'_>, turn: &Turn, message: Option<Message>, vector: Option<Vector>) {
    let (project, name) = (turn.scope.project_key(), &turn.scope.session_id);
    let position = if tx.format >= FormatVersion::FIFTH {
        Some(super::order::make_room(tx, turn))
    } else {
        Some(turn.turn_index).filter(|index| tx.rows().turn_at(&project, name, *index).is_none())
    };
    if tx.rows().has_flag(RemovalFlag::gone(turn.id)) {
        tx.unbury(Item::Turn(turn.id));
        tx.revived.insert(Item::Turn(turn.id));
        if let Some(message) = message {
            tx.clear_flag(RemovalFlag::MessageGone(
                &project,
                name,
                message.identity,
                message.content,
            ));
            if tx.format >= FormatVersion::FIFTH {
                tx.clear_flag(RemovalFlag::ConversationMessageGone(name, message.identity));
            }
            if tx.format >= FormatVersion::TENTH {
                tx.clear_flag(RemovalFlag::MessageIdGone(&project, name, message.identity));
            }
        }
    }
    turn_rows::insert(tx, turn, position, message, &draft(vector));
}

/// Writes a memory that is not there. The caller adds its evidence, and then calls [`settle`].
pub(super) fn memory(tx: &mut Transaction<'_>, memory: &Memory, usage: Usage, vector: Option<Vector>) {
    let id = memory.id;
    crate::apply::lines::dependents::before_restore(tx, id);
    if tx.rows().tombstone(id).is_some() || tx.rows().redirect(id).is_some() {
        tx.unbury(Item::Memory(id));
        tx.delete(TenantKey::Redirect(id));
        tx.delete(statement_mark(memory));
        tx.revived.insert(Item::Memory(id));
    }
    turn_rows::enter(tx, memory);
    tx.insert_memory(
        Memory {
            link_count: 0,
            open_conflict_count: 0,
            ..memory.clone()
        },
        &draft(vector),
    );
    tx.set_usage(id, usage);
}

/// A memory whose evidence did not return is attributed to its author alone (I-22).
pub(super) fn settle(tx: &mut Transaction<'_>, id: MemoryId) {
    if let Some(memory) = tx.rows().memory(id)
        && tx.rows().evidence_of(&memory, 1).is_empty()
    {
        tx.rewrite_memory(Memory {
            evidence_count: 0,
            ..memory
        });
    }
}

/// Adds evidence that the memory lacks, unless the memory or the quoted turn is gone.
pub(super) fn evidence(tx: &mut Transaction<'_>, of: MemoryId, number: u32, mut evidence: Evidence) {
    let rows = tx.rows();
    let lineage: Vec<EvidenceId> = rows.evidence_lineage(evidence.id).collect();
    let is_barred = lineage.iter().any(|id| rows.was_erased(*id))
        || evidence
            .turn
            .as_ref()
            .is_some_and(|span| rows.has_flag(RemovalFlag::gone(span.turn)));
    let Some(mut memory) = rows.resolved(of).filter(|_| !is_barred) else {
        return;
    };
    drop_former(tx, of.into(), &|one| lineage.contains(&one.id));
    for id in lineage {
        lift(tx, id.into());
        evidence.id = id;
    }
    if let Some(span) = &mut evidence.turn
        && let Some(mut turn) = tx.rows().turn_row(span.turn)
    {
        span.turn_index = turn.turn_index;
        show_source(tx, of, turn.id);
        show_passages(tx, &memory, turn.id);
        show_evidence(tx, span);
        if !turn.memories.contains(&memory.id) && turn.memories.len() < Turn::MEMORIES_MAX {
            turn.memories.push(memory.id);
            tx.changed(Item::Turn(turn.id));
            tx.put(TenantKey::Turn(turn.id), Row::Turn(Box::new(turn)));
        }
    }
    turn_rows::enter_evidence(tx, &memory, &evidence);
    let key = TenantKey::Evidence(memory.id, number);
    let is_in_range = memory
        .evidence_count
        .checked_sub(number)
        .is_some_and(|age| age < Memory::EVIDENCE_KEPT_MAX);
    if is_in_range && tx.rows().get(key.clone()).is_none() {
        tx.put(key, Row::Evidence(Box::new(evidence)));
    } else {
        tx.add_evidence(&mut memory, evidence);
    }
    tx.rewrite_memory(memory);
}

/// Returns whether the link could be drawn.
pub(super) fn link(tx: &mut Transaction<'_>, link: &Link) -> bool {
    let rows = tx.rows();
    let has_room = |end: &MemoryId| {
        rows.memory(*end)
            .is_some_and(|memory| memory.link_count < Memory::LINKS_MAX)
    };
    let fits = [link.source, link.target].iter().all(has_room)
        && rows.link(link.id).is_none()
        && rows.link_of(link.source, link.relationship, link.target).is_none()
        && !(link.relationship == Relationship::Updates && leads_to(tx, link.target, link.source));
    if fits {
        lift(tx, link.id.into());
        tx.insert_link(link.clone());
    }
    fits
}
