//! Memories by who stored them.

use waggle_domain::base::id::{Item, Principal};
use waggle_domain::base::kind::Kind;

use super::columns::Age;
use super::{TenantIndex, each_bit};
use crate::briefing::Summary;
use crate::lexical::bit;

impl TenantIndex {
    /// The preferences that these authors gave a coding client or a curator in any project, after all of one project. Newest first.
    /// Those are left out whose summary shows that they stay in their project.
    pub fn preferences_of(&self, authors: &[Principal], project_key: &str) -> Vec<Item> {
        let mut found = self.gather(|index| index.own_preferences_of(authors, project_key));
        found.sort_unstable();
        found.into_iter().map(|(_, (_, item))| item).collect()
    }

    /// Each with whether it is from another project.
    fn own_preferences_of(&self, authors: &[Principal], project_key: &str) -> Vec<(bool, Age)> {
        let (columns, names) = (&self.columns, &self.names);
        let authors: Vec<u32> = authors
            .iter()
            .filter_map(|author| names.authors.find(&author.0))
            .collect();
        let (agents, project): (Vec<u32>, _) = (self.coding_agents().collect(), names.projects.find(project_key));
        // A curator's note has no agent, and its author may be a shared curator. The caller reads whose words it rests on.
        let may_travel = |slot: usize| match columns.summary[slot].as_deref() {
            Some(summary) if summary.is_curated => true,
            Some(_) => authors.contains(&columns.author[slot]) && agents.contains(&columns.agent[slot]),
            None => authors.contains(&columns.author[slot]),
        };
        let is_wanted = |slot: usize| {
            columns.kind[slot] == Kind::Preference.number()
                && columns.summary[slot].as_deref().is_none_or(Summary::may_follow_author)
                && (Some(columns.project[slot]) == project || may_travel(slot))
        };
        let slots = each_bit(&self.memories).filter(|slot| bit(&self.alive, *slot) && is_wanted(*slot as usize));
        let placed = |slot: u32| (Some(columns.project[slot as usize]) != project, columns.age(slot));
        slots.map(placed).collect()
    }
}
