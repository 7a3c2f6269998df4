//! Keeps a rule that has ended from passing as current in a turn that is shown for the rest of its text.

use std::ops::Range;

use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::Form;
use waggle_language::fragment::sentences;
use waggle_language::read::{StatementInput, read_statement};
use waggle_language::text::cues::informative_terms;

use super::exchange;
use super::request::Context;

/// Reading sentences is costly, and a direct answer comes first.
const QUOTING_BYTES_MAX: usize = 300;

/// Blanks the rules that have ended in a prompt of an episode, or the sentences of its answer that repeat them. Returns true, and
/// changes nothing, if the whole turn should be marked instead. A reply outside an episode is only ever marked.
pub(super) fn remove_or_mark(cx: &Context<'_>, turn: &mut Turn) -> bool {
    let is_coding = CODING_CLIENTS.contains(&turn.scope.agent_id.as_str());
    let has_closed = |project: &str| {
        cx.rows
            .project(project)
            .is_some_and(|project| project.counters.memories_closed > 0)
    };
    if !is_coding && !has_closed(&turn.scope.project) {
        return false;
    }
    let ranges = match turn.role {
        Role::User if is_coding => ended_rules(cx, turn),
        Role::Assistant => [repetitions(cx, turn), quotations(cx, turn)].concat(),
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

fn ended_rules(cx: &Context<'_>, prompt: &Turn) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    for memory in exchange::memories(cx, prompt) {
        if exchange::has_ended(cx, prompt, &memory) {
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

/// The first sentences of an answer that say exactly what an ended memory of its project said, as when an agent cites a rule.
fn quotations(cx: &Context<'_>, answer: &Turn) -> Vec<Range<usize>> {
    let project = answer.scope.project_key();
    if cx
        .rows
        .project(&project)
        .is_none_or(|project| project.counters.memories_closed == 0)
    {
        return Vec::new();
    }
    let start = &answer.text[..answer.text.floor_char_boundary(QUOTING_BYTES_MAX)];
    let mut ranges = sentences(start);
    ranges.retain(|sentence| {
        let statement = read_statement(&StatementInput {
            label: "",
            content: without_markdown(&start[sentence.clone()]),
            kind: Kind::Fact,
            author: &answer.author.0,
            observed_at: answer.observed_at,
        });
        let Some(form) = statement.canonical else { return false };
        let newest = cx
            .rows
            .newest_with_fingerprint(&project, Form::Canonical, form, 1, |_| true);
        newest.iter().any(|memory| exchange::has_ended(cx, answer, memory))
    });
    ranges
}

/// A sentence without the marks of a list item, a block quote or emphasis around it.
fn without_markdown(sentence: &str) -> &str {
    let mut rest = sentence;
    // Without the space, a hyphen may be a minus sign.
    while let Some(("-" | "*" | "+" | "•" | ">", item)) = rest.split_once(' ') {
        rest = item.trim_start();
    }
    rest.trim_matches('*')
}
