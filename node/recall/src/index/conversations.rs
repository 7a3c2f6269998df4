//! Ranks whole conversations of coding clients by BM25. A subject is often spread over turns of which none matches alone.

use std::collections::{BTreeMap, HashMap};

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::governance::permissions::Permissions;

use super::columns::flag;
use super::filter::{Compiled, keep};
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
    /// The weight of the terms in each turn.
    of_turns: HashMap<u32, f32>,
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
        let mut lengths = vec![0_u32; index.chains.len()];
        each_bit(&said).for_each(|slot| lengths[columns.chain[slot as usize] as usize] += 1);
        Some(Self {
            index,
            said,
            scores: vec![(0.0, 0); lengths.len()],
            lengths,
            of_turns: HashMap::new(),
        })
    }

    /// The turns with a term, and their number in each chain.
    fn occurrences(&self, term: &str) -> (Vec<u32>, BTreeMap<usize, f32>) {
        let (mut slots, mut counts) = (Vec::new(), BTreeMap::new());
        self.index.lexicon.slots_of(term, |slot| {
            if bit(&self.said, slot) {
                slots.push(slot);
                *counts
                    .entry(self.index.columns.chain[slot as usize] as usize)
                    .or_default() += 1.0;
            }
        });
        (slots, counts)
    }

    /// `total` is the weight of all terms.
    fn hits(&self, total: f32) -> impl Iterator<Item = ConversationHit> {
        let columns = &self.index.columns;
        let mut best_turns = BTreeMap::<usize, (f32, u32)>::new();
        for (&slot, &weight) in &self.of_turns {
            let best = best_turns
                .entry(columns.chain[slot as usize] as usize)
                .or_insert((weight, slot));
            if weight.total_cmp(&best.0).then(columns.tie(best.1, slot)).is_gt() {
                *best = (weight, slot);
            }
        }
        best_turns
            .into_iter()
            .filter_map(move |(chain, (_, slot))| match columns.item[slot as usize] {
                Item::Turn(turn) => Some(ConversationHit {
                    turn,
                    score: self.scores[chain].0 / total,
                    terms: self.scores[chain].1,
                }),
                Item::Memory(_) => None,
            })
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
                let weight = idf(count, found.iter().map(|(_, counts)| counts.len()).sum());
                total += weight;
                for (tally, (slots, counts)) in tallies.iter_mut().zip(found) {
                    for (chain, turns) in counts {
                        let norm = K1 * (1.0 - B + B * tally.lengths[chain] as f32 / average);
                        tally.scores[chain].0 += weight * turns * (K1 + 1.0) / (turns + norm);
                        tally.scores[chain].1 += 1;
                    }
                    for slot in slots {
                        *tally.of_turns.entry(slot).or_default() += weight;
                    }
                }
            }
            let mut hits: Vec<ConversationHit> = tallies.iter().flat_map(|tally| tally.hits(total)).collect();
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
