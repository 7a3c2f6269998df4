//! Keeps a rule that has ended from passing as current in a turn that is shown for the rest of its text.

use std::ops::Range;

use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::graph::transcript::Turn;
use waggle_language::fragment::sentences;
use waggle_language::text::cues::informative_terms;

use super::exchange;
use super::request::Context;

/// Blanks the rules that have ended in a prompt of an episode, or the sentences of its answer that repeat them. Returns true, and
/// changes nothing, if the whole turn should be marked instead.
pub(super) fn remove_or_mark(cx: &Context<'_>, turn: &mut Turn) -> bool {
    if !CODING_CLIENTS.contains(&turn.scope.agent_id.as_str()) {
        return false;
    }
    let ranges = match turn.role {
        Role::User => ended_rules(cx, turn),
        Role::Assistant => repetitions(cx, turn),
        Role::System | Role::Tool => return false,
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
    if cx.request.closed_too() || informative_terms(&rest).is_empty() {
        return true;
    }
    turn.text = rest;
    false
}

fn ended_rules(cx: &Context<'_>, prompt: &Turn) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    for memory in exchange::memories(cx, prompt) {
        if memory.attributes().is_binding(memory.kind) && exchange::has_ended(cx, prompt, &memory) {
            ranges.extend(exchange::source_ranges(cx, prompt, &memory));
        }
    }
    ranges
}

/// The sentences of an answer that have half of the words of such a rule, as a confirmation does.
fn repetitions(cx: &Context<'_>, answer: &Turn) -> Vec<Range<usize>> {
    let Some(prompt) = exchange::other_side(cx, answer).and_then(|id| cx.turn(id)) else {
        return Vec::new();
    };
    let mut ranges = Vec::new();
    for rule in ended_rules(cx, &prompt) {
        let terms = informative_terms(prompt.text.get(rule).unwrap_or_default());
        for sentence in sentences(&answer.text) {
            let shared = informative_terms(&answer.text[sentence.clone()])
                .intersection(&terms)
                .count();
            if shared > 1 && 2 * shared >= terms.len() {
                ranges.push(sentence);
            }
        }
    }
    ranges
}
