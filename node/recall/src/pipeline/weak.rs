//! Whether even the best hits are probably unrelated. The thresholds are measured for the built-in model only.

use waggle_domain::base::id::Item;
use waggle_domain::graph::memory::Vector;
use waggle_language::text::{is_unspaced, word_terms};

use super::request::Context;
use crate::index::IndexAnswer;
use crate::rank::durability::MODEL;

/// The best sections that are judged.
const SECTIONS_JUDGED: usize = 5;
/// Of the share of the query's weight that a section has, beside its cosine.
const WORDS_WEIGHT: f32 = 0.75;
/// The highest that marked no right result of the development questions on organisations' documents.
const STRONG: f32 = 0.45;

/// The index has judged the other hits. Among many sections, some sentence resembles any question, so each counts as a whole.
pub(super) fn is_weak(cx: &Context<'_>, answer: &IndexAnswer) -> bool {
    let measured = cx
        .request
        .vector
        .as_ref()
        .filter(|vector| vector.model.starts_with(MODEL));
    let Some(query) = measured.filter(|_| answer.weak) else {
        return false;
    };
    let items = answer.hits.iter().map(|hit| hit.item);
    let sections = items.filter(|item| cx.source.index.read().is_section(*item));
    !sections.take(SECTIONS_JUDGED).any(|item| is_strong(cx, query, item))
}

fn is_strong(cx: &Context<'_>, query: &Vector, item: Item) -> bool {
    let Item::Memory(id) = item else { return false };
    let Some(section) = cx.memory(id) else { return false };
    let own = word_terms(&format!("{} {}", section.content, section.tags.join(" ")));
    let mut shared = 0.0;
    let mut total = f32::EPSILON;
    for term in &cx.terms {
        let (weight, _) = cx.source.index.read().rarity(term);
        total += weight;
        if own.contains(term) {
            shared += weight;
        }
    }
    let words = shared / total;
    let stored = cx.rows.vector(item).filter(|stored| stored.model == query.model);
    let cosine = stored.and_then(|stored| {
        let scale = f32::from_bits(stored.scale_bits) * f32::from_bits(query.scale_bits);
        Some(stored.dots(&query.components).next()? as f32 * scale)
    });
    // Until it has its vector, its words stand in for that.
    cosine.unwrap_or(words) + WORDS_WEIGHT * words >= STRONG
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
