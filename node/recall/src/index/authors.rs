//! Memories by who stored them.

use waggle_domain::base::id::{Item, Principal};
use waggle_domain::base::kind::Kind;

use super::{TenantIndex, each_bit};

impl TenantIndex {
    /// A number that is the same for the memories of one author.
    pub(crate) fn author_of(&self, item: Item) -> u32 {
        self.slots
            .get(&item)
            .map_or(0, |slot| self.columns.author[*slot as usize])
    }

    /// The preferences that these authors gave a coding client in any project, after all of one project. Newest first.
    pub fn preferences_of(&self, authors: &[Principal], project_key: &str) -> Vec<Item> {
        let (columns, names) = (&self.columns, &self.names);
        let authors: Vec<u32> = authors
            .iter()
            .filter_map(|author| names.authors.find(&author.0))
            .collect();
        let (agents, project): (Vec<u32>, _) = (self.coding_agents().collect(), names.projects.find(project_key));
        if project.is_none() && (authors.is_empty() || agents.is_empty()) {
            return Vec::new();
        }
        let is_wanted = |slot: usize| {
            columns.kind[slot] == Kind::Preference.number()
                && (Some(columns.project[slot]) == project
                    || (authors.contains(&columns.author[slot]) && agents.contains(&columns.agent[slot])))
        };
        let mut slots: Vec<u32> = each_bit(&self.alive).filter(|slot| is_wanted(*slot as usize)).collect();
        let is_elsewhere = |slot: &u32| Some(columns.project[*slot as usize]) != project;
        slots.sort_unstable_by(|a, b| is_elsewhere(a).cmp(&is_elsewhere(b)).then(columns.tie(*a, *b)));
        slots.into_iter().map(|slot| columns.item[slot as usize]).collect()
    }
}
