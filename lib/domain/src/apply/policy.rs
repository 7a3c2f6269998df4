//! Storing policies and the site registry.

use super::transaction::Transaction;
use crate::base::id::TenantId;
use crate::federation::Sites;
use crate::governance::policy::Policy;
use crate::state::outcome::{Outcome, Rejection};
use crate::state::tables::{Key, Row, ShardKey, Tables, TenantKey, typed};

pub(super) fn set(tables: &mut dyn Tables, tenant: &TenantId, policy: &Policy) -> Result<Outcome, Rejection> {
    if typed::tenant_info(&*tables, tenant).is_none() {
        return Err(Rejection::NotFound {
            what: "tenant",
            id: tenant.to_string(),
        });
    }
    let key = Key::Shard(ShardKey::Policy(tenant.clone()));
    let current = match tables.get(&key) {
        Some(Row::Policy(current)) => current.version,
        _ => 0,
    };
    check_version(current, policy.version)?;
    check_count("values in a tenant's policy", policy.value_count(), Policy::VALUES_MAX)?;
    tables.put(key, Row::Policy(policy.clone()));
    Ok(Outcome::Done)
}

/// A data shard may skip versions, so any newer one is accepted. Two changes of the same version conflict.
pub(super) fn set_cluster(tables: &mut dyn Tables, policy: &Policy) -> Result<Outcome, Rejection> {
    let current = typed::cluster_policy(&*tables).version;
    if policy.version <= current {
        check_version(current, policy.version)?;
    }
    check_count(
        "values in the cluster's policy",
        policy.value_count(),
        Policy::VALUES_MAX,
    )?;
    tables.put(Key::Shard(ShardKey::ClusterPolicy), Row::Policy(policy.clone()));
    Ok(Outcome::Done)
}

pub(super) fn install(tx: &mut Transaction<'_>, policy: &Policy) -> Outcome {
    if policy.version > tx.rows().policy_view().settings.tenant.version {
        tx.put(TenantKey::Policy, Row::Policy(policy.clone()));
    }
    Outcome::Done
}

pub(super) fn set_sites(tables: &mut dyn Tables, sites: &Sites) -> Result<Outcome, Rejection> {
    check_version(typed::sites(&*tables).version, sites.version)?;
    check_count("peers", sites.peers.len(), Sites::PEERS_MAX)?;
    tables.put(Key::Shard(ShardKey::Sites), Row::Sites(sites.clone()));
    Ok(Outcome::Done)
}

fn check_version(current: u64, next: u64) -> Result<(), Rejection> {
    if current.checked_add(1) == Some(next) {
        return Ok(());
    }
    Err(Rejection::VersionConflict {
        current: u32::try_from(current).unwrap_or(u32::MAX),
    })
}

pub(super) fn check_count(what: &str, count: usize, max: usize) -> Result<(), Rejection> {
    if count <= max {
        return Ok(());
    }
    Err(Rejection::LimitExceeded {
        why: format!("{count} {what}; the limit is {max}"),
    })
}
