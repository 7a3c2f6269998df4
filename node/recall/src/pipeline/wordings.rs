//! A search with several wordings. Those of one question become one query, and the rankings of different questions are fused.
//!
//! "Who owns billing?" and "billing service maintainer" are searched once, with the words of both and the mean of their vectors.
//! "When is the offsite?" in the same call keeps a ranking of its own.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::Item;
use waggle_domain::base::order::Order as _;
use waggle_domain::graph::memory::Vector;
use waggle_language::text::{Limits, query_terms};

use super::phrases;
use super::request::Request;
use crate::index::Hit;
use crate::rank::durability::cosine;

/// From this cosine, two wordings are of one question.
const JOINED_COSINE: f32 = 0.3;
/// Of reciprocal rank fusion.
const RANK_OFFSET: f32 = 5.0;
/// A wording that found nothing related should not dilute the others.
const WEAK_WEIGHT: f32 = 0.3;

/// The queries that are searched for these wordings, in the order of their first wording.
pub fn join(wordings: Vec<Request>) -> Vec<Request> {
    let mut groups: Vec<Vec<Request>> = Vec::new();
    for wording in wordings {
        groups.push(vec![wording]);
        // A wording may resemble two groups that do not resemble each other.
        let mut later = groups.len() - 1;
        for earlier in (0..later).rev() {
            if may_join(&groups[earlier], &groups[later]) {
                let moved = groups.remove(later);
                groups[earlier].extend(moved);
                later = earlier;
            }
        }
    }
    groups.into_iter().map(|group| joined(&group)).collect()
}

fn may_join(earlier: &[Request], later: &[Request]) -> bool {
    let resembles = |one: &Request, other: &Request| {
        let vectors = one.vector.as_ref().zip(other.vector.as_ref());
        vectors.is_some_and(|(one, other)| cosine(one, other) >= JOINED_COSINE)
    };
    if !earlier
        .iter()
        .any(|one| later.iter().any(|other| resembles(one, other)))
    {
        return false;
    }
    // The query has the first wording's time and speaker, so "the price in March" and "the price in April" stay apart.
    let (first, next) = (&earlier[0], &later[0]);
    let has_own_time = !next.intent.words.is_empty() && next.intent != first.intent;
    let all = Vec::from_iter(earlier.iter().chain(later).map(|one| one.query.as_str()));
    !has_own_time
        && first.speaker == next.speaker
        && !all.iter().any(|text| phrases::has_quotation(text))
        && query_terms(&all.join(" ")).terms.len() < Limits::QUERY.terms
}

fn joined(group: &[Request]) -> Request {
    let mut query = group[0].clone();
    if group.len() > 1 {
        query.query = Vec::from_iter(group.iter().map(|one| one.query.as_str())).join(" ");
        query.vector = mean(group.iter().filter_map(|one| one.vector.as_ref()));
    }
    query
}

/// Of unit length.
fn mean<'a>(mut vectors: impl Iterator<Item = &'a Vector>) -> Option<Vector> {
    let first = vectors.next()?;
    let mut sum = vec![0.0_f32; first.components.len()];
    for vector in std::iter::once(first).chain(vectors) {
        for (sum, component) in sum.iter_mut().zip(&vector.components) {
            *sum += f32::from(*component) * f32::from_bits(vector.scale_bits);
        }
    }
    let length = sum.iter().map(|value| value * value).sum::<f32>().sqrt();
    let step = sum.iter().fold(f32::EPSILON, |most, value| most.max(value.abs())) / 127.0;
    Some(Vector {
        model: first.model.clone(),
        scale_bits: (step / length.max(f32::EPSILON)).to_bits(),
        components: sum.iter().map(|value| (value / step).round() as i8).collect(),
    })
}

/// What one query has found, best first.
pub(super) struct Ranked {
    pub(super) hits: Vec<Hit>,
    pub(super) is_weak: bool,
}

/// One place of the fused ranking.
#[derive(Default)]
struct Fused {
    sum: f32,
    best: f32,
    /// The query that ranked it best.
    wording: usize,
    /// A turn, or the memories that the turn was folded into. Two questions may find different memories of one turn.
    hits: Vec<Hit>,
}

/// One ranking, in which each hit names the query that ranked it best.
pub(super) fn fuse(mut rankings: Vec<Ranked>) -> Vec<Hit> {
    for (number, ranking) in rankings.iter_mut().enumerate() {
        ranking.hits.iter_mut().for_each(|hit| hit.wording = number);
    }
    rankings.retain(|ranking| !ranking.hits.is_empty());
    if rankings.len() < 2 {
        return rankings.pop().map_or_else(Vec::new, |only| only.hits);
    }
    let mut places: BTreeMap<Item, Fused> = BTreeMap::new();
    // The best score at each rank. The page compares scores with penalties, so they keep their usual scale.
    let mut scores: Vec<f32> = Vec::new();
    for ranking in rankings {
        let weight = if ranking.is_weak { WEAK_WEIGHT } else { 1.0 };
        let mut seen = BTreeSet::new();
        for hit in ranking.hits {
            // The index folds a turn into its memories only where both are candidates, which differs between queries.
            let origin = hit.turns.first().map_or(hit.item, |turn| Item::Turn(*turn));
            let place = places.entry(origin).or_default();
            let rank = seen.len();
            if seen.insert(origin) {
                scores.resize(scores.len().max(rank + 1), f32::MIN);
                scores[rank] = scores[rank].max(hit.score);
                let gain = weight / (rank as f32 + 1.0 + RANK_OFFSET);
                place.sum += gain;
                if gain > place.best {
                    place.best = gain;
                    place.wording = hit.wording;
                }
            }
            place.hits.push(hit);
        }
    }
    let mut places = Vec::from_iter(places.into_values());
    places.order_by(|a, b| b.sum.total_cmp(&a.sum).then(a.wording.cmp(&b.wording)));
    let mut hits = Vec::new();
    let mut taken = BTreeSet::new();
    for (rank, mut place) in places.into_iter().enumerate() {
        let score = scores[rank.min(scores.len() - 1)];
        place.hits.order_by_key(|hit| hit.wording != place.wording);
        for hit in place.hits {
            let is_wanted = hit.wording == place.wording || matches!(hit.item, Item::Memory(_));
            if is_wanted && taken.insert(hit.item) {
                hits.push(Hit { score, ..hit });
            }
        }
    }
    hits
}

#[cfg(test)]
mod tests {
    use waggle_domain::base::id::{MemoryId, TurnId};
    use waggle_domain::base::time::Millis;

    use super::*;

    /// The vector has these dimensions in equal parts.
    fn wording(text: &str, dimensions: &[usize]) -> Request {
        let mut components = vec![0; Vector::DIMENSIONS];
        dimensions.iter().for_each(|at| components[*at] = 127);
        let mut request = Request::new(text, Millis(1_800_000_000_000));
        request.vector = Some(Vector {
            model: "test".to_owned(),
            scale_bits: (1.0 / 127.0 / (dimensions.len() as f32).sqrt()).to_bits(),
            components,
        });
        request
    }

    fn texts(wordings: &[(&str, &[usize])]) -> Vec<String> {
        let all = wordings.iter().map(|(text, dimensions)| wording(text, dimensions));
        join(all.collect()).into_iter().map(|query| query.query).collect()
    }

    #[test]
    fn wordings_of_one_question_are_one_query_with_their_mean() {
        assert_eq!(texts(&[("a", &[0]), ("b", &[1]), ("c", &[0, 2])]), ["a c", "b"]);
        assert_eq!(texts(&[("a", &[0]), ("b", &[1]), ("c", &[0, 1])]), ["a b c"]);
        let joined = join(vec![wording("a", &[0, 1]), wording("b", &[0, 2])]).remove(0);
        let vector = joined.vector.unwrap();
        assert!((cosine(&vector, &vector) - 1.0).abs() < 0.01);
        assert_eq!(vector.components[..4], [127, 64, 64, 0]);
    }

    #[test]
    fn a_time_a_phrase_or_too_many_words_keep_a_wording_apart() {
        let long = |from: usize| Vec::from_iter((from..from + 60).map(|number| format!("w{number}"))).join(" ");
        for pair in [
            ["the price in March 2026", "the price in April 2026"],
            ["the price", "the price last week"],
            ["bugs of \"CUST-17\"", "bugs of that customer"],
            [&long(0), &long(100)],
        ] {
            assert_eq!(texts(&pair.map(|text| (text, &[0_usize][..]))), pair);
        }
        assert_eq!(texts(&[("the price last week", &[0]), ("cost", &[0])]).len(), 1);
    }

    #[test]
    fn two_questions_keep_their_different_memories_of_one_turn() {
        let item = |number: u8| Item::Memory(MemoryId::from_bytes([number; 16]));
        let ranked = |numbers: &[u8]| {
            let extracted = |number: &u8| Hit {
                turns: vec![TurnId::from_bytes([0; 16])],
                ..Hit::implied(item(*number), 1.0)
            };
            Ranked {
                hits: numbers.iter().map(extracted).collect(),
                is_weak: false,
            }
        };
        let hits = fuse(vec![ranked(&[1, 3]), ranked(&[2, 3])]);
        assert_eq!(Vec::from_iter(hits.iter().map(|hit| hit.item)), [1, 3, 2].map(item));
    }

    #[test]
    fn what_two_queries_find_goes_first_and_a_weak_query_counts_less() {
        let item = |number: u8| Item::Memory(MemoryId::from_bytes([number; 16]));
        let ranked = |numbers: &[u8], is_weak| Ranked {
            hits: numbers.iter().map(|number| Hit::implied(item(*number), 1.0)).collect(),
            is_weak,
        };
        let hits = fuse(vec![
            ranked(&[], false),
            ranked(&[9], true),
            ranked(&[1, 2, 3], false),
            ranked(&[3, 4], false),
        ]);
        let found = Vec::from_iter(hits.iter().map(|hit| (hit.item, hit.wording)));
        assert_eq!(
            found,
            [(3, 3), (1, 2), (2, 2), (4, 3), (9, 1)].map(|(number, wording)| (item(number), wording))
        );
    }
}
