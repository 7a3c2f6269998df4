//! Deleting a tenant. The meta shard replaces its policy by a tombstone, which reaches the data shard as any policy does and
//! removes the tenant's rows there. Both tombstones stay, so the ID is never used again.

use crate::base::format::FormatVersion;
use crate::base::id::TenantId;
use crate::base::order::Order as _;
use crate::base::time::Millis;
use crate::cluster::meta::KeyId;
use crate::cluster::unit::Unit;
use crate::governance::erasure::Step;
use crate::governance::erasure::retention::Retention;
use crate::governance::policy::Policy;
use crate::graph::transcript::TenantState;
use crate::state::command::{Command, ShardCommand, TenantCommand};
use crate::state::moving::Access;
use crate::state::outcome::{Effects, Outcome, Rejection};
use crate::state::recovery::RemovalRow;
use crate::state::tables::typed::{self, TenantRows};
use crate::state::tables::{Area, Key, ReadTables, Row, ShardKey, Tables, TenantKey};

const KEYS_AT_ONCE: usize = 1_000;

fn not_found(tenant: &TenantId) -> Rejection {
    Rejection::NotFound {
        what: "tenant",
        id: tenant.to_string(),
    }
}

/// In the meta shard. The control chain of the audit log stays: it holds only IDs.
pub(super) fn delete(tables: &mut dyn Tables, tenant: &TenantId) -> Result<Outcome, Rejection> {
    typed::tenant_info(&*tables, tenant).ok_or_else(|| not_found(tenant))?;
    // '~' sorts after every letter and digit of a key ID.
    let of = |id: &str| Key::Shard(ShardKey::KeyOfTenant(tenant.clone(), KeyId(id.to_owned())));
    loop {
        let page = tables.scan(&of(""), &of("~"), KEYS_AT_ONCE);
        if page.is_empty() {
            break;
        }
        for (key, _) in page {
            if let Key::Shard(ShardKey::KeyOfTenant(_, id)) = &key {
                tables.delete(Key::Shard(ShardKey::ApiKey(id.clone())));
            }
            tables.delete(key);
        }
    }
    super::people::delete_all(tables, tenant);
    tables.delete(Key::Shard(ShardKey::TenantInfo(tenant.clone())));
    let tombstone = typed::tenant_policy(&*tables, tenant).deleted();
    tables.put(Key::Shard(ShardKey::Policy(tenant.clone())), Row::Policy(tombstone));
    Ok(Outcome::Done)
}

/// In the data shard. It counts as an erasure, so every node scrubs its files.
pub(super) fn purge(
    tables: &mut dyn Tables,
    tenant: &TenantId,
    tombstone: &Policy,
    now: Millis,
    effects: &mut Effects,
) -> Result<Outcome, Rejection> {
    // A move in progress would not copy the removal.
    if typed::access(&*tables, tenant) != Access::Open {
        return Err(Rejection::ShardMoving);
    }
    let rows = TenantRows::new(&*tables, tenant);
    let (before, mut records) = (rows.retention(), Vec::new());
    // A restore under another ID repeats these on its backup.
    let keeps_records = rows.format() >= FormatVersion::FIFTH;
    if keeps_records {
        (records, _) = rows.erasure_records(None, usize::MAX);
        records.extend(rows.unnamed_erasure());
        records.order_by_key(|record| record.at);
    }
    let retention = Retention {
        erasures: before.erasures.saturating_add(1),
        erased_at: Some(now),
        scrubbed: before.scrubbed,
        unmarked_until: keeps_records.then(|| before.unmarked_until()),
        ..Retention::default()
    };
    let unit = Unit::Tenant(tenant.clone());
    tables.delete_all(Area::Unit(unit.clone()));
    for (key, row) in [
        (TenantKey::State, Row::State(TenantState::default())),
        (TenantKey::Policy, Row::Policy(tombstone.clone())),
        (TenantKey::Retention, Row::Retention(Box::new(retention))),
    ] {
        tables.put(Key::Tenant(tenant.clone(), key), row);
    }
    for record in records {
        let key = Key::Tenant(tenant.clone(), TenantKey::Removal(record.row_key()));
        tables.put(key, Row::Removal(Box::new(RemovalRow::Erasure(record))));
    }
    effects.moved = Some(unit);
    Ok(Outcome::Done)
}

/// The outcome of a command for a tenant that has been purged. Gateways accept its credentials for a few more seconds.
pub(super) fn after_deletion(tables: &dyn ReadTables, command: &Command) -> Option<Outcome> {
    let tenant = command.tenant()?;
    if !TenantRows::new(tables, tenant)
        .policy_view()
        .settings
        .tenant
        .is_deleted()
    {
        return None;
    }
    match command {
        Command::Tenant(TenantCommand::Erasure(erasure)) if matches!(erasure.step, Step::ConfirmScrub(_)) => None,
        // Their senders retry until they succeed.
        Command::Shard(ShardCommand::Audit(_))
        | Command::Tenant(TenantCommand::InstallPolicy(..))
        | Command::Tenant(TenantCommand::NoteUse(_)) => Some(Outcome::Done),
        _ => Some(Outcome::Rejected(not_found(tenant))),
    }
}
