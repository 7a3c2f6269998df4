//! Finds items by the words of a phrase, and speakers by the words of their names.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::governance::permissions::Permissions;
use waggle_language::text::query_terms;

use super::filter::Compiled;
use super::{Filter, TenantIndex, each_bit};
use crate::lexical::bit;

/// A speaker's conversations that are looked at in one segment.
const CONVERSATIONS_MAX: usize = 16;

fn words_of(text: &str) -> Vec<String> {
    let words = query_terms(text).terms.into_iter().filter(|term| term.form.is_word());
    words.map(|term| term.text).collect()
}

impl TenantIndex {
    /// The items that pass a filter and have every word of a text, in any order. A text of stop words is in all of them.
    pub(crate) fn having_all_words(&self, text: &str, filter: &Filter, permissions: Option<&Permissions>) -> Vec<Item> {
        let words = words_of(text);
        let mut items = Vec::new();
        self.with_segments(|segments| {
            for index in segments {
                let mut left = index.passing(filter, permissions);
                for word in &words {
                    let mut with_word = vec![0_u64; left.len()];
                    index.lexicon.slots_of(word, |slot| {
                        if bit(&left, slot) {
                            with_word[slot as usize / 64] |= 1 << (slot % 64);
                        }
                    });
                    left = with_word;
                }
                items.extend(each_bit(&left).map(|slot| index.columns.item[slot as usize]));
            }
        });
        items
    }

    /// Up to `limit` of the items that pass a filter and have a term.
    pub(crate) fn some_with_term(
        &self,
        term: &str,
        filter: &Filter,
        permissions: Option<&Permissions>,
        limit: usize,
    ) -> Vec<Item> {
        let mut items = Vec::new();
        self.with_segments(|segments| {
            for index in segments {
                let mut passing = None;
                index.lexicon.slots_of(term, |slot| {
                    if items.len() < limit
                        && bit(passing.get_or_insert_with(|| index.passing(filter, permissions)), slot)
                    {
                        items.push(index.columns.item[slot as usize]);
                    }
                });
                if items.len() == limit {
                    break;
                }
            }
        });
        items
    }

    /// The speakers of whose name a query has a word, each with a turn of some of their conversations that pass a filter.
    pub(crate) fn speakers_named_in(
        &self,
        query: &str,
        filter: &Filter,
        permissions: Option<&Permissions>,
    ) -> BTreeMap<String, Vec<TurnId>> {
        let words = words_of(query);
        let mut found = BTreeMap::<String, Vec<TurnId>>::new();
        self.with_segments(|segments| {
            for index in segments {
                let named = BTreeSet::from_iter(words.iter().flat_map(|word| index.speakers.named(word)));
                if named.is_empty() {
                    continue;
                }
                let columns = &index.columns;
                let mut seen = BTreeMap::<u32, BTreeSet<u32>>::new();
                for slot in each_bit(&index.passing(filter, permissions)).map(|slot| slot as usize) {
                    let speaker = columns.speaker[slot];
                    if let Item::Turn(turn) = columns.item[slot]
                        && named.contains(&speaker)
                    {
                        let conversations = seen.entry(speaker).or_default();
                        if conversations.len() < CONVERSATIONS_MAX && conversations.insert(columns.chain[slot]) {
                            let name = index.names.speakers.name(speaker).to_owned();
                            found.entry(name).or_default().push(turn);
                        }
                    }
                }
            }
        });
        found
    }

    /// The keys of the projects that have had an item here.
    pub(crate) fn project_keys(&self) -> BTreeSet<String> {
        BTreeSet::from_iter(self.gather(|index| index.names.projects.all()))
    }

    pub(super) fn passing(&self, filter: &Filter, permissions: Option<&Permissions>) -> Vec<u64> {
        Compiled::new(filter, &self.names)
            .permitted(permissions, &self.names)
            .passing(self)
    }
}
