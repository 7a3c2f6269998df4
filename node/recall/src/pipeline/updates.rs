//! Among the best hits, a later statement goes before the earlier one that it updates.

use std::collections::BTreeSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::{Confidence, Kind, Role};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{Memory, State, Vector};
use waggle_language::text::cues::{is_about_sibling, is_change, is_hypothetical, values_asked};
use waggle_language::text::word_terms;
use waggle_language::values::{Value, ValueKind, values};

use super::order::rearrange;
use super::request::Context;
use crate::index::Hit;
use crate::rank::durability::{cosine, durability};

/// Best hits among which statements are looked for.
const HITS_MAX: usize = 12;
/// The part of a long text that is compared: the passage that matches the query.
const PASSAGE_BYTES: usize = 400;

/// Whether a memory asserts something that can become outdated.
pub fn is_statement(memory: &Memory) -> bool {
    !matches!(memory.kind, Kind::Entity | Kind::Question) && memory.confidence != Confidence::Weak
}

/// A hit that the user said or stored.
pub(super) struct Statement {
    /// The turn that it comes from, or itself.
    origin: Item,
    pub(super) at: Millis,
    score: f32,
    /// Of the memory and of its turn.
    vectors: Vec<Vector>,
    pub(super) text: String,
    /// The memory's content; for a turn, the same as `text`.
    pub(super) claim: String,
    /// It was stored directly.
    pub(super) stored: bool,
    /// It contains no question.
    pub(super) asserts: bool,
    /// Its memories have all ended.
    retracted: bool,
}

impl Statement {
    pub(super) fn of(cx: &Context<'_>, hit: &Hit) -> Option<Self> {
        let (source, memory) = match hit.item {
            Item::Turn(id) => (Some(cx.rows.turn(id)?), None),
            Item::Memory(id) => {
                let memory = cx.rows.memory(id)?;
                let is_current = memory.state_at(cx.request.now) == State::Current;
                let source = hit.turns.first().and_then(|id| cx.rows.turn(*id));
                // A turn that found a question or a name may still state something.
                if !is_current || !is_statement(&memory) && source.is_none() {
                    return None;
                }
                (source, Some(memory).filter(is_statement))
            }
        };
        let said = source.as_ref().map_or("", |turn| turn.text.as_str());
        let said = cx.passages.excerpt(said, PASSAGE_BYTES);
        let origin = source.as_ref().map_or(hit.item, |turn| Item::Turn(turn.id));
        let is_users = source.as_ref().is_none_or(|turn| turn.role == Role::User);
        let (at, text, asserts) = match &memory {
            Some(memory) if said.contains(&memory.content) => (memory.valid_from, said, true),
            Some(memory) => {
                let content = cx.passages.excerpt(&memory.content, PASSAGE_BYTES);
                (memory.valid_from, format!("{content} {said}"), true)
            }
            None => (source?.observed_at, said.clone(), is_users && !said.contains('?')),
        };
        (is_users || memory.is_some()).then_some(())?;
        Some(Self {
            origin,
            at,
            score: hit.score,
            vectors: BTreeSet::from([origin, hit.item])
                .into_iter()
                .filter_map(|item| cx.rows.vector(item))
                .collect(),
            claim: memory
                .as_ref()
                .map_or_else(|| text.clone(), |memory| memory.content.clone()),
            text,
            stored: memory.is_some_and(|memory| memory.confidence == Confidence::Explicit),
            asserts,
            retracted: hit.superseded,
        })
    }

    /// The best cosine between the two; 0 without vectors.
    pub(super) fn cosine(&self, other: &Self) -> f32 {
        let pairs = self
            .vectors
            .iter()
            .flat_map(|own| other.vectors.iter().map(move |other| cosine(own, other)));
        pairs.fold(0.0, f32::max)
    }
}

/// A statement with what the query wants from it.
struct Answer {
    statement: Statement,
    terms: BTreeSet<String>,
    /// The query's words among them.
    words: BTreeSet<String>,
    values: Vec<Value>,
}

impl Answer {
    fn of(cx: &Context<'_>, hit: &Hit, kinds: &[ValueKind]) -> Option<Self> {
        let statement = Statement::of(cx, hit)?;
        let text = if kinds.is_empty() { "" } else { &statement.text };
        let mut values = values(text, statement.at);
        values.retain(|value| kinds.contains(&value.kind));
        let terms = word_terms(&statement.text);
        Some(Self {
            words: &terms & &cx.terms,
            terms,
            values,
            statement,
        })
    }

    fn updates(&self, earlier: &Self, cx: &Context<'_>) -> bool {
        let (new, old, tuning) = (&self.statement, &earlier.statement, cx.tuning);
        if new.at <= old.at || new.origin == old.origin || new.retracted {
            return false;
        }
        if new.cosine(old) < tuning.update_cosine || is_hypothetical(&new.text) {
            return false;
        }
        let has_all_words = self.words.is_superset(&earlier.words);
        let is_change = is_change(&new.text);
        if new.stored || old.stored {
            // Who stores two memories and closes neither usually means both.
            return is_change && has_all_words && self.has_new_value(earlier);
        }
        let shared = self.words.intersection(&earlier.words).count() as f32;
        let is_alike = shared >= tuning.update_word_share * earlier.words.len() as f32
            && new.score >= old.score - tuning.update_score_margin;
        if self.has_new_value(earlier) && (is_alike || is_change && new.score >= old.score * tuning.change_score_share)
        {
            return !is_about_sibling(&cx.request.query, &earlier.terms, &new.text);
        }
        let is_durable = |vector| durability(vector).is_some_and(|p| p >= tuning.restatement_durability);
        new.asserts
            && has_all_words
            && new.score >= old.score * tuning.restatement_score_share
            && new.vectors.iter().any(is_durable)
    }

    fn has_new_value(&self, earlier: &Self) -> bool {
        let had_kind = |value: &Value| earlier.values.iter().any(|old| old.kind == value.kind);
        let mut values = self.values.iter();
        values.any(|value| had_kind(value) && !earlier.values.contains(value))
    }
}

/// Returns the earlier statements.
pub(super) fn put_first(cx: &Context<'_>, hits: &mut [Hit]) -> Vec<Item> {
    if cx.terms.is_empty() || hits.len() < 2 {
        return Vec::new();
    }
    let kinds = values_asked(&cx.request.query);
    let mut outdated = Vec::new();
    let mut origins = BTreeSet::new();
    let mut ordered: Vec<(usize, Option<Answer>)> = Vec::new();
    for (position, hit) in hits.iter().enumerate().take(HITS_MAX) {
        if origins.len() == cx.tuning.update_window {
            break;
        }
        let answer = Answer::of(cx, hit, kinds);
        origins.extend(answer.as_ref().map(|answer| answer.statement.origin));
        let mut place = ordered.len();
        for (at, (other_position, other)) in ordered.iter().enumerate() {
            let Some((this, other)) = answer.as_ref().zip(other.as_ref()) else {
                continue;
            };
            if this.updates(other, cx) {
                place = place.min(at);
                outdated.extend([hits[*other_position].item, other.statement.origin]);
            } else if other.updates(this, cx) {
                outdated.extend([hit.item, this.statement.origin]);
            }
        }
        ordered.insert(place, (position, answer));
    }
    rearrange(hits, ordered.into_iter().map(|(position, _)| position));
    outdated
}
