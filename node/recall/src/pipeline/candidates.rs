//! Searches the index, which finds and scores the candidates, and decides what a period in the query means.

use std::collections::BTreeSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_language::text::cues::{names_subject, subject_terms};

use super::request::{Context, Request};
use super::successors;
use crate::index::{External, Filter, Focus, Hit, IndexAnswer, IndexQuery, Preferences, QueryVector};
use crate::rank::Tuning;

/// Hits that are looked at for one page. Memories and turns share a ranking, so it is a good deal more than is shown.
const HITS_MAX: usize = 800;
/// Added to the score of what was said in a query's period, and soon afterwards, when people tell of it.
const PERIOD_BONUS: f32 = 0.4;
const AFTERWARDS_BONUS: f32 = 0.3;
const AFTERWARDS: i64 = 35 * Millis::DAY;

pub(super) struct Found<'a> {
    pub(super) answer: IndexAnswer,
    /// What was searched for; blank for a listing.
    pub(super) query: &'a str,
    pub(super) period_empty: bool,
    pub(super) period_only: bool,
}

pub(super) fn search<'a>(cx: &Context<'a>) -> Found<'a> {
    let request = cx.request;
    let tuning = Tuning {
        finds_fragments: !request.compact && !cx.is_for_prompt(),
        ..cx.tuning.clone()
    };
    // A listing without room only counts.
    let hits_max = if request.limit == 0 && request.query.trim().is_empty() {
        1
    } else {
        HITS_MAX
    };
    let ask = |query: &'a str, filter: &Filter| {
        let filter = Filter {
            replaced: !query.trim().is_empty() && successors::are_followed(request),
            ..filter.clone()
        };
        Found {
            answer: ask_index(cx, query, &filter, (hits_max, &tuning)),
            query,
            period_empty: false,
            period_only: false,
        }
    };
    if cx.filter.period.is_none() {
        return ask(&request.query, &cx.filter);
    }
    let rest = without_time_words(request);
    let subject = subject_terms(&rest);
    let within = ask(if subject.is_empty() { "" } else { &request.query }, &cx.filter);
    if subject.is_empty() && !within.answer.hits.is_empty() {
        return within;
    }
    let mut outside = ask(&request.query, &any_time(cx));
    if outside.answer.hits.is_empty() && !within.answer.hits.is_empty() {
        return within;
    }
    favour_period(cx, &mut outside.answer.hits, within.answer.hits);
    let hits = &outside.answer.hits;
    outside.period_empty = !hits.is_empty() && hits.iter().all(|hit| cx.is_outside_period(hit.item));
    // One unmarked word that matches nothing at any time is more likely a way of asking than a subject.
    let counts = outside.answer.counts;
    let is_filtered = counts.removed_closed + counts.removed_scheduled + counts.removed_by_type_or_tag > 0;
    let may_list = request.may_list_period && subject.len() == 1 && !names_subject(&rest);
    if may_list && outside.answer.no_match && !is_filtered {
        let mut listed = ask("", &cx.filter);
        listed.period_only = !listed.answer.hits.is_empty();
        if listed.period_only {
            return listed;
        }
    }
    outside
}

/// `within` adds what the hits of other times crowded out.
fn favour_period(cx: &Context<'_>, hits: &mut Vec<Hit>, mut within: Vec<Hit>) {
    let Some((from, to)) = cx.filter.period else { return };
    let known: BTreeSet<Item> = hits
        .iter()
        .flat_map(|hit| hit.turns.iter().copied().map(Item::Turn).chain([hit.item]))
        .collect();
    // The two searches weigh words differently, so their scores compare only roughly.
    let median = hits.get(hits.len() / 2).map_or(0.0, |hit| hit.score);
    within.retain(|hit| !known.contains(&hit.item));
    hits.extend(within.into_iter().map(|hit| Hit {
        score: hit.score.min(median),
        ..hit
    }));
    let index = cx.source.index.read();
    for hit in hits.iter_mut() {
        hit.score += match index.time_of(hit.item) {
            Some(at) if (from..to).contains(&at) => PERIOD_BONUS,
            Some(at) if at >= to && at.plus(-AFTERWARDS) < to => AFTERWARDS_BONUS,
            _ => 0.0,
        };
    }
    hits.order_by(|a, b| a.superseded.cmp(&b.superseded).then(b.score.total_cmp(&a.score)));
}

/// An item with a quoted phrase is a hit, however little the query's other words say for it.
pub(super) fn add_exact(cx: &Context<'_>, hits: &mut Vec<Hit>) {
    let Some(narrowing) = cx.request.narrowing.as_ref().filter(|narrowing| narrowing.is_exact) else {
        return;
    };
    let mut missing = BTreeSet::from_iter(narrowing.items.iter().copied());
    for hit in hits.iter() {
        missing.remove(&hit.item);
        for turn in &hit.turns {
            missing.remove(&Item::Turn(*turn));
        }
    }
    let room = HITS_MAX.saturating_sub(hits.len());
    hits.extend(missing.into_iter().rev().take(room).map(|item| Hit::implied(item, 0.0)));
}

/// The query without the words that name its period.
pub(super) fn without_time_words(request: &Request) -> String {
    let time_words = request.intent.words.iter().flat_map(|words| words.split(' '));
    let time_words: Vec<String> = time_words.map(bare).collect();
    let words = request.query.split_whitespace();
    let rest: Vec<&str> = words.filter(|word| !time_words.contains(&bare(word))).collect();
    rest.join(" ")
}

/// In lower case, without punctuation around it or a possessive ending.
fn bare(word: &str) -> String {
    let word = word.trim_matches(|c: char| !c.is_alphanumeric()).to_lowercase();
    word.trim_end_matches("'s").trim_end_matches("’s").to_owned()
}

/// The best few of a search that matched nothing. A small scope is searched again with a centred query.
pub(super) fn closest(cx: &Context<'_>, answer: &mut IndexAnswer) -> Vec<Hit> {
    if answer.closest.is_empty() || answer.counts.passed as f32 > 4.0 * cx.tuning.centring_half_count {
        return std::mem::take(&mut answer.closest);
    }
    let tuning = Tuning {
        centring_half_count: cx.tuning.closest_centring_half_count,
        ..cx.tuning.clone()
    };
    ask_index(cx, &cx.request.query, &any_time(cx), (0, &tuning)).closest
}

fn any_time(cx: &Context<'_>) -> Filter {
    Filter {
        period: None,
        ..cx.filter.clone()
    }
}

pub(super) fn ask_index(
    cx: &Context<'_>,
    text: &str,
    filter: &Filter,
    (limit, tuning): (usize, &Tuning),
) -> IndexAnswer {
    let request = cx.request;
    let vector = request.vector.as_ref().filter(|_| !text.is_empty());
    let agent_key = request.scope.agent_key();
    let query = IndexQuery {
        text,
        vector: vector.map(|vector| QueryVector {
            components: &vector.components,
            scale: f32::from_bits(vector.scale_bits),
        }),
        filter,
        prefer: Preferences {
            session: &request.scope.session_id,
            agent_key: &agent_key,
        },
        now: request.now,
        limit,
        explain: request.explain,
        tuning,
    };
    let external = External {
        vector_of: &|item| cx.rows.vector(item),
        candidates: request.candidates.as_deref(),
    };
    let index = cx.source.index.read();
    let focus = Focus {
        permissions: cx.rows.permissions(),
        external: Some(external),
        among: request.narrowing.as_ref().map(|narrowing| &narrowing.items),
        speaker: request.speaker.as_deref(),
    };
    index.search(&query, focus)
}
