//! Charges agents for what they store, and checks a command's trial against the quotas.

use std::collections::BTreeSet;

use crate::base::format::FormatVersion;
use crate::base::id::{Item, Principal, TenantId};
use crate::base::scope::namespace_of;

use crate::governance::policy::Policy;
use crate::governance::quota::{self, Charge, Resource, Subject};
use crate::state::outcome::Rejection;
use crate::state::tables::overlay::Overlay;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Key, Row, Tables, TenantKey};

/// Refuses a trial that takes a usage beyond its limit. Usage that is above a lowered limit may stay there or fall.
pub(super) fn check(policy: &Policy, before: TenantRows<'_>, trial: &Overlay<'_>) -> Result<(), Rejection> {
    check_subjects(policy, before, trial)?;
    if before.format() >= FormatVersion::TENTH {
        check_other_names(policy, before, trial)?;
    }
    Ok(())
}

fn check_subjects(policy: &Policy, before: TenantRows<'_>, trial: &Overlay<'_>) -> Result<(), Rejection> {
    let after = TenantRows::new(trial, before.tenant());
    let mut subjects = BTreeSet::from([Subject::Tenant]);
    subjects.extend(trial.written_rows().filter_map(|(key, _)| match key {
        Key::Tenant(_, TenantKey::Project(project)) => Some(Subject::Namespace(namespace_of(project))),
        Key::Tenant(_, TenantKey::AgentUsage(agent)) => Some(Subject::Agent(agent.clone())),
        _ => None,
    }));
    for subject in subjects.iter().rev() {
        for resource in Resource::ALL {
            if let Some(max) = subject.limit(policy, resource) {
                check_limit(subject, resource, max, [before, after], |rows| {
                    subject.used(rows, resource)
                })?;
            }
        }
    }
    Ok(())
}

/// A quota for any name of a project limits what the project holds under all its names.
fn check_other_names(policy: &Policy, before: TenantRows<'_>, trial: &Overlay<'_>) -> Result<(), Rejection> {
    let after = TenantRows::new(trial, before.tenant());
    let projects = before.project_settings();
    for (key, _) in trial.written_rows() {
        let Key::Tenant(_, TenantKey::Project(project)) = key else {
            continue;
        };
        if projects.list().names_for_rules(project).others.is_empty() {
            continue;
        }
        let names = projects.list().names_of(project);
        for resource in Resource::ALL {
            let limits = names
                .iter()
                .filter_map(|name| Some((quota::limit_by_name(policy, name, resource)?, name)));
            if let Some((max, name)) = limits.min() {
                let used = |rows: TenantRows<'_>| names.iter().map(|key| rows.used_by_project(key, resource)).sum();
                check_limit(&Subject::Namespace(name.clone()), resource, max, [before, after], used)?;
            }
        }
    }
    Ok(())
}

fn check_limit(
    subject: &Subject,
    resource: Resource,
    max: u64,
    [before, after]: [TenantRows<'_>; 2],
    used: impl Fn(TenantRows<'_>) -> u64,
) -> Result<(), Rejection> {
    let wanted = used(after);
    if wanted <= max {
        return Ok(());
    }
    let current = used(before);
    if wanted <= current {
        return Ok(());
    }
    let why = format!(
        "{subject} would exceed its quota of {} (current={current}, requested={}, max={max}); delete \
         something, or ask an operator to raise the quota",
        resource.word(),
        wanted - current
    );
    Err(Rejection::QuotaExceeded { why })
}

/// Brings the charges of these items up to date. An item stays with the agent that was first charged for it. `payer` has the
/// agent who pays for the items that are new, and the rows in which those are still missing.
pub(super) fn charge(
    tables: &mut dyn Tables,
    tenant: &TenantId,
    policy: &Policy,
    items: &[Item],
    payer: Option<(&Principal, TenantRows<'_>)>,
) {
    if !quota::counts_agents(policy) {
        return;
    }
    for item in items.iter().copied().collect::<BTreeSet<Item>>() {
        let rows = TenantRows::new(&*tables, tenant);
        let old = rows.charge(TenantKey::Charge(item));
        let agent = match (&old, payer) {
            (Some(old), _) => old.agent.clone(),
            (None, Some((payer, before))) if Charge::for_item(before, item, &payer.0).is_none() => payer.0.clone(),
            (None, _) => continue,
        };
        let new = Charge::for_item(rows, item, &agent);
        if new == old {
            continue;
        }
        let mut sum = rows.charge(TenantKey::AgentUsage(agent.clone())).unwrap_or_default();
        sum.count(&old.unwrap_or_default(), u64::saturating_sub);
        if let Some(new) = &new {
            sum.count(new, u64::saturating_add);
        }
        let sum = (sum != Charge::default()).then_some(sum);
        for (key, charge) in [(TenantKey::Charge(item), new), (TenantKey::AgentUsage(agent), sum)] {
            let key = Key::Tenant(tenant.clone(), key);
            match charge {
                Some(charge) => tables.put(key, Row::Charge(charge)),
                None => tables.delete(key),
            }
        }
    }
}
