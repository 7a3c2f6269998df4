//! Request ids: the same id and the same arguments within 24 h give the first outcome (I-10).

use super::moving::Noting;
use crate::base::id::{RequestId, TenantId};
use crate::base::time::Millis;
use crate::state::command::Request;
use crate::state::moving::Access;
use crate::state::outcome::Outcome;
use crate::state::tables::typed::{self};
use crate::state::tables::{Key, RequestRow, Row, ShardKey, Tables, TenantKey};

/// Most request ids forgotten by one entry.
const EXPIRE_MAX: usize = 1_000;

pub(super) fn record(tables: &mut dyn Tables, tenant: &TenantId, request: &Request, at: Millis, outcome: &Outcome) {
    let mut outcome = outcome.clone();
    if let Outcome::Deleted { label, .. } = &mut outcome {
        // Nothing of an erased text stays, not even for a day.
        label.clear();
    }
    let row = RequestRow {
        arguments: request.arguments,
        at,
        outcome,
    };
    tables.put(
        Key::Tenant(tenant.clone(), TenantKey::Request(request.id.clone())),
        Row::Request(row),
    );
    tables.put(
        Key::Shard(ShardKey::RequestAge(at, tenant.clone(), request.id.clone())),
        Row::Mark,
    );
}

pub(super) fn expire(tables: &mut dyn Tables, before: Millis) -> Outcome {
    let from = Key::Shard(ShardKey::RequestAge(
        Millis(i64::MIN),
        smallest_tenant(),
        RequestId(String::new()),
    ));
    let to = Key::Shard(ShardKey::RequestAge(
        before,
        smallest_tenant(),
        RequestId(String::new()),
    ));
    for (key, _) in tables.scan(&from, &to, EXPIRE_MAX) {
        if let Key::Shard(ShardKey::RequestAge(_, tenant, id)) = &key {
            let request = Key::Tenant(tenant.clone(), TenantKey::Request(id.clone()));
            match typed::access(&*tables, tenant) {
                Access::Open => tables.delete(request),
                Access::Noted(id) => {
                    let mut noting = Noting::new(tables, id);
                    noting.delete(request);
                    noting.finish();
                }
                // Rows on their way do not change; this one is found again when they have arrived.
                Access::ReadOnly | Access::Closed => continue,
                Access::Elsewhere(_) => {}
            }
        }
        tables.delete(key);
    }
    Outcome::Done
}

/// No valid tenant id sorts before it.
fn smallest_tenant() -> TenantId {
    // "0" is valid: the expression cannot fail, and a wrong bound would only forget a little less.
    #[expect(clippy::unwrap_used, reason = "a constant that the id's own test covers")]
    "0".parse().unwrap()
}
