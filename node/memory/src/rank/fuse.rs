//! The interface of earlier releases to [`score`], for programs that link this crate. A [`Candidate`] knows neither its
//! conversation nor its role, so those terms are left out.

use std::cmp::Ordering;

pub use waggle_recall::rank::Parts;

use crate::kind::Confidence;
use crate::rank::score::{Signals, Similarity, score};
use crate::rank::tuning::Tuning;
use crate::tables::Item;
use crate::time::Millis;

/// Raw score of one lane for one item, and those of the turns around it.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Lane {
    /// Its own raw score.
    pub own: f32,
    /// Two before, before, after, two after.
    pub around: [f32; 4],
}

impl Lane {
    /// The score with what the neighbours give.
    pub fn spread(&self, shares: &[f32; 4]) -> f32 {
        self.own
            + self
                .around
                .iter()
                .zip(shares)
                .map(|(score, share)| score * share)
                .sum::<f32>()
    }
}

/// One item that a lane found, with everything that ranking looks at.
#[derive(Clone, Debug, PartialEq)]
pub struct Candidate {
    /// What it is.
    pub item: Item,
    /// Words: BM25, 0 when no word matches.
    pub lexical: Lane,
    /// Meaning: cosine. None while it has no vector, or when the query has none.
    pub dense: Option<Lane>,
    /// Said by the one speaker whom the query names.
    pub named: bool,
    /// Negated, and the query is about what is forbidden or rejected.
    pub same_polarity: bool,
    /// Says when, and the query asks when; or a number, and it asks how many.
    pub answers: bool,
    /// From the session of the query.
    pub same_session: bool,
    /// From the agent of the query.
    pub same_agent: bool,
    /// A turn one of whose memories was ended and none of whose memories holds: it ranks after the others.
    pub superseded: bool,
    /// How far it can be trusted.
    pub confidence: Confidence,
    /// From when it holds; a turn: when it was said. Newer wins ties.
    pub valid_from: Millis,
}

/// Where the lanes' raw scores lie over everything that was searched, not only over the candidates: else the contrast of
/// a lane would depend on how many candidates it hands on.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct LaneBounds {
    /// The lowest cosine.
    pub dense_low: f32,
}

/// A candidate with its place in the order.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Fused {
    /// Index in the candidates.
    pub candidate: usize,
    /// The score.
    pub score: f32,
    /// As in the candidate.
    pub superseded: bool,
    /// What the score is made of.
    pub parts: Parts,
}

/// How much of a whole lane an item with all its neighbours could collect: 1 + the sum of the shares.
pub fn strength_of_spread(shares: &[f32; 4]) -> f32 {
    1.0 + shares.iter().sum::<f32>()
}

/// Whether an item matches by itself: a word, or a meaning above the model's floor.
pub fn matches(candidate: &Candidate, tuning: &Tuning) -> bool {
    candidate.lexical.own > 0.0 || candidate.dense.is_some_and(|lane| lane.own >= tuning.meaning_floor)
}

/// Whether raw scores say that nothing was found. Normalised ones cannot: the best of nothing still scores 1.
pub fn nothing_matches(any_word: bool, best_cosine: Option<f32>, tuning: &Tuning) -> bool {
    !any_word && best_cosine.is_none_or(|best| best < tuning.meaning_floor)
}

/// Scores the candidates that match by themselves and sorts them, best first. BM25 counts as a share of the best one.
pub fn fuse(candidates: &[Candidate], _bounds: &LaneBounds, now: Millis, tuning: &Tuning) -> Vec<Fused> {
    let best = candidates.iter().map(|c| c.lexical.own).fold(f32::EPSILON, f32::max);
    let scored = |(index, candidate): (usize, &Candidate)| {
        let dense = candidate.dense.map(|lane| lane.own);
        let own = Similarity::new(dense, candidate.lexical.own / best, tuning);
        let signals = Signals {
            own,
            conversation: own,
            question_words: 0.0,
            neighbour: 0.0,
            named: candidate.named,
            answers: candidate.answers,
            same_polarity: candidate.same_polarity,
            same_session: candidate.same_session,
            same_agent: candidate.same_agent,
            stored: matches!(candidate.item, Item::Memory(_)) && candidate.confidence == Confidence::Explicit,
            secondary: false,
            confidence: candidate.confidence,
            at: candidate.valid_from,
        };
        Fused {
            candidate: index,
            score: score(&signals, now, tuning),
            superseded: candidate.superseded,
            parts: Parts {
                lexical: own.words,
                dense,
                boost: 1.0,
                ..Parts::default()
            },
        }
    };
    let matching = candidates.iter().enumerate().filter(|(_, c)| matches(c, tuning));
    let mut fused: Vec<Fused> = matching.map(scored).collect();
    fused.sort_unstable_by(|a, b| order(a, b, candidates));
    fused
}

/// Best first: what still holds before what is superseded, then the score, then the newer one, then the id.
pub fn order(a: &Fused, b: &Fused, candidates: &[Candidate]) -> Ordering {
    a.superseded
        .cmp(&b.superseded)
        .then(b.score.total_cmp(&a.score))
        .then_with(|| match (candidates.get(a.candidate), candidates.get(b.candidate)) {
            (Some(one), Some(two)) => two.valid_from.cmp(&one.valid_from).then(one.item.cmp(&two.item)),
            _ => a.candidate.cmp(&b.candidate),
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{MemoryId, TurnId};

    fn turn(number: u8, lexical: f32, dense: Option<f32>) -> Candidate {
        Candidate {
            item: Item::Turn(TurnId::from_bytes([number; 16])),
            lexical: Lane {
                own: lexical,
                around: [0.0; 4],
            },
            dense: dense.map(|own| Lane { own, around: [own; 4] }),
            named: false,
            same_polarity: false,
            answers: false,
            same_session: false,
            same_agent: false,
            superseded: false,
            confidence: Confidence::Explicit,
            valid_from: Millis(0),
        }
    }

    fn check(candidates: &[Candidate], expected: &[usize]) {
        let fused = fuse(
            candidates,
            &LaneBounds { dense_low: 0.0 },
            Millis(Millis::DAY * 400),
            &Tuning::default(),
        );
        assert_eq!(fused.iter().map(|one| one.candidate).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn both_lanes_count_and_an_empty_one_yields_its_weight() {
        check(
            &[
                turn(1, 4.0, Some(0.3)),
                turn(2, 5.0, Some(0.9)),
                turn(3, 0.0, Some(0.5)),
            ],
            &[1, 0, 2],
        );
        check(&[turn(1, 4.0, None), turn(2, 5.0, None)], &[1, 0]);
        check(&[turn(1, 0.0, Some(0.4)), turn(2, 0.0, Some(0.9))], &[1, 0]);
    }

    #[test]
    fn what_matches_neither_word_nor_meaning_is_no_answer() {
        let mut beside = turn(1, 0.0, Some(0.1));
        beside.lexical.around = [9.0; 4];
        check(&[beside, turn(2, 1.0, Some(0.1))], &[1]);
        assert!(nothing_matches(false, Some(0.1), &Tuning::default()));
        assert!(!nothing_matches(true, None, &Tuning::default()));
        assert!(!nothing_matches(false, Some(0.5), &Tuning::default()));
    }

    #[test]
    fn a_missing_vector_neither_sinks_nor_lifts() {
        let both = [turn(1, 5.0, Some(0.9)), turn(2, 1.0, Some(0.4)), turn(3, 4.0, None)];
        check(&both, &[0, 2, 1]);
    }

    #[test]
    fn small_factors_reorder_near_equals_only() {
        let mut preferred = turn(2, 5.0, None);
        preferred.same_session = true;
        check(&[turn(1, 5.0, None), preferred.clone(), turn(3, 5.5, None)], &[2, 1, 0]);
        let mut memory = turn(9, 5.0, None);
        memory.item = Item::Memory(MemoryId::from_bytes([9; 16]));
        check(&[turn(1, 5.0, None), memory], &[1, 0]);
    }

    #[test]
    fn ties_go_to_the_newer_one_and_then_to_the_id_and_superseded_turns_go_last() {
        let mut newer = turn(3, 5.0, None);
        newer.valid_from = Millis(1);
        let mut superseded = turn(4, 9.0, None);
        superseded.superseded = true;
        check(
            &[superseded, turn(2, 5.0, None), turn(1, 5.0, None), newer],
            &[3, 2, 1, 0],
        );
    }
}
