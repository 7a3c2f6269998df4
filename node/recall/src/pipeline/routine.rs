//! A prompt that repeats a routine order, such as to fix the build. What came of that order before was about other work.

use std::collections::BTreeSet;

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::kind::Role;
use waggle_domain::graph::transcript::Turn;
use waggle_language::dialogue::{is_question, subject_size};
use waggle_language::text::word_terms;

use super::episodes::episode;
use super::request::{Context, Purpose};
use super::result::Entry;
use super::stretch::Stretch;
use super::thread::Thread;
use crate::episode::activity_of;
use crate::index::{Filter, Items};

/// Two prompts are the same order if they share this part of their terms.
const SAME_WORDING: f32 = 0.6;
/// A first prompt that only one conversation has had may be the same task, whose outcome helps.
const CONVERSATIONS_MIN: usize = 2;
/// The best matches among which those are looked for.
const CONVERSATIONS_COMPARED: usize = 8;

/// Whether the prompt repeats the order that led to a turn. A request may be put as a question, in any language, so a question
/// counts if the agent then changed something.
fn repeats_order(cx: &Context<'_>, turn: TurnId) -> bool {
    let query = &cx.request.query;
    let prompt = episode(cx, Item::Turn(turn)).and_then(|episode| episode.prompt);
    let Some(earlier) = prompt.and_then(|id| cx.turn(id)) else {
        return false;
    };
    // The query is the beginning of the prompt.
    let own = word_terms(&earlier.text[..earlier.text.floor_char_boundary(2 * query.len())]);
    let asked = word_terms(query);
    let is_same = own.intersection(&asked).count() as f32 >= SAME_WORDING * asked.len() as f32;
    if !is_same || query.starts_with('/') {
        return false;
    }
    !is_question(query)
        || activity_of(cx.rows, &earlier).is_some_and(|done| !done.commits.is_empty() || !done.edited.is_empty())
}

/// Whether the prompt opens its conversation with an order that led to a turn, and that several conversations have had.
fn opens_with_order_of(cx: &Context<'_>, turn: TurnId) -> bool {
    cx.purpose == Purpose::FirstPrompt
        && repeats_order(cx, turn)
        && *cx.is_usual_order.get_or_init(|| is_usual_order(cx))
}

fn is_usual_order(cx: &Context<'_>) -> bool {
    let terms: Vec<&str> = cx.terms.iter().map(String::as_str).collect();
    let filter = Filter {
        items: Items::Turns,
        period: None,
        ..cx.filter.clone()
    };
    let (hits, _) =
        cx.source
            .index
            .read()
            .conversations(&terms, &filter, cx.rows.permissions(), CONVERSATIONS_COMPARED);
    let mut count = 0;
    for turn in hits.iter().filter_map(|hit| cx.rows.turn_row(hit.turn)) {
        if turn.scope.session_id != cx.request.scope.session_id && repeats_order(cx, turn.id) {
            count += 1;
        }
    }
    count >= CONVERSATIONS_MIN
}

/// Whether a person said something of substance other than the order. The agent judges whether it applies.
fn may_be_correction(cx: &Context<'_>, turn: &Turn) -> bool {
    turn.role == Role::User && subject_size(&turn.text) > 1 && !repeats_order(cx, turn.id)
}

/// Whether a turn belongs to a routine order, and there is nothing to show for it. A follow-up gets not even corrections.
pub(super) fn teaches_nothing(cx: &Context<'_>, turn: TurnId) -> bool {
    if cx.purpose == Purpose::LaterPrompt {
        return repeats_order(cx, turn);
    }
    if !opens_with_order_of(cx, turn) {
        return false;
    }
    let Some(stretch) = Stretch::around(cx, turn).filter(|_| cx.request.thread_bytes > 0) else {
        return true;
    };
    let mut reactions = (stretch.matched..stretch.exchanges.len()).filter_map(|position| stretch.reaction_to(position));
    !reactions.any(|reaction| may_be_correction(cx, reaction))
}

/// Leaves only the person's words in the threads of a routine order, and nothing in those without a correction.
pub(super) fn keep_only_corrections(cx: &Context<'_>, threads: &mut [Thread], entries: &mut Vec<Entry>) {
    let mut emptied = BTreeSet::new();
    for thread in threads.iter_mut() {
        if thread.turns.iter().any(|hit| opens_with_order_of(cx, hit.turn.id)) {
            thread.turns.retain(|hit| hit.turn.role == Role::User);
            if thread.notes.is_empty() && !thread.turns.iter().any(|hit| may_be_correction(cx, &hit.turn)) {
                thread.turns.clear();
                emptied.extend(thread.entry);
            }
        }
    }
    // An entry without a thread would be shown with its answer.
    emptied.retain(|item| {
        threads
            .iter()
            .all(|thread| thread.entry != Some(*item) || thread.turns.is_empty())
    });
    entries.retain(|entry| !emptied.contains(&entry.hit.item));
}
