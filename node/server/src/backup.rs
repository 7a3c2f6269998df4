//! Copies rows out of a cluster, running or not, and builds a new cluster from them.

mod last;
mod rebuild;
mod recover;
mod replay;
mod reports;

use std::collections::BTreeSet;

use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::{Placement, ShardId, Slot};
use waggle_domain::cluster::unit::Unit;
use waggle_domain::state::tables::{Key, Row};
use waggle_store::{Fault, ShardView};

pub(crate) use last::LastBackup;
pub use rebuild::{Rebuild, RebuildError, Rebuilt, Shape};
pub use recover::{ShardSalvage, Survivors};
pub use replay::Replay;
pub(crate) use reports::Reports;

/// The text in the cluster's policy that says what it was restored from. No policy file can set or remove it.
pub(crate) const PARENT: &str = "backup.parent";

/// Bytes of rows decoded at once.
const PAGE_BYTES: usize = 512 * 1024;

/// The tenants that have rows in this view and that `placement` assigns to its shard.
pub(crate) fn tenants_in(view: &ShardView<'_>, placement: &Placement, shard: ShardId) -> Result<Vec<TenantId>, Fault> {
    let mut tenants: BTreeSet<TenantId> = placement.pins.iter().map(|(tenant, _)| tenant.clone()).collect();
    for (slot, owner) in (0..Slot::COUNT).zip(&placement.slots) {
        if *owner == shard {
            tenants.extend(view.tenants_of(&Unit::Slot(Slot(slot)))?);
        }
    }
    tenants.retain(|tenant| placement.shard_of(tenant) == Some(shard));
    Ok(tenants.into_iter().collect())
}

/// Visits every row of a tenant, as a move would copy them.
pub(crate) fn visit_tenant<E: From<Fault>>(
    view: &ShardView<'_>,
    tenant: &TenantId,
    visit: &mut dyn FnMut(Key, Row) -> Result<(), E>,
) -> Result<(), E> {
    let unit = Unit::Tenant(tenant.clone());
    let mut cursor = Vec::new();
    loop {
        let page = view.page_of(&unit, &cursor, PAGE_BYTES)?;
        for moved in page.rows {
            if let Some(row) = moved.row {
                visit(Key::Tenant(moved.tenant, moved.key), row)?;
            }
        }
        if page.at_end {
            return Ok(());
        }
        cursor = page.cursor;
    }
}
