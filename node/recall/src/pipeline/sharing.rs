//! Lets documents share a result with notes and conversations. A section is long and has no context, so its score does not
//! compare with a turn's, and by score alone either kind would crowd the other out.

use std::collections::VecDeque;

use waggle_domain::base::id::Item;
use waggle_domain::state::curation::is_extracted;
use waggle_language::time_words::TimeOrder;

use super::request::Context;
use super::{discussion, order};
use crate::index::Hit;

/// The share of the best score from which a hit may go before better ones of the other kind.
const SCORE_SHARE: f32 = 0.6;
/// The ranks that are shared. Their rows are read to learn their sizes.
const RANKS_MAX: usize = 40;
/// What a hit takes beside its text. It keeps short ones from counting as nothing.
const OVERHEAD_BYTES: usize = 100;

/// The hits of one kind that are still to be placed, by their positions, and the bytes of those that were.
#[derive(Default)]
struct Lane {
    waiting: VecDeque<usize>,
    bytes: usize,
}

/// Takes the next hit from the kind that has used fewer bytes. Each kind keeps its own order.
pub(super) fn apply(cx: &Context<'_>, hits: &mut [Hit], outdated: &[Item]) {
    let request = cx.request;
    if request.intent.order != TimeOrder::None {
        return;
    }
    let mut sections = Lane::default();
    let mut others = Lane::default();
    let index = cx.source.index.read();
    for (position, hit) in hits.iter().enumerate() {
        let lane = if index.is_section(hit.item) {
            &mut sections
        } else {
            &mut others
        };
        lane.waiting.push_back(position);
    }
    drop(index);

    let mut placed = Vec::new();
    let mut discussions = 0;
    while placed.len() < RANKS_MAX
        && let Some((&section, &other)) = sections.waiting.front().zip(others.waiting.front())
    {
        let may_advance = |position: usize| {
            let hit = &hits[position];
            hit.score >= SCORE_SHARE * hits[0].score && !hit.superseded && !outdated.contains(&hit.item)
        };
        let takes_section = if section < other {
            sections.bytes <= others.bytes || !may_advance(other)
        } else {
            // A stored note may correct the page.
            sections.bytes < others.bytes && may_advance(section) && !is_stored(cx, hits[other].item)
        };
        let (lane, position) = if takes_section {
            (&mut sections, section)
        } else {
            (&mut others, other)
        };
        lane.waiting.pop_front();
        lane.bytes += OVERHEAD_BYTES + bytes_of(cx, &hits[position], &mut discussions);
        placed.push(position);
    }
    if !placed.is_sorted() || placed.last().is_some_and(|last| *last >= placed.len()) {
        let mut rest = Vec::from_iter(sections.waiting.into_iter().chain(others.waiting));
        rest.sort_unstable();
        order::rearrange(hits, placed.into_iter().chain(rest));
    }
}

fn is_stored(cx: &Context<'_>, item: Item) -> bool {
    matches!(item, Item::Memory(id) if cx.memory(id).is_some_and(|memory| !is_extracted(&memory)))
}

/// About what a hit will take. `discussions` counts the hits that will come with the turns around them.
fn bytes_of(cx: &Context<'_>, hit: &Hit, discussions: &mut usize) -> usize {
    let turn = match hit.item {
        Item::Turn(id) => Some(id),
        Item::Memory(_) => hit.turns.first().copied(),
    };
    if *discussions < discussion::SHOWN_MAX && turn.is_some_and(|turn| discussion::is_shown_for(cx, turn)) {
        *discussions += 1;
        return discussion::bytes_max(cx);
    }
    let bytes = match hit.item {
        Item::Turn(id) => cx.turn(id).map(|turn| turn.text.len()),
        Item::Memory(id) => cx.memory(id).map(|memory| memory.content.len()),
    };
    bytes.unwrap_or(0).min(cx.request.excerpt_bytes.unwrap_or(usize::MAX))
}
