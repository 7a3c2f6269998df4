//! Ranks whole conversations of coding clients by BM25. A subject is often spread over turns of which none matches alone.

use std::collections::{BTreeMap, HashMap};

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::governance::permissions::Permissions;

use super::columns::flag;
use super::filter::Compiled;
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

impl TenantIndex {
    /// The best conversations that pass a filter, and how many pass it. A term counts once in each turn.
    pub(crate) fn conversations(
        &self,
        terms: &[&str],
        filter: &Filter,
        permissions: Option<&Permissions>,
        limit: usize,
    ) -> (Vec<ConversationHit>, usize) {
        let (columns, coding) = (&self.columns, self.coding_agents().collect::<Vec<u32>>());
        if coding.is_empty() {
            return (Vec::new(), 0);
        }
        let mut passes = Vec::new();
        let filter = Compiled::new(filter, &self.names).permitted(permissions, &self.names);
        filter.mark(self, &mut passes);
        let is_said = |slot: usize| {
            columns.is_turn(slot)
                && columns.session[slot] != 0
                && columns.flags[slot] & flag::BY_TOOL == 0
                && coding.contains(&columns.agent[slot])
        };
        let mut lengths = vec![0_u32; self.chains.len()];
        for slot in each_bit(&passes)
            .map(|slot| slot as usize)
            .filter(|slot| is_said(*slot))
        {
            lengths[columns.chain[slot] as usize] += 1;
        }
        let count = lengths.iter().filter(|length| **length > 0).count();
        let average = lengths.iter().sum::<u32>() as f32 / count.max(1) as f32;

        let mut scores = vec![(0.0_f32, 0_usize); lengths.len()];
        let (mut of_turns, mut total) = (HashMap::<u32, f32>::new(), 0.0);
        for term in terms {
            let (mut slots, mut counts) = (Vec::new(), BTreeMap::<usize, f32>::new());
            self.lexicon.slots_of(term, |slot| {
                if bit(&passes, slot) && is_said(slot as usize) {
                    slots.push(slot);
                    *counts.entry(columns.chain[slot as usize] as usize).or_default() += 1.0;
                }
            });
            let weight = idf(count, counts.len());
            total += weight;
            for (chain, turns) in counts {
                let norm = K1 * (1.0 - B + B * lengths[chain] as f32 / average);
                scores[chain].0 += weight * turns * (K1 + 1.0) / (turns + norm);
                scores[chain].1 += 1;
            }
            slots
                .into_iter()
                .for_each(|slot| *of_turns.entry(slot).or_default() += weight);
        }

        let mut best_turns = BTreeMap::<usize, (f32, u32)>::new();
        for (slot, weight) in of_turns {
            let best = best_turns
                .entry(columns.chain[slot as usize] as usize)
                .or_insert((weight, slot));
            if weight.total_cmp(&best.0).then(columns.tie(best.1, slot)).is_gt() {
                *best = (weight, slot);
            }
        }
        let mut hits: Vec<ConversationHit> = best_turns
            .into_iter()
            .filter_map(|(chain, (_, slot))| match columns.item[slot as usize] {
                Item::Turn(turn) => Some(ConversationHit {
                    turn,
                    score: scores[chain].0 / total,
                    terms: scores[chain].1,
                }),
                Item::Memory(_) => None,
            })
            .collect();
        hits.sort_by(|a, b| b.score.total_cmp(&a.score).then(a.turn.cmp(&b.turn)));
        hits.truncate(limit);
        (hits, count)
    }

    /// The weight of a term, and whether any other document than one has it.
    pub(crate) fn rarity(&self, term: &str) -> (f32, bool) {
        let frequency = self.lexicon.frequency(term);
        (idf(self.columns.len(), frequency.max(1)), frequency > 1)
    }
}
