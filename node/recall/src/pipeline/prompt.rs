//! What may be added to a coding agent's prompt. Nobody asked for it, so the default is nothing.

use std::collections::BTreeSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::graph::episode::Activity;
use waggle_domain::state::curation::is_extracted;
use waggle_language::dialogue::{asserts, explains, is_question, subject_size, without_success_reports};

use super::episodes::episode;
use super::exchange::is_filler;
use super::order::start_of;
use super::request::Context;
use super::result::{Body, Entry, TurnHit};
use crate::briefing::is_worth_telling;
use crate::durability::Rating;
use crate::index::Hit;

const LINES_MAX: usize = 3;
/// The mean of cosine and keyword match that a hit needs. The first prompt states the task; a later one mostly refers to
/// the conversation, so it needs a closer match.
const FIRST_QUESTION: f32 = 0.3;
const FIRST_ORDER: f32 = 0.4;
const LATER_QUESTION: f32 = 0.5;
const LATER_ORDER: f32 = 0.65;
/// A further line must be almost as close as the best.
const BEST_SHARE: f32 = 0.7;

fn closeness(hit: &Hit) -> f32 {
    let words = hit.bm25.min(1.0);
    hit.cosine.map_or(words, |cosine| cosine.midpoint(words))
}

/// The closeness that a hit needs. `None` if no hit has it, or the prompt says too little.
pub(super) fn floor(cx: &Context<'_>, is_first: bool, hits: &[Hit]) -> Option<f32> {
    let prompt = &cx.request.query;
    let (subject_min, floor) = match (is_first, is_question(prompt)) {
        (true, true) => (1, FIRST_QUESTION),
        (true, false) => (2, FIRST_ORDER),
        (false, true) => (2, LATER_QUESTION),
        (false, false) => (3, LATER_ORDER),
    };
    (hits.iter().any(|hit| closeness(hit) >= floor) && subject_size(prompt) >= subject_min).then_some(floor)
}

/// Keeps the close hits, and those that were put before an outdated one because they replace it.
pub(super) fn keep_close(cx: &Context<'_>, floor: f32, hits: &mut Vec<Hit>, outdated: &[Item]) {
    let prompt = &cx.request.query;
    let session = &cx.request.scope.session_id;
    let is_own = |hit: &Hit| match hit.item {
        Item::Turn(id) => cx
            .rows
            .turn_row(id)
            .is_some_and(|turn| turn.scope.session_id == *session),
        Item::Memory(_) => false,
    };
    hits.retain(|hit| session.is_empty() || closeness(hit) < BEST_SHARE * floor || !is_own(hit));
    let revisions = if is_question(prompt) {
        revisions(cx, hits, floor)
    } else {
        Vec::new()
    };
    let floor = floor.max(BEST_SHARE * hits.iter().map(closeness).fold(0.0, f32::max));
    let replaced = hits
        .iter()
        .position(|hit| closeness(hit) >= floor && (hit.superseded || outdated.contains(&hit.item)));
    let mut position = 0;
    hits.retain(|hit| {
        position += 1;
        closeness(hit) >= floor || revisions.contains(&hit.item) || (position == 1 && replaced.is_some())
    });
}

/// The leading hits that are newer than the first close one. They may revise it in other words, so they can be less close.
fn revisions(cx: &Context<'_>, hits: &[Hit], floor: f32) -> Vec<Item> {
    let time = |hit: &Hit| start_of(cx, hit).map(|(start, _)| start);
    let Some(answered_at) = hits.iter().find(|hit| closeness(hit) >= floor).map(time) else {
        return Vec::new();
    };
    let is_implied = |hit: &Hit| hit.lexical_rank.is_none() && hit.dense_rank.is_none();
    hits.iter()
        .take(LINES_MAX)
        .filter(|hit| time(hit) > answered_at && (is_implied(hit) || closeness(hit) >= BEST_SHARE * floor))
        .map(|hit| hit.item)
        .collect()
}

/// Drops fragments, orders without an outcome and reports of success, and keeps one line for each episode.
pub(super) fn keep_useful(cx: &Context<'_>, entries: &mut Vec<Entry>) {
    let is_asked = is_question(&cx.request.query);
    let (mut shown, mut count) = (BTreeSet::new(), 0);
    entries.retain_mut(|entry| {
        let is_kept = count < LINES_MAX
            && match &mut entry.body {
                Body::Memory(hit) => {
                    let is_bare = is_extracted(&hit.memory) && matches!(hit.memory.kind, Kind::Entity | Kind::Question);
                    !is_bare && is_worth_telling(cx.source, &hit.memory)
                }
                Body::Turn(hit, other) => {
                    is_informative(hit, other)
                        && (is_asked || has_lesson(hit) || other.as_deref().is_some_and(has_lesson))
                        && episode(cx, entry.hit.item).is_none_or(|episode| shown.insert(episode.start))
                }
            };
        count += usize::from(is_kept);
        is_kept
    });
}

fn is_informative(hit: &mut TurnHit, other: &mut Option<Box<TurnHit>>) -> bool {
    for side in [Some(&mut *hit), other.as_deref_mut()].into_iter().flatten() {
        if side.turn.role == Role::Assistant {
            side.turn.text = without_success_reports(&side.turn.text);
        }
    }
    other.take_if(|other| is_filler(&other.turn));
    let text = &hit.turn.text;
    match hit.turn.role {
        _ if hit.superseded => false,
        // A statement needs no outcome.
        Role::User => other.is_some() || is_statement(text),
        Role::Assistant => !is_filler(&hit.turn),
        Role::Tool => Activity::parse(text).is_some(),
        Role::System => false,
    }
}

fn is_statement(prompt: &str) -> bool {
    !is_question(prompt) && Rating::of(prompt, None).task < 0.3 && subject_size(prompt) > 1
}

/// That a similar order was once carried out says nothing about this one, however the report is worded.
fn has_lesson(side: &TurnHit) -> bool {
    let text = &side.turn.text;
    match side.turn.role {
        Role::User => is_question(text) || (is_statement(text) && asserts(text)),
        Role::Assistant => explains(text),
        Role::Tool => {
            Activity::parse(text).is_some_and(|activity| activity.commands.iter().any(|run| run.error.is_some()))
        }
        Role::System => false,
    }
}
