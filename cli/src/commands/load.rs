//! The size and the calls of shards and tenants, as columns of other commands.

use serde_json::Value;
use waggle_client::client::Client;

/// Adds `bytes` and `calls_per_minute` to each row with a `shard`. They stay absent if the key is no operator's, or no
/// replica answers.
pub(super) fn add_to(client: &Client, tenant: Option<&str>, rows: &mut [Value]) {
    let selection = tenant.map(|tenant| format!("?tenant_id={tenant}")).unwrap_or_default();
    let Ok(load) = client.get(&format!("/api/admin/cluster/load{selection}")) else {
        return;
    };
    for shard in load["shards"].as_array().into_iter().flatten() {
        for row in rows.iter_mut().filter(|row| row["shard"] == shard["shard"]) {
            row["bytes"] = shard["bytes"].clone();
            row["calls_per_minute"] = shard["calls_per_minute"].clone();
        }
    }
}

/// A tenant's bytes in all of its shards, unless a replica does not answer.
pub(super) fn of_tenant(client: &Client, tenant: &str) -> Option<u64> {
    let load = client
        .get(&format!("/api/admin/cluster/load?tenant_id={tenant}"))
        .ok()?;
    let shards = load["shards"].as_array().filter(|shards| !shards.is_empty())?;
    shards.iter().map(|shard| shard["bytes"].as_u64()).sum()
}

/// The cells SIZE and CALLS/MIN of such a row.
pub(super) fn cells(row: &Value) -> [String; 2] {
    let calls = row["calls_per_minute"].as_u64();
    [
        bytes(row["bytes"].as_u64()),
        calls.map_or_else(|| "-".to_owned(), |calls| calls.to_string()),
    ]
}

#[expect(clippy::cast_precision_loss, reason = "one decimal of a size for people")]
pub(super) fn bytes(count: Option<u64>) -> String {
    let Some(count) = count else { return "-".to_owned() };
    let mut amount = count as f64;
    for unit in ["B", "KiB", "MiB", "GiB"] {
        if amount < 1024.0 {
            return if unit == "B" {
                format!("{count} B")
            } else {
                format!("{amount:.1} {unit}")
            };
        }
        amount /= 1024.0;
    }
    format!("{amount:.1} TiB")
}
