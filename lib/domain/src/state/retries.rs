//! The recorded outcome of a request that is sent again.

use crate::base::format::FormatVersion;
use crate::base::id::{RequestId, TenantId};
use crate::governance::approval::Status;
use crate::state::command::Request;
use crate::state::outcome::{Outcome, Rejection};
use crate::state::tables::typed::{self, TenantRows};
use crate::state::tables::{Key, ReadTables, Row, TenantKey};

/// What a request id led to, if the same arguments came with it.
pub(crate) fn first_outcome(tables: &dyn ReadTables, tenant: &TenantId, request: &Request) -> Option<Outcome> {
    let find = |id: RequestId| match tables.get(&Key::Tenant(tenant.clone(), TenantKey::Request(id))) {
        Some(Row::Request(row)) => Some(row),
        _ => None,
    };
    let is_at_least_format_3 = || typed::format(tables) >= FormatVersion::THIRD;
    // The first attempt may be from before format 3.
    let unscoped = || {
        let row = find(RequestId(request.id.unscoped()?.to_owned()))?;
        (row.arguments == request.arguments && is_at_least_format_3()).then_some(row)
    };
    let row = find(request.id.clone()).or_else(unscoped)?;
    Some(match row.outcome {
        _ if row.arguments != request.arguments => Outcome::Rejected(Rejection::RequestIdReused),
        Outcome::Rejected(Rejection::PendingApproval { id }) if is_at_least_format_3() => {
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
