//! A turn in its exchange: its other side, and whether it says more than the memories extracted from it.

use std::borrow::Cow;
use std::collections::BTreeSet;

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::kind::Role;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::correction::Correction;
use waggle_language::extract::mask_own_output;
use waggle_language::text::cues::informative_terms;
use waggle_language::text::{speaker_of, word_terms};
use waggle_language::wording::Wording;

use super::episodes::episode;
use super::request::{Context, Request};
use super::result::TurnHit;

/// Memories of one turn that are examined.
const PARTS_MAX: usize = 32;
/// A longer turn is taken to say something without analysing it.
const ANALYSED_BYTES_MAX: usize = 600;

/// A turn, unless it was said after the time that is asked about. The index lets those pass for `known_at`.
pub(super) fn read(cx: &Context<'_>, id: TurnId) -> Option<Turn> {
    let turn = super::tastes::without_others(cx, cx.turn(id)?)?;
    (cx.request.known_at.is_none() || turn.observed_at <= cx.request.at()).then_some(turn)
}

/// The reply to a user's message, or the message that a reply answers.
pub(super) fn other_side(cx: &Context<'_>, turn: &Turn) -> Option<TurnId> {
    let at = |index: u32| {
        cx.rows
            .turn_at(&turn.scope.project_key(), &turn.scope.session_id, index)
    };
    let (id, role) = match (turn.role, episode(cx, Item::Turn(turn.id))) {
        (Role::User | Role::System, Some(episode)) => (episode.answer?, Role::Assistant),
        (Role::Assistant | Role::Tool, Some(episode)) => (episode.prompt?, Role::User),
        (Role::User, None) => (at(turn.turn_index.checked_add(1)?)?, Role::Assistant),
        (Role::Assistant, None) => (at(turn.turn_index.checked_sub(1)?)?, Role::User),
        (Role::System | Role::Tool, _) => return None,
    };
    let other = cx.turn_row(id)?;
    // Without a session, the neighbour may be from any conversation.
    let is_together = other.pair == turn.pair || !turn.scope.session_id.is_empty();
    let is_known = cx.filter.known_at.is_none_or(|by| other.recorded_at <= by)
        && cx.request.as_of.is_none_or(|at| other.observed_at <= at)
        && cx
            .filter
            .agent_key
            .as_ref()
            .is_none_or(|key| *key == other.scope.agent_key());
    let is_other_side = other.role == role || (other.role == Role::System && episode(cx, Item::Turn(id)).is_some());
    (is_other_side && is_together && is_known).then_some(id)
}

/// Whether a turn is a bare acknowledgement.
pub(super) fn is_filler(turn: &Turn) -> bool {
    turn.text.len() <= ANALYSED_BYTES_MAX && (is_idle(turn) || informative_terms(&turn.text).is_empty())
}

/// Whether a turn is an activity that holds only a branch.
pub(super) fn is_idle(turn: &Turn) -> bool {
    turn.role == Role::Tool && waggle_domain::graph::episode::is_idle(&turn.text)
}

/// Whether a turn contains our own output and matches the query nowhere outside it.
pub(super) fn is_echo(cx: &Context<'_>, turn: &Turn) -> bool {
    match mask_own_output(&cx.relevant_text(turn)) {
        Cow::Borrowed(_) => false,
        Cow::Owned(rest) => word_terms(&rest).is_disjoint(&cx.terms),
    }
}

/// Whether a turn has a term outside its memories that are hits or have ended. The rest need not share a word with the
/// query: it often refers to the memory by a pronoun ("Send them to #launchpad").
pub(super) fn says_more(cx: &Context<'_>, turn: &Turn, is_hit: impl Fn(&Memory) -> bool) -> bool {
    let mut memories = memories(cx, turn);
    memories.retain(|memory| is_hit(memory) || memory.state_at(cx.request.at()) != State::Current);
    let relevant = cx.relevant_text(turn);
    let text = mask_own_output(&relevant);
    let extracted: usize = memories.iter().map(|memory| memory.content.len()).sum();
    if matches!(text, Cow::Borrowed(_)) && text.len() > ANALYSED_BYTES_MAX.max(2 * extracted) {
        return true;
    }
    let mut covered = word_terms(speaker_of(&turn.text).unwrap_or_default());
    for memory in &memories {
        covered.extend(word_terms(&memory.content));
        // The wording in the turn differs from the content after a merge or an update.
        covered.extend(source_terms(cx, turn, memory));
    }
    !informative_terms(&text).is_subset(&covered)
}

/// A turn as a result shows it.
pub(super) fn hit(cx: &Context<'_>, mut turn: Turn, superseded: bool) -> TurnHit {
    let memories = turn.memories.iter().filter_map(|id| cx.memory(*id));
    let memories: Vec<Memory> = memories.collect();
    let named = memories.iter().filter(|memory| cx.may_name(memory));
    let parts = &memories[..memories.len().min(PARTS_MAX)];
    // The index takes a memory for ended although it lives on in a rule, or in other words.
    let has_heir = |memory: &Memory| memory.superseded_by.is_some() || cx.rows.line(memory).continued_in().is_some();
    let lives_on = |memory: &Memory| has_heir(memory) && !cx.ended().has_ended(&turn, memory);
    let superseded = (superseded && !parts.iter().any(lives_on)) || matching_part_ended(cx, &turn, parts);
    let superseded = superseded || super::withdrawn::remove_or_mark(cx, &mut turn);
    let mut is_condensed = false;
    // From here on, nothing needs the offsets of the whole text.
    if cx.request.excerpt_bytes.is_some()
        && let Cow::Owned(relevant) = cx.relevant_text(&turn)
    {
        turn.text = relevant;
        is_condensed = true;
    }
    TurnHit {
        superseded,
        memories: named.map(|memory| memory.id).collect(),
        truncated: is_condensed,
        uncut: String::new(),
        is_condensed,
        branch: String::new(),
        turn,
    }
}

/// The other side of a hit. It need not match the query, so it is superseded if all its memories have ended.
pub(super) fn context(cx: &Context<'_>, turn: Turn) -> TurnHit {
    let memories = memories(cx, &turn);
    let has_ended = |memory: &Memory| cx.ended().has_ended(&turn, memory);
    let superseded = !memories.is_empty() && memories.iter().all(has_ended);
    hit(cx, turn, superseded)
}

/// Whether the parts of a turn with the most query words were all extracted into memories that have ended.
fn matching_part_ended(cx: &Context<'_>, turn: &Turn, memories: &[Memory]) -> bool {
    let has_ended = |memory: &Memory| cx.ended().has_ended(turn, memory);
    if !memories.iter().any(has_ended) {
        return false;
    }
    let words = |memory: &Memory| source_terms(cx, turn, memory).intersection(&cx.terms).count();
    let best = memories.iter().map(|memory| (words(memory), !has_ended(memory))).max();
    best.is_some_and(|(words, holds)| words > 0 && !holds)
}

pub(super) fn memories(cx: &Context<'_>, turn: &Turn) -> Vec<Memory> {
    let ids = turn.memories.iter().take(PARTS_MAX);
    ids.filter_map(|id| cx.memory(*id)).collect()
}

/// The terms of the part of a turn that a memory was extracted from.
fn source_terms(cx: &Context<'_>, turn: &Turn, memory: &Memory) -> BTreeSet<String> {
    let parts = cx.ended().source_ranges(turn, memory).into_iter();
    parts
        .filter_map(|range| turn.text.get(range))
        .flat_map(word_terms)
        .collect()
}

/// Whether somebody has corrected, or swapped a word of, a rule that a turn stated. Any word of a rule may carry its sense.
pub fn was_corrected(rows: TenantRows<'_>, request: &Request, turn: &Turn) -> bool {
    let is_reworded = |memory: Memory| {
        let memory = rows.line(&memory).continuation().unwrap_or(memory);
        if memory.text_version <= 1 || !memory.attributes.is_binding(memory.kind) {
            return false;
        }
        let present = Wording::of(&memory.content);
        let mut versions = rows.versions(memory.id, PARTS_MAX).into_iter();
        versions.any(|earlier| {
            present.changes_a_word_of(&Wording::of(&earlier.content))
                || Correction::of(&earlier.content, &memory.content, memory.valid_from).is_some()
        })
    };
    let mut memories = turn.memories.iter().take(PARTS_MAX).filter_map(|id| rows.memory(*id));
    request.recorded_by().is_none() && memories.any(is_reworded)
}
