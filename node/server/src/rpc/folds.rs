//! Finds the changes that a list of activity shows as one line: many by one writer in one project within a day.

use std::collections::BTreeSet;

use waggle_domain::base::time::Millis;
use waggle_domain::graph::change::{Change, ChangeKind};
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::curation::is_extracted;
use waggle_domain::state::tables::typed::TenantRows;

use super::feed;

/// So many changes by one writer in one project are one line.
const FOLDED_MIN: usize = 10;
/// The changes that one list looks ahead at, and the memories of one line that it reads. Further ones are only counted.
const STEPS_MAX: usize = 100_000;
const READ_MAX: usize = 5_000;

#[derive(Default)]
pub(super) struct Folds {
    /// The numbers of the changes that are in a line, and of those that were too few for one.
    folded: BTreeSet<u64>,
    single: BTreeSet<u64>,
    steps: usize,
}

impl Folds {
    pub(super) fn covers(&self, number: u64) -> bool {
        self.folded.contains(&number)
    }

    /// If this is the latest of many changes: the number of their notes, and the time of the first. None is before `earliest`.
    pub(super) fn starting_at(
        &mut self,
        rows: TenantRows<'_>,
        number: u64,
        latest: &Change,
        earliest: Millis,
    ) -> Option<(u32, Millis)> {
        if self.single.contains(&number) {
            return None;
        }
        let mut numbers = Vec::new();
        let mut notes = BTreeSet::new();
        let mut since = latest.at;
        for (number, change) in feed::changes_back(rows, number).take(STEPS_MAX.saturating_sub(self.steps)) {
            self.steps += 1;
            if change.at < latest.at.plus(-Millis::DAY).max(earliest) {
                break;
            }
            let is_shown = matches!(
                change.kind,
                ChangeKind::Created | ChangeKind::Updated | ChangeKind::Closed
            );
            let is_alike = (&change.author, &change.scope.project) == (&latest.author, &latest.scope.project);
            let is_note = |memory: Memory| !is_extracted(&memory) && !memory.attributes.is_document();
            if is_shown && is_alike && (notes.len() >= READ_MAX || rows.memory(change.memory).is_some_and(is_note)) {
                numbers.push(number);
                notes.insert(change.memory);
                since = change.at;
            }
        }
        if notes.len() < FOLDED_MIN {
            self.single.extend(numbers);
            return None;
        }
        self.folded.extend(numbers);
        Some((u32::try_from(notes.len()).unwrap_or(u32::MAX), since))
    }
}
