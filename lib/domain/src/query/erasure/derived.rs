//! What a memory owes to something that is erased, although it does not contain it.

use crate::governance::erasure::literal::{Literal, is_unspaced_sentence};
use crate::graph::attributes::Provenance;
use crate::graph::memory::{Evidence, Memory};
use crate::state::tables::typed::TenantRows;

/// A shorter part of an erased text could have been said anywhere.
const FRAGMENT_WORDS_MIN: usize = 3;
/// How many times longer than the literal its stored form can be.
const EXPANSION_MAX: usize = 4;

fn words(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty())
}

fn is_fragment(literal: &Literal, text: &str) -> bool {
    (words(text).count() >= FRAGMENT_WORDS_MIN || is_unspaced_sentence(text)) && literal.contains(text)
}

/// Whether a piece of evidence quotes an occurrence of the literal, or a part of one.
pub(super) fn quotes(rows: TenantRows<'_>, literal: &Literal, evidence: &Evidence) -> bool {
    if literal.is_in(&evidence.text) {
        return true;
    }
    // A quote that overlaps the literal begins or ends inside it. That saves reading most turns.
    let ends = [words(&evidence.text).next(), words(&evidence.text).next_back()];
    if !ends.into_iter().flatten().any(|word| literal.contains(word)) {
        return false;
    }
    let Some((span, turn)) = evidence
        .turn
        .as_ref()
        .and_then(|span| Some((span, rows.live_or_trashed(|rows| rows.turn(span.turn))?)))
    else {
        // A short statement that was stored by itself may have nothing to do with a long text that also makes it.
        let is_most_of_it = 2 * evidence.text.len() > literal.len();
        return (evidence.turn.is_some() || is_most_of_it) && is_fragment(literal, &evidence.text);
    };
    let (start, end, reach) = (span.start as usize, span.end as usize, literal.len() * EXPANSION_MAX);
    let from = turn.text.floor_char_boundary(start.saturating_sub(reach));
    let to = turn.text.floor_char_boundary(end.saturating_add(reach));
    let count = |range| literal.count_in(turn.text.get(range).unwrap_or_default());
    count(from..to) > count(from..start) + count(end..to)
}

/// Whether a memory was made from the literal. `quoting` is the part of its `evidence` that [`quotes`] it. A memory that only
/// stood beside the literal, or has another source too, is not.
pub(super) fn is_made_from(literal: &Literal, memory: &Memory, evidence: &[Evidence], quoting: &[&Evidence]) -> bool {
    // The text that was decomposed is not stored, so its pieces are all there is to go by.
    let is_piece = |evidence: &Evidence| evidence.turn.is_none() && is_fragment(literal, &evidence.text);
    if memory.attributes.has(Provenance::Decomposed) && !evidence.is_empty() && evidence.iter().all(is_piece) {
        return true;
    }
    // Its turn was deleted for good, so its own words are all there is to go by.
    if evidence.is_empty() && memory.attributes.has(Provenance::Extracted) {
        return is_fragment(literal, &memory.content);
    }
    if quoting.is_empty() || quoting.len() < evidence.len() {
        return false;
    }
    let shared = words(&memory.content).filter(|word| word.len() > 2 && literal.contains(word));
    let restates = 2 * shared.count() >= words(&memory.content).count();
    restates || is_fragment(literal, &memory.content) || quoting.iter().any(|evidence| literal.contains(&evidence.text))
}
