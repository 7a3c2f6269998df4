//! What has replaced a memory. Two writers who replace one memory are rivals, and only the first may win.

use crate::base::id::MemoryId;
use crate::base::statement::Statement;
use crate::governance::repositories::THIS_SITE;
use crate::graph::memory::Memory;
use crate::state::tables::typed::TenantRows;

/// The longest chain of successors that is followed.
const SUCCESSORS_MAX: usize = 1_000;

impl TenantRows<'_> {
    /// The end of the chain of memories that have replaced this one.
    pub fn latest_successor(&self, id: MemoryId) -> Option<Memory> {
        let next = |memory: &Memory| self.resolved(memory.superseded_by?);
        let chain = std::iter::successors(self.resolved(id), next);
        chain.skip(1).take(SUCCESSORS_MAX).last()
    }

    /// The memory that stands for this one today: its latest successor, or else itself.
    pub fn latest_of(&self, id: MemoryId) -> Option<Memory> {
        self.latest_successor(id).or_else(|| self.resolved(id))
    }

    /// The successors of `replaced` that the writer of `new` has not named. Repeating the same change is no race.
    pub fn rivals(&self, replaced: &[MemoryId], new: &Statement) -> Vec<Memory> {
        let mut seen = Vec::from_iter(replaced.iter().map(|id| self.follow(*id)));
        let mut rivals = Vec::new();
        for successor in replaced.iter().filter_map(|id| self.latest_successor(*id)) {
            let is_same = successor.statement.exact == new.exact
                || (new.canonical.is_some() && successor.statement.canonical == new.canonical);
            if !is_same && !seen.contains(&successor.id) {
                seen.push(successor.id);
                rivals.push(successor);
            }
        }
        rivals
    }

    /// The other keys whose memories a write to this project can replace. After a join, one project has memory under two keys.
    pub fn joined_keys(&self, project_key: &str) -> Vec<String> {
        let mut keys = self.project_settings().list().names_of(project_key);
        keys.retain(|key| key != project_key);
        // A service's notes without a project are in one of these two, depending on whether a model stored them.
        match project_key {
            "" => keys.push(THIS_SITE.to_owned()),
            THIS_SITE => keys.push(String::new()),
            _ => {}
        }
        keys
    }
}
