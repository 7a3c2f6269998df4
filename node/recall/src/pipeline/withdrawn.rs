//! Keeps a rule that has ended from passing as current in a turn that is shown for the rest of its text.

use std::ops::Range;

use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::graph::transcript::Turn;
use waggle_language::text::cues::informative_terms;

use super::exchange;
use super::request::Context;

/// Blanks the rules that have ended in a prompt of an episode, or the sentences of its answer that repeat them. Returns true, and
/// changes nothing, if the whole turn should be marked instead. A reply outside an episode is only ever marked.
pub(super) fn remove_or_mark(cx: &Context<'_>, turn: &mut Turn) -> bool {
    let is_coding = CODING_CLIENTS.contains(&turn.scope.agent_id.as_str());
    let ranges = match turn.role {
        Role::User if is_coding => cx.ended().passages(turn, &exchange::memories(cx, turn)),
        Role::Assistant => [repetitions(cx, turn), cx.ended().quotations(turn)].concat(),
        Role::User | Role::System | Role::Tool => return false,
    };
    if ranges.is_empty() {
        return false;
    }
    let mut rest = turn.text.clone();
    for range in ranges {
        // Blanks keep the offsets by which the turn is cut later.
        if rest.get(range.clone()).is_some() {
            rest.replace_range(range.clone(), &" ".repeat(range.len()));
        }
    }
    if (is_coding && cx.request.closed_too()) || informative_terms(&rest).is_empty() {
        return true;
    }
    if is_coding {
        turn.text = rest;
    }
    false
}

fn repetitions(cx: &Context<'_>, answer: &Turn) -> Vec<Range<usize>> {
    let Some(prompt) = exchange::other_side(cx, answer).and_then(|id| cx.turn(id)) else {
        return Vec::new();
    };
    cx.ended()
        .repetitions(&prompt, &exchange::memories(cx, &prompt), answer)
}
