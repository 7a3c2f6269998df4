//! Finds the turns of named sessions and projects through their key ranges, without reading the tenant's other turns.

use std::collections::BTreeSet;

use super::Search;
use crate::base::id::TurnId;
use crate::governance::erasure::record::Name;
use crate::graph::transcript::Session;
use crate::state::tables::typed::TenantRows;

pub(super) const PAGE: usize = 256;
/// Each page lists all named turns again. With more, a scan of all turns costs less.
const TURNS_MAX: u64 = 50_000;

impl Search<'_> {
    /// The project key and ID of each session that may have anything selected. `None` if any session may.
    fn session_keys(&self, rows: TenantRows<'_>) -> Option<BTreeSet<(String, String)>> {
        let mut keys = BTreeSet::new();
        for name in self.names() {
            let Name::Session { id, project, .. } = name else {
                return None;
            };
            let all = || [rows.project_keys("", usize::MAX), vec![String::new()]].concat();
            let projects = project.clone().map_or_else(all, |key| vec![key]);
            keys.extend(projects.into_iter().map(|key| (key, id.clone())));
        }
        (!self.is_textual()).then_some(keys)
    }

    pub(super) fn named_sessions(&self, rows: TenantRows<'_>) -> Option<Vec<(String, Session)>> {
        let with_row = |(key, id): (String, String)| rows.session(&key, &id).map(|session| (key, session));
        Some(self.session_keys(rows)?.into_iter().filter_map(with_row).collect())
    }

    /// The turns that may be selected. `None` if all have to be read.
    pub fn named_turns(&self, rows: TenantRows<'_>) -> Option<BTreeSet<TurnId>> {
        if let Some(sessions) = self.session_keys(rows) {
            let turns = sessions
                .iter()
                .flat_map(|(key, id)| rows.turns_of_session(key, id, usize::MAX));
            return Some(turns.map(|(_, id)| id).collect());
        }
        let (mut turns, mut left) = (BTreeSet::new(), TURNS_MAX);
        for name in self.names() {
            let Name::Project(key) = name else { return None };
            left = left.checked_sub(rows.project(key).map_or(0, |project| project.counters.turns))?;
            turns.extend(rows.turns_of_project(key));
        }
        (!self.is_textual()).then_some(turns)
    }
}
