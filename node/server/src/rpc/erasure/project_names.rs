//! Finds the rows that still have the name of an erased project.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::owner::person_of;
use waggle_domain::governance::erasure::record::Name;
use waggle_domain::governance::erasure::{ProjectName, Target};
use waggle_domain::query::erasure::search::Search;
use waggle_domain::state::moving::MovedRow;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Row, TenantKey};

/// The projects below one person's own that one erasure takes.
const PERSONAL_MAX: usize = 10_000;

/// `.personal/ID/*` selects all projects below that person's own. Nobody else can list their names.
fn start_of(selected: &str) -> Option<&str> {
    let start = selected
        .strip_suffix('*')
        .filter(|start| start.ends_with('/') && start.matches('/').count() == 2);
    start.filter(|_| person_of(selected).is_some())
}

/// The keys of the projects that a selector names. A repository goes under all its names.
pub(super) fn keys(rows: TenantRows<'_>, selected: &str) -> BTreeSet<String> {
    let below = start_of(selected).into_iter().flat_map(|start| {
        rows.project_keys(start, PERSONAL_MAX)
            .into_iter()
            .take_while(move |key| key.starts_with(start))
    });
    let names = rows.project_settings().list().names_of(selected);
    below.chain(names).chain([selected.to_owned()]).collect()
}

pub(super) struct ProjectNames<'a> {
    rows: TenantRows<'a>,
    selected: Option<&'a str>,
    /// Those of the selected repository.
    names: Vec<String>,
    found: BTreeMap<String, ProjectName>,
    mentions: usize,
}

impl<'a> ProjectNames<'a> {
    pub(super) fn of(rows: TenantRows<'a>, selected: Option<&'a str>) -> Self {
        Self {
            rows,
            selected,
            names: selected
                .map(|key| rows.project_settings().list().names_of(key))
                .unwrap_or_default(),
            found: BTreeMap::new(),
            mentions: 0,
        }
    }

    /// The name of a person's own project is an opaque ID. Those below it name folders.
    fn is_erased(&self, key: &str) -> bool {
        self.selected.is_some_and(|selected| match start_of(selected) {
            Some(start) => key.starts_with(start),
            None if person_of(selected).is_none() => key == selected || self.names.iter().any(|name| name == key),
            None => key == selected && key.matches('/').count() > 1,
        })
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
    pub(super) fn into_targets(mut self, is_last: bool, keyed: Option<[u8; 16]>) -> Vec<Target> {
        let Some(selected) = self.selected else {
            return Vec::new();
        };
        for key in is_last.then(|| keys(self.rows, selected)).into_iter().flatten() {
            self.entry(key);
        }
        // The scan has recorded no project that was cleared earlier, and a restore needs the time of its erasure.
        let records = keyed.filter(|_| start_of(selected).is_some()).map(|keyed| {
            Search::Names(self.found.keys().cloned().map(Name::Project).collect()).records(self.rows, keyed)
        });
        records
            .into_iter()
            .flatten()
            .chain(self.found.into_values().map(Target::ProjectName))
            .collect()
    }
}
