//! Reorders the best hits with a cross-encoder, if there is one.

use std::collections::BTreeMap;

use waggle_domain::base::id::Item;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;

use super::order::rearrange;
use super::request::Context;
use crate::index::Hit;

/// Characters of the preceding turn that the model sees: often the question that a turn answers.
const CONTEXT_CHARS: usize = 160;
/// Words of a text that fit into the model's input beside query and context.
const EXCERPT_WORDS: usize = 120;
/// Words of a long text in which the excerpt is looked for.
const SEARCHED_WORDS_MAX: usize = 20_000;

pub(super) fn apply(cx: &Context<'_>, query: &str, hits: &mut [Hit]) {
    let Some(model) = cx
        .source
        .reranker
        .filter(|_| hits.len() > 1 && !query.trim().is_empty())
    else {
        return;
    };
    let words = words_of(query);
    // Memories from one turn share their passage.
    let mut scored: BTreeMap<String, f32> = BTreeMap::new();
    let mut logits = Vec::new();
    for hit in hits.iter().take(cx.tuning.rerank_window) {
        let texts = passages(cx.rows, hit, &words).into_iter().flatten();
        let scores = texts.map(|text| *scored.entry(text).or_insert_with_key(|text| model(query, text)));
        logits.push(scores.fold(f32::NEG_INFINITY, f32::max));
    }
    rearrange(hits, order(&logits, cx.tuning.rerank_rank_weight));
}

/// Positions of the candidates, best first.
fn order(logits: &[f32], rank_weight: f32) -> Vec<usize> {
    let blended = |at: usize| logits[at] - rank_weight * (at as f32).ln_1p();
    let mut positions: Vec<usize> = (0..logits.len()).collect();
    positions.order_by(|a, b| blended(*b).total_cmp(&blended(*a)));
    positions
}

/// What the model reads for a hit; the best reading counts. A short source turn stands for its memory, because it has the context.
fn passages(rows: TenantRows<'_>, hit: &Hit, words: &[String]) -> Option<Vec<String>> {
    match hit.item {
        Item::Turn(id) => {
            Some(crate::turns::read(rows, id).map_or_else(|| vec![String::new()], |turn| readings(rows, &turn, words)))
        }
        Item::Memory(id) => {
            let source = hit.turns.first().and_then(|id| crate::turns::read(rows, *id));
            if let Some(turn) = source.filter(|turn| turn.text.split_whitespace().nth(EXCERPT_WORDS).is_none()) {
                return Some(readings(rows, &turn, words));
            }
            let memory = rows.memory(id)?;
            let (day, text) = (date(rows.last_stated(&memory)), excerpt(&memory.content, words));
            Some(vec![if text.contains(memory.label.as_str()) {
                format!("{day}. {text}")
            } else {
                format!("{day}. {}: {text}", memory.label)
            }])
        }
    }
}

/// A turn alone, and after the end of the preceding one, which explains a reply but can also distract from it.
fn readings(rows: TenantRows<'_>, turn: &Turn, words: &[String]) -> Vec<String> {
    let index = turn.turn_index.checked_sub(1);
    let id = index.and_then(|index| rows.turn_at(&turn.scope.project_key(), &turn.scope.session_id, index));
    let before = id.and_then(|id| crate::turns::read(rows, id)).map(|turn| turn.text);
    let before = before.unwrap_or_default();
    let start = before.char_indices().nth_back(CONTEXT_CHARS - 1);
    let context = &before[start.map_or(0, |(at, _)| at)..];
    let (day, text) = (date(turn.observed_at), excerpt(&turn.text, words));
    let mut readings = vec![format!("{day}. {text}")];
    readings.extend((!context.is_empty()).then(|| format!("{day}. {context} {text}")));
    readings
}

/// "8 May 2023", as questions name dates.
fn date(at: Millis) -> String {
    let at = jiff::Timestamp::from_millisecond(at.0).ok();
    let text = at.and_then(|at| jiff::fmt::strtime::format("%-d %B %Y", at).ok());
    text.unwrap_or_default()
}

/// The first part of `text` with the most query words.
fn excerpt(text: &str, words: &[String]) -> String {
    let all: Vec<&str> = text.split_whitespace().take(SEARCHED_WORDS_MAX).collect();
    let parts = all.chunks(EXCERPT_WORDS).map(|part| part.join(" "));
    let best = parts.min_by_key(|part| {
        let present = words_of(part);
        words.iter().filter(|word| !present.contains(word)).count()
    });
    best.unwrap_or_default()
}

/// Words of three letters and more, in lower case.
fn words_of(text: &str) -> Vec<String> {
    text.split(|c: char| !c.is_alphanumeric())
        .filter(|word| word.chars().nth(2).is_some())
        .map(str::to_lowercase)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lower_hit_needs_a_clearly_higher_logit_to_rise() {
        assert_eq!(order(&[0.0, 0.0, 0.0], 1.5), [0, 1, 2]);
        assert_eq!(order(&[0.0, 0.5, 1.5], 1.5), [0, 2, 1]);
        assert_eq!(order(&[f32::NEG_INFINITY, -9.0, 4.0], 1.5), [2, 1, 0]);
    }

    #[test]
    fn a_long_text_is_scored_by_its_matching_part() {
        let words = words_of("backup schedule");
        let text = format!("{}the backup schedule is nightly", "filler ".repeat(2 * EXCERPT_WORDS));
        assert_eq!(excerpt(&text, &words), "the backup schedule is nightly");
        assert_eq!(excerpt("no\nmatch", &words), "no match");
    }

    #[test]
    fn dates_are_written_out() {
        assert_eq!(date(Millis(1_683_554_160_000)), "8 May 2023");
    }
}
