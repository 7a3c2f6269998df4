//! What may be added to a coding agent's prompt. Nobody asked for it, so the default is nothing.

use std::collections::BTreeSet;

use waggle_domain::base::id::{Item, MemoryId, TurnId};
use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::episode::Activity;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::curation::is_extracted;
use waggle_language::dialogue::{asserts, explains, is_question, subject_size, without_success_reports};
use waggle_language::extract::is_mostly_english;
use waggle_language::text::{is_unspaced, word_terms};

use super::episodes::episode;
use super::exchange::is_filler;
use super::order::start_of;
use super::request::Context;
use super::result::{Body, Entry, TurnHit};
use super::routine;
use super::stretch::Stretch;
use super::tastes;
use super::thread::{Outcome, Thread};
use crate::briefing::{is_others_taste, is_worth_telling};
use crate::durability::Rating;
use crate::index::{Filter, Hit, Items};
use crate::rank::durability::MODEL;

const LINES_MAX: usize = 3;
/// A conversation that is this close has the prompt almost word for word.
const REPETITION: f32 = 0.65;
/// The mean of cosine and keyword match that a hit needs. The first prompt states the task; a later one mostly refers to
/// the conversation, so it needs a closer match.
const FIRST_QUESTION: f32 = 0.3;
const FIRST_ORDER: f32 = 0.4;
const LATER_QUESTION: f32 = 0.5;
const LATER_COMMAND: f32 = 0.65;
/// A further line must be almost as close as the best.
const BEST_SHARE: f32 = 0.7;
/// A word of this length is rarely a stop word, in any language.
const LONG_WORD_CHARS: usize = 5;
const COMPARED_BYTES_MAX: usize = 3_000;
/// An order gets a cut of a longer text only if that is as close as this.
const LOOSE_CUT_BYTES: usize = 700;
const CUT_FOR_ORDER: f32 = 0.5;
/// A conversation matches clearly with this share of a prompt's weight, and this many times the score of the fifth.
const FIRST_CONVERSATION: (f32, f32) = (0.15, 1.8);
const LATER_CONVERSATION: (f32, f32) = (0.4, 3.0);
const CONVERSATION_TERMS_MIN: usize = 4;
const CONVERSATIONS_COMPARED: usize = 5;
/// Among as few conversations as this, even common words are rare, and the share must be this. It falls with more.
const FEW_CONVERSATIONS: (f32, f32) = (10.0, 0.5);
/// Beside a conversation that matches clearly, an order gets only turns that are this close.
const BESIDE_CONVERSATION: f32 = 0.55;
/// A note's line.
const NOTE_BYTES_MAX: usize = 800;

/// Whether the cosine says anything. To the built-in model, all texts of another language are alike, and some have no vector.
pub(super) fn is_readable(request: &super::Request) -> bool {
    let is_built_in = request
        .vector
        .as_ref()
        .is_none_or(|vector| vector.model.starts_with(MODEL));
    !is_built_in || is_mostly_english(&request.query)
}

fn closeness(cx: &Context<'_>, hit: &Hit) -> f32 {
    let words = hit.bm25.min(1.0);
    match hit.cosine {
        Some(cosine) if cx.is_readable => cosine.midpoint(words),
        _ if !cx.is_readable && words.sqrt() >= BEST_SHARE * FIRST_QUESTION && shares_subject(cx, hit.item) => {
            words.sqrt()
        }
        _ => words,
    }
}

/// Whether an item has one long word of the prompt, or two of its pairs of characters. Outside English, stop words and endings
/// keep a good keyword match far from full, and short words make a poor one look better.
fn shares_subject(cx: &Context<'_>, item: Item) -> bool {
    let text = match item {
        Item::Turn(id) => cx.turn(id).map(|turn| turn.text),
        Item::Memory(id) => cx.rows.memory(id).map(|memory| memory.content),
    };
    let text = text.unwrap_or_default();
    let own = word_terms(&text[..text.floor_char_boundary(COMPARED_BYTES_MAX)]);
    let weight = |term: &String| match term.chars().count() {
        LONG_WORD_CHARS.. => 2,
        length => usize::from(length > 1 && term.starts_with(is_unspaced)),
    };
    cx.terms
        .iter()
        .filter(|term| own.contains(*term))
        .map(weight)
        .sum::<usize>()
        >= 2
}

/// Whether no single hit can serve a prompt, because it refers to the conversation so far.
pub fn continues_work(request: &super::Request, purpose: super::Purpose) -> bool {
    purpose == super::Purpose::LaterPrompt && !is_question(&request.query) && !request.query.starts_with('/')
}

/// The closeness that a hit needs. `None` if no hit has it, or the prompt says too little.
pub(super) fn floor(cx: &Context<'_>, is_first: bool, hits: &[Hit]) -> Option<f32> {
    if continues_work(cx.request, cx.purpose) {
        return None;
    }
    let prompt = &cx.request.query;
    let (subject_min, floor) = match (is_first, is_question(prompt)) {
        (true, true) => (1, FIRST_QUESTION),
        (true, false) => (2, FIRST_ORDER),
        (false, true) => (2, LATER_QUESTION),
        (false, false) => (3, LATER_COMMAND),
    };
    (hits.iter().any(|hit| closeness(cx, hit) >= floor) && subject_size(prompt) >= subject_min).then_some(floor)
}

/// Keeps the close hits, and those that were put before an outdated one because they replace it.
///
/// Returns whether the first hit is the earliest diagnosis of a problem that keeps returning.
pub(super) fn keep_close(cx: &Context<'_>, floor: f32, hits: &mut Vec<Hit>, outdated: &[Item]) -> bool {
    let prompt = &cx.request.query;
    let session = &cx.request.scope.session_id;
    let is_own = |hit: &Hit| match hit.item {
        Item::Turn(id) => cx
            .rows
            .turn_row(id)
            .is_some_and(|turn| turn.scope.session_id == *session),
        Item::Memory(_) => false,
    };
    hits.retain(|hit| session.is_empty() || closeness(cx, hit) < BEST_SHARE * floor || !is_own(hit));
    let revisions = if is_question(prompt) {
        revisions(cx, hits, floor)
    } else {
        Vec::new()
    };
    let diagnosis = first_diagnosis(cx, hits, floor);
    let written = close_among_written(cx, hits, floor);
    let floor = floor.max(BEST_SHARE * hits.iter().map(|hit| closeness(cx, hit)).fold(0.0, f32::max));
    let replaced = hits
        .iter()
        .position(|hit| closeness(cx, hit) >= floor && (hit.superseded || outdated.contains(&hit.item)));
    let mut position = 0;
    hits.retain(|hit| {
        position += 1;
        closeness(cx, hit) >= floor
            || written.contains(&hit.item)
            || revisions.contains(&hit.item)
            || diagnosis == Some(hit.item)
            || (position == 1 && replaced.is_some())
    });
    hits.order_by_key(|hit| Some(hit.item) != diagnosis);
    diagnosis.is_some()
}

/// Somebody has asked the same before, word for word. No document or note can be as close as that question, so they are compared only
/// with each other.
fn close_among_written(cx: &Context<'_>, hits: &[Hit], floor: f32) -> Vec<Item> {
    let mut close = Vec::new();
    for hit in hits {
        if let Item::Memory(id) = hit.item
            && closeness(cx, hit) >= floor
            && !hit.superseded
            && cx.memory(id).is_some_and(|memory| !is_extracted(&memory))
        {
            close.push((hit.item, closeness(cx, hit)));
        }
    }
    let best = close.iter().map(|(_, closeness)| *closeness).fold(0.0, f32::max);
    close.retain(|(_, closeness)| *closeness >= BEST_SHARE * best);
    close.into_iter().map(|(item, _)| item).collect()
}

/// An error is diagnosed once. Those who meet it later quote it word for word, but their conversations only say that it was mended. If
/// such repetitions would fill all lines, this finds the close turn that precedes them.
fn first_diagnosis(cx: &Context<'_>, hits: &[Hit], floor: f32) -> Option<Item> {
    // Most prompts repeat nothing, and the scores show that without reading a turn.
    if hits.iter().filter(|hit| closeness(cx, hit) >= REPETITION).count() < LINES_MAX {
        return None;
    }
    let mut repeating = BTreeSet::new();
    let mut earliest: Option<(Millis, String, Item)> = None;
    for hit in hits
        .iter()
        .filter(|hit| closeness(cx, hit) >= BEST_SHARE * floor && !hit.superseded)
    {
        // The index folds a turn into the memories that were extracted from it.
        let said_in = match hit.item {
            Item::Turn(id) => Some(id),
            Item::Memory(_) => hit.turns.first().copied(),
        };
        let Some(turn) = said_in.and_then(|id| cx.rows.turn_row(id)) else {
            continue;
        };
        let session = turn.scope.session_id;
        if turn.role == Role::User && closeness(cx, hit) >= REPETITION {
            repeating.insert(session.clone());
        }
        // Hits come best first, so a conversation is known by its best.
        if earliest
            .as_ref()
            .is_none_or(|(at, known, _)| turn.observed_at < *at && *known != session)
        {
            earliest = Some((turn.observed_at, session, hit.item));
        }
    }
    let (_, session, item) = earliest?;
    repeating.remove(&session);
    (repeating.len() >= LINES_MAX).then_some(item)
}

/// The leading hits that are newer than the first close one. They may revise it in other words, so they can be less close.
fn revisions(cx: &Context<'_>, hits: &[Hit], floor: f32) -> Vec<Item> {
    let time = |hit: &Hit| start_of(cx, hit).map(|(start, _)| start);
    let Some(answered_at) = hits.iter().find(|hit| closeness(cx, hit) >= floor).map(time) else {
        return Vec::new();
    };
    let is_implied = |hit: &Hit| hit.lexical_rank.is_none() && hit.dense_rank.is_none();
    hits.iter()
        .take(LINES_MAX)
        .filter(|hit| time(hit) > answered_at && (is_implied(hit) || closeness(cx, hit) >= BEST_SHARE * floor))
        .map(|hit| hit.item)
        .collect()
}

/// Drops fragments, orders without an outcome and reports of success, and keeps one line for each episode.
pub(super) fn keep_useful(cx: &Context<'_>, entries: &mut Vec<Entry>) {
    let is_asked = is_question(&cx.request.query);
    let (mut shown, mut count) = (BTreeSet::new(), 0);
    entries.retain_mut(|entry| {
        let is_kept = count < LINES_MAX
            && match &mut entry.body {
                Body::Memory(hit) => {
                    let is_bare = is_extracted(&hit.memory) && matches!(hit.memory.kind, Kind::Entity | Kind::Question);
                    let start = |turn: &TurnId| Some(episode(cx, Item::Turn(*turn))?.start);
                    let is_repeat = is_extracted(&hit.memory)
                        && hit.memory.text_version == 1
                        && entry
                            .hit
                            .turns
                            .iter()
                            .filter_map(start)
                            .any(|start| shown.contains(&start));
                    let is_of_taste =
                        is_extracted(&hit.memory) && entry.hit.turns.iter().any(|turn| tastes::is_stated_in(cx, *turn));
                    !is_bare
                        && !is_of_taste
                        && !is_repeat
                        && is_worth_telling(cx.source, &hit.memory)
                        && !is_others_taste(cx.rows, cx.request, &hit.memory)
                }
                Body::Turn(hit, other) => {
                    let is_loose = hit.turn.text.len() > LOOSE_CUT_BYTES && closeness(cx, &entry.hit) < CUT_FOR_ORDER;
                    let teaches = |hit: &TurnHit, other: Option<&TurnHit>| {
                        has_lesson(&hit.turn)
                            || other.is_some_and(|other| has_lesson(&other.turn))
                            || goes_on(cx, hit.turn.id)
                    };
                    is_informative(hit, other)
                        && !routine::teaches_nothing(cx, hit.turn.id)
                        && (is_asked || (!is_loose && teaches(hit, other.as_deref())))
                        && episode(cx, entry.hit.item).is_none_or(|episode| shown.insert(episode.start))
                }
            };
        count += usize::from(is_kept);
        is_kept
    });
}

/// Whether the person had more to say on the subject of a turn after its answer.
fn goes_on(cx: &Context<'_>, turn: TurnId) -> bool {
    let continues = |stretch: Stretch| {
        stretch
            .exchanges
            .get(stretch.matched + 1)
            .is_some_and(|next| next.is_on_subject)
    };
    cx.request.thread_bytes > 0 && Stretch::around(cx, turn).is_some_and(continues)
}

/// The best stretch of the one conversation that clearly matches, if there is one.
pub(super) fn clear_match(cx: &Context<'_>, is_first: bool) -> Option<Stretch> {
    let (prompt, session) = (&cx.request.query, &cx.request.scope.session_id);
    if subject_size(prompt) < CONVERSATION_TERMS_MIN {
        return None;
    }
    let terms: Vec<&str> = cx.terms.iter().map(String::as_str).collect();
    let filter = Filter {
        items: Items::Turns,
        period: None,
        ..cx.filter.clone()
    };
    let index = cx.source.index.read();
    let (mut hits, count) = index.conversations(&terms, &filter, cx.rows.permissions(), CONVERSATIONS_COMPARED + 1);
    drop(index);
    let is_own = |turn: TurnId| {
        cx.rows
            .turn_row(turn)
            .is_none_or(|turn| turn.scope.session_id == *session)
    };
    let own_score = hits.iter().find(|hit| is_own(hit.turn)).map_or(0.0, |hit| hit.score);
    hits.retain(|hit| !is_own(hit.turn));
    let (best, fifth) = (
        hits.first()?,
        hits.get(CONVERSATIONS_COMPARED - 1).map_or(0.0, |hit| hit.score),
    );
    let among_few = FEW_CONVERSATIONS.1 * (FEW_CONVERSATIONS.0 / count as f32).sqrt().min(1.0);
    let (share, lead) = if is_first {
        FIRST_CONVERSATION
    } else {
        LATER_CONVERSATION
    };
    let is_clear = best.score >= among_few.max(share).max(lead * fifth) && best.terms >= CONVERSATION_TERMS_MIN;
    let is_new_subject = is_first || is_question(prompt) || 2.0 * own_score < best.score;
    let stretch = Stretch::around(
        cx,
        Some(best.turn).filter(|turn| is_clear && is_new_subject && !routine::teaches_nothing(cx, *turn))?,
    )?;
    // In a long conversation, the terms may be spread over unrelated work.
    let is_together = 2 * terms.iter().filter(|term| stretch.subject.has(term)).count() > best.terms;
    let teaches = is_question(prompt) || stretch.exchanges.len() > 1 || stretch.turns().any(has_lesson);
    (is_together && teaches).then_some(stretch)
}

/// The threads that are shown in place of the entries from episodes. An entry that another's thread covers is dropped.
pub(super) fn threads(
    cx: &Context<'_>,
    is_first: bool,
    has_diagnosis: bool,
    entries: &mut Vec<Entry>,
    hits: &[MemoryId],
) -> Vec<Thread> {
    // The clearest match of a returning problem is one of its repetitions.
    let clearest = clear_match(cx, is_first).filter(|_| !has_diagnosis);
    let mut outcomes = Vec::from_iter(clearest.map(|stretch| Outcome::of(cx, None, stretch, hits)));
    let is_clear = !outcomes.is_empty();
    let mut bytes = cx.request.thread_bytes;
    entries.retain(|entry| {
        let turn = match &entry.body {
            Body::Turn(hit, _) => Some(hit.turn.id),
            Body::Memory(hit)
                if outcomes
                    .iter()
                    .flat_map(|one| &one.notes)
                    .any(|note| note.id == hit.memory.id) =>
            {
                return false;
            }
            Body::Memory(hit) => {
                let is_fragment = is_extracted(&hit.memory) && hit.memory.text_version == 1;
                let sources = cx.rows.evidence_of(&hit.memory, usize::from(is_fragment));
                sources.into_iter().find_map(|(_, evidence)| Some(evidence.turn?.turn))
            }
        };
        let Some(stretch) = turn.and_then(|turn| Stretch::around(cx, turn)) else {
            let size = match &entry.body {
                Body::Memory(hit) => hit.memory.label.len() + hit.memory.content.len(),
                Body::Turn(..) => NOTE_BYTES_MAX,
            };
            bytes = bytes.saturating_sub(size.min(NOTE_BYTES_MAX));
            return true;
        };
        let is_beside = is_clear && !is_question(&cx.request.query) && closeness(cx, &entry.hit) < BESIDE_CONVERSATION;
        let is_new = !is_beside && !outcomes.iter_mut().any(|outcome| outcome.absorb(&stretch.turn));
        outcomes.extend(is_new.then(|| Outcome::of(cx, Some(entry.hit.item), stretch, hits)));
        is_new
    });
    // The best gets twice as much as each other.
    let share = bytes / (outcomes.len() + 1);
    let sized = outcomes.into_iter().enumerate();
    let mut threads: Vec<Thread> = sized
        .flat_map(|(rank, outcome)| outcome.render(cx, if rank == 0 { 2 * share } else { share }))
        .collect();
    for thread in threads.iter_mut().filter(|thread| !is_clear && thread.turns.len() <= 3) {
        for hit in thread.turns.iter_mut().filter(|hit| hit.turn.role == Role::Assistant) {
            hit.turn.text = without_success_reports(&hit.turn.text);
        }
        thread.turns.retain(|hit| !hit.turn.text.trim().is_empty());
    }
    routine::keep_only_corrections(cx, &mut threads, entries);
    threads.retain(|thread| !thread.turns.is_empty());
    threads
}

fn is_informative(hit: &mut TurnHit, other: &mut Option<Box<TurnHit>>) -> bool {
    for side in [Some(&mut *hit), other.as_deref_mut()].into_iter().flatten() {
        if side.turn.role == Role::Assistant {
            side.turn.text = without_success_reports(&side.turn.text);
        }
    }
    other.take_if(|other| is_filler(&other.turn));
    let text = &hit.turn.text;
    match hit.turn.role {
        _ if hit.superseded => false,
        // A statement needs no outcome.
        Role::User => other.is_some() || is_statement(text),
        Role::Assistant => !is_filler(&hit.turn),
        Role::Tool => Activity::parse(text).is_some(),
        Role::System => other.is_some(),
    }
}

fn is_statement(prompt: &str) -> bool {
    !is_question(prompt) && Rating::of(prompt, None).task < 0.3 && subject_size(prompt) > 1
}

/// That a similar order was once carried out says nothing about this one, however the report is worded.
fn has_lesson(turn: &Turn) -> bool {
    let text = &turn.text;
    match turn.role {
        Role::User => is_question(text) || (is_statement(text) && asserts(text)),
        Role::Assistant => explains(text),
        Role::Tool => {
            Activity::parse(text).is_some_and(|activity| activity.commands.iter().any(|run| run.error.is_some()))
        }
        Role::System => false,
    }
}
