//! The other projects that a call for one project covers.

use crate::base::owner::is_end_user;
use crate::governance::repositories::{ALL, Repositories};
use crate::state::tables::typed::TenantRows;

impl TenantRows<'_> {
    /// The keys under which a repository has work from before their aliases were recorded.
    pub fn other_names(&self, project_key: &str) -> Vec<String> {
        let mut names = Repositories::of(&self.policies()).names_of(project_key);
        names.retain(|name| name != project_key && self.project(name).is_some());
        names
    }

    /// The keys of the projects that a search of one also covers, apart from what has no project.
    pub fn searched_with(&self, project_key: &str) -> Vec<String> {
        if project_key.is_empty() || is_end_user(project_key) {
            return Vec::new();
        }
        let mut keys = self.other_names(project_key);
        keys.extend((project_key != ALL && self.project(ALL).is_some()).then(|| ALL.to_owned()));
        keys
    }
}
