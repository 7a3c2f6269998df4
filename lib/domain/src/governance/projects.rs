//! Everything that a tenant's policy says about its projects: the list, names, descriptions, members and states.
//!
//! [`Projects`] is the one view of those settings, and [`Projects::edit`] the one way to change them.
//! docs/develop/design/projects.md gives the reasons.

mod edit;
mod follow;
mod limits;
mod list;
mod membership;
mod rename;
mod rules;
mod standing;
mod stored;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::base::scope::name_key;
use crate::governance::members::{Access, Entries, Entry, keys_below, nearest};
use crate::governance::repositories::Repositories;

pub use edit::{Circumstances, Edit, Refusal, Report};
pub use follow::{Decision, Decisions};
pub use limits::PROJECTS_MAX;
pub use list::List;
pub use rules::StrayRule;
pub use standing::{Denial, Membership, Standings};
pub use stored::PolicyView;

/// A project's *key* is that of the name under which its memory is stored. A rename never changes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Projects {
    list: List,
    entries: Arc<Entries>,
    /// By the project's key.
    shown_names: BTreeMap<String, String>,
    /// Under each name. The nearest decides, so `false` resumes a project below a finished one.
    finished: BTreeMap<String, bool>,
    /// What another site last said, by the key of a name or pattern.
    followed: BTreeMap<String, follow::Followed>,
}

/// The name of a project, or the start of a pattern.
pub fn path_of(entry: &str) -> &str {
    entry.strip_suffix("/*").unwrap_or(entry)
}

impl Projects {
    /// Without the settings of format 9.
    pub fn new(list: &Repositories, entries: Entries) -> Self {
        Self {
            list: List::new(list),
            entries: Arc::new(entries),
            ..Self::default()
        }
    }

    pub const fn list(&self) -> &List {
        &self.list
    }

    pub const fn entries(&self) -> &Arc<Entries> {
        &self.entries
    }

    fn entries_mut(&mut self) -> &mut BTreeMap<String, Entry> {
        &mut Arc::make_mut(&mut self.entries).0
    }

    /// Whether everybody reads and writes every project.
    pub(crate) fn are_all_open(&self) -> bool {
        self.entries.is_empty() && self.finished.is_empty()
    }

    /// The name that a rename has given to a project.
    pub fn shown_name(&self, project: &str) -> Option<&str> {
        if self.shown_names.is_empty() {
            return None;
        }
        self.shown_names.get(&self.list.key_of(project)).map(String::as_str)
    }

    /// What people call a project.
    pub fn shown<'a>(&'a self, project: &'a str) -> &'a str {
        self.shown_name(project).unwrap_or(project)
    }

    pub fn has_shown_names(&self) -> bool {
        !self.shown_names.is_empty()
    }

    /// Whether a project takes no new text.
    pub fn is_finished(&self, project: &str) -> bool {
        !self.finished.is_empty()
            && self
                .list
                .names_of(project)
                .iter()
                .any(|key| self.is_finished_under(key))
    }

    fn is_finished_under(&self, key: &str) -> bool {
        nearest(&self.finished, key).is_some_and(|(_, is_finished)| *is_finished)
    }

    fn set_finished(&mut self, project: &str, is_finished: bool) {
        for key in self.list.names_of(project) {
            self.finished.remove(&key);
            if is_finished || self.is_finished_under(&key) {
                self.finished.insert(key.clone(), is_finished);
            }
            // An exception below would escape the finishing, or outlive it.
            for below in Vec::from_iter(keys_below(&self.finished, &key).cloned()) {
                if self.finished.get(&below) == Some(&false) {
                    self.finished.remove(&below);
                    if !is_finished && self.is_finished_under(&below) {
                        self.finished.insert(below, false);
                    }
                }
            }
        }
    }

    /// The narrowest of the entries that decide under the names of a project, with its key, unless it is open.
    fn deciding(&self, project: &str) -> Option<(&str, &Entry)> {
        if self.entries.is_empty() {
            return None;
        }
        let names = self.list.names_of(project);
        let found = names.iter().rev().filter_map(|key| self.entries.nearest(key));
        found
            .filter(|(_, entry)| entry.access != Access::Open)
            .max_by_key(|(_, entry)| entry.access)
    }

    /// The entry that decides for a project, unless it is open.
    pub fn narrowest(&self, project: &str) -> Option<&Entry> {
        self.deciding(project).map(|(_, entry)| entry)
    }

    pub fn access(&self, project: &str) -> Access {
        self.narrowest(project).map_or(Access::Open, |entry| entry.access)
    }

    /// The keys of the entries that restrict a project under any of its names.
    pub fn restricting(&self, project: &str) -> BTreeSet<&str> {
        let mut keys = BTreeSet::new();
        for name in self.list.names_of(project) {
            if let Some((key, entry)) = self.entries.nearest(&name)
                && entry.access == Access::Restricted
            {
                keys.insert(key);
            }
        }
        keys
    }

    /// Whether exactly the same members read two projects, or everybody reads both.
    pub fn have_same_readers(&self, one: &str, other: &str) -> bool {
        let readers = |project: &str| {
            let keys = self.restricting(project).into_iter();
            BTreeSet::from_iter(keys.map(|key| &self.entries.0[key].members))
        };
        readers(one) == readers(other)
    }

    /// Whether any setting names exactly this project, or the pattern for all below it.
    pub fn knows(&self, project: &str) -> bool {
        let is_named = |key: &String| {
            self.list.has_entry(key)
                || self.list.has_entry(&format!("{key}/*"))
                || self.entries.0.contains_key(key)
                || self.finished.contains_key(key)
        };
        self.list.names_of(project).iter().any(is_named) || !self.list.description(project).is_empty()
    }

    /// Each project once: the entries of the list in its order, and then those with members, a description, another name or a state.
    pub fn names(&self) -> Vec<&str> {
        let mut names = Vec::from_iter(self.list.entries());
        names.extend(self.entries.iter().map(|(_, entry)| entry.name.as_str()));
        names.extend(self.list.described());
        names.extend(self.list.aliases().map(|(alias, _)| alias));
        names.extend(self.finished.keys().map(String::as_str));
        let mut seen = BTreeSet::new();
        names.retain(|name| seen.insert(self.list.key_of(path_of(name))));
        names
    }

    /// If a project lies below a further name of another: that name's key, and the name under which the other is stored.
    pub fn renamed_parent(&self, project: &str) -> Option<(String, &str)> {
        let key = name_key(project);
        for (end, _) in key.rmatch_indices('/') {
            if let Some(stored) = self.list.target_of(&key[..end]) {
                return Some((key[..end].to_owned(), stored));
            }
        }
        None
    }
}
