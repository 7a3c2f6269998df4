//! Cuts long turns to their best passage, and finds that passage in long memories.

use std::ops::Range;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::kind::Role;
use waggle_domain::graph::speaker;
use waggle_language::passage::PassageFinder;
use waggle_language::text::cues::asks_about_assistant;
use waggle_language::text::word_terms;

use super::episodes::episode;
use super::request::Context;
use super::result::{Body, Entry, TurnHit};
use crate::encoder::passages::{passages, sentences};

/// Above this many, a cut turn names only the memories that its excerpt contains.
const MEMORIES_NAMED_MAX: usize = 1;
/// Shares of the excerpt size in an episode: for the turn that matches, for its outcome, and for the prompt that led to it.
const MATCH_SHARE: f32 = 0.6;
const OUTCOME_SHARE: f32 = 0.5;
const PROMPT_SHARE: f32 = 0.17;

pub(super) fn cut(cx: &Context<'_>, entries: &mut [Entry]) {
    let tuning = cx.tuning;
    let wants_replies = asks_about_assistant(&cx.request.query);
    let mut rank = cx.request.shown.len();
    for entry in entries {
        match &mut entry.body {
            // The stored vectors belong to the current text.
            Body::Memory(hit) if hit.matches && cx.request.recorded_by().is_none() => {
                let text = &hit.memory.content;
                hit.passage_start = by_meaning(cx, entry.hit.item, text, &passages(text));
            }
            Body::Memory(_) => {}
            Body::Turn(hit, other) => {
                let Some(full) = cx.request.excerpt_bytes else { continue };
                if episode(cx, entry.hit.item).is_some() {
                    cut_turn(cx, hit, (full as f32 * MATCH_SHARE) as usize);
                    if let Some(other) = other {
                        let share = if other.turn.role != Role::Assistant {
                            PROMPT_SHARE
                        } else {
                            OUTCOME_SHARE
                        };
                        cut_turn(cx, other, (full as f32 * share) as usize);
                    }
                    rank += 1;
                    continue;
                }
                let is_detailed = rank < tuning.detailed_hits;
                let own = full as f32 * if is_detailed { 1.0 } else { tuning.brief_excerpt_share };
                cut_turn(cx, hit, own as usize);
                if let Some(other) = other {
                    let is_wanted = wants_replies && other.turn.role == Role::Assistant;
                    let bytes = if is_wanted {
                        own
                    } else {
                        full as f32 * tuning.other_side_share
                    };
                    cut_turn(cx, other, bytes as usize);
                }
                rank += 1;
            }
        }
    }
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
    hit.turn.text = speaker::part_of(text, &excerpt);
    hit.truncated = true;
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
