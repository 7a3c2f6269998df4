//! Shows a hit in a group's conversation with the turns around it. What matches there is often the question, and others answer it.

use std::collections::BTreeSet;

use waggle_domain::base::id::TurnId;
use waggle_domain::base::order::Order as _;
use waggle_domain::graph::speaker;
use waggle_domain::graph::transcript::Turn;
use waggle_language::extract::mask_own_output;
use waggle_language::text::word_terms;

use super::request::Context;
use super::result::{Body, Entry, TurnHit};
use super::thread::Thread;
use super::{excerpt, exchange};
use crate::index::TenantIndex;

/// The best hits that get one within the default budget. A larger one is filled with those of further hits.
pub(super) const SHOWN_MAX: usize = 3;
const DEFAULT_BYTES: usize = 4 * waggle_config::limits::TOKEN_BUDGET_DEFAULT;
/// Each takes at most this part of the reply.
const ONE_IN: usize = 4;
/// The turns after a hit that are shown. One before it is too.
const AFTER_MAX: usize = 6;
/// Positions on either side that are looked at for those.
const REACH: u32 = 16;
/// With fewer speakers, a conversation is a chat, whose exchanges have two sides.
const SPEAKERS_MIN: usize = 3;
/// A line's handle, date and marks.
const OVERHEAD_BYTES: usize = 56;
/// The reply's first and last lines.
const RESERVED_BYTES: usize = 200;
/// A shorter excerpt says nothing.
const PART_BYTES_MIN: usize = 160;

pub(super) const fn bytes_max(cx: &Context<'_>) -> usize {
    cx.request.reply_bytes / ONE_IN
}

/// Like threads, discussions know only the present, and no filter by agent.
pub(super) fn is_shown_for(cx: &Context<'_>, turn: TurnId) -> bool {
    let is_wanted = cx.request.reply_bytes > 0 && cx.request.recorded_by().is_none() && cx.filter.agent_key.is_none();
    is_wanted && is_in_group(&cx.source.index.read(), turn)
}

/// Whether a turn is of a channel or a meeting.
pub fn is_in_group(index: &TenantIndex, turn: TurnId) -> bool {
    index.coding_turn(turn).is_none() && index.speakers_around(turn) >= SPEAKERS_MIN
}

/// The entries have their excerpts already, so that each discussion can take the room that is left at its rank.
pub(super) fn of_best(cx: &Context<'_>, entries: &[Entry]) -> Vec<Thread> {
    let mut threads = Vec::new();
    let mut shown = BTreeSet::new();
    let mut room = cx.request.reply_bytes.saturating_sub(RESERVED_BYTES);
    for entry in entries {
        let is_further = threads.len() >= SHOWN_MAX;
        if (is_further && cx.request.reply_bytes <= DEFAULT_BYTES) || room < OVERHEAD_BYTES + PART_BYTES_MIN {
            break;
        }
        let bytes = match &entry.body {
            Body::Memory(hit) => OVERHEAD_BYTES + hit.memory.content.len(),
            Body::Turn(hit, _) if shown.contains(&hit.turn.id) => 0,
            // Its mark is on the entry, which a thread would replace.
            Body::Turn(hit, _) if !entry.possibly_outdated && !hit.superseded && is_shown_for(cx, hit.turn.id) => {
                let own_room = if is_further {
                    DEFAULT_BYTES / ONE_IN
                } else {
                    bytes_max(cx)
                };
                let turns = around(cx, hit.turn.id, room.min(own_room), &shown);
                let bytes = turns.iter().map(size).sum();
                shown.extend(turns.iter().map(|one| one.turn.id));
                threads.push(Thread {
                    entry: Some(entry.hit.item),
                    turns,
                    notes: Vec::new(),
                });
                bytes
            }
            Body::Turn(hit, other) => {
                shown.insert(hit.turn.id);
                size(hit) + other.as_deref().map_or(0, size)
            }
        };
        room = room.saturating_sub(bytes);
    }
    threads
}

fn size(hit: &TurnHit) -> usize {
    OVERHEAD_BYTES + hit.turn.text.len()
}

/// In the order in which they were said.
fn around(cx: &Context<'_>, id: TurnId, mut room: usize, shown: &BTreeSet<TurnId>) -> Vec<TurnHit> {
    let Some(own) = exchange::read(cx, id) else {
        return Vec::new();
    };
    let positions = own.turn_index.saturating_sub(REACH)..=own.turn_index.saturating_add(REACH);
    let near = cx.source.index.read().turns_near(id, positions);
    let (earlier, later) = near.split_at(near.partition_point(|turn| turn.turn_index < own.turn_index));

    let mut wanted = vec![own];
    // Without a turn that is shown elsewhere, the next one could seem to answer another question, so the thread ends there.
    let later = later.iter().skip(1).take_while(|turn| !shown.contains(&turn.id));
    for turn in later.filter_map(|turn| exchange::read(cx, turn.id)) {
        // "No." says much after a question.
        let is_answer = wanted.last().is_some_and(|last| last.text.trim_end().ends_with('?'));
        if is_answer || says_something(&turn) {
            wanted.push(turn);
        }
        if wanted.len() > AFTER_MAX {
            break;
        }
    }
    let earlier = earlier.iter().rev().take_while(|turn| !shown.contains(&turn.id));
    let mut before = earlier.filter_map(|turn| exchange::read(cx, turn.id));
    wanted.extend(before.find(says_something));

    let mut turns = Vec::new();
    for turn in wanted {
        let mut hit = exchange::context(cx, turn);
        hit.turn.text = mask_own_output(&hit.turn.text).into_owned();
        if size(&hit) > room {
            if !turns.is_empty() && room < OVERHEAD_BYTES + PART_BYTES_MIN {
                break;
            }
            excerpt::cut_turn(cx, &mut hit, room.saturating_sub(OVERHEAD_BYTES).max(PART_BYTES_MIN));
        }
        room = room.saturating_sub(size(&hit));
        turns.push(hit);
    }
    turns.order_by_key(|hit| hit.turn.turn_index);
    turns
}

fn says_something(turn: &Turn) -> bool {
    let (_, words) = speaker::split(&turn.text);
    words.len() > PART_BYTES_MIN || word_terms(words).len() >= 2
}
