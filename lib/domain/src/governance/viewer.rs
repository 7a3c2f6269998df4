//! Whose personal and end-user projects a call may reach. Namespace permissions apply in addition.

use crate::base::id::Principal;
use crate::base::owner::{PersonId, all_users_of, person_of};

/// For whom a call is made. The default reaches no personal project.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Viewer {
    /// The caller, if they have personal memory.
    pub person: Option<PersonId>,
    /// The credentials of the same person or service.
    pub authors: Vec<Principal>,
    /// The project key of the end user for whom an application calls.
    pub end_user: Option<String>,
    /// An erasure, a restore or upkeep: nothing is hidden, and nothing waits for approval.
    pub is_privileged: bool,
}

impl Viewer {
    /// Beside their own project, an end user reads those notes of `PROJECT/users` and without a project that are meant for them.
    pub fn reads(&self, project_key: &str) -> bool {
        project_key.is_empty()
            || self.end_user.as_deref().map(all_users_of) == Some(project_key)
            || self.writes(project_key)
    }

    pub fn writes(&self, project_key: &str) -> bool {
        let is_own = |owner: &str| self.person.as_ref().is_some_and(|own| own.as_str() == owner);
        self.is_privileged
            || (person_of(project_key).is_none_or(is_own)
                && self.end_user.as_ref().is_none_or(|user| user == project_key))
    }
}
