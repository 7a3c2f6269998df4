//! Whether even the best hits are probably unrelated. The thresholds are measured for the built-in and the multilingual model only.

use waggle_domain::base::id::Item;
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::graph::memory::Vector;
use waggle_language::text::{is_unspaced, word_terms};

use super::request::Context;
use crate::index::IndexAnswer;
use crate::rank::durability::MODEL;

/// The best hits that are judged.
const JUDGED: usize = 5;
/// Of the share of the query's weight that a section has, beside its cosine.
const WORDS_WEIGHT: f32 = 0.75;
/// The highest that marked no right result of the development questions on organisations' documents.
const STRONG: f32 = 0.45;
/// The same for the model that the manual recommends for other languages, chosen on XQuAD (docs/develop/design/recall.md).
const MULTILINGUAL: &str = "paraphrase-multilingual-minilm-l12-v2/";
const MULTILINGUAL_WORDS_WEIGHT: f32 = 0.5;
const MULTILINGUAL_STRONG: f32 = 0.4;

pub(super) fn is_weak(cx: &Context<'_>, answer: &IndexAnswer) -> bool {
    let Some(query) = cx.request.vector.as_ref().filter(|_| answer.weak) else {
        return false;
    };
    let items = answer.hits.iter().map(|hit| hit.item);
    if query.model.starts_with(MULTILINGUAL) {
        // The index's thresholds are too high for this model, above all between two languages. So each hit gets a second chance.
        let score = |item| {
            let words = shared_words(cx, item);
            let best = cosines(cx, query, item).into_iter().reduce(f32::max);
            best.unwrap_or(words) + MULTILINGUAL_WORDS_WEIGHT * words
        };
        return items.take(JUDGED).all(|item| score(item) < MULTILINGUAL_STRONG);
    }
    // The index has judged the other hits. Among many sections, some sentence resembles any question, so each counts as a whole.
    let score = |item| {
        let words = shared_words(cx, item);
        // Until it has its vector, its words stand in for that.
        cosines(cx, query, item).first().unwrap_or(&words) + WORDS_WEIGHT * words
    };
    let sections = items.filter(|item| cx.source.index.read().is_section(*item));
    query.model.starts_with(MODEL) && sections.take(JUDGED).all(|item| score(item) < STRONG)
}

/// The share of the query's weight that a hit has.
fn shared_words(cx: &Context<'_>, item: Item) -> f32 {
    let text = match item {
        Item::Memory(id) => cx
            .memory(id)
            .map(|memory| format!("{} {}", memory.content, memory.stored_tags().join(" "))),
        Item::Turn(id) => cx.turn(id).map(|turn| cx.relevant_text(&turn).into_owned()),
    };
    let own = word_terms(&text.unwrap_or_default());
    let mut shared = 0.0;
    let mut total = f32::EPSILON;
    for term in &cx.terms {
        let (weight, _) = cx.source.index.read().rarity(term);
        total += weight;
        if own.contains(term) {
            shared += weight;
        }
    }
    shared / total
}

/// With a hit's whole text, and then with each of its passages.
fn cosines(cx: &Context<'_>, query: &Vector, item: Item) -> Vec<f32> {
    let Some(stored) = cx.rows.vector(item).filter(|stored| stored.model == query.model) else {
        return Vec::new();
    };
    let scale = f32::from_bits(stored.scale_bits) * f32::from_bits(query.scale_bits);
    stored.dots(&query.components).map(|dot| dot as f32 * scale).collect()
}

/// Whether the built-in model has no words in most of a query's script. Its vector would then rank texts by chance.
pub fn is_unknown_script(model: &str, query: &str) -> bool {
    let mut balance = 0_i64;
    for letter in query.chars().filter(|one| one.is_alphabetic()) {
        let is_latin = matches!(letter, '\0'..='\u{24f}' | '\u{1e00}'..='\u{1eff}');
        // One such character says as much as several letters.
        let weight = if is_unspaced(letter) { 2 } else { 1 };
        balance += if is_latin { -weight } else { weight };
    }
    model.starts_with(MODEL) && balance > 0
}

#[cfg(test)]
mod tests {
    use super::{MODEL, is_unknown_script};

    #[test]
    fn only_the_built_in_model_lacks_other_scripts() {
        for (query, is_unknown) in [
            ("VPNの設定はどこですか", true),
            ("Где ключ?", true),
            ("Wo liegt der Schlüssel?", false),
            ("Who is 田中?", false),
        ] {
            assert_eq!(is_unknown_script(MODEL, query), is_unknown, "{query}");
            assert!(!is_unknown_script("multilingual", query));
        }
    }
}
