//! Pages of tenants and keys, for people who look through all of them.

use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ApiKey, KeyId, Tenant};
use waggle_domain::state::tables::{Key, ReadTables, Row, ShardKey, typed};

/// Most tenants or keys of one answer.
const LISTED_MAX: usize = 10_000;

/// The tenants after one, or from `first` on, and whether there are more.
pub(super) fn tenants(tables: &dyn ReadTables, after: Option<TenantId>, first: TenantId) -> (Vec<Tenant>, bool) {
    let from = Key::Shard(ShardKey::TenantInfo(after.clone().unwrap_or(first)));
    let to = Key::Shard(ShardKey::ApiKey(KeyId(String::new())));
    // One more for the tenant that the last page ended with, and one that tells of the next page.
    let rows = tables.scan(&from, &to, LISTED_MAX + 2);
    let mut tenants: Vec<Tenant> = rows
        .into_iter()
        .filter_map(|(_, row)| match row {
            Row::TenantInfo(tenant) => Some(tenant),
            _ => None,
        })
        .filter(|tenant| Some(&tenant.id) != after.as_ref())
        .collect();
    let more = tenants.len() > LISTED_MAX;
    tenants.truncate(LISTED_MAX);
    (tenants, more)
}

/// The keys after one of a tenant, up to those of the tenant `last`, and whether there are more; with a time only those that
/// are valid then. An empty key id stands before all others.
pub(super) fn keys(
    tables: &dyn ReadTables,
    (tenant, after): (TenantId, KeyId),
    last: TenantId,
    valid_at: Option<Millis>,
) -> (Vec<ApiKey>, bool) {
    let is_wanted = |key: &ApiKey| {
        valid_at.is_none_or(|now| key.revoked_at.is_none() && key.expires_at.is_none_or(|expires| expires > now))
    };
    // '!' sorts before every letter and digit of a key id, '~' after them.
    let behind = |tenant, id: &KeyId| Key::Shard(ShardKey::KeyOfTenant(tenant, KeyId(format!("{}!", id.0))));
    let to = Key::Shard(ShardKey::KeyOfTenant(last, KeyId("~".to_owned())));
    let mut from = behind(tenant, &after);
    let mut found = Vec::new();
    loop {
        let rows = tables.scan(&from, &to, LISTED_MAX);
        let is_last = rows.len() < LISTED_MAX;
        for (key, _) in rows {
            let Key::Shard(ShardKey::KeyOfTenant(tenant, id)) = key else {
                continue;
            };
            if let Some(key) = typed::api_key(tables, &id).filter(is_wanted) {
                if found.len() == LISTED_MAX {
                    return (found, true);
                }
                found.push(key);
            }
            from = behind(tenant, &id);
        }
        if is_last {
            return (found, false);
        }
    }
}
