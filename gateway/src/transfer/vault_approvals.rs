//! A vault import is many writes, of which an approval would execute only the first. It is refused before any of them.

use std::collections::BTreeSet;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::scope::namespace_of;
use waggle_formats::graph::Graph;
use waggle_formats::vault::{Change, MemoryRef, Plan};
use waggle_proto::wire::pending_write::Kind;
use waggle_proto::wire::{PendingWrite, PrepareWriteRequest, Scope, StoreMemoryRequest};

use crate::auth::Caller;
use crate::fault::Fault;
use crate::route::Call;
use crate::state::App;

/// The namespaces that a plan writes to. Each is also the name of a project in it.
pub(super) fn projects_of(plan: &Plan, graph: &Graph) -> BTreeSet<String> {
    let stored = |id: MemoryId| graph.memory(id).map(|memory| memory.scope.project.as_str());
    let of_end = |end: MemoryRef| match end {
        MemoryRef::Known(id) => stored(id),
        MemoryRef::New(_) => None,
    };
    let projects = plan.changes.iter().flat_map(|change| match change {
        Change::StoreMemory(store) => [Some(store.scope.project.as_str()), None],
        Change::StubNote(stub) => [Some(stub.project.as_str()), None],
        Change::UpdateMemory(update) => [stored(update.id), None],
        Change::StoreLink(link) => [of_end(link.source), of_end(link.target)],
        Change::DeleteLink { .. } | Change::Conflict(_) => [None, None],
    });
    projects.flatten().map(namespace_of).collect()
}

pub(super) async fn refuse_if_held(
    app: &App,
    caller: &Caller,
    call: &Call,
    projects: BTreeSet<String>,
) -> Result<(), Fault> {
    for project in projects {
        let store = StoreMemoryRequest {
            scope: Some(Scope {
                project,
                ..Scope::default()
            }),
            ..StoreMemoryRequest::default()
        };
        let request = PrepareWriteRequest {
            write: Some(PendingWrite {
                kind: Some(Kind::Store(store)),
            }),
            ..PrepareWriteRequest::default()
        };
        let reply = match app.cluster.call(caller, call, request).await {
            // A node of format 1 does not know the call, and has no approvals.
            Err(_)
                if app
                    .cluster
                    .known_placement()
                    .is_some_and(|placement| placement.format < 2) =>
            {
                return Ok(());
            }
            reply => reply?,
        };
        if reply.holds {
            let what = format!(
                "'{}' holds writes for approval, and a vault import cannot be held; nothing was imported. Store the notes \
                 one by one, or use another project",
                reply.namespace
            );
            return Err(Fault::validation("namespace", what));
        }
    }
    Ok(())
}
