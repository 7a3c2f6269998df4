//! What goes with one erased memory: the episodes in which it was said.

use std::collections::{BTreeMap, BTreeSet};

use super::notes::{retraction, rewordings};
use super::select::memory_with_turns;
use crate::base::id::{MemoryId, TurnId};
use crate::base::kind::Role;
use crate::governance::erasure::Target;
use crate::graph::episode::CODING_CLIENTS;
use crate::graph::transcript::Turn;
use crate::query::ownership::{Source, Sources};
use crate::query::tenant_restore::walk;
use crate::state::tables::TenantKey;
use crate::state::tables::typed::TenantRows;

/// The most turns that an episode has on either side of one.
const REACH: u32 = 64;

/// `None` if the memory never existed.
pub(crate) fn targets(rows: TenantRows<'_>, id: MemoryId) -> Option<Vec<Target>> {
    let named = memory_with_turns(rows, id)?;
    let turn_of = |target: &Target| match target {
        Target::Turn(id) => rows.live_or_trashed(|rows| rows.turn_row(*id)),
        _ => None,
    };
    let quoted: Vec<Turn> = named.iter().filter_map(turn_of).collect();
    let episodes = episodes(rows, &quoted);
    let is_added = |turn: &TurnId| episodes.contains_key(turn) && !named.contains(&Target::Turn(*turn));
    let cited = |source: &Source| source.evidence.turn.as_ref().map(|span| span.turn);
    let is_in_answer = |source: &Source| {
        source
            .evidence
            .turn
            .as_ref()
            .is_some_and(|span| span.role != Role::User && is_added(&span.turn))
    };

    let mut targets = Vec::new();
    let memories: BTreeSet<MemoryId> = episodes
        .values()
        .flat_map(|turn| resting_on(rows, turn))
        .chain([rows.follow(id)])
        .collect();
    for sources in memories.into_iter().filter_map(|id| Sources::read(rows, id)) {
        let is_named = named.contains(&Target::Memory(sources.memory.id));
        let is_note = sources.is_rewording()
            && sources
                .quotation()
                .and_then(cited)
                .is_some_and(|turn| episodes.contains_key(&turn));
        // A live memory loses its sentence with the turn. One in the trash would keep the erased clause.
        if !is_named && sources.is_trashed && has_clause(rows, &sources, id) {
            targets.push(Target::Memory(sources.memory.id));
        }
        // What the user said beside it is a memory of its own. What only the answer said may repeat it.
        if is_named || is_note || (!sources.all.is_empty() && sources.all.iter().all(is_in_answer)) {
            let later = rewordings(rows, sources.memory.id, &sources.memory.content, "");
            targets.extend(
                later
                    .iter()
                    .filter(|note| note.is_rewording())
                    .chain((!is_named).then_some(&sources))
                    .flat_map(retraction),
            );
        }
    }
    let added: Vec<Target> = episodes.keys().copied().filter(is_added).map(Target::Turn).collect();
    Some([targets, named, added].concat())
}

/// Whether the sentence that a memory stores has the words of another.
fn has_clause(rows: TenantRows<'_>, sources: &Sources, clause: MemoryId) -> bool {
    let line = rows.line(&sources.memory);
    let Some((sentence, clause)) = line.sentence().zip(Sources::read(rows, rows.follow(clause))) else {
        return false;
    };
    let mut quotes = clause.all.iter().map(|source| source.evidence.text.trim());
    quotes.any(|quote| !quote.is_empty() && sentence.contains(quote))
}

pub(super) fn resting_on(rows: TenantRows<'_>, turn: &Turn) -> Vec<MemoryId> {
    let trashed = rows
        .trash_dependents(turn.id.into())
        .into_iter()
        .filter_map(|id| match rows.trash_entry(id)?.key {
            TenantKey::Evidence(memory, _) => Some(memory),
            _ => None,
        });
    trashed.chain(turn.memories.iter().copied()).collect()
}

/// Each turn with its prompt, and with all that follows that prompt up to the next one.
fn episodes(rows: TenantRows<'_>, quoted: &[Turn]) -> BTreeMap<TurnId, Turn> {
    let is_near = |a: &Turn, b: &Turn| {
        a.scope.session_id == b.scope.session_id
            && a.scope.project_key() == b.scope.project_key()
            && a.author == b.author
            && a.turn_index.abs_diff(b.turn_index) <= REACH
    };
    // The trash has no index by position.
    let trashed: Vec<Turn> = rows.in_trash(|trash| {
        let all =
            walk(|last: Option<&(Turn, _)>| trash.turns_without_body(last.map(|(turn, _)| turn.id), REACH as usize));
        all.take_while(|_| !quoted.is_empty())
            .map(|(turn, _)| turn)
            .filter(|turn| quoted.iter().any(|one| is_near(one, turn)))
            .collect()
    });
    let mut all = BTreeMap::new();
    for turn in quoted {
        // A session that went on after a clear uses its positions again.
        let at = |index: u32| {
            let live = rows
                .turn_at(&turn.scope.project_key(), &turn.scope.session_id, index)
                .and_then(|id| rows.turn_row(id));
            let there = live
                .iter()
                .chain(&trashed)
                .filter(|other| other.turn_index == index && is_near(turn, other));
            there
                .min_by_key(|other| other.recorded_at.0.abs_diff(turn.recorded_at.0))
                .cloned()
        };
        // A coding client's prompt has this role if no person wrote it.
        let is_prompt = |turn: &Turn| {
            turn.role == Role::User
                || (turn.role == Role::System && CODING_CLIENTS.contains(&turn.scope.agent_id.as_str()))
        };
        let before = std::iter::successors(Some(turn.clone()), |later| {
            at(later.turn_index.checked_sub(1).filter(|_| !is_prompt(later))?)
        });
        // A user may send several messages before the answer.
        let after = (turn.turn_index.saturating_add(1)..u32::MAX)
            .map_while(at)
            .skip_while(|next| is_prompt(turn) && is_prompt(next));
        all.extend(
            before
                .chain(after.take_while(|next| !is_prompt(next)))
                .map(|one| (one.id, one)),
        );
    }
    all
}
