//! Ranks whole conversations of coding clients by BM25. A subject is often spread over turns of which none matches alone.

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::governance::permissions::Permissions;

use super::columns::flag;
use super::filter::{Compiled, count, keep};
use super::{Filter, TenantIndex};
use crate::lexical::{bit, each_bit, idf};

const K1: f32 = 1.2;
const B: f32 = 0.75;

pub(crate) struct ConversationHit {
    /// Its turn with the most weight of the terms.
    pub(crate) turn: TurnId,
    /// A share of the weight of all terms.
    pub(crate) score: f32,
    /// How many of the terms it has.
    pub(crate) terms: usize,
}

/// The conversations of one segment.
struct Tally<'a> {
    index: &'a TenantIndex,
    /// The turns that count.
    said: Vec<u64>,
    /// By chain: its turns that count, then its score and how many of the terms it has.
    lengths: Vec<u32>,
    scores: Vec<(f32, usize)>,
    /// By slot: the weight of the terms in that turn.
    weights: Vec<f32>,
}

impl<'a> Tally<'a> {
    fn new(index: &'a TenantIndex, filter: &Filter, permissions: Option<&Permissions>) -> Option<Self> {
        let (columns, coding) = (&index.columns, index.coding_agents().collect::<Vec<u32>>());
        if coding.is_empty() {
            return None;
        }
        let filter = Compiled::new(filter, &index.names).permitted(permissions, &index.names);
        let mut said = filter.passing(index);
        keep(&mut said, |slot| {
            columns.is_turn(slot)
                && columns.session[slot] != 0
                && columns.flags[slot] & flag::BY_TOOL == 0
                && coding.contains(&columns.agent[slot])
        });
        if count(&said) == 0 {
            return None;
        }
        let mut lengths = vec![0_u32; index.chains.len()];
        each_bit(&said).for_each(|slot| lengths[columns.chain[slot as usize] as usize] += 1);
        Some(Self {
            index,
            said,
            scores: vec![(0.0, 0); lengths.len()],
            lengths,
            weights: vec![0.0; columns.len()],
        })
    }

    /// The turns with a term, and their number in each chain.
    fn occurrences(&self, term: &str) -> (Vec<u32>, Vec<u32>) {
        let (mut slots, mut counts) = (Vec::new(), vec![0; self.lengths.len()]);
        self.index.lexicon.slots_of(term, |slot| {
            if bit(&self.said, slot) {
                slots.push(slot);
                counts[self.index.columns.chain[slot as usize] as usize] += 1;
            }
        });
        (slots, counts)
    }

    /// The score of each chain that has a term. `total` is the weight of all terms.
    fn shares(&self, total: f32) -> impl Iterator<Item = (usize, f32)> {
        let matching = self.scores.iter().enumerate().filter(|(_, (_, terms))| *terms > 0);
        matching.map(move |(chain, (score, _))| (chain, score / total))
    }

    /// The conversations with a score of at least `floor`.
    fn hits(&self, total: f32, floor: f32) -> Vec<ConversationHit> {
        let columns = &self.index.columns;
        let chosen = self.shares(total).filter(|(_, share)| *share >= floor);
        let chosen: Vec<(usize, f32)> = chosen.collect();
        if chosen.is_empty() {
            return Vec::new();
        }
        let (mut is_chosen, mut best_turns) = (vec![false; self.scores.len()], vec![None; self.scores.len()]);
        chosen.iter().for_each(|(chain, _)| is_chosen[*chain] = true);
        for slot in each_bit(&self.said) {
            let chain = columns.chain[slot as usize] as usize;
            let is_better = |best: u32| {
                let by_weight = self.weights[slot as usize].total_cmp(&self.weights[best as usize]);
                by_weight.then_with(|| columns.tie(best, slot)).is_gt()
            };
            if is_chosen[chain] && best_turns[chain].is_none_or(is_better) {
                best_turns[chain] = Some(slot);
            }
        }
        let hit = |(chain, score): (usize, f32)| match columns.item[best_turns[chain]? as usize] {
            Item::Turn(turn) => Some(ConversationHit {
                turn,
                score,
                terms: self.scores[chain].1,
            }),
            Item::Memory(_) => None,
        };
        chosen.into_iter().filter_map(hit).collect()
    }
}

/// The lowest score among the `limit` best.
fn floor(mut scores: Vec<f32>, limit: usize) -> f32 {
    match limit.checked_sub(1).filter(|last| *last < scores.len()) {
        Some(last) => *scores.select_nth_unstable_by(last, |a, b| b.total_cmp(a)).1,
        None => f32::NEG_INFINITY,
    }
}

impl TenantIndex {
    /// The best conversations that pass a filter, and how many pass it. A term counts once in each turn.
    pub(crate) fn conversations(
        &self,
        terms: &[&str],
        filter: &Filter,
        permissions: Option<&Permissions>,
        limit: usize,
    ) -> (Vec<ConversationHit>, usize) {
        self.with_segments(|segments| {
            let tallies = segments
                .iter()
                .filter_map(|index| Tally::new(index, filter, permissions));
            let mut tallies: Vec<Tally<'_>> = tallies.collect();
            let lengths = tallies.iter().flat_map(|tally| &tally.lengths);
            let count = lengths.clone().filter(|length| **length > 0).count();
            let average = lengths.sum::<u32>() as f32 / count.max(1) as f32;
            let mut total = 0.0;
            for term in terms {
                let found: Vec<_> = tallies.iter().map(|tally| tally.occurrences(term)).collect();
                let chains = found.iter().flat_map(|(_, counts)| counts);
                let weight = idf(count, chains.filter(|turns| **turns > 0).count());
                total += weight;
                for (tally, (slots, counts)) in tallies.iter_mut().zip(found) {
                    for (chain, turns) in counts.into_iter().enumerate().filter(|(_, turns)| *turns > 0) {
                        let (turns, length) = (turns as f32, tally.lengths[chain] as f32);
                        let norm = K1 * (1.0 - B + B * length / average);
                        tally.scores[chain].0 += weight * turns * (K1 + 1.0) / (turns + norm);
                        tally.scores[chain].1 += 1;
                    }
                    for slot in slots {
                        tally.weights[slot as usize] += weight;
                    }
                }
            }
            let scores = tallies.iter().flat_map(|tally| tally.shares(total));
            let floor = floor(scores.map(|(_, score)| score).collect(), limit);
            let mut hits: Vec<ConversationHit> = tallies.iter().flat_map(|tally| tally.hits(total, floor)).collect();
            hits.sort_by(|a, b| b.score.total_cmp(&a.score).then(a.turn.cmp(&b.turn)));
            hits.truncate(limit);
            (hits, count)
        })
    }

    /// The weight of a term, and whether any other document than one has it.
    pub(crate) fn rarity(&self, term: &str) -> (f32, bool) {
        let frequency = self.sum(|index| index.lexicon.frequency(term));
        let slots = self.sum(|index| index.columns.len());
        (idf(slots, frequency.max(1)), frequency > 1)
    }
}

#[cfg(test)]
mod tests {
    use super::floor;

    #[test]
    fn the_floor_admits_the_best_and_all_that_tie_with_the_last_of_them() {
        let scores = [0.2, 0.9, 0.5, 0.1, 0.5];
        let admitted = |limit| {
            let floor = floor(scores.to_vec(), limit);
            scores.iter().filter(|score| **score >= floor).count()
        };
        assert_eq!([1, 2, 3, 4, 5, 6].map(admitted), [1, 3, 3, 4, 5, 5]);
    }
}
