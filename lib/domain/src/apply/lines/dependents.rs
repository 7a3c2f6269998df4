//! What a change of one memory does to others: a stored sentence goes with any of its clauses, a rule takes the place of its
//! suggestion, and a line ends with its copy for a wider scope.

use std::collections::BTreeSet;

use crate::apply::conflicts::end_of_validity;
use crate::apply::transaction::{Transaction, is_open};
use crate::base::id::{MemoryId, TurnId};
use crate::base::owner::person_of;
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::federation::site_of;
use crate::governance::members::Access;
use crate::graph::attributes::Provenance;
use crate::graph::attributes::facts::{LineFacts, Standing};
use crate::graph::chronology::EVIDENCE_MAX;
use crate::graph::episode::CODING_CLIENTS;
use crate::graph::memory::{ChangeReason, Evidence, Memory, TurnSpan};
use crate::query::line::LineState;
use crate::state::tables::{Row, TenantKey};

/// A change whose consequences wait for the end of its command, when no caller holds a row that it will write back.
pub(in crate::apply) enum Pending {
    /// A memory has lost this evidence, unless the command puts it back.
    Evidence { of: MemoryId, lost: Evidence },
    /// The memory had this text and end before.
    Changed(Box<Memory>),
    /// The memory, which was deleted at that time, is back.
    Restored(MemoryId, Millis),
}

/// Called before every deletion of a row.
pub(in crate::apply) fn before_delete(tx: &mut Transaction<'_>, key: &TenantKey) {
    if let TenantKey::Evidence(of, _) = *key
        && tx.stores_facts()
        && let Some(Row::Evidence(lost)) = tx.rows().get(key.clone())
    {
        tx.pending.push(Pending::Evidence { of, lost: *lost });
    }
}

/// Called for every new state of a memory.
pub(in crate::apply) fn before_replace(tx: &mut Transaction<'_>, old: &Memory, new: &Memory) {
    if tx.stores_facts() && (old.valid_to != new.valid_to || old.content != new.content) {
        tx.pending.push(Pending::Changed(Box::new(old.clone())));
    }
}

/// Called before a deleted memory returns.
pub(in crate::apply) fn before_restore(tx: &mut Transaction<'_>, id: MemoryId) {
    if let Some(tombstone) = tx.rows().tombstone(id).filter(|_| tx.stores_facts()) {
        tx.pending.push(Pending::Restored(id, tombstone.deleted_at));
    }
}

/// Applies the consequences of a command's changes.
pub(in crate::apply) fn settle(tx: &mut Transaction<'_>) {
    // Each memory is followed once, so that records which name each other cannot make this loop.
    let mut followed = BTreeSet::new();
    while let Some(pending) = tx.pending.pop() {
        match pending {
            Pending::Evidence { of, lost } => after_loss(tx, of, &lost),
            Pending::Changed(old) if followed.insert(old.id) => after_change(tx, &old),
            Pending::Changed(_) => {}
            Pending::Restored(id, deleted_at) => after_restore(tx, id, deleted_at),
        }
    }
}

fn after_loss(tx: &mut Transaction<'_>, of: MemoryId, lost: &Evidence) {
    let Some(mut memory) = tx.rows().resolved(of) else {
        return remove_clause(tx, of, lost);
    };
    let mut facts = LineFacts::of(&memory);
    let gave_time = facts.stated_at == Some(lost.observed_at);
    let gave_sentence = lost.turn.is_some() && facts.sentence.is_some();
    if !(gave_time || gave_sentence) || evidence_of(tx, &memory).iter().any(|kept| kept.id == lost.id) {
        return;
    }
    if gave_time {
        facts.stated_at = None;
    }
    // A sentence is a quotation, so it goes with the last turn that has it.
    if gave_sentence && has_lost_sentence(tx, &memory) {
        facts.shorten();
    }
    facts.store(&mut memory);
    tx.rewrite_memory(memory);
}

fn after_change(tx: &mut Transaction<'_>, old: &Memory) {
    let Some(new) = tx.rows().memory(old.id) else { return };
    if new.attributes.has(Provenance::Extracted) && is_revised(&new) {
        for evidence in evidence_of(tx, &new) {
            remove_clause(tx, new.id, &evidence);
        }
    }
    // An edit leaves the originals alone, or their readers would have neither line.
    match (old.valid_to, new.valid_to) {
        (_, Some(end)) => end_originals(tx, &new, end),
        (Some(end), None) => reopen_originals(tx, &new, end),
        (None, None) => {}
    }
}

fn after_restore(tx: &mut Transaction<'_>, id: MemoryId, deleted_at: Millis) {
    let Some(mut memory) = tx.rows().memory(id) else { return };
    reopen_originals(tx, &memory, deleted_at);
    let mut spans = evidence_of(tx, &memory)
        .into_iter()
        .filter_map(|evidence| evidence.turn);
    let has_deleted_clause = spans.any(|span| {
        let rows = tx.rows();
        rows.has_flag(RemovalFlag::HasDeletedPassage(span.turn)) || rows.has_hidden_ranges_in_format_8(span.turn)
    });
    let mut facts = LineFacts::of(&memory);
    if facts.sentence.is_some() && (has_deleted_clause || has_lost_sentence(tx, &memory)) {
        facts.shorten();
        facts.store(&mut memory);
        tx.rewrite_memory(memory);
    }
}

/// Of a sentence from a turn that only a peer has, that peer decides.
fn has_lost_sentence(tx: &Transaction<'_>, memory: &Memory) -> bool {
    let Some(sentence) = LineFacts::of(memory).sentence else {
        return false;
    };
    for evidence in evidence_of(tx, memory) {
        let is_elsewhere = site_of(&evidence.author).is_some()
            && evidence
                .turn
                .as_ref()
                .is_none_or(|span| tx.rows().turn_row(span.turn).is_none());
        if is_elsewhere && is_clause_of(&evidence, &sentence) {
            return false;
        }
    }
    !is_intact(tx, memory, &sentence)
}

fn evidence_of(tx: &Transaction<'_>, memory: &Memory) -> Vec<Evidence> {
    let numbered = tx.rows().evidence_of(memory, EVIDENCE_MAX);
    numbered.into_iter().map(|(_, evidence)| evidence).collect()
}

fn memories_of(tx: &Transaction<'_>, turn: TurnId) -> Vec<Memory> {
    let ids = tx.rows().turn_row(turn).map(|turn| turn.memories).unwrap_or_default();
    ids.into_iter().filter_map(|id| tx.rows().memory(id)).collect()
}

/// Whether a clause no longer says what its sentence said.
fn is_revised(clause: &Memory) -> bool {
    clause.text_version > 1 || (clause.valid_to.is_some() && LineFacts::of(clause).continued_in.is_none())
}

/// Whether evidence quotes a part of a sentence.
fn is_clause_of(evidence: &Evidence, sentence: &str) -> bool {
    evidence.turn.is_some() && !evidence.text.is_empty() && sentence.contains(evidence.text.trim())
}

/// Whether a turn of a memory still has a sentence, and no other clause of it has been revised.
pub(super) fn is_intact(tx: &Transaction<'_>, memory: &Memory, sentence: &str) -> bool {
    for span in evidence_of(tx, memory).into_iter().filter_map(|evidence| evidence.turn) {
        if tx
            .rows()
            .turn(span.turn)
            .is_some_and(|turn| turn.text.contains(sentence))
        {
            let mut others = memories_of(tx, span.turn);
            others.retain(|other| other.id != memory.id && is_revised(other));
            let mut quotes = others.iter().flat_map(|other| evidence_of(tx, other));
            return !quotes.any(|quote| is_clause_of(&quote, sentence));
        }
    }
    false
}

/// Removes the sentences that the other memories of a turn store, if they have this clause.
fn remove_clause(tx: &mut Transaction<'_>, clause: MemoryId, evidence: &Evidence) {
    let Some(span) = &evidence.turn else { return };
    if !CODING_CLIENTS.contains(&evidence.scope.agent_id.as_str()) {
        return;
    }
    for mut other in memories_of(tx, span.turn) {
        let mut facts = LineFacts::of(&other);
        if other.id != clause
            && facts
                .sentence
                .as_ref()
                .is_some_and(|sentence| is_clause_of(evidence, sentence))
        {
            facts.shorten();
            facts.store(&mut other);
            tx.rewrite_memory(other);
        }
    }
}

/// Anybody can end the whole team's copy of a line, and that must not change a project with members.
fn originals_of(tx: &Transaction<'_>, copy: &Memory) -> Vec<MemoryId> {
    let mut originals = tx.rows().line(copy).originals();
    if !originals.is_empty() {
        let projects = tx.rows().project_settings();
        let has_members = |original: Memory| projects.entries().access(&original.scope.project_key()) != Access::Open;
        originals.retain(|id| !tx.rows().memory(*id).is_some_and(has_members));
    }
    originals
}

/// Peers and restricted keys may still read the lines from which a copy was made.
pub(in crate::apply) fn end_originals(tx: &mut Transaction<'_>, copy: &Memory, at: Millis) {
    for id in originals_of(tx, copy) {
        let Some(original) = tx.rows().memory(id).filter(|original| is_open(original, tx.now)) else {
            continue;
        };
        let mut ended = original.clone();
        ended.valid_to = Some(at.max(original.valid_from.plus(1)));
        tx.change_memory(&original, ended, ChangeReason::Ended);
        for evidence in evidence_of(tx, &original) {
            remove_clause(tx, id, &evidence);
        }
    }
}

/// Takes back what [`end_originals`] did at that time.
fn reopen_originals(tx: &mut Transaction<'_>, copy: &Memory, ended_at: Millis) {
    for id in originals_of(tx, copy) {
        if let Some(original) = tx.rows().memory(id)
            && original.valid_to == Some(ended_at)
            && original.superseded_by.is_none()
        {
            let mut reopened = original.clone();
            reopened.valid_to = None;
            tx.change_memory(&original, reopened, ChangeReason::Reopen);
        }
    }
}

/// Lets a copy stand for its original. A line stays current for those who cannot read the copy, and a suggestion is settled.
pub(in crate::apply) fn continue_in_copy(tx: &mut Transaction<'_>, original: MemoryId, copy: MemoryId) {
    let (Some(mut original), Some(mut copy)) = (tx.rows().memory(original), tx.rows().memory(copy)) else {
        return;
    };
    let owner = person_of(&copy.scope.project_key()).map(str::to_owned);
    // Colleagues must not notice a personal memory.
    let is_hidden = owner.is_some() && owner.as_deref() != person_of(&original.scope.project_key());
    // The write may have been merged into a line that was there.
    let mut facts = LineFacts::of(&copy);
    if original.id == copy.id || !facts.add_original(original.id) {
        return;
    }
    facts.store(&mut copy);
    tx.rewrite_memory(copy.clone());
    let continued_in = Some(copy.id).filter(|_| !is_hidden);
    if tx.rows().line(&original).state() == LineState::Suggested {
        end_suggestion(tx, &original, continued_in);
        for span in evidence_of(tx, &original)
            .into_iter()
            .filter_map(|evidence| evidence.turn)
        {
            for other in memories_of(tx, span.turn) {
                if evidence_of(tx, &other)
                    .iter()
                    .any(|quote| is_clause_of(quote, &copy.content))
                {
                    end_suggestion(tx, &other, continued_in);
                }
            }
        }
    } else if continued_in.is_some() {
        let mut facts = LineFacts::of(&original);
        facts.continued_in = continued_in;
        facts.store(&mut original);
        tx.rewrite_memory(original);
    }
}

/// Lets a rule take the place of the suggestions from the passage that caused it.
pub(in crate::apply) fn replace_suggestions(tx: &mut Transaction<'_>, passage: &TurnSpan, rule: MemoryId) {
    for other in memories_of(tx, passage.turn) {
        let mut spans = evidence_of(tx, &other).into_iter().filter_map(|evidence| evidence.turn);
        if spans.any(|span| span.turn == passage.turn && span.start < passage.end && passage.start < span.end) {
            end_suggestion(tx, &other, Some(rule));
        }
    }
}

/// Leaves anything but an open suggestion alone.
fn end_suggestion(tx: &mut Transaction<'_>, old: &Memory, continued_in: Option<MemoryId>) {
    if !is_open(old, tx.now) || tx.rows().line(old).state() != LineState::Suggested {
        return;
    }
    let mut ended = old.clone();
    // A laptop's clock may be ahead, and the suggestion must end now all the same.
    ended.valid_from = old.valid_from.min(tx.now.plus(-1));
    ended.valid_to = Some(end_of_validity(&ended, None, tx.now));
    let mut facts = LineFacts::of(old);
    facts.standing = Some(Standing::Suggested);
    facts.continued_in = continued_in;
    facts.store(&mut ended);
    tx.change_memory(old, ended, ChangeReason::Ended);
}
