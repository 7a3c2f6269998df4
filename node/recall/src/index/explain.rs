//! What an explanation adds to an answer: what was left out and why, and what each hit matched.

use std::collections::{HashMap, HashSet};

use waggle_domain::base::id::Item;
use waggle_language::text::QueryTerms;

use super::filter::{Compiled, Verdict};
use super::lanes::{self, Lane};
use super::meaning::Pool;
use super::query::{Counts, Hit, IndexQuery};
use super::scratch::Scratch;
use super::{TenantIndex, each_bit};
use crate::lexical::bit;

impl TenantIndex {
    /// What matches by word or meaning and was left out, by the first reason.
    pub(super) fn count_removed(
        &self,
        query: &IndexQuery<'_>,
        filter: &Compiled,
        scratch: &Scratch,
        counts: &mut Counts,
    ) {
        let passes = |slot: u32| bit(&scratch.passes, slot);
        let mut count = |slot: u32| {
            let removed = match filter.verdict(&self.columns, slot as usize) {
                Verdict::Passes | Verdict::Hidden => return,
                Verdict::Scope => &mut counts.removed_by_scope,
                Verdict::Record => &mut counts.removed_by_record,
                Verdict::Type => &mut counts.removed_by_type_or_tag,
                Verdict::Closed => &mut counts.removed_closed,
                Verdict::Scheduled => &mut counts.removed_scheduled,
                Verdict::Period => &mut counts.removed_by_period,
            };
            *removed += 1;
        };
        let by_word = |slot: u32| scratch.words.get(slot as usize).is_some_and(|score| *score > 0.0);
        each_bit(&self.alive)
            .filter(|slot| !passes(*slot) && by_word(*slot))
            .for_each(&mut count);
        let Some(vector) = query.vector.filter(|vector| vector.components.len() == self.dimensions) else {
            return;
        };
        let prepared = self.vectors.query(vector.components, vector.scale);
        let hidden = |slot: u32| passes(slot) || by_word(slot) || !filter.readable(&self.columns, slot as usize);
        self.scan_wholes(
            &prepared,
            |slot| !hidden(slot),
            |slot, cosine| {
                if cosine >= query.tuning.meaning_floor {
                    count(slot);
                }
            },
        );
    }
}

/// Gives each hit the words that it contains, and its rank in each lane.
pub(super) fn add_matches(
    indexes: &[&TenantIndex],
    terms: &QueryTerms,
    (by_words, pools): (&[Lane], &[Pool]),
    hits: &mut [Hit],
) {
    let mut hits: HashMap<Item, &mut Hit> = hits.iter_mut().map(|hit| (hit.item, hit)).collect();
    for index in indexes {
        let own: HashSet<u32> = hits.keys().filter_map(|item| index.slot_of(*item)).collect();
        for term in terms.terms.iter().filter(|term| term.form.is_word() && !own.is_empty()) {
            index.lexicon.slots_of(&term.text, |slot| {
                if own.contains(&slot)
                    && let Some(hit) = hits.get_mut(&index.columns.item[slot as usize])
                {
                    hit.matched_terms.push(term.text.clone());
                }
            });
        }
    }
    let words = lanes::ranked(indexes, by_words.iter().map(|lane| &lane.found), usize::MAX);
    let meaning = lanes::ranked(indexes, pools.iter().map(|pool| &pool.nearest), usize::MAX);
    for (lane, is_words) in [(words, true), (meaning, false)] {
        for (rank, (segment, (_, slot))) in (1_u32..).zip(lane) {
            match hits.get_mut(&indexes[segment].columns.item[slot as usize]) {
                Some(hit) if is_words => hit.lexical_rank = Some(rank),
                Some(hit) => hit.dense_rank = Some(rank),
                None => {}
            }
        }
    }
}
