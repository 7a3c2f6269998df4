//! Ranks whole conversations of coding clients by BM25. A subject is often spread over turns of which none matches alone.

use std::collections::BTreeSet;

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::governance::permissions::Permissions;
use waggle_domain::graph::episode::CODING_CLIENTS;

use super::columns::{Row, flag};
use super::filter::{Compiled, count};
use super::{Filter, TenantIndex, set_bit};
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

/// The turns that count: the living prompts and answers in the named sessions of coding clients.
#[derive(Default)]
pub(super) struct Said {
    /// One bit a slot.
    turns: Vec<u64>,
    /// Their number in each chain.
    lengths: Vec<u32>,
}

impl Said {
    pub(super) fn add(&mut self, slot: u32, row: &Row, agent: &str) {
        let is_said = row.kind == 0 && row.session != 0 && row.flags & flag::BY_TOOL == 0;
        if is_said && row.chain != super::NO_CHAIN && CODING_CLIENTS.contains(&agent) {
            set_bit(&mut self.turns, slot);
            self.lengths.resize(self.lengths.len().max(row.chain as usize + 1), 0);
            self.lengths[row.chain as usize] += 1;
        }
    }

    pub(super) fn remove(&mut self, slot: u32, chain: u32) {
        if bit(&self.turns, slot) {
            self.turns[slot as usize / 64] &= !(1 << (slot % 64));
            self.lengths[chain as usize] -= 1;
        }
    }

    pub(super) fn resident_bytes(&self) -> usize {
        self.turns.capacity() * 8 + self.lengths.capacity() * 4
    }
}

/// The conversations of one segment.
struct Tally<'a> {
    index: &'a TenantIndex,
    /// The turns that count and pass the filter.
    said: Vec<u64>,
    /// By chain: those turns, then its score and how many of the terms it has.
    lengths: Vec<u32>,
    scores: Vec<(f32, usize)>,
    /// Each term's weight, and one bit for each of those turns that has it.
    terms: Vec<(f32, Vec<u64>)>,
}

impl<'a> Tally<'a> {
    fn new(index: &'a TenantIndex, filter: &Filter, permissions: Option<&Permissions>) -> Option<Self> {
        if index.said.lengths.is_empty() {
            return None;
        }
        let filter = Compiled::new(filter, &index.names).permitted(permissions, &index.names);
        if filter.excludes_all() {
            return None;
        }
        let mut said = filter.passing(index);
        let mut left_out = index.said.turns.clone();
        said.truncate(left_out.len());
        for (passes, left_out) in said.iter_mut().zip(&mut left_out) {
            *passes &= *left_out;
            *left_out &= !*passes;
        }
        if count(&said) == 0 {
            return None;
        }
        let mut lengths = index.said.lengths.clone();
        for slot in each_bit(&left_out) {
            lengths[index.columns.chain[slot as usize] as usize] -= 1;
        }
        Some(Self {
            index,
            said,
            scores: vec![(0.0, 0); lengths.len()],
            lengths,
            terms: Vec::new(),
        })
    }

    /// The turns with a term, and their number in each chain.
    fn occurrences(&self, term: &str) -> (Vec<u64>, Vec<u32>) {
        let mut turns = self.index.lexicon.slots_as_bits(term, self.said.len());
        for (own, said) in turns.iter_mut().zip(&self.said) {
            *own &= said;
        }
        let mut counts = vec![0; self.lengths.len()];
        for slot in each_bit(&turns) {
            counts[self.index.columns.chain[slot as usize] as usize] += 1;
        }
        (turns, counts)
    }

    /// The score of each chain that has a term. `total` is the weight of all terms.
    fn shares(&self, total: f32) -> impl Iterator<Item = (usize, f32)> {
        let matching = self.scores.iter().enumerate().filter(|(_, (_, terms))| *terms > 0);
        matching.map(move |(chain, (score, _))| (chain, score / total))
    }

    /// The weight of the terms in a turn.
    fn weight_of(&self, slot: u32) -> f32 {
        let own = self.terms.iter().filter(|(_, turns)| bit(turns, slot));
        own.fold(0.0, |sum, (weight, _)| sum + weight)
    }

    /// The conversations with a score of at least `floor`.
    fn hits(&self, total: f32, floor: f32) -> Vec<ConversationHit> {
        let columns = &self.index.columns;
        let mut hits = Vec::new();
        for (chain, score) in self.shares(total).filter(|(_, share)| *share >= floor) {
            let turns = self.index.chains.within(chain as u32, 0..=u32::MAX);
            let weighed = turns
                .filter(|slot| bit(&self.said, *slot))
                .map(|slot| (self.weight_of(slot), slot));
            let best = weighed.max_by(|a, b| a.0.total_cmp(&b.0).then_with(|| columns.tie(b.1, a.1)));
            if let Some(Item::Turn(turn)) = best.map(|(_, slot)| columns.item[slot as usize]) {
                let terms = self.scores[chain].1;
                hits.push(ConversationHit { turn, score, terms });
            }
        }
        hits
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
                for (tally, (having_it, counts)) in tallies.iter_mut().zip(found) {
                    for (chain, turns) in counts.into_iter().enumerate().filter(|(_, turns)| *turns > 0) {
                        let (turns, length) = (turns as f32, tally.lengths[chain] as f32);
                        let norm = K1 * (1.0 - B + B * length / average);
                        tally.scores[chain].0 += weight * turns * (K1 + 1.0) / (turns + norm);
                        tally.scores[chain].1 += 1;
                    }
                    tally.terms.push((weight, having_it));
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

    /// As [`Self::rarity`] for each term, in the segment of one item. A thread stays in its project, so other projects do not matter.
    pub(crate) fn rarities_beside(&self, item: Item, terms: &BTreeSet<String>) -> Vec<(f32, bool)> {
        let found = self.with_slot(item, |index, _| terms.iter().map(|term| index.rarity(term)).collect());
        found.unwrap_or_default()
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
