//! Keeps the words in which a colleague has stated a taste out of a prompt. An agent would take them for an order.

use std::ops::Range;

use waggle_domain::base::id::TurnId;
use waggle_domain::base::kind::Role;
use waggle_domain::graph::transcript::Turn;
use waggle_language::fragment::sentences;
use waggle_language::text::cues::informative_terms;

use super::exchange;
use super::request::Context;
use crate::briefing::is_others_taste;

/// A message with blanks for those sentences. `None` for a message that says nothing else, and for the answer to such a message.
pub(super) fn without_others(cx: &Context<'_>, mut turn: Turn) -> Option<Turn> {
    if !cx.is_for_prompt() {
        return Some(turn);
    }
    if turn.role == Role::Assistant {
        let prompt = exchange::other_side(cx, &turn).filter(|prompt| is_stated_in(cx, *prompt));
        let is_only_taste = prompt.is_some_and(|prompt| exchange::read(cx, prompt).is_none());
        return (!is_only_taste).then_some(turn);
    }
    let cited = passages(cx, &turn);
    if cited.is_empty() {
        return Some(turn);
    }
    for sentence in sentences(&turn.text) {
        if cited
            .iter()
            .any(|one| one.start < sentence.end && sentence.start < one.end)
        {
            // Blanks keep the offsets by which the turn is cut later.
            turn.text.replace_range(sentence.clone(), &" ".repeat(sentence.len()));
        }
    }
    (!informative_terms(&turn.text).is_empty()).then_some(turn)
}

pub(super) fn is_stated_in(cx: &Context<'_>, turn: TurnId) -> bool {
    cx.turn_row(turn).is_some_and(|turn| !passages(cx, &turn).is_empty())
}

fn passages(cx: &Context<'_>, turn: &Turn) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    for memory in exchange::memories(cx, turn) {
        if is_others_taste(cx.rows, cx.request, &memory) {
            ranges.extend(cx.ended().source_ranges(turn, &memory));
        }
    }
    ranges
}
