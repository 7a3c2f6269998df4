//! list_conflicts: contradictions and replacements, newest first, from a project's summaries or the tenant's two lists.

use std::sync::Arc;

use waggle_domain::base::id::LinkId;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::link::Link;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{self, Conflict, ListConflictsReply, ListConflictsRequest};
use waggle_recall::project::Summaries;

use super::feed;
use super::scoped::{Also, Scoped, paged};
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

/// Most conflicts of one answer.
const LISTED_MAX: u32 = 200;
/// Conflicts that are read at once.
const PAGE: usize = 200;

pub(super) async fn handle(
    engine: &Arc<Engine>,
    request: ListConflictsRequest,
) -> Result<ListConflictsReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let scope = wire::scope_of(request.scope)?;
    if !(1..=LISTED_MAX).contains(&request.limit) {
        return Err(CallError::invalid(
            "limit",
            format!("{}; 1 to {LISTED_MAX}", request.limit),
        ));
    }
    call.linearize().await?;
    let scope = Scoped::resolve(&call, &scope).await?;
    scope.warm(&call).await?;
    let shard = call.shard;
    call.read(move |engine, rows| {
        let now = engine.now(rows);
        let until = request.until.map_or(now, Millis);
        let limit = usize::try_from(request.limit).unwrap_or(0);
        let project = scope.select(engine, shard, rows, Also::ScheduledAndClosed)?;
        let mut links = of_state(rows, &scope, project.as_ref(), true, until, limit + 1);
        if request.include_resolved {
            links.extend(of_state(rows, &scope, project.as_ref(), false, until, limit + 1));
        }
        links.order_by(|a, b| b.created_at.cmp(&a.created_at).then(b.id.cmp(&a.id)));
        let more = links.len() > limit;
        links.truncate(limit);
        let end = |id| rows.memory(id).map(|memory| feed::listed(rows, &memory, now));
        let conflicts = links
            .iter()
            .map(|link| Conflict {
                link: Some(wire::link(link)),
                source: end(link.source),
                target: end(link.target),
            })
            .collect();
        Ok(ListConflictsReply {
            conflicts,
            until: until.0,
            more,
        })
    })
    .await
}

/// The newest open or settled conflicts that have an end in the scope.
fn of_state(
    rows: TenantRows<'_>,
    scope: &Scoped,
    project: Option<&Summaries>,
    are_open: bool,
    until: Millis,
    limit: usize,
) -> Vec<Link> {
    let ids: Box<dyn Iterator<Item = LinkId>> = match project {
        Some(memories) => Box::new(memories.conflicts(are_open).into_iter()),
        None => Box::new(paged(|last| rows.conflicts_back(!are_open, last.copied(), PAGE))),
    };
    ids.filter_map(|id| rows.link(id))
        .filter(|link| link.is_open_conflict() == are_open && link.created_at <= until && has_end(rows, scope, link))
        .take(limit)
        .collect()
}

fn has_end(rows: TenantRows<'_>, scope: &Scoped, link: &Link) -> bool {
    [link.source, link.target]
        .into_iter()
        .filter_map(|id| rows.memory(id))
        .any(|memory| scope.holds(rows, &memory))
}
