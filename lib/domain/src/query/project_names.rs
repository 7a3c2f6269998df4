//! The other projects that a call for one project covers.

use crate::base::owner::{all_users_of, is_all_users, is_end_user};
use crate::governance::repositories::{ALL, THIS_SITE};
use crate::state::tables::typed::TenantRows;

impl TenantRows<'_> {
    /// The keys under which a repository has work from before their aliases were recorded.
    pub fn other_names(&self, project_key: &str) -> Vec<String> {
        let mut names = self.project_settings().list().names_of(project_key);
        names.retain(|name| name != project_key && self.project(name).is_some());
        names
    }

    /// The keys of the projects that a search of one also covers, apart from what has no project.
    pub fn searched_with(&self, project_key: &str) -> Vec<String> {
        if project_key.is_empty() {
            return Vec::new();
        }
        if is_end_user(project_key) {
            let all_users = all_users_of(project_key);
            return Vec::from_iter(self.project(all_users).map(|_| all_users.to_owned()));
        }
        let mut keys = self.other_names(project_key);
        if is_all_users(project_key) {
            let below = self.projects_under(project_key, usize::MAX).into_iter();
            keys.extend(below.map(|(key, _)| key).filter(|key| key != project_key));
        }
        for of_team in [ALL, THIS_SITE] {
            if project_key != of_team && self.project(of_team).is_some() {
                keys.push(of_team.to_owned());
            }
        }
        keys
    }
}
