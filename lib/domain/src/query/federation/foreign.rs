//! What other sites wrote, for the previews that say whom a change reaches.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::scope::{Scope, name_key};
use crate::federation::{Record, RecordKey, Sharing, Value};
use crate::state::clear::ClearTarget;
use crate::state::tables::typed::TenantRows;

/// Visits each live memory and turn that another site wrote, with that site and its scope.
fn visit(rows: TenantRows<'_>, mut each: impl FnMut(&Record, &str, &Scope)) {
    let own = rows.feed_state().unwrap_or_default().site;
    let mut next = Some(0);
    while let Some(after) = next {
        let (records, following) = rows.records_after(after);
        for record in &records {
            let scope = match record.value() {
                Some(Value::Memory(memory)) => &memory.scope,
                Some(Value::Turn(turn)) => &turn.scope,
                _ => continue,
            };
            if let Some(site) = record.value().and_then(Value::author_site).filter(|site| *site != own) {
                each(record, site, scope);
            }
        }
        next = following;
    }
}

/// The peers at which a clear would delete what another site wrote.
pub fn sites_losing(rows: TenantRows<'_>, target: &ClearTarget) -> BTreeSet<String> {
    let policy = rows.settings().tenant;
    let (project, session) = match target {
        ClearTarget::All => (None, None),
        ClearTarget::Project(project) => (Some(name_key(project)), None),
        ClearTarget::Session { project, session } => (project.as_deref().map(name_key), Some(session)),
    };
    let is_sent = |peer: &str| {
        project
            .as_ref()
            .is_none_or(|key| rows.sharing(peer).of_project(key).send)
    };
    let mut sites = BTreeSet::new();
    if !Sharing::peers(&policy).any(is_sent) {
        return sites;
    }
    let mut seen = BTreeSet::new();
    visit(rows, |record, _, scope| {
        let key = scope.project_key();
        let is_cleared =
            project.as_ref().is_none_or(|project| *project == key) && session.is_none_or(|id| *id == scope.session_id);
        if is_cleared && seen.insert(key) {
            sites.extend(rows.receivers(record));
        }
    });
    sites
}

/// What a preview says of [`sites_losing`].
pub fn clear_warning(sites: &[String]) -> Option<String> {
    let names = Some(sites.join(", ")).filter(|names| !names.is_empty())?;
    Some(format!(
        "This also deletes what other sites wrote, and {names} would lose it too. To remove only this site's copy, an operator runs \
         `waggle site evict` instead"
    ))
}

/// By project key, the memories and the turns that `peer` gets only with transit.
pub fn of_third_sites(rows: TenantRows<'_>, peer: &str) -> BTreeMap<String, (u64, u64)> {
    let mut counts: BTreeMap<String, (u64, u64)> = BTreeMap::new();
    if rows.known_peers().iter().all(|known| known == peer) {
        return counts;
    }
    visit(rows, |record, site, scope| {
        if site == peer {
            return;
        }
        let (memories, turns) = counts.entry(scope.project_key()).or_default();
        match record.key {
            RecordKey::Memory(id) => *memories += u64::from(rows.memory(id).is_some()),
            _ => *turns += 1,
        }
    });
    counts
}
