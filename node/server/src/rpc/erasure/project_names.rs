//! Finds the rows that still have the name of an erased project.

use std::collections::BTreeMap;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::owner::person_of;
use waggle_domain::governance::erasure::{ProjectName, Target};
use waggle_domain::state::moving::MovedRow;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Row, TenantKey};

/// The projects below one person's own whose names one erasure removes.
const PERSONAL_MAX: usize = 10_000;

pub(super) struct ProjectNames<'a> {
    rows: TenantRows<'a>,
    selected: Option<&'a str>,
    found: BTreeMap<String, ProjectName>,
    mentions: usize,
}

impl<'a> ProjectNames<'a> {
    pub(super) const fn of(rows: TenantRows<'a>, selected: Option<&'a str>) -> Self {
        Self {
            rows,
            selected,
            found: BTreeMap::new(),
            mentions: 0,
        }
    }

    /// The name of a person's own project is an opaque ID. Those below it name folders, and go with it once they are empty.
    fn is_erased(&self, key: &str) -> bool {
        let Some(selected) = self.selected else { return false };
        if person_of(selected).is_none() {
            return key == selected;
        }
        let is_below = |own: &str| key.strip_prefix(own).is_some_and(|rest| rest.starts_with('/'));
        let is_empty = || {
            self.rows
                .project(key)
                .is_none_or(|project| project.counters.memories() + project.counters.turns == 0)
        };
        self.rows.format() >= FormatVersion::FIFTH
            && ((key == selected && key.matches('/').count() > 1) || (is_below(selected) && is_empty()))
    }

    fn entry(&mut self, key: String) -> Option<&mut ProjectName> {
        if !self.is_erased(&key) {
            return None;
        }
        self.mentions += 1;
        Some(self.found.entry(key.clone()).or_insert_with(|| ProjectName {
            project_key: key,
            ..ProjectName::default()
        }))
    }

    /// Returns how many rows there are now.
    pub(super) fn note_mentions(&mut self, page: &[MovedRow]) -> usize {
        for stored in page {
            match (&stored.key, &stored.row) {
                (TenantKey::Tombstone(id), Some(Row::Tombstone(tombstone))) => {
                    if let Some(name) = tombstone.of.as_ref().and_then(|of| self.entry(of.scope.project_key())) {
                        name.tombstones.push(*id);
                    }
                }
                (TenantKey::Change(number), Some(Row::Change(change))) => {
                    if let Some(name) = self.entry(change.scope.project_key()) {
                        name.changes.push(*number);
                    }
                }
                _ => {}
            }
        }
        self.mentions
    }

    /// The last page also takes the projects that no such row mentions.
    pub(super) fn into_targets(mut self, is_last: bool) -> Vec<Target> {
        if let Some(selected) = self.selected.filter(|_| is_last) {
            let below = person_of(selected).map(|_| self.rows.project_keys(selected, PERSONAL_MAX));
            for key in below.into_iter().flatten().chain([selected.to_owned()]) {
                self.entry(key);
            }
        }
        self.found.into_values().map(Target::ProjectName).collect()
    }
}
