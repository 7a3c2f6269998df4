//! Before format 10, a tenant without a list shared every project. Such a tenant gets the list of those that it uses, at the first call
//! that depends on one, so that everybody reads what they read before.

use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::federation::Sharing;
use waggle_domain::governance::policy::{Pattern, Policies, Policy};
use waggle_domain::governance::projects::Projects;
use waggle_domain::governance::repositories::{Repositories, SECTION, SHARED};
use waggle_domain::state::tables::{Key, ShardKey, typed};

use super::Site;
use crate::engine::SYSTEM;
use crate::error::CallError;

impl Site {
    /// Does nothing for a tenant that has a list, or that began with an empty one.
    pub(crate) async fn list_projects_in_use(&self, tenant: &TenantId) -> Result<(), CallError> {
        let format = self.engine.placement.load().format;
        let id = tenant.clone();
        let is_due = self.engine.few_rows(ShardId::META, move |_, tables| {
            let view = tables.policy_view(&Key::Shard(ShardKey::Policy(id.clone())));
            let created_at = typed::tenant_info(tables, &id).map(|info| info.created_at);
            !view.has_list && created_at.is_some_and(|at| view.settings.predates_lists(format, at))
        });
        if !is_due.await? {
            return self.extend_limits_on_sharing(tenant).await;
        }
        self.refresh().await?;
        let stored = self.stored_projects(tenant).await?.into_values().collect();
        let names = Projects::first_list(stored, self.directory().sharing(tenant, "").entries());
        self.give_first_list(tenant, names).await
    }

    /// Before format 10, an exclusion covered a project only under the name that it is stored with.
    async fn extend_limits_on_sharing(&self, tenant: &TenantId) -> Result<(), CallError> {
        let extend = |policy: &mut Policy| {
            let projects = Projects::of_tenant(policy);
            Sharing::limit_under_all_names(policy, projects.list());
        };
        let directory = self.directory();
        let Some(own) = directory
            .policies
            .get(tenant)
            .filter(|own| Sharing::peers(own).next().is_some())
        else {
            return Ok(());
        };
        let mut extended = own.clone();
        extend(&mut extended);
        if extended != *own {
            self.change_policy(SYSTEM, tenant, extend).await?;
        }
        Ok(())
    }

    /// A tenant that has a list keeps it.
    pub(super) async fn give_first_list(&self, tenant: &TenantId, names: Vec<String>) -> Result<(), CallError> {
        let cluster = self.cluster_policy().await?;
        let with = |own: &Policy| Policies {
            tenant: own.clone(),
            cluster: cluster.clone(),
        };
        let own = self.refresh().await?.policies.get(tenant).cloned().unwrap_or_default();
        if Repositories::are_listed_in(&with(&own)) {
            return Ok(());
        }
        let list = |policy: &mut Policy| {
            if !Repositories::are_listed_in(&with(policy)) {
                policy.set(SECTION, Pattern::document(), Some(1));
                policy
                    .texts
                    .insert(SHARED.to_owned(), [(Pattern::document(), names.clone())].into());
                let projects = Projects::of(&with(policy));
                Sharing::limit_under_all_names(policy, projects.list());
            }
        };
        self.change_policy(SYSTEM, tenant, list).await?;
        tracing::info!(%tenant, projects = ?names, "listed the projects that the tenant shares; `waggle project list` shows them");
        Ok(())
    }
}
