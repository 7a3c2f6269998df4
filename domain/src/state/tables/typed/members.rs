//! Reads the members of a tenant's projects for one caller.

use super::TenantRows;
use crate::governance::members::{Membership, Projects, Standings};
use crate::governance::repositories::Repositories;

impl TenantRows<'_> {
    /// `None` in a tenant without members.
    #[doc(hidden)]
    pub fn standings(&self, membership: &Membership) -> Option<Standings> {
        let policy = self.policy();
        if !Projects::are_in(&policy) {
            return None;
        }
        let projects = Projects::of(&policy);
        let list = Repositories::of(&self.policies_with(policy));
        Some(Standings::new(projects, list, membership))
    }
}
