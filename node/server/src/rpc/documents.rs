//! Importing the pages of a document, and listing and removing sources (docs/develop/design/documents.md).

pub(super) mod import;
pub(super) mod list;
pub(super) mod remove;

use std::sync::Arc;

use waggle_cache::Cache;
use waggle_documents::Guards;
use waggle_domain::base::id::TenantId;
use waggle_domain::governance::permissions::Right;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::sections::ChangeSections;
use waggle_formats::vault::documents::{SOURCE_NAME_BYTES_MAX, Source};
use waggle_proto::wire;

use super::project_lock::ProjectLock;
use crate::call::{Call, ReadAccess};
use crate::error::CallError;
use crate::guards::access::WriteAccess;

/// Of all projects together.
const GUARDS_BYTES_MAX: u64 = 64 << 20;

/// The guards that imports have read, by tenant and project. Each use checks that they are current.
pub(crate) struct RecentGuards(Cache<(TenantId, String), Arc<Guards>>);

impl Default for RecentGuards {
    fn default() -> Self {
        let weight = |guards: &Arc<Guards>| u32::try_from(guards.bytes()).unwrap_or(u32::MAX);
        Self(Cache::weighted(GUARDS_BYTES_MAX, weight))
    }
}

fn source_of(given: Option<wire::DocumentSource>) -> Result<Source, CallError> {
    let given = given.unwrap_or_default();
    let name = given.name.trim();
    if name.len() > SOURCE_NAME_BYTES_MAX || name.contains(char::is_control) {
        let why = format!("must be one line of at most {SOURCE_NAME_BYTES_MAX} bytes");
        return Err(CallError::invalid("source", why));
    }
    let scope = wire::scope_of(Some(wire::Scope {
        project: given.project,
        ..wire::Scope::default()
    }))?;
    Ok(Source {
        project: scope.project,
        name: name.to_owned(),
        folder: given.folder,
    })
}

async fn may_read(call: &Call, project: &str) -> Result<bool, CallError> {
    let view = call.current_view().await?;
    Ok(view.is_none_or(|view| view.allows_project(Right::Read, project)))
}

/// Plans are made on all rows, because the marks of removals belong to no project. So the caller is checked before that.
/// Returns the lock that keeps two imports from planning against the same state.
async fn begin_write(call: &Call, source: &Source) -> Result<ProjectLock, CallError> {
    call.check_leads()?;
    if source.project.trim().is_empty() && !call.is_for_team {
        return Err(CallError::invalid("project", "documents need a project"));
    }
    WriteAccess::of(call).await?.require(&source.project)?;
    ProjectLock::take(call, &source.project).await
}

/// Whoever removes sections or overrules corrections must be able to see them.
async fn require_reading(call: &Call, source: &Source) -> Result<(), CallError> {
    if may_read(call, &source.project).await? {
        return Ok(());
    }
    let why = "keeping a source in step needs the permissions read and write for its project";
    Err(CallError::rejected("authorization_failed", why))
}

/// Proposes one command. What it removes joins `batch`, or begins it.
async fn propose(call: &Call, mut change: ChangeSections, batch: &mut Option<u64>) -> Result<(), CallError> {
    change.batch = *batch;
    // If that changes one of them, apply refuses the command, and the page is planned again.
    if !change.returned.is_empty() {
        let returned = change.returned.iter().map(|id| (*id).into()).collect();
        super::erasure::trash::mask(&call.with_access(ReadAccess::WholeTenant).without_request(), returned).await?;
    }
    let removed = change.removed.first().copied();
    let adds_nothing = change.adds_nothing();
    let command = TenantCommand::ChangeSections(Box::new(change));
    // Planning again makes a repetition harmless.
    let call = call.without_request();
    if adds_nothing {
        call.propose_always(command).await?;
    } else {
        call.propose(command).await?;
    }
    if let Some(id) = removed {
        let removal = call
            .with_access(ReadAccess::WholeTenant)
            .read_few(move |_, rows| Ok(rows.removal(id)))
            .await?;
        *batch = removal.map(|removal| removal.batch).or(*batch);
    }
    Ok(())
}
