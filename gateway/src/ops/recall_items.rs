//! The hits of a query as the items of a response.

use std::collections::BTreeMap;

use waggle_domain::base::order::Order as _;
use waggle_domain::graph::speaker;
use waggle_language::passage::PassageFinder;

use super::prelude::*;
use super::query_graph::{Order, RankedHit, Recall};
use crate::response::Count;

#[derive(Clone, Copy)]
pub(super) struct Layout {
    pub(super) order: Order,
    /// A turn stands for the memories that were extracted from it, also where it does not show their words.
    pub(super) compact: bool,
    /// The budget within which the best note is shown whole.
    pub(super) whole_bytes: usize,
}

/// What a reply takes beside its hits, and what a hit takes beside its text.
const REPLY_OVERHEAD_BYTES: usize = 600;
const HIT_OVERHEAD_BYTES: usize = 250;
/// The hits that may come before the note which is shown whole.
const HITS_BEFORE_MAX: usize = 2;

/// The best note of a search, if the budget has room for all of it. An excerpt of a checklist would pass for the checklist.
fn whole_note(found: &wire::QueryReply, budget: usize) -> Option<&[u8]> {
    let rank = found.ranking.iter().position(|hit| !hit.is_turn)?;
    if rank > HITS_BEFORE_MAX || found.weak || (found.total.is_some() && !found.is_exact) {
        return None;
    }
    let id = &found.ranking[rank].id;
    let mut memories = found.nodes.iter().flat_map(|hit| &hit.memory);
    let note = memories.find(|memory| memory.id == *id)?;
    // A line break takes three bytes with its indentation.
    let mut bytes = REPLY_OVERHEAD_BYTES + note.label.len() + note.content.len() + 2 * note.content.lines().count();
    for sides in found.turns.chunk_by(|_, next| next.context).take(rank) {
        let threads = found.threads.iter().filter(|thread| thread.hit_id == sides[0].turn_id);
        for turn in sides.iter().chain(threads.flat_map(|thread| &thread.turns)) {
            bytes += HIT_OVERHEAD_BYTES + turn.text.len();
        }
    }
    (bytes <= budget).then_some(id)
}

/// Turns take their positions in the ranking. Memories fill the others in the node's order, which keeps the two sides of
/// a conflict together. Unranked hits, such as supporting memories, come last. With a `reader`, the items are lines.
pub(super) fn items(
    found: &wire::QueryReply,
    passages: &PassageFinder,
    reader: Option<&Names<'_>>,
    layout: Layout,
) -> Vec<Item> {
    let lines = reader.map(|names| Lines {
        names,
        weak: found.weak,
    });
    let ranked = |mut item: Item, is_turn: bool, hit_id: &[u8]| {
        item.hash = wire::short_hash(is_turn, hit_id);
        item.count = if is_turn { Count::Turn } else { Count::Node };
        let rank = found
            .ranking
            .iter()
            .enumerate()
            .find(|(_, hit)| hit.is_turn == is_turn && hit.id == hit_id);
        let Some((rank, hit)) = rank else {
            return (usize::MAX, item);
        };
        let kind = if is_turn { "turn" } else { "node" };
        let row = RankedHit {
            rank: rank + 1,
            kind,
            id: id(hit_id),
            score: score(hit.score),
        };
        (rank, item.with(list!(Recall.fusion_hits), row))
    };
    let is_shown = |thread: &wire::Thread| {
        found
            .turns
            .iter()
            .any(|turn| turn.turn_id == thread.hit_id && !turn.context)
    };
    let threads = Vec::from_iter(found.threads.iter().filter(|thread| is_shown(thread)));
    let is_in_thread = |side: &wire::TurnHit| {
        let mut parts = threads.iter().flat_map(|thread| &thread.turns);
        parts.any(|part| part.turn_id == side.turn_id && (!part.truncated || part.text.len() >= side.text.len()))
    };
    // A memory that a turn quotes lends that turn's line its handle, and follows it without a line of its own.
    let mut quoted: BTreeMap<&[u8], (&[u8], Item)> = BTreeMap::new();
    let mut items: Vec<Vec<Item>> = Vec::new();
    let whole = whole_note(found, layout.whole_bytes);
    for (hit, memory) in found.nodes.iter().filter_map(|hit| Some((hit, hit.memory.as_ref()?))) {
        let mut value = NodeHit::new(hit, memory, passages);
        if whole == Some(memory.id.as_slice()) {
            value.node.content.clone_from(&memory.content);
            value.node.content_truncated = false;
        }
        let line = lines
            .as_ref()
            .map(|lines| lines.memory(hit, memory, &value.node.content));
        let mut item = ranked(Item::memory(list!(Recall.nodes), value, &memory.id), false, &memory.id).1;
        item.sort_key = layout.order.key(said_at(memory), 0);
        // A page without a date has the time of its import, which says nothing about its age, so its sections come last.
        if memory.is_undated && !matches!(layout.order, Order::Relevance) {
            item.sort_key = (i64::MAX, 0);
        }
        // The list of a type, a tag or a place is in the order of this time.
        item.said_at = hit.listed_at.unwrap_or(memory.valid_from);
        // The turns keep the key of zero, and so stay behind the notes. A replaced note has the time of its successor.
        if found.takes_turns && matches!(layout.order, Order::Relevance) {
            let is_replaced = !memory.superseded_by.is_empty();
            item.sort_key = (hit.listed_at.map_or(i64::MIN, |at| -at.max(1)), is_replaced.into());
        }
        let mut notes = threads
            .iter()
            .flat_map(|thread| &thread.notes)
            .flat_map(|note| &note.memory);
        let line = line.map(
            |line| match notes.any(|note| note.id == memory.id && note.content == memory.content) {
                true => String::new(),
                false => line,
            },
        );
        let is_repeat = layout.compact
            && !found.is_news
            && super::page::origin(memory) == "extracted"
            && (memory.state == "current" && memory.conflicts.is_empty())
            && found.turns.iter().any(|turn| {
                hit.turn_ids.contains(&turn.turn_id) || (turn.turn_id == memory.said_in && !turn.truncated)
            });
        // A turn is shown on one line, so it cannot stand for a note of several.
        let has_lines = layout.compact && memory.content.trim().contains('\n');
        let turn = quoting_turn(hit, memory, &found.turns).filter(|turn| !has_lines && !quoted.contains_key(turn));
        items.push(match (line, turn) {
            (Some(_), Some(turn)) => {
                quoted.insert(turn, (&memory.id, item.into_line(String::new())));
                Vec::new()
            }
            (Some(_), None) if is_repeat => Vec::new(),
            (Some(line), None) => vec![item.into_line(line)],
            (None, _) => vec![item],
        });
    }
    let exchange = |sides: &[wire::TurnHit]| {
        let memory_of = |side: &wire::TurnHit| quoted.get(side.turn_id.as_slice());
        let item = Item::turn(list!(Recall.replay_hits), (&sides[0]).into(), &sides[0].turn_id);
        let (rank, mut item) = ranked(item, true, &sides[0].turn_id);
        item.sort_key = layout.order.key(sides[0].observed_at, sides[0].turn_index);
        item.said_at = sides[0].observed_at;
        let item = match &lines {
            Some(lines) => {
                let line = |side: &wire::TurnHit| match memory_of(side) {
                    Some((id, _)) => lines.turn_as(id, side),
                    None => lines.turn(side),
                };
                let is_own = |thread: &&wire::Thread| thread.hit_id == sides[0].turn_id;
                let texts: Vec<String> = if threads.iter().any(is_own) {
                    let of_thread = |thread: &wire::Thread| {
                        let notes = lines.thread(thread).split_off(thread.turns.len());
                        thread.turns.iter().map(line).chain(notes).collect::<Vec<_>>()
                    };
                    threads.iter().copied().filter(is_own).flat_map(of_thread).collect()
                } else {
                    let mut sides: Vec<&wire::TurnHit> = sides.iter().filter(|side| !is_in_thread(side)).collect();
                    sides.order_by_key(|side| side.turn_index);
                    sides.into_iter().map(line).collect()
                };
                item.into_line(texts.join("\n"))
            }
            None => sides[1..]
                .iter()
                .fold(item, |item, other| item.with(list!(Recall.replay_hits), other.into())),
        };
        let memories = sides.iter().filter_map(memory_of).map(|(_, item)| item.clone());
        (rank, [item].into_iter().chain(memories).collect())
    };
    let mut turns: Vec<(usize, Vec<Item>)> = found.turns.chunk_by(|_, next| next.context).map(exchange).collect();
    turns.order_by_key(|(rank, _)| *rank);
    for (rank, item) in turns {
        items.insert(rank.min(items.len()), item);
    }
    let mut items = Vec::from_iter(items.into_iter().flatten());
    // Lists stay sorted by score.
    if lines.is_some() && !found.is_news && matches!(layout.order, Order::Relevance) {
        super::page_order::group(&mut items, &found.nodes);
    }
    items
}

/// The turn of the result that contains a memory word for word, if the memory has nothing to add to it.
fn quoting_turn<'a>(hit: &wire::NodeHit, memory: &wire::Memory, turns: &'a [wire::TurnHit]) -> Option<&'a [u8]> {
    let quotes = |turn: &&wire::TurnHit| {
        hit.turn_ids.contains(&turn.turn_id) && turn.text.contains(speaker::split(&memory.content).1)
    };
    let turn = turns.iter().find(quotes)?;
    (memory.state == "current" && memory.conflicts.is_empty()).then_some(turn.turn_id.as_slice())
}

/// They are no hits, so showing them does not count as use.
pub(super) fn closest(found: &wire::QueryReply, passages: &PassageFinder, reader: Option<&Names<'_>>) -> Vec<Item> {
    let lines = reader.map(|names| Lines { names, weak: true });
    let item = |weak: &wire::WeakHit| {
        let (value, line) = match (&weak.node, &weak.turn) {
            (Some(hit), _) => {
                let memory = hit.memory.as_ref()?;
                let value = WeakHit::of_memory(&NodeHit::new(hit, memory, passages), memory.valid_from);
                let line = lines.as_ref().map(|lines| lines.memory(hit, memory, &value.content));
                (value, line)
            }
            (None, turn) => {
                let hit = turn.as_ref()?;
                (
                    WeakHit::of_turn(hit.into()),
                    lines.as_ref().map(|lines| lines.turn(hit)),
                )
            }
        };
        let item = match weak.node.as_ref().and_then(|hit| hit.memory.as_ref()) {
            Some(memory) => Item::memory(list!(Recall.closest), value, &memory.id),
            None => Item::new(list!(Recall.closest), value.clone(), &value.id),
        };
        Some(line.into_iter().fold(item, Item::into_line))
    };
    found.closest.iter().filter_map(item).collect()
}
