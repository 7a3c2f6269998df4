//! Checks the writes of a caller with namespace permissions. Its reads go through `Restricted`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::permissions::{Permissions, Right};
use waggle_domain::graph::transcript::{Counters, TenantState};
use waggle_domain::state::clear::{Clear, ClearTarget};
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::guards::{Permission, Stored};
use waggle_domain::state::outcome::{Outcome, Rejection};
use waggle_domain::state::tables::typed::TenantRows;

use super::access::WriteAccess;
use crate::call::Call;
use crate::error::CallError;

const LINKS_PER_PAGE: usize = 1_000;

pub(crate) fn needs_unrestricted() -> CallError {
    CallError::rejected(
        "authorization_failed",
        "this call is not confined to a namespace; name a project, or use a credential without namespace permissions",
    )
}

/// Refuses a command unless the caller may write to everything that it names. Returns the first outcome of a repeated
/// deletion, whose link can no longer be checked.
pub(crate) async fn authorize(call: &Call, command: &TenantCommand) -> Result<Option<Outcome>, CallError> {
    let access = WriteAccess::of(call).await?;
    let items = match command.guards().permission {
        Permission::Project(project) => return access.require(project).map(|()| None),
        Permission::Items(items) => items,
        Permission::Unrestricted => {
            return match (command, &call.rights.viewer.end_user) {
                (
                    TenantCommand::Clear(Clear {
                        target: ClearTarget::Project(name),
                        ..
                    }),
                    Some(user),
                ) if name_key(name) == *user => access.require(user).map(|()| None),
                _ => Err(needs_unrestricted()),
            };
        }
    };
    call.linearize().await?;
    let found = call.read(move |_, rows| Ok(projects_of(rows, &items))).await?;
    let projects = match found {
        Ok(projects) => projects,
        Err(missing) if matches!(command, TenantCommand::DeleteLink { .. }) => {
            return call.first_outcome().await?.map(Some).ok_or_else(|| missing.into());
        }
        Err(missing) => return Err(missing.into()),
    };
    for project in projects {
        access.require(&project)?;
    }
    Ok(None)
}

/// A quota's usage may count what the caller cannot read, so the refusal names only the subject and the resource.
pub(crate) fn without_usage(rejection: Rejection) -> Rejection {
    match rejection {
        Rejection::QuotaExceeded { why } => {
            let cause = why.rsplit_once(" (current=").map_or(why.as_str(), |(cause, _)| cause);
            let why = format!("{cause}; delete something, or ask an operator to raise the quota");
            Rejection::QuotaExceeded { why }
        }
        other => other,
    }
}

/// `rows` is the caller's view, so a hidden item gets the same error as one that never existed.
pub(super) fn projects_of(rows: TenantRows<'_>, items: &[Stored]) -> Result<Vec<String>, Rejection> {
    let missing = |what: &'static str, id: String| Rejection::NotFound { what, id };
    let of_memory = |id: MemoryId| {
        let live = rows.resolved(id).map(|memory| memory.scope);
        let scope = live.or_else(|| Some(rows.tombstone(rows.follow(id))?.of?.scope));
        scope
            .map(|scope| scope.project)
            .ok_or_else(|| missing("memory", id.to_string()))
    };
    let mut projects = Vec::new();
    for item in items {
        match *item {
            Stored::Memory(id) => projects.push(of_memory(id)?),
            Stored::Link(id) => {
                let link = rows.link(id).ok_or_else(|| missing("link", id.to_string()))?;
                projects.extend([of_memory(link.source)?, of_memory(link.target)?]);
            }
            Stored::Turn(id) => {
                let found = rows.turn_without_body(id);
                let (turn, _) = found.ok_or_else(|| missing("transcript", id.to_string()))?;
                projects.push(turn.scope.project);
            }
        }
    }
    Ok(projects)
}

/// Counts the visible links that start in a chosen project, which a restricted view's counters leave out. Returns the most
/// connected memories.
pub(crate) fn count_links(
    rows: TenantRows<'_>,
    is_chosen: impl Fn(&str) -> bool,
    counters: &mut Counters,
) -> Vec<(MemoryId, u32)> {
    let mut degrees: BTreeMap<MemoryId, u32> = BTreeMap::new();
    let mut after = None;
    loop {
        let links = rows.links_after(after, LINKS_PER_PAGE);
        let Some(last) = links.last() else {
            break;
        };
        after = Some(last.id);
        for link in &links {
            for end in [link.source, link.target] {
                *degrees.entry(end).or_default() += 1;
            }
            let source = rows.memory(link.source);
            if source.is_some_and(|memory| is_chosen(&memory.scope.project_key())) {
                counters.links[usize::from(link.relationship.number())][usize::from(link.confidence.number())] += 1;
                counters.open_conflicts += u64::from(link.is_open_conflict());
            }
        }
    }
    let mut connected: Vec<(MemoryId, u32)> = degrees.into_iter().collect();
    connected.retain(|(id, _)| {
        rows.memory(*id)
            .is_some_and(|memory| is_chosen(&memory.scope.project_key()))
    });
    connected.order_by_key(|(_, degree)| Reverse(*degree));
    connected.truncate(TenantState::CONNECTED_MAX);
    connected
}

/// A curator compares its quotes with turns and memories, which would reveal them to a caller that can only write.
pub(crate) fn require_reading(permissions: &Permissions, project: &str) -> Result<(), CallError> {
    if [Right::Read, Right::Transcripts]
        .iter()
        .all(|right| permissions.allows_project(*right, project))
    {
        return Ok(());
    }
    Err(CallError::rejected(
        "authorization_failed",
        "a curator needs the permissions read and transcripts for this project",
    ))
}
