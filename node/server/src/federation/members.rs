//! Changes the members of a tenant's projects, at the leader of the meta shard, and keeps restricted ones from peers.

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::owner::PersonId;
use waggle_domain::federation::{Share, Sharing};
use waggle_domain::governance::members::{Member, Projects, entry_name};
use waggle_domain::governance::policy::{Pattern, Policies, Policy};
use waggle_domain::governance::repositories::Repositories;
use waggle_proto::wire::{MembersChange, PolicyReply};

use super::Site;
use crate::error::CallError;

/// The tenant's list of projects, or else the cluster's.
fn list_of(tenant: &Policy, cluster: &Policy) -> Repositories {
    Repositories::of(&Policies {
        tenant: tenant.clone(),
        cluster: cluster.clone(),
    })
}

/// Follows every change of a policy, because that may give a project with members a further name.
pub(super) fn complete(policy: &mut Policy, cluster: &Policy) -> Result<(), CallError> {
    if !Projects::are_in(policy) {
        return Ok(());
    }
    let mut projects = Projects::of(policy);
    projects.complete(&list_of(policy, cluster));
    projects.store(policy);
    projects
        .check_size()
        .map_err(|why| CallError::rejected("limit_exceeded", why))
}

/// Names the restricted projects that a link's rules would otherwise cover.
pub(super) fn exclusion_warning(sharing: &Sharing) -> Option<String> {
    let mut names = Vec::new();
    for (key, entry) in Projects::of(&sharing.clone().into_policy()).entries() {
        if sharing.excludes(key) && sharing.by_rules_at(key) != Share::default() {
            names.push(format!("{:?}", entry.name));
        }
    }
    let names = Some(names.join(", ")).filter(|names| !names.is_empty())?;
    Some(format!("restricted projects cross under no rule: {names}"))
}

impl Site {
    /// Whether a pattern names a restricted project, or lies within one.
    pub(super) fn is_restricted(&self, tenant: &TenantId, pattern: &Pattern) -> bool {
        let text = pattern.to_string();
        let sharing = self.directory().sharing(tenant, "");
        sharing.excludes(text.strip_suffix("/*").unwrap_or(&text))
    }

    /// `crosses` is false for an exclusion.
    pub(super) fn check_shareable(&self, tenant: &TenantId, pattern: &Pattern, crosses: bool) -> Result<(), CallError> {
        if pattern.is_project_name() {
            self.engine.require_format(FormatVersion::EIGHTH)?;
        }
        if crosses && self.is_restricted(tenant, pattern) {
            let why =
                format!("only members read '{pattern}', so it stays at this site; `waggle project open` ends that");
            return Err(CallError::invalid("pattern", why));
        }
        Ok(())
    }

    pub(super) async fn change_members(
        &self,
        by: &str,
        tenant: &TenantId,
        asked: &MembersChange,
        dry_run: bool,
    ) -> Result<PolicyReply, CallError> {
        self.engine.require_format(FormatVersion::EIGHTH)?;
        let name = entry_name(&asked.name).map_err(|why| CallError::invalid("name", why))?;
        let change = asked.read()?;
        let directory = self.refresh().await?;
        let policy = directory.policies.get(tenant).cloned().unwrap_or_default();
        let keys = list_of(&policy, &self.cluster_policy().await?).names_of(name);
        let mut reply = PolicyReply::default();
        for peer in &directory.sites.peers {
            let sharing = directory.sharing(tenant, &peer.name);
            if keys.iter().any(|key| sharing.by_rules_at(key).send) {
                reply.sites.push(peer.name.clone());
            }
        }
        if !dry_run {
            let changed = self.change_projects(by, tenant, |projects, list| projects.change(list, name, &change));
            reply.version = changed.await?.version;
            reply.applied = true;
        }
        Ok(reply)
    }

    pub(super) async fn confirm_members(&self, by: &str, tenant: &TenantId, name: &str) -> Result<Policy, CallError> {
        self.change_projects(by, tenant, |projects, list| projects.confirm(list, name))
            .await
    }

    /// Takes a person out of every project. Returns the projects.
    pub(crate) async fn end_memberships(
        &self,
        by: &str,
        tenant: &TenantId,
        id: &PersonId,
    ) -> Result<Projects, CallError> {
        if self.engine.require_format(FormatVersion::EIGHTH).is_err() {
            return Ok(Projects::default());
        }
        let directory = self.refresh().await?;
        let projects = directory.policies.get(tenant).map(Projects::of).unwrap_or_default();
        let member = Member::Person(id.clone());
        if projects.has_member(&member) {
            self.change_projects(by, tenant, |projects, _| projects.remove_member(&member))
                .await?;
        }
        Ok(projects)
    }

    /// Follows a change of the cluster's policy, whose aliases apply to tenants without their own.
    pub(super) async fn complete_all(&self, by: &str, cluster: &Policy) -> Result<(), CallError> {
        for (tenant, policy) in &self.refresh().await?.policies {
            if !Projects::are_in(policy) {
                continue;
            }
            let mut completed = policy.clone();
            complete(&mut completed, cluster)?;
            if completed != *policy {
                self.change_policy(by, tenant, |_| {}).await?;
            }
        }
        Ok(())
    }

    async fn change_projects(
        &self,
        by: &str,
        tenant: &TenantId,
        change: impl Fn(&mut Projects, &Repositories) + Sync,
    ) -> Result<Policy, CallError> {
        let cluster = self.cluster_policy().await?;
        let of_policy = |policy: &mut Policy| {
            let mut projects = Projects::of(policy);
            change(&mut projects, &list_of(policy, &cluster));
            projects.store(policy);
        };
        self.change_policy(by, tenant, of_policy).await
    }
}
