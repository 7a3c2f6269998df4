//! Ranks the turns of a coding client by their whole episode, and puts matching notes before them.

use std::collections::BTreeMap;

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::order::Order as _;
use waggle_domain::graph::episode::Activity;
use waggle_domain::state::curation::is_extracted;

use super::order::rearrange;
use super::request::Context;
use crate::episode::Episode;
use crate::index::Hit;
use crate::rank::score::Similarity;

/// Best hits that are ranked again.
const WINDOW: usize = 200;
/// Added weight of the words: names of commands, flags and files mean little to the encoder.
const WORDS_WEIGHT: f32 = 0.5;
/// Weight of the best other turn of the episode.
const SIBLING_WEIGHT: f32 = 0.15;
/// Notes that precede the episodes, and the share of the best similarity that they need.
const NOTES_FIRST: usize = 2;
const NOTE_SHARE: f32 = 0.75;

pub(super) fn episode(cx: &Context<'_>, item: Item) -> Option<Episode> {
    let Item::Turn(id) = item else { return None };
    Episode::of(&cx.source.index.read(), id)
}

/// The branch on which the episode of a turn worked; empty if that is not known.
pub(super) fn branch_of(cx: &Context<'_>, turn: TurnId) -> String {
    let activity = episode(cx, Item::Turn(turn)).and_then(|episode| cx.turn(episode.activity?));
    let activity = activity.and_then(|turn| Activity::parse(&turn.text));
    activity.unwrap_or_default().branch
}

/// How well the item itself matches, whatever surrounds it.
pub(super) fn similarity(cx: &Context<'_>, hit: &Hit) -> f32 {
    Similarity::new(hit.meaning, hit.bm25, cx.tuning).combined(cx.tuning)
}

pub(super) fn rank(cx: &Context<'_>, query: &str, hits: &mut [Hit]) {
    if query.trim().is_empty() || !cx.source.index.read().has_coding_agents() {
        return;
    }
    let count = hits.iter().take(WINDOW).take_while(|hit| !hit.superseded).count();
    let hits = &mut hits[..count];
    let mut episodes: BTreeMap<TurnId, Vec<usize>> = BTreeMap::new();
    for (at, hit) in hits.iter().enumerate() {
        if let Some(episode) = episode(cx, hit.item) {
            episodes.entry(episode.start).or_default().push(at);
        }
    }
    if episodes.is_empty() {
        return;
    }
    // A hit outside any episode is its own sibling, so that it competes on equal terms.
    let own: Vec<f32> = hits.iter().map(|hit| similarity(cx, hit).max(0.0)).collect();
    let mut siblings = own.clone();
    for members in episodes.values() {
        for at in members {
            siblings[*at] = members
                .iter()
                .filter(|other| *other != at)
                .map(|other| own[*other])
                .fold(0.0, f32::max);
        }
    }
    for (hit, sibling) in hits.iter_mut().zip(siblings) {
        hit.score += WORDS_WEIGHT * hit.bm25 + SIBLING_WEIGHT * sibling;
    }
    hits.order_by(|a, b| b.score.total_cmp(&a.score));

    let floor = NOTE_SHARE * own.into_iter().fold(0.0, f32::max);
    let is_note = |at: &usize| matches!(hits[*at].item, Item::Memory(id) if cx.memory(id).is_some_and(|memory| !is_extracted(&memory)));
    let mut close: Vec<usize> = (0..count).filter(|at| similarity(cx, &hits[*at]) >= floor).collect();
    close.order_by(|a, b| similarity(cx, &hits[*b]).total_cmp(&similarity(cx, &hits[*a])));
    let notes: Vec<usize> = close.into_iter().filter(is_note).take(NOTES_FIRST).collect();
    rearrange(
        hits,
        notes.iter().copied().chain((0..count).filter(|at| !notes.contains(at))),
    );
}
