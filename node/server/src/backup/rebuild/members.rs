//! Keeps a restore from reopening a project, from splitting a renamed one, and from letting a former member back in.

use std::collections::BTreeSet;

use waggle_domain::apply::restore;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::members::Entries;
use waggle_domain::governance::policy::Policies;
use waggle_domain::governance::projects::Projects;
use waggle_domain::state::tables::typed::{self, TenantRows};
use waggle_domain::state::tables::{Key, Row, ShardKey, Tables as _, TenantKey};

use super::{Rebuild, RebuildError};

impl Rebuild {
    /// Takes note of the policies among the erasure records of a later backup.
    pub(super) fn note_projects(&mut self, rows: &[(Key, Row)]) {
        for (key, row) in rows {
            if let (Key::Shard(ShardKey::Policy(tenant)), Row::Policy(policy)) = (key, row)
                && (Entries::are_in(policy) || Projects::need_format_9(policy))
            {
                let known = self.later_projects.entry(tenant.clone()).or_default();
                known.insert(policy.version, Projects::of_tenant(policy));
            }
        }
    }

    /// Adds the restrictions of later backups, and suspends all members unless they are the last known ones. Returns the tenant
    /// and name of each suspended project. It may be repeated.
    pub fn settle_members(&mut self) -> Result<Vec<(TenantId, String)>, RebuildError> {
        let stored = self.database.read(ShardId::META, typed::policies)?;
        let mut tenants = BTreeSet::from_iter(self.later_projects.keys().cloned());
        for (tenant, policy) in stored.iter().chain(&self.installed) {
            tenants.extend(Entries::are_in(policy).then(|| tenant.clone()));
        }
        let mut suspended = Vec::new();
        for tenant in tenants {
            let info = self
                .database
                .read(ShardId::META, |tables| typed::tenant_info(tables, &tenant))?;
            if info.is_none() {
                continue;
            }
            // The shards of a backup are read at different moments, so either copy may be the newer one.
            let shard = self.shard_of(&tenant);
            let installed = self
                .database
                .read(shard, |tables| TenantRows::new(tables, &tenant).policy())?;
            let own = match stored.get(&tenant) {
                Some(own) if own.version >= installed.version => own.clone(),
                _ => installed,
            };
            let cluster = self.database.read(ShardId::META, typed::cluster_policy)?;
            let mut policies = Policies { tenant: own, cluster };
            let mut projects = Projects::of(&policies);
            for later in self
                .later_projects
                .get(&tenant)
                .into_iter()
                .flat_map(|all| all.values())
            {
                projects.take_from(later);
            }
            if !self.keeps_access {
                projects.suspend();
            }
            for (_, entry) in projects.entries().iter().filter(|(_, entry)| entry.is_suspended) {
                suspended.push((tenant.clone(), entry.name.clone()));
            }
            projects.store(&mut policies);
            let mut policy = policies.tenant;
            policy.version += 1;
            let mut meta = self.database.transaction(ShardId::META);
            meta.put(
                Key::Shard(ShardKey::Policy(tenant.clone())),
                Row::Policy(policy.clone()),
            );
            meta.commit(&self.applied_state)?;
            let mut data = self.database.transaction(shard);
            restore::load(&mut data, Key::Tenant(tenant, TenantKey::Policy), Row::Policy(policy));
            data.commit(&self.applied_state)?;
        }
        Ok(suspended)
    }
}
