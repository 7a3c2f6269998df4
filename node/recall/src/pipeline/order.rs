//! Order in time. Nothing stored changes: hits move, and those that a better hit implies are added.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{Memory, State};
use waggle_language::revision::asks_about_events;
use waggle_language::text::cues::{is_about_sibling, subject_terms};
use waggle_language::text::word_terms;
use waggle_language::time_words::TimeOrder;

use super::request::Context;
use super::{repeats, revisions};
use crate::index::{Hit, Items};
use crate::rank::durability::cosine;
use crate::rank::score::Similarity;

/// Hits that words about time may reorder.
const TOPIC_MAX: usize = 50;
/// Best hits, beside the repetitions of the first, among which its writer's newest note is looked for.
const WRITERS_HITS_MAX: usize = 10;
/// Best hits whose successors are looked up.
const SUCCESSORS_OF: usize = 20;
/// Longest chain of replacements that is followed.
const CHAIN_MAX: usize = 32;

/// Returns the hits that a later one has probably replaced.
pub(super) fn in_time(cx: &Context<'_>, hits: &mut Vec<Hit>) -> Vec<Item> {
    let request = cx.request;
    as_asked(cx, hits);
    if request.intent.order == TimeOrder::Latest {
        newest_of_writer_first(cx, hits);
    }
    if request.recorded_by().is_some() || request.intent.period.is_some() {
        return Vec::new();
    }
    let wants_history = request.looks_back() || asks_about_events(&request.query);
    let outdated = if wants_history {
        Vec::new()
    } else {
        revisions::apply(cx, hits)
    };
    if request.items != Items::Turns {
        add_successors(cx, hits);
    }
    outdated
}

/// Puts the hits in a new order. Ranks keep their scores, so that the list stays sorted by score.
pub(super) fn rearrange(hits: &mut [Hit], positions: impl IntoIterator<Item = usize>) {
    let moved: Vec<Hit> = positions.into_iter().map(|at| hits[at].clone()).collect();
    for (place, hit) in hits.iter_mut().zip(moved) {
        *place = Hit {
            score: place.score,
            ..hit
        };
    }
}

/// "Latest", "originally", "previously" and "recently" order the hits that are about the same thing as the best one.
fn as_asked(cx: &Context<'_>, hits: &mut [Hit]) {
    let (intent, now) = (&cx.request.intent, cx.request.now);
    if intent.order == TimeOrder::None && !intent.prefer_recent || hits.is_empty() {
        return;
    }
    let dated = same_topic(cx, hits)
        .into_iter()
        .filter_map(|at| Some((at, start_of(cx, &hits[at])?)));
    let mut dated: Vec<(usize, (Millis, bool))> = dated.collect();
    let recent = now.plus(-(cx.tuning.recent_days as i64) * Millis::DAY);
    match intent.order {
        TimeOrder::Latest => dated.order_by_key(|(_, (start, _))| Reverse(*start)),
        TimeOrder::Oldest => dated.order_by_key(|(_, (start, _))| *start),
        TimeOrder::Former => dated.order_by_key(|(_, (start, closed))| Reverse(closed.then_some(*start))),
        TimeOrder::None => dated.order_by_key(|(_, (start, _))| *start < recent),
    }
    let first: Vec<usize> = dated.into_iter().map(|(at, _)| at).collect();
    let others: Vec<usize> = (0..hits.len()).filter(|at| !first.contains(at)).collect();
    rearrange(hits, first.into_iter().chain(others));
}

/// Bad news has other words than the good news before it, so it matches less well. It is on the subject if it resembles the best note
/// and shares a word of the question with it, unless it is about a sibling such as another customer.
fn newest_of_writer_first(cx: &Context<'_>, hits: &mut [Hit]) {
    let note_of = |hit: &Hit| match hit.item {
        Item::Memory(id) => {
            let memory = cx.memory(id)?;
            Some((repeats::series_of(&memory)?, memory))
        }
        Item::Turn(_) => None,
    };
    let Some((series, best)) = hits.first().and_then(note_of) else {
        return;
    };
    let terms_of = |memory: &Memory| word_terms(&format!("{} {}", memory.label, memory.content));
    let question = &cx.request.question;
    let subject = &subject_terms(question) & &terms_of(&best);
    let vector = cx.rows.vector(Item::Memory(best.id));
    let is_on_subject = |other: &Memory| {
        let near = || Some(cosine(vector.as_ref()?, &cx.rows.vector(Item::Memory(other.id))?));
        !subject.is_disjoint(&terms_of(other))
            && near().is_some_and(|near| near >= cx.tuning.follow_up_cosine)
            && !is_about_sibling(question, &terms_of(&best), &other.content)
    };
    let mut newest = (cx.time_of(&best), 0);
    let mut others = 0;
    for (position, hit) in hits.iter().enumerate().take(repeats::LEADING_MAX).skip(1) {
        let note = note_of(hit);
        others += usize::from(note.as_ref().is_none_or(|(own, _)| *own != series));
        if others == WRITERS_HITS_MAX {
            break;
        }
        if let Some((_, memory)) = note
            && memory.author == best.author
            && memory.scope.project_key() == best.scope.project_key()
            && cx.time_of(&memory) > newest.0
            && is_on_subject(&memory)
        {
            newest = (cx.time_of(&memory), position);
        }
    }
    let (_, position) = newest;
    rearrange(hits, std::iter::once(position).chain(0..position));
}

/// Positions of the hits that match about as well as the best. A query that looks back also takes the best one's earlier
/// states, which may be worded less like it and rank last as superseded.
fn same_topic(cx: &Context<'_>, hits: &[Hit]) -> Vec<usize> {
    let tuning = cx.tuning;
    let similarity = |hit: &Hit| Similarity::new(hit.meaning, hit.bm25, tuning).combined(tuning);
    let best = &hits[0];
    let share = |of_best: f32| of_best - of_best.abs() * (1.0 - tuning.topic_score_share);
    let is_close = |hit: &Hit| similarity(hit) >= share(similarity(best)) && hit.score >= share(best.score);
    if !cx.request.looks_back() {
        return (0..hits.len().min(TOPIC_MAX))
            .take_while(|at| is_close(&hits[*at]))
            .collect();
    }
    let vector = cx.rows.vector(best.item);
    let is_state = |hit: &Hit| {
        let is_replaced =
            matches!((hit.item, best.item), (Item::Memory(id), Item::Memory(by)) if replaced_by(cx, id, by));
        let near = || Some(cosine(vector.as_ref()?, &cx.rows.vector(hit.item)?));
        let has_the_words = hit.bm25 >= share(share(best.bm25));
        is_replaced || has_the_words && near().is_some_and(|near| near >= tuning.earlier_state_cosine)
    };
    let looked_at = (0..hits.len()).filter(|at| *at < TOPIC_MAX || hits[*at].superseded);
    let looked_at = looked_at.take(2 * TOPIC_MAX);
    looked_at
        .filter(|at| is_close(&hits[*at]) || is_state(&hits[*at]))
        .collect()
}

/// A hit's place in the order of time, and whether it is closed.
pub(super) fn start_of(cx: &Context<'_>, hit: &Hit) -> Option<(Millis, bool)> {
    match hit.item {
        Item::Memory(id) => {
            let memory = cx.memory(id)?;
            let asks_for_first = cx.request.intent.order == TimeOrder::Oldest;
            let at = if asks_for_first {
                memory.valid_from
            } else {
                cx.time_of(&memory)
            };
            Some((at, memory.state_at(cx.request.now) == State::Closed))
        }
        Item::Turn(id) => Some((cx.rows.turn_row(id)?.observed_at, hit.superseded)),
    }
}

/// Adds, after each superseded hit, the current memory that replaced it, unless that is a hit already.
fn add_successors(cx: &Context<'_>, hits: &mut Vec<Hit>) {
    let is_current = |memory: &Memory| memory.state_at(cx.request.now) == State::Current;
    let mut added = BTreeSet::new();
    let mut at = 0;
    while at < hits.len().min(SUCCESSORS_OF + added.len()) {
        let replaced = match hits[at].item {
            item if !cx.source.index.read().may_be_replaced(item) => Vec::new(),
            Item::Memory(id) => vec![id],
            Item::Turn(id) => cx.rows.turn_row(id).map(|turn| turn.memories).unwrap_or_default(),
        };
        for memory in replaced
            .into_iter()
            .filter_map(|id| successors(cx, id).find(is_current))
        {
            let item = Item::Memory(memory.id);
            let is_new = hits.iter().all(|hit| hit.item != item);
            if is_new && cx.is_in_scope(&memory) && cx.has_type(&memory) && added.insert(item) {
                hits.insert(at + 1, Hit::implied(item, hits[at].score));
                at += 1;
            }
        }
        at += 1;
    }
}

fn replaced_by(cx: &Context<'_>, id: MemoryId, later: MemoryId) -> bool {
    successors(cx, id).any(|memory| memory.id == later)
}

/// What replaced a closed memory, what replaced that, and so on.
pub(super) fn successors(cx: &Context<'_>, id: MemoryId) -> impl Iterator<Item = Memory> {
    let closed = cx
        .memory(id)
        .filter(|memory| memory.state_at(cx.request.now) == State::Closed);
    let chain = std::iter::successors(closed, |memory| cx.rows.resolved(memory.superseded_by?));
    chain.skip(1).take(CHAIN_MAX)
}
