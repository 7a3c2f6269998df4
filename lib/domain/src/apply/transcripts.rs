//! Compressing, linking, archiving and removing turns, and the index rows that follow every write of a turn.

use std::collections::BTreeSet;

use super::text::prefix;
use super::transaction::Transaction;
use super::transaction::turn_info::{set_info, write};
use super::{lines, removal};
use crate::base::id::{Item, MemoryId, TurnId};
use crate::graph::memory::{Evidence, TurnSpan};
use crate::graph::transcript::storage::{
    Body, Codec, Queue, TranscriptKey, TranscriptRow, TurnChange, TurnInfo, TurnLink,
};
use crate::graph::transcript::{Turn, span_of};
use crate::query::turns::has_expired;
use crate::state::outcome::{Outcome, Rejection};
use crate::state::tables::{Row, TenantKey};

pub(super) fn apply_change(tx: &mut Transaction<'_>, change: &TurnChange) -> Result<Outcome, Rejection> {
    match change {
        TurnChange::Compress(turns) => turns.iter().for_each(|(id, body)| compress(tx, *id, body.as_ref())),
        TurnChange::Archive(ids) => {
            for (id, mut info) in still_due(tx, Queue::Archive, ids) {
                info.archived_at = Some(tx.now);
                set_info(tx, id, Some(info));
            }
        }
        TurnChange::ArchiveExpired(ids) => {
            for id in ids {
                if let Some(mut info) = tx.rows().turn_info(*id).filter(|_| is_expired(tx, *id)) {
                    info.archived_at = info.archived_at.or(Some(tx.now));
                    set_info(tx, *id, Some(info));
                }
            }
        }
        TurnChange::Prune(ids) => {
            for (id, mut info) in still_due(tx, Queue::Prune, ids) {
                // A memory was reopened, or the policy changed, during the grace period.
                if info.linked && !is_expired(tx, id) {
                    info.archived_at = None;
                    set_info(tx, id, Some(info));
                } else {
                    removal::expire_turn(tx, id);
                }
            }
        }
        TurnChange::Delete(ids) => ids.iter().for_each(|id| removal::delete_turn(tx, *id)),
        TurnChange::Link(links) => {
            check_links(tx, links)?;
            links.iter().for_each(|link| add_link(tx, link));
        }
    }
    Ok(Outcome::Done)
}

fn compress(tx: &mut Transaction<'_>, id: TurnId, body: Option<&Body>) {
    let Some((turn, mut info)) = tx.rows().turn_without_body(id) else {
        return;
    };
    if info.codec == Codec::Zstd {
        return;
    }
    // The plain text is dropped only for a frame that decodes to exactly that text.
    let Some(body) = body.filter(|body| body.text == turn.text) else {
        info.codec = Codec::Raw;
        return set_info(tx, id, Some(info));
    };
    (info.codec, info.compressed_size) = (Codec::Zstd, body.frame.len() as u64);
    set_info(tx, id, Some(info));
    write(tx, TranscriptKey::Body(id), Some(TranscriptRow::Body(body.clone())));
    tx.put(TenantKey::Turn(id), Row::Turn(Box::new(turn)));
}

fn is_expired(tx: &Transaction<'_>, id: TurnId) -> bool {
    let rows = tx.rows();
    let turn = rows.turn_without_body(id);
    turn.is_some_and(|(turn, _)| has_expired(rows, &rows.settings(), &turn, tx.now))
}

fn still_due(tx: &Transaction<'_>, queue: Queue, ids: &[TurnId]) -> Vec<(TurnId, TurnInfo)> {
    let rows = tx.rows();
    let policies = rows.settings();
    ids.iter()
        .filter_map(|id| Some((*id, rows.turn_info(*id)?)))
        .filter(|(_, info)| info.is_due(queue, &policies, tx.now))
        .collect()
}

fn check_links(tx: &Transaction<'_>, links: &[TurnLink]) -> Result<(), Rejection> {
    let rows = tx.rows();
    let invalid = |why: String| Err(Rejection::Invalid { field: "links", why });
    let missing = |what, id: String| Rejection::NotFound { what, id };
    for of_turn in links.chunk_by(|one, other| one.turn == other.turn) {
        let Some(id) = of_turn.first().map(|link| link.turn) else {
            continue;
        };
        let turn = rows.turn(id).ok_or_else(|| missing("turn", id.to_string()))?;
        let mut memories: BTreeSet<MemoryId> = turn.memories.iter().copied().collect();
        for link in of_turn {
            let memory = rows.resolved(link.memory);
            let memory = memory.ok_or_else(|| missing("memory", link.memory.to_string()))?;
            let is_teams_rule = is_prompt_link(tx, link) && memory.scope.project_key().is_empty();
            if memory.scope.project_key() != turn.scope.project_key() && !is_teams_rule {
                return invalid(format!("memory {} belongs to another project", link.memory));
            }
            if let Err(why) = span_of(&turn.text, link.start, link.end) {
                return invalid(why);
            }
            memories.insert(memory.id);
        }
        if memories.len() > Turn::MEMORIES_MAX {
            return invalid(format!("at most {} memories can rest on one turn", Turn::MEMORIES_MAX));
        }
    }
    Ok(())
}

fn is_prompt_link(tx: &Transaction<'_>, link: &TurnLink) -> bool {
    tx.stores_facts() && link.evidence == link.evidence.for_prompt_link()
}

fn add_link(tx: &mut Transaction<'_>, link: &TurnLink) {
    let (Some(mut memory), Some(turn)) = (tx.rows().resolved(link.memory), tx.rows().turn(link.turn)) else {
        return;
    };
    let mut evidence = Evidence {
        id: link.evidence,
        turn: Some(TurnSpan {
            turn: turn.id,
            turn_index: turn.turn_index,
            role: turn.role,
            start: link.start,
            end: link.end,
        }),
        scope: turn.scope.clone(),
        text: prefix(
            span_of(&turn.text, link.start, link.end).unwrap_or_default(),
            Evidence::TEXT_BYTES_MAX,
        )
        .to_owned(),
        observed_at: turn.observed_at,
        author: tx.principal.clone(),
    };
    let id = memory.id;
    if !is_prompt_link(tx, link) {
        lines::repeated(tx, &memory.clone(), &mut memory, &[], &evidence);
    } else if let Some(passage) = &evidence.turn {
        lines::dependents::replace_suggestions(tx, passage, id);
        // The link is sent again once the prompt's suggestions have been extracted.
        if turn.memories.contains(&id) {
            return;
        }
        evidence.text.clear();
        evidence.author = turn.author;
    }
    tx.add_evidence(&mut memory, evidence);
    tx.rewrite_memory(memory);
    // Read again: evicting the memory's oldest evidence may have changed the turn.
    if let Some(mut turn) = tx.rows().turn(link.turn).filter(|turn| !turn.memories.contains(&id)) {
        turn.memories.push(id);
        tx.changed(Item::Turn(turn.id));
        tx.put(TenantKey::Turn(turn.id), Row::Turn(Box::new(turn)));
    }
}
