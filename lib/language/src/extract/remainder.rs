//! The sentences of a user's message from which the rules extract nothing.

use waggle_domain::base::kind::Kind;
use waggle_domain::base::time::Millis;

use super::english::is_english;
use super::own_output::mask_own_output;
use super::secrets::{masks, secrets};
use super::split::pieces;
use super::structure::mask_scaffolding;
use super::{ExtractInput, extract};

/// English sentences of three words or more that are no question, hold no secret or mask, and yield no memory. A sentence that
/// does yield one is never returned, whatever became of that memory.
pub fn unextracted_sentences(user_message: &str, observed_at: Millis) -> Vec<&str> {
    let extraction = extract(&ExtractInput {
        message: user_message,
        author: "",
        observed_at,
    });
    if extraction.over_limit {
        return Vec::new();
    }
    let statements = extraction.drafts.iter().filter(|draft| draft.kind != Kind::Entity);
    let mut taken: Vec<(usize, usize)> = statements.map(|draft| draft.span).collect();
    taken.extend(secrets(user_message));
    taken.extend(masks(user_message));
    let found = pieces(&mask_scaffolding(&mask_own_output(user_message)), None);
    found
        .chunk_by(|a, b| a.sentence == b.sentence)
        .filter(|clauses| clauses.iter().all(|piece| !piece.asked && is_english(&piece.terms)))
        .filter_map(|clauses| Some((clauses.first()?.span.0, clauses.last()?.span.1)))
        .filter(|(start, end)| taken.iter().all(|(from, to)| to <= start || from >= end))
        .filter_map(|(start, end)| user_message.get(start..end))
        .filter(|sentence| sentence.split_whitespace().nth(2).is_some())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memories_questions_and_scaffolding_are_left_out() {
        let text =
            "<hint>three more words</hint>\nWe use Redis for caching. Is it fast enough? Shorter summaries, please";
        assert_eq!(unextracted_sentences(text, Millis(0)), ["Shorter summaries, please"]);
    }
}
