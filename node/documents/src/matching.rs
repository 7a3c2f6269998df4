//! Decides which units of a file make a section, and which stored section each of those continues.
//!
//! Every unit starts out free. The steps of [`Import::plan`](crate::Import::plan) then either withhold a unit, or put it into a slot,
//! which is one section of the file as it is now. A slot without a stored section is new. A stored section without a slot has been
//! dropped by the file.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::order::Order as _;
use waggle_domain::graph::section::SectionLocation;
use waggle_formats::vault::documents::Page;
use waggle_formats::vault::documents::units::{Units, spellings, text_digest};

use crate::stored::{Correction, StoredSection};

/// The distance between the positions of a new page's sections.
const POSITION_GAP: u64 = 1 << 32;
/// With more pairs to choose from in one place, only their order counts.
const COMPARED_MAX: usize = 2_500;

/// A section of the page as it is now.
pub(crate) struct Slot {
    pub(crate) units: Vec<usize>,
    /// An index into the stored sections.
    pub(crate) stored: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Free,
    Taken,
    /// It was erased, and is in no section.
    Withheld,
}

pub(crate) struct Matching<'a> {
    pub(crate) units: &'a Units,
    pub(crate) stored: Vec<StoredSection>,
    pub(crate) slots: Vec<Slot>,
    /// The units with an erasure's mark that no guard of this page has, in their order.
    pub(crate) held: Vec<usize>,
    /// The page is released, so the sentences of its deleted sections count as new text.
    pub(crate) ends_deletions: bool,
    /// The short and long digests that each masked unit has in the file.
    unmasked: BTreeMap<usize, Vec<(u64, u128)>>,
    /// The stored sections that have a slot, or need none.
    settled: BTreeSet<usize>,
    uses: Vec<Use>,
    /// The units by the digest of their text. A masked one is also under its text in the file, or masking would bring a deleted sentence back.
    by_text: BTreeMap<u128, Vec<usize>>,
}

impl<'a> Matching<'a> {
    pub(crate) fn new(units: &'a Units, page: &Page, stored: Vec<StoredSection>) -> Self {
        let unmasked = page.unmasked_of(units);
        let mut by_text = BTreeMap::<_, Vec<_>>::new();
        for (number, unit) in units.all.iter().enumerate() {
            by_text.entry(text_digest(unit.digest)).or_default().push(number);
            for (_, digest) in unmasked.get(&number).into_iter().flatten() {
                by_text.entry(text_digest(*digest)).or_default().push(number);
            }
        }
        let mut matching = Self {
            units,
            stored: Vec::new(),
            slots: Vec::new(),
            held: Vec::new(),
            ends_deletions: false,
            unmasked,
            settled: BTreeSet::new(),
            uses: vec![Use::Free; units.all.len()],
            by_text,
        };
        matching.add(stored);
        matching
    }

    /// Adds sections with which the file is compared.
    pub(crate) fn add(&mut self, sections: impl IntoIterator<Item = StoredSection>) {
        for mut stored in sections {
            stored.digests = self.digests_of(&stored.place, &stored.digests);
            self.stored.push(stored);
        }
    }

    /// A section's long digests, which are `known` unless it was imported before format 9, or at another site.
    pub(crate) fn digests_of(&self, place: &SectionLocation, known: &[u128]) -> Vec<u128> {
        if known.len() == place.units.len() {
            return known.to_vec();
        }
        let mut digests = self.units.lengthen(place);
        for (digest, short) in digests.iter_mut().zip(&place.units) {
            if let Some((_, long)) = self.unmasked.values().flatten().find(|(own, _)| own == short) {
                *digest = *long;
            }
        }
        digests
    }

    /// The long digests that a unit had before it was masked.
    pub(crate) fn unmasked_of(&self, unit: usize) -> impl Iterator<Item = u128> {
        self.unmasked
            .get(&unit)
            .into_iter()
            .flatten()
            .map(|(_, digest)| *digest)
    }

    /// Whether every stored section is only a row, or there is none.
    pub(crate) fn has_no_memories(&self) -> bool {
        self.stored.iter().all(|stored| stored.memory.is_none())
    }

    pub(crate) fn is_free(&self, unit: usize) -> bool {
        self.uses.get(unit) == Some(&Use::Free)
    }

    pub(crate) fn free(&self) -> Vec<usize> {
        (0..self.uses.len()).filter(|unit| self.is_free(*unit)).collect()
    }

    pub(crate) fn distinct_units(&self) -> usize {
        BTreeSet::from_iter(self.units.all.iter().map(|unit| text_digest(unit.digest))).len()
    }

    /// Whether the page has a unit with this text.
    pub(crate) fn has(&self, digest: u128) -> bool {
        self.by_text.contains_key(&text_digest(digest))
    }

    /// The units that have the words of this digest, whatever their emphasis, punctuation and case.
    pub(crate) fn alike(&self, digest: u128) -> impl Iterator<Item = usize> {
        self.by_text
            .range(spellings(digest))
            .flat_map(|(_, units)| units)
            .copied()
    }

    /// Whether the page has a unit with these words.
    pub(crate) fn has_alike(&self, digest: u128) -> bool {
        self.alike(digest).next().is_some()
    }

    pub(crate) fn is_withheld(&self, unit: usize) -> bool {
        self.uses[unit] == Use::Withheld
    }

    /// Whether a unit is in a memory after this import. The slots must be in the file's order.
    pub(crate) fn is_stored(&self, unit: usize) -> bool {
        let next = self.slots.partition_point(|slot| slot.units[0] <= unit);
        let Some(slot) = self.slots[..next].last().filter(|slot| slot.units.contains(&unit)) else {
            return false;
        };
        let stays_removed = |stored: &StoredSection| {
            stored.memory.is_none() && (stored.is_guard() || stored.digests == self.units.digests(&slot.units))
        };
        !slot.stored.is_some_and(|index| stays_removed(&self.stored[index]))
    }

    /// The indexes of the stored sections that have no slot yet.
    pub(crate) fn unsettled(&self) -> Vec<usize> {
        (0..self.stored.len())
            .filter(|index| !self.settled.contains(index))
            .collect()
    }

    /// Gives these units to a section that is not among the stored ones yet.
    pub(crate) fn assign(&mut self, units: Vec<usize>, stored: StoredSection) {
        self.add([stored]);
        self.take(units, Some(self.stored.len() - 1));
    }

    fn take(&mut self, units: Vec<usize>, stored: Option<usize>) {
        for unit in &units {
            self.uses[*unit] = Use::Taken;
        }
        self.settled.extend(stored);
        self.slots.push(Slot { units, stored });
    }

    /// Gives each stored section the run of units that has exactly its imported text. A page can have the same text twice, so a run under
    /// the section's own heading is tried first.
    pub(crate) fn match_unchanged(&mut self) {
        let mut waiting = self.unsettled();
        waiting.retain(|index| {
            let stored = &self.stored[*index];
            let is_released = self.ends_deletions && stored.is_deleted();
            !stored.is_of_format_7 && stored.correction != Some(Correction::Held) && !is_released
        });
        // Two stored sections can have the same text: one was merged into its twin, or a peer erased one and stored a clean copy. The
        // live one must get the text, so merged and erased sections choose last. So does a deleted one whose text was stored again.
        waiting.order_by_key(|index| {
            let stored = &self.stored[*index];
            (
                matches!(stored.correction, Some(Correction::Merged | Correction::Erased))
                    || (stored.is_deleted() && stored.is_rewritten()),
                stored.place.position,
                stored.id,
            )
        });
        for needs_heading in [true, false] {
            let mut after = 0;
            for index in &waiting {
                let StoredSection { place, digests, .. } = &self.stored[*index];
                let heading = Some(place.heading).filter(|_| needs_heading);
                if !self.settled.contains(index)
                    && let Some(run) = self.find(digests, heading, after)
                {
                    after = run[run.len() - 1];
                    self.take(run, Some(*index));
                }
            }
        }
        for index in waiting {
            self.prefer_to_plain_twin(index);
        }
    }

    /// After a clear, an import and the clear's undo, a page has each section twice. The one that somebody has corrected stays.
    fn prefer_to_plain_twin(&mut self, index: usize) {
        let corrected = &self.stored[index];
        if self.settled.contains(&index) || !corrected.is_live() || corrected.is_plain() {
            return;
        }
        for slot in &mut self.slots {
            let is_twin =
                |twin: &mut usize| self.stored[*twin].is_plain() && self.stored[*twin].digests == corrected.digests;
            if let Some(twin) = slot.stored.take_if(is_twin) {
                slot.stored = Some(index);
                self.settled.remove(&twin);
                self.settled.insert(index);
                return;
            }
        }
    }

    /// Free units with these digests that follow each other, from `after` on if there are any.
    pub(crate) fn find(&self, digests: &[u128], heading: Option<u64>, after: usize) -> Option<Vec<usize>> {
        let starts = self.by_text.get(&text_digest(*digests.first()?))?;
        let (earlier, later) = starts.split_at(starts.partition_point(|start| *start < after));
        let all = &self.units.all;
        for start in later.iter().chain(earlier).copied() {
            if !self.is_free(start) || heading.is_some_and(|own| own != self.units.heading(start)) {
                continue;
            }
            let shown = (start..all.len()).filter(|unit| self.uses[*unit] != Use::Withheld);
            let mut run = Vec::new();
            for (unit, digest) in shown.zip(digests) {
                if !self.is_free(unit) || all[unit].digest != *digest || all[unit].part != all[start].part {
                    break;
                }
                run.push(unit);
            }
            if run.len() == digests.len() {
                return Some(run);
            }
        }
        None
    }

    /// A free unit for each of these digests whose words the page still has, in whatever order.
    pub(crate) fn remains_of(&self, digests: &[u128]) -> Vec<usize> {
        let mut found: Vec<usize> = Vec::new();
        for digest in digests {
            let equal = self.alike(*digest);
            let unused = equal.filter(|unit| self.is_free(*unit) && !found.contains(unit));
            // Of equal sentences, the one beside the last is meant.
            let last = found.last().copied().unwrap_or(0);
            let differs = |unit: usize| text_digest(self.units.all[unit].digest) != text_digest(*digest);
            found.extend(unused.min_by_key(|unit| (differs(*unit), unit.abs_diff(last + 1))));
        }
        found
    }

    pub(crate) fn withhold(&mut self, units: &[usize]) {
        for unit in units {
            self.uses[*unit] = Use::Withheld;
        }
    }

    /// Divides the free units into new slots, and sorts all slots into the file's order.
    pub(crate) fn group_new_text(&mut self) {
        // While a stored section is unmatched, a gap may be that section's new text, and must not be added to a neighbour.
        let has_only_additions = self
            .unsettled()
            .iter()
            .all(|index| !self.stored[*index].may_be_revised());
        let mut ends = BTreeMap::new();
        for (number, slot) in self.slots.iter().enumerate() {
            if slot.stored.is_some_and(|index| self.stored[index].is_plain()) {
                ends.extend([slot.units[0], slot.units[slot.units.len() - 1]].map(|unit| (unit, number)));
            }
        }
        let units = self.units;
        let shown = Vec::from_iter((0..units.all.len()).filter(|unit| self.uses[*unit] != Use::Withheld));
        let is_one_gap =
            |a: &usize, b: &usize| self.uses[*a] == self.uses[*b] && units.all[*a].part == units.all[*b].part;
        let gaps = Vec::from_iter(shown.chunk_by(is_one_gap).filter(|run| self.is_free(run[0])));
        for gap in gaps {
            if !(has_only_additions && self.join_neighbour(gap, &ends)) {
                for section in units.pack(gap) {
                    self.take(section.to_vec(), None);
                }
            }
        }
        self.slots.order_by_key(|slot| slot.units[0]);
    }

    /// Adds a short gap to the uncorrected section beside it, if the gap fits. Otherwise a growing page would crumble into short sections.
    /// `ends` has the slots by their first and last units.
    fn join_neighbour(&mut self, gap: &[usize], ends: &BTreeMap<usize, usize>) -> bool {
        for neighbour in [gap[0].wrapping_sub(1), gap[gap.len() - 1] + 1] {
            let Some(slot) = ends.get(&neighbour).map(|number| &mut self.slots[*number]) else {
                continue;
            };
            let mut joined = [&slot.units, gap].concat();
            joined.sort_unstable();
            let is_same_part = self.units.all[neighbour].part == self.units.all[gap[0]].part;
            if is_same_part && self.units.fitting(&joined) == joined.len() {
                slot.units = joined;
                return true;
            }
        }
        false
    }

    /// Finds for each new slot the stored section that it revises, among those that `may_pair`. Shared sentences decide first, and then the
    /// position.
    pub(crate) fn match_revised(&mut self, may_pair: impl Fn(&StoredSection) -> bool) {
        let is_open = |index: &usize| self.stored[*index].may_be_revised() && may_pair(&self.stored[*index]);
        let mut open = BTreeSet::from_iter(self.unsettled().into_iter().filter(is_open));
        self.pair_by_units(&open);
        self.pair_by_place(&open, true);
        // The last pass pairs text that has another heading and other words. That is too weak a reason to take the text for a section
        // which somebody deleted or erased.
        open.retain(|index| self.stored[*index].memory.is_some());
        self.pair_by_place(&open, false);
    }

    fn join(&mut self, slot: usize, index: usize) {
        if self.slots[slot].stored.is_none() && self.settled.insert(index) {
            self.slots[slot].stored = Some(index);
        }
    }

    /// Pairs each slot with the stored section of which it has most units. A sentence that several sections have does not count.
    fn pair_by_units(&mut self, open: &BTreeSet<usize>) {
        let mut holders = BTreeMap::<u128, BTreeSet<usize>>::new();
        for (index, stored) in self.stored.iter().enumerate() {
            for digest in stored
                .digests
                .iter()
                .filter(|_| stored.correction != Some(Correction::Held))
            {
                holders.entry(text_digest(*digest)).or_default().insert(index);
            }
        }
        let mut shared = BTreeMap::<(usize, usize), usize>::new();
        for (number, slot) in self.slots.iter().enumerate().filter(|(_, slot)| slot.stored.is_none()) {
            for digest in self.units.digests(&slot.units) {
                let only = holders.get(&text_digest(digest)).filter(|all| all.len() == 1);
                if let Some(index) = only.and_then(BTreeSet::first).filter(|index| open.contains(index)) {
                    *shared.entry((number, *index)).or_default() += 1;
                }
            }
        }
        let mut pairs = Vec::from_iter(shared);
        pairs.order_by_key(|(_, count)| Reverse(*count));
        for ((slot, index), _) in pairs {
            self.join(slot, index);
        }
    }

    /// Pairs the slots and stored sections that follow the same matched section: under an equal heading, or else under a heading that has
    /// changed.
    fn pair_by_place(&mut self, open: &BTreeSet<usize>, needs_heading: bool) {
        let old_headings = BTreeSet::from_iter(self.stored.iter().map(|stored| stored.place.heading));
        let new_headings = BTreeSet::from_iter(self.units.headings.iter().copied());
        let mut groups = BTreeMap::<_, (Vec<usize>, Vec<usize>)>::new();

        let mut last = BTreeMap::new();
        let mut by_position = Vec::from_iter(0..self.stored.len());
        by_position.order_by_key(|index| self.stored[*index].place.position);
        for index in by_position {
            let heading = self.stored[index].place.heading;
            let scope = Some(heading).filter(|_| needs_heading);
            if self.settled.contains(&index) {
                last.insert(scope, index);
            } else if open.contains(&index) && (needs_heading || !new_headings.contains(&heading)) {
                groups
                    .entry((scope, last.get(&scope).copied()))
                    .or_default()
                    .0
                    .push(index);
            }
        }
        last.clear();
        for (number, slot) in self.slots.iter().enumerate() {
            let heading = self.units.heading(slot.units[0]);
            let scope = Some(heading).filter(|_| needs_heading);
            if let Some(index) = slot.stored {
                last.insert(scope, index);
            } else if needs_heading || !old_headings.contains(&heading) {
                groups
                    .entry((scope, last.get(&scope).copied()))
                    .or_default()
                    .1
                    .push(number);
            }
        }
        for (olds, news) in groups.into_values() {
            self.pair_group(&olds, &news);
        }
    }

    /// Pairs the stored sections and the slots of one gap, in their order if they are equally many, and otherwise by their shared words.
    fn pair_group(&mut self, olds: &[usize], news: &[usize]) {
        if olds.len() == news.len() || olds.len() * news.len() > COMPARED_MAX {
            for (index, slot) in olds.iter().zip(news) {
                self.join(*slot, *index);
            }
            return;
        }
        let texts = Vec::from_iter(
            news.iter()
                .map(|slot| words(&self.units.content(&self.slots[*slot].units))),
        );
        let mut pairs = Vec::new();
        for index in olds {
            let old = self.stored[*index].memory.as_ref().map(|memory| words(&memory.content));
            for (slot, new) in news.iter().zip(&texts) {
                let likeness = old
                    .as_ref()
                    .map(|old| 1_000 * (old & new).len() / (old | new).len().max(1));
                pairs.push((likeness, *slot, *index));
            }
        }
        pairs.order_by_key(|(likeness, ..)| Reverse(*likeness));
        for (_, slot, index) in pairs {
            self.join(slot, index);
        }
    }

    /// A position for each slot. As many as possible keep the one that they have.
    pub(crate) fn positions(&self) -> Vec<u64> {
        let position_of = |slot: &Slot| {
            let stored = self.stored.get(slot.stored?).filter(|stored| !stored.is_of_format_7)?;
            Some(stored.place.position)
        };
        let kept = longest_ascent(&Vec::from_iter(self.slots.iter().map(position_of)));
        let mut all = Vec::new();
        for (number, position) in kept.into_iter().chain([(self.slots.len(), u64::MAX)]) {
            let start = all.last().copied().unwrap_or(0);
            let count = (number - all.len()) as u64;
            let step = POSITION_GAP.min((position - start) / (count + 1));
            if step == 0 {
                return (1..=self.slots.len() as u64).map(|rank| rank * POSITION_GAP).collect();
            }
            all.extend((1..=count).map(|rank| start + rank * step));
            all.push(position);
        }
        all.pop();
        all
    }
}

/// The distinct words of a section's text, without its label.
pub(crate) fn words(content: &str) -> BTreeSet<String> {
    let text = content.split_once('\n').map_or(content, |(_, text)| text);
    let all = text
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty());
    all.map(str::to_lowercase).collect()
}

/// The longest strictly increasing subsequence of the values that are there, with their indexes.
fn longest_ascent(values: &[Option<u64>]) -> Vec<(usize, u64)> {
    // The lowest end of an ascent of each length, and the predecessor of each value in its own.
    let mut ends: Vec<(usize, u64)> = Vec::new();
    let mut before = BTreeMap::new();
    for (index, value) in values.iter().enumerate() {
        let Some(value) = *value else { continue };
        let length = ends.partition_point(|(_, end)| *end < value);
        before.extend(length.checked_sub(1).map(|shorter| (index, ends[shorter])));
        match ends.get_mut(length) {
            Some(end) => *end = (index, value),
            None => ends.push((index, value)),
        }
    }
    let chain = std::iter::successors(ends.last().copied(), |(index, _)| before.get(index).copied());
    let mut ascent = Vec::from_iter(chain);
    ascent.reverse();
    ascent
}
