//! Decides which units of a page make a section, and which stored section each of those is.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::known::{Correction, Known};
use super::units::{Units, essence, spellings};

/// The distance between the positions of a new page's sections.
const POSITION_GAP: u64 = 1 << 32;
/// With more pairs to choose from in one place, only their order counts.
const COMPARED_MAX: usize = 2_500;

/// A section of the page as it is now.
pub(super) struct Slot {
    pub(super) units: Vec<usize>,
    /// An index into the stored sections.
    pub(super) known: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Free,
    Taken,
    /// It was erased, and is in no section.
    Withheld,
}

pub(super) struct Matching<'a> {
    pub(super) units: &'a Units,
    pub(super) known: Vec<Known>,
    pub(super) slots: Vec<Slot>,
    /// The stored sections that have a slot, or need none.
    settled: BTreeSet<usize>,
    uses: Vec<Use>,
    /// The units by their essence.
    by_essence: BTreeMap<u64, Vec<usize>>,
}

impl<'a> Matching<'a> {
    pub(super) fn new(units: &'a Units) -> Self {
        let mut by_essence = BTreeMap::<_, Vec<_>>::new();
        for (number, unit) in units.all.iter().enumerate() {
            by_essence.entry(essence(unit.digest)).or_default().push(number);
        }
        Self {
            units,
            known: Vec::new(),
            slots: Vec::new(),
            settled: BTreeSet::new(),
            uses: vec![Use::Free; units.all.len()],
            by_essence,
        }
    }

    pub(super) fn is_free(&self, unit: usize) -> bool {
        self.uses.get(unit) == Some(&Use::Free)
    }

    pub(super) fn free(&self) -> Vec<usize> {
        (0..self.uses.len()).filter(|unit| self.is_free(*unit)).collect()
    }

    pub(super) fn distinct_units(&self) -> usize {
        self.by_essence.len()
    }

    /// Whether the page has a unit with this text.
    pub(super) fn has(&self, digest: u64) -> bool {
        self.by_essence.contains_key(&essence(digest))
    }

    /// The units with its words, whatever their emphasis, punctuation and case.
    pub(super) fn alike(&self, digest: u64) -> impl Iterator<Item = usize> {
        self.by_essence
            .range(spellings(digest))
            .flat_map(|(_, units)| units)
            .copied()
    }

    pub(super) fn unsettled(&self) -> Vec<usize> {
        (0..self.known.len())
            .filter(|index| !self.settled.contains(index))
            .collect()
    }

    /// Gives these units to a section that is not among the known ones yet.
    pub(super) fn assign(&mut self, units: Vec<usize>, known: Known) {
        self.known.push(known);
        self.take(units, Some(self.known.len() - 1));
    }

    fn take(&mut self, units: Vec<usize>, known: Option<usize>) {
        for unit in &units {
            self.uses[*unit] = Use::Taken;
        }
        self.settled.extend(known);
        self.slots.push(Slot { units, known });
    }

    /// Leaves each known section where the page still has its text, under its own heading if it can.
    pub(super) fn anchor(&mut self) {
        let mut waiting = self.unsettled();
        waiting.retain(|index| !self.known[*index].is_earlier);
        // What was merged into its twin must not take the twin's place. Nor must what a peer has erased and stored clean.
        waiting.sort_by_key(|index| {
            let known = &self.known[*index];
            (
                matches!(known.correction, Some(Correction::Merged | Correction::Erased)),
                known.place.position,
                known.id,
            )
        });
        for needs_heading in [true, false] {
            let mut after = 0;
            for index in &waiting {
                let place = &self.known[*index].place;
                let heading = Some(place.heading).filter(|_| needs_heading);
                if !self.settled.contains(index)
                    && let Some(run) = self.find(&place.units, heading, after)
                {
                    after = run[run.len() - 1];
                    self.take(run, Some(*index));
                }
            }
        }
    }

    /// Free units with these digests that follow each other, from `after` on if there are any.
    pub(super) fn find(&self, digests: &[u64], heading: Option<u64>, after: usize) -> Option<Vec<usize>> {
        let starts = self.by_essence.get(&essence(*digests.first()?))?;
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
    pub(super) fn remains_of(&self, digests: &[u64]) -> Vec<usize> {
        let mut found: Vec<usize> = Vec::new();
        for digest in digests {
            let equal = self.alike(*digest);
            let unused = equal.filter(|unit| self.is_free(*unit) && !found.contains(unit));
            // Of equal sentences, the one beside the last is meant.
            let last = found.last().copied().unwrap_or(0);
            let differs = |unit: usize| essence(self.units.all[unit].digest) != essence(*digest);
            found.extend(unused.min_by_key(|unit| (differs(*unit), unit.abs_diff(last + 1))));
        }
        found
    }

    pub(super) fn withhold(&mut self, units: &[usize]) {
        for unit in units {
            self.uses[*unit] = Use::Withheld;
        }
    }

    /// Makes sections of the units that are left, and puts all in the page's order.
    pub(super) fn pack(&mut self) {
        // Otherwise a gap may be the new text of a section that nothing has matched yet.
        let has_only_additions = self.unsettled().iter().all(|index| self.known[*index].is_outgrown());
        let mut ends = BTreeMap::new();
        for (number, slot) in self.slots.iter().enumerate() {
            if slot.known.is_some_and(|index| self.known[index].is_plain()) {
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
        self.slots.sort_by_key(|slot| slot.units[0]);
    }

    /// Keeps a page from crumbling into short sections as it grows. `ends` has the slots by their first and last units.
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

    /// Finds for each new section the stored one that it revises, among those that `may_pair`.
    pub(super) fn pair(&mut self, may_pair: impl Fn(&Known) -> bool) {
        let is_open = |index: &usize| !self.known[*index].is_outgrown() && may_pair(&self.known[*index]);
        let mut open = BTreeSet::from_iter(self.unsettled().into_iter().filter(is_open));
        self.pair_by_units(&open);
        self.pair_by_place(&open, true);
        // Under another heading and in other words, nothing says that this is the text which somebody has withdrawn.
        open.retain(|index| self.known[*index].memory.is_some());
        self.pair_by_place(&open, false);
    }

    fn join(&mut self, slot: usize, index: usize) {
        if self.slots[slot].known.is_none() && self.settled.insert(index) {
            self.slots[slot].known = Some(index);
        }
    }

    /// A sentence that several sections have says nothing about which is which.
    fn pair_by_units(&mut self, open: &BTreeSet<usize>) {
        let mut holders = BTreeMap::<u64, BTreeSet<usize>>::new();
        for (index, known) in self.known.iter().enumerate() {
            for digest in &known.place.units {
                holders.entry(essence(*digest)).or_default().insert(index);
            }
        }
        let mut shared = BTreeMap::<(usize, usize), usize>::new();
        for (number, slot) in self.slots.iter().enumerate().filter(|(_, slot)| slot.known.is_none()) {
            for digest in self.units.digests(&slot.units) {
                let only = holders.get(&essence(digest)).filter(|all| all.len() == 1);
                if let Some(index) = only.and_then(BTreeSet::first).filter(|index| open.contains(index)) {
                    *shared.entry((number, *index)).or_default() += 1;
                }
            }
        }
        let mut pairs = Vec::from_iter(shared);
        pairs.sort_by_key(|(_, count)| Reverse(*count));
        for ((slot, index), _) in pairs {
            self.join(slot, index);
        }
    }

    /// Pairs sections that follow the same one: under an equal heading, or else under headings that have changed.
    fn pair_by_place(&mut self, open: &BTreeSet<usize>, needs_heading: bool) {
        let old_headings = BTreeSet::from_iter(self.known.iter().map(|known| known.place.heading));
        let new_headings = BTreeSet::from_iter(self.units.headings.iter().copied());
        let mut groups = BTreeMap::<_, (Vec<usize>, Vec<usize>)>::new();

        let mut last = BTreeMap::new();
        let mut by_position = Vec::from_iter(0..self.known.len());
        by_position.sort_by_key(|index| self.known[*index].place.position);
        for index in by_position {
            let heading = self.known[index].place.heading;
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
            if let Some(index) = slot.known {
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

    /// Where their numbers differ, the words tell which belong together.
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
            let old = self.known[*index].memory.as_ref().map(|memory| words(&memory.content));
            for (slot, new) in news.iter().zip(&texts) {
                let likeness = old
                    .as_ref()
                    .map(|old| 1_000 * (old & new).len() / (old | new).len().max(1));
                pairs.push((likeness, *slot, *index));
            }
        }
        pairs.sort_by_key(|(likeness, ..)| Reverse(*likeness));
        for (_, slot, index) in pairs {
            self.join(slot, index);
        }
    }

    /// A position for each slot. As many as possible keep the one that they have.
    pub(super) fn positions(&self) -> Vec<u64> {
        let stored = |slot: &Slot| {
            let known = self.known.get(slot.known?).filter(|known| !known.is_earlier)?;
            Some(known.place.position)
        };
        let kept = longest_ascent(&Vec::from_iter(self.slots.iter().map(stored)));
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
pub(super) fn words(content: &str) -> BTreeSet<String> {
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
