//! Reads a tenant's settings and projects from the decoded policy that the tables keep.

use std::sync::Arc;

use super::TenantRows;
use crate::federation::Sharing;
use crate::governance::policy::Policies;
use crate::governance::projects::{Membership, PolicyView, Projects, Standings};
use crate::state::tables::TenantKey;

impl TenantRows<'_> {
    pub fn policy_view(&self) -> Arc<PolicyView> {
        self.tables.policy_view(&self.key(TenantKey::Policy))
    }

    /// Both policies without the projects. Unlike [`Self::policies`], it costs the same for any number of those.
    pub fn settings(&self) -> Policies {
        self.policy_view().settings.clone()
    }

    pub fn project_settings(&self) -> Arc<Projects> {
        Arc::clone(&self.policy_view().projects)
    }

    /// The rules for a peer. They are only for reading, because their policy lacks the projects.
    pub fn sharing(&self, peer: &str) -> Sharing {
        Sharing::of_view(&self.policy_view(), peer)
    }

    /// `None` in a tenant without members and finished projects.
    pub fn standings(&self, membership: &Arc<Membership>) -> Option<Standings> {
        let projects = self.project_settings();
        (!projects.are_all_open()).then(|| Standings::new(projects, Arc::clone(membership)))
    }
}
