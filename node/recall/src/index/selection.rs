//! Selects the candidates of a briefing. The memories in scope are filtered and sorted once for all of its groups.

use std::collections::HashMap;
use std::num::NonZeroU64;
use std::ops::Range;
use std::sync::Arc;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Permissions;

use super::columns::flag;
use super::filter::{Compiled, has_tags, tag_forms};
use super::{Filter, TenantIndex, each_bit};

/// One group of memories.
pub(crate) struct Selection {
    /// Any of these, or all kinds if it is empty.
    pub(crate) kinds: &'static [Kind],
    /// All of these.
    pub(crate) tags: &'static [&'static str],
    /// Only so many of the newest with those kinds and tags are considered.
    pub(crate) window: usize,
    pub(crate) only_explicit: bool,
    /// Whether it has only suggestions, or none.
    pub(crate) suggestions: bool,
    /// The authors take turns to fill it, each with their newest first.
    pub(crate) limit: usize,
}

/// A memory, with what a briefing chooses by before it reads the row.
pub(crate) struct Listed {
    pub(crate) id: MemoryId,
    pub(crate) kind: Kind,
    pub(crate) confidence: Confidence,
    pub(crate) validity: Range<Millis>,
    pub(crate) author: Arc<str>,
    /// From [`super::Document::classified`].
    pub(crate) summary: Option<NonZeroU64>,
}

struct Entry<'a> {
    valid_from: i64,
    segment: usize,
    slot: usize,
    /// The same for one author in all segments.
    author: usize,
    kind: u8,
    tags: &'a [u32],
}

impl TenantIndex {
    /// The memories that pass a filter and are in any of the selections, newest first.
    pub(crate) fn selected(
        &self,
        filter: &Filter,
        permissions: Option<&Permissions>,
        selections: &[Selection],
    ) -> Vec<Listed> {
        self.with_segments(|segments| {
            let (entries, authors) = newest_first(segments, filter, permissions);
            let mut is_selected = vec![false; entries.len()];
            for selection in selections {
                selection
                    .positions(segments, &entries, authors)
                    .for_each(|at| is_selected[at] = true);
            }
            let chosen = entries.iter().zip(is_selected).filter(|(_, is_selected)| *is_selected);
            chosen
                .filter_map(|(entry, _)| segments[entry.segment].listed(entry.slot))
                .collect()
        })
    }

    fn listed(&self, slot: usize) -> Option<Listed> {
        let columns = &self.columns;
        let Item::Memory(id) = columns.item[slot] else {
            return None;
        };
        Some(Listed {
            id,
            kind: Kind::from_number(columns.kind[slot])?,
            confidence: columns.confidence[slot],
            validity: columns.valid_from(slot)..Millis(columns.valid_to[slot]),
            author: self.names.authors.shared(columns.author[slot])?,
            summary: columns.summary(slot),
        })
    }
}

/// What passes the filter, and the number of its authors.
fn newest_first<'a>(
    segments: &[&'a TenantIndex],
    filter: &Filter,
    permissions: Option<&Permissions>,
) -> (Vec<Entry<'a>>, usize) {
    let (mut entries, mut authors) = (Vec::new(), HashMap::new());
    for (segment, &index) in segments.iter().enumerate() {
        let (columns, names) = (&index.columns, &index.names);
        let passes = Compiled::new(filter, names)
            .permitted(permissions, names)
            .passing(index);
        let mut renumbered = vec![None; names.authors.len()];
        for slot in each_bit(&passes).map(|slot| slot as usize) {
            let (own, next) = (columns.author[slot], authors.len());
            let shared = || *authors.entry(names.authors.name(own)).or_insert(next);
            entries.push(Entry {
                valid_from: columns.valid_from[slot],
                segment,
                slot,
                author: *renumbered[own as usize].get_or_insert_with(shared),
                kind: columns.kind[slot],
                tags: columns.tags(slot),
            });
        }
    }
    let item = |entry: &Entry<'_>| segments[entry.segment].columns.item[entry.slot];
    // Slots are mostly in the order of time, and the stable sort makes use of such runs.
    entries.sort_by(|a, b| b.valid_from.cmp(&a.valid_from).then_with(|| item(a).cmp(&item(b))));
    entries.dedup_by(|a, b| a.valid_from == b.valid_from && item(a) == item(b));
    (entries, authors.len())
}

impl Selection {
    /// Where its members are among `entries`.
    fn positions(
        &self,
        segments: &[&TenantIndex],
        entries: &[Entry<'_>],
        authors: usize,
    ) -> impl Iterator<Item = usize> {
        let tags_in = |index: &&TenantIndex| Vec::from_iter(self.tags.iter().map(|tag| tag_forms(tag, &index.names)));
        let tags = Vec::from_iter(segments.iter().map(tags_in));
        let kinds = self.kinds.iter().fold(0_u16, |bits, kind| bits | 1 << kind.number());
        let of_type = entries.iter().enumerate().filter(|(_, entry)| {
            has_tags(entry.tags, &tags[entry.segment]) && (kinds == 0 || kinds >> entry.kind & 1 == 1)
        });
        let (mut counts, mut rounds) = (vec![0_usize; authors], Vec::new());
        for (at, entry) in of_type.take(self.window) {
            let columns = &segments[entry.segment].columns;
            if (columns.flags[entry.slot] & flag::SUGGESTION != 0) == self.suggestions
                && (!self.only_explicit || columns.confidence[entry.slot] == Confidence::Explicit)
            {
                counts[entry.author] += 1;
                rounds.push((counts[entry.author], at));
            }
        }
        if rounds.len() > self.limit {
            rounds.select_nth_unstable(self.limit);
        }
        rounds.into_iter().take(self.limit).map(|(_, at)| at)
    }
}
