//! Memories in the order in which they were stored. IDs do not give it, because imported ones can be anything.

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::governance::permissions::Permissions;

use super::filter::Compiled;
use super::query::Filter;
use super::{TenantIndex, each_bit};

/// A position is 48 bits of time, then the last 80 bits of the ID.
const ID_BITS: u32 = 80;

impl TenantIndex {
    /// The first `limit` memories that pass `filter` after the position `after`, each with its own position. Without `authors`,
    /// those of all authors count.
    pub fn by_time(
        &self,
        authors: &[String],
        (filter, permissions): (&Filter, Option<&Permissions>),
        newest_first: bool,
        after: Option<u128>,
        limit: usize,
    ) -> Vec<(u128, MemoryId)> {
        let mut found = self.gather(|index| index.positions(authors, (filter, permissions), newest_first, after));
        if found.len() > limit {
            found.select_nth_unstable(limit);
            found.truncate(limit);
        }
        found.sort_unstable();
        found
    }

    fn positions(
        &self,
        authors: &[String],
        (filter, permissions): (&Filter, Option<&Permissions>),
        newest_first: bool,
        after: Option<u128>,
    ) -> Vec<(u128, MemoryId)> {
        let compiled = Compiled::new(filter, &self.names).permitted(permissions, &self.names);
        let passes = compiled.passing(self);
        let numbers: Vec<u32> = authors
            .iter()
            .filter_map(|author| self.names.authors.find(author))
            .collect();
        let is_theirs = |slot: &u32| authors.is_empty() || numbers.contains(&self.columns.author[*slot as usize]);
        let positioned = each_bit(&passes).filter(is_theirs).filter_map(|slot| {
            let Item::Memory(id) = self.columns.item[slot as usize] else {
                return None;
            };
            let time = self.columns.recorded_at[slot as usize]
                .clamp(0, (1 << 48) - 1)
                .unsigned_abs();
            let position = u128::from(time) << ID_BITS | u128::from_be_bytes(id.bytes()) & ((1 << ID_BITS) - 1);
            Some((if newest_first { !position } else { position }, id))
        });
        positioned.filter(|(position, _)| Some(*position) > after).collect()
    }
}
