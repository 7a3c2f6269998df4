//! Request ids: the same id and the same arguments within 24 h give the first outcome (I-10).

use super::moving::Noting;
use crate::approval::Status;
use crate::command::Request;
use crate::format::FormatVersion;
use crate::id::{RequestId, TenantId};
use crate::moving::Access;
use crate::outcome::{Outcome, Rejection};
use crate::tables::typed::TenantRows;
use crate::tables::{Key, ReadTables, RequestRow, Row, ShardKey, Tables, TenantKey, typed};
use crate::time::Millis;

/// Most request ids forgotten by one entry.
const EXPIRE_MAX: usize = 1_000;

/// What a request id led to, if the same arguments came with it.
pub(crate) fn first_outcome(tables: &dyn ReadTables, tenant: &TenantId, request: &Request) -> Option<Outcome> {
    let find = |id: RequestId| match tables.get(&Key::Tenant(tenant.clone(), TenantKey::Request(id))) {
        Some(Row::Request(row)) => Some(row),
        _ => None,
    };
    let is_format_3 = || typed::format(tables) >= FormatVersion::THIRD;
    // The first attempt may be from before format 3.
    let unscoped = || {
        let row = find(RequestId(request.id.unscoped()?.to_owned()))?;
        (row.arguments == request.arguments && is_format_3()).then_some(row)
    };
    let row = find(request.id.clone()).or_else(unscoped)?;
    Some(match row.outcome {
        _ if row.arguments != request.arguments => Outcome::Rejected(Rejection::RequestIdReused),
        Outcome::Rejected(Rejection::PendingApproval { id }) if is_format_3() => {
            Outcome::Rejected(decision(TenantRows::new(tables, tenant), id))
        }
        outcome => outcome,
    })
}

/// What a retry of a held write is told, unless the write's own outcome has been recorded.
fn decision(rows: TenantRows<'_>, id: u64) -> Rejection {
    match rows.approvals().find(id).map(|approval| approval.status) {
        None | Some(Status::Pending) => Rejection::PendingApproval { id },
        Some(status) => Rejection::Invalid {
            field: "request_id",
            why: format!(
                "this write was held as approval {id}, whose status is now {}",
                status.word()
            ),
        },
    }
}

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
