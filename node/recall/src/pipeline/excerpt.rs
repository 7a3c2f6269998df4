//! Cuts long turns to their best passage, and finds that passage in long memories.

use std::ops::Range;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::kind::Role;
use waggle_domain::graph::speaker;
use waggle_language::passage::PassageFinder;
use waggle_language::text::cues::asks_about_assistant;
use waggle_language::text::word_terms;

use super::episodes::{branch_of, episode};
use super::request::Context;
use super::result::{Body, Entry, TurnHit};
use waggle_encoder::passages::{passages, sentences};

/// Above this many, a cut turn names only the memories that its excerpt contains.
const MEMORIES_NAMED_MAX: usize = 1;
/// Shares of the excerpt size in an episode: for the turn that matches, for its outcome, and for the prompt that led to it.
const MATCH_SHARE: f32 = 0.6;
const OUTCOME_SHARE: f32 = 0.5;
const PROMPT_SHARE: f32 = 0.17;

/// Each entry is cut for the query that ranked it best.
pub(super) fn cut(contexts: &[Context<'_>], entries: &mut [Entry], bytes_max: usize) {
    let want_replies = Vec::from_iter(contexts.iter().map(|cx| asks_about_assistant(&cx.request.query)));
    let mut rank = contexts[0].request.shown.len();
    let mut bytes = 0;
    for entry in entries {
        let cx = &contexts[entry.hit.wording];
        match &mut entry.body {
            // The stored vectors belong to the current text.
            Body::Memory(hit) if hit.matches && cx.request.recorded_by().is_none() => {
                let text = &hit.memory.content;
                hit.passage_start = by_meaning(cx, entry.hit.item, text, &passages(text));
            }
            Body::Memory(_) => {}
            Body::Turn(hit, other) => {
                cut_exchange(cx, hit, other.as_deref_mut(), rank, want_replies[entry.hit.wording]);
                hit.branch = branch_of(cx, hit.turn.id);
                rank += 1;
            }
        }
        bytes += super::budget::least_bytes(entry);
        if bytes > bytes_max {
            break;
        }
    }
}

fn cut_exchange(cx: &Context<'_>, hit: &mut TurnHit, other: Option<&mut TurnHit>, rank: usize, wants_replies: bool) {
    let Some(full) = cx.request.excerpt_bytes else { return };
    let is_episode = episode(cx, Item::Turn(hit.turn.id)).is_some();
    let own_share = if is_episode {
        MATCH_SHARE
    } else if rank < cx.tuning.detailed_hits {
        1.0
    } else {
        cx.tuning.brief_excerpt_share
    };
    cut_turn(cx, hit, (full as f32 * own_share) as usize);
    let Some(other) = other else { return };
    let share = match other.turn.role {
        Role::Assistant if is_episode => OUTCOME_SHARE,
        _ if is_episode => PROMPT_SHARE,
        Role::Assistant if wants_replies => own_share,
        _ => cx.tuning.other_side_share,
    };
    cut_turn(cx, other, (full as f32 * share) as usize);
}

pub(super) fn cut_turn(cx: &Context<'_>, hit: &mut TurnHit, bytes_max: usize) {
    let text = &hit.turn.text;
    if text.len() <= bytes_max {
        return;
    }
    let parts = if hit.turn.role == Role::User {
        sentences(text)
    } else {
        Vec::new()
    };
    let excerpt = match by_meaning(cx, Item::Turn(hit.turn.id), text, &parts) {
        Some(0) => PassageFinder::default().excerpt(text, bytes_max),
        Some(start) => {
            // Near the end, unused space goes to what comes before.
            let fitting = parts
                .iter()
                .map(|part| part.start)
                .find(|at| text.len() - at < bytes_max);
            let start = fitting.map_or(start, |fitting| fitting.min(start));
            PassageFinder::default().excerpt(&format!("…{}", &text[start..]), bytes_max)
        }
        None => cx.passages.excerpt(text, bytes_max),
    };
    hit.cut_to(speaker::part_of(text, &excerpt));
    // The ids of a long turn's memories would take more room than its excerpt.
    let is_quoted = |id: &MemoryId| {
        cx.memory(*id)
            .is_some_and(|memory| hit.turn.text.contains(speaker::split(&memory.content).1))
    };
    if hit.memories.len() > MEMORIES_NAMED_MAX {
        hit.memories = hit.memories.iter().copied().filter(is_quoted).collect();
    }
}

/// Where the part that is nearest to the query begins, if the text has too few of the query's words to go by them.
fn by_meaning(cx: &Context<'_>, item: Item, text: &str, parts: &[Range<usize>]) -> Option<usize> {
    let query = cx.request.vector.as_ref().filter(|_| !parts.is_empty())?;
    let stored = cx.rows.vector(item).filter(|stored| stored.model == query.model)?;
    let dots: Vec<i32> = stored.dots(&query.components).skip(1).collect();
    let (best, dot) = parts.iter().zip(&dots).max_by_key(|(_, dot)| **dot)?;
    let cosine = *dot as f32 * f32::from_bits(stored.scale_bits) * f32::from_bits(query.scale_bits);
    let shared = word_terms(text).intersection(&cx.terms).count();
    let is_better = shared == 0 || 2 * shared < cx.terms.len() && cosine >= cx.tuning.passage_cosine;
    (is_better && dots.len() == parts.len()).then_some(best.start)
}
