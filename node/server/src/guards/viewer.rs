//! Checks each project that a command would change: an end user's writes stay inside their own, and nobody's reach a personal
//! project of another or one with other members.

use std::collections::BTreeSet;

use waggle_domain::base::id::Principal;
use waggle_domain::base::owner::person_of;
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::viewer::Viewer;
use waggle_domain::graph::record::Record;
use waggle_domain::state::clear::ClearTarget;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::guards::{Permission, Redaction, Stored};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire;

use super::access::WriteAccess;
use super::permissions::projects_of;
use crate::call::{Call, ReadAccess};
use crate::error::CallError;

pub(crate) fn read(viewer: wire::Viewer) -> Viewer {
    Viewer {
        person: viewer.person.parse().ok().filter(|_| viewer.end_user.is_empty()),
        authors: viewer.authors.into_iter().map(Principal).collect(),
        end_user: Some(viewer.end_user).filter(|user| !user.is_empty()),
        is_privileged: viewer.is_privileged,
    }
}

pub(crate) async fn authorize(call: &Call, command: &TenantCommand) -> Result<(), CallError> {
    if call.rights.viewer.is_privileged {
        return Ok(());
    }
    let guards = command.guards();
    match (command, guards.permission) {
        (TenantCommand::ImportRecords(import), _) => authorize_import(call, &import.records).await,
        (TenantCommand::Clear(clear), Permission::Unrestricted) => authorize_clear(call, &clear.target).await,
        (_, Permission::Project(project)) => {
            let access = WriteAccess::of(call).await?;
            access.require(project)?;
            if guards.redaction == Redaction::Request {
                access.require_intended(call, project).await?;
            }
            Ok(())
        }
        // It connects nothing, so its items may be of personal and other projects.
        (TenantCommand::Forget(_), Permission::Items(items)) => {
            for item in items {
                authorize_items(call, vec![item], command).await?;
            }
            Ok(())
        }
        (_, Permission::Items(items)) => authorize_items(call, items, command).await,
        // Upkeep, or decisions on writes that were checked.
        (_, Permission::Unrestricted) => Ok(()),
    }
}

async fn authorize_clear(call: &Call, target: &ClearTarget) -> Result<(), CallError> {
    let access = WriteAccess::of(call).await?;
    match target {
        ClearTarget::Project(project) => access.require_membership(project),
        ClearTarget::All if access.has_members() => Err(CallError::rejected(
            "authorization_failed",
            "only an administrator clears projects that have members",
        )),
        // A session without a project has been split into those that the caller may clear.
        ClearTarget::All | ClearTarget::Session { .. } => Ok(()),
    }
}

/// The projects of the items that exist, and whether all do.
fn keys_of(rows: TenantRows<'_>, items: &[Stored]) -> (BTreeSet<String>, bool) {
    let found: Vec<Vec<String>> = items
        .iter()
        .filter_map(|item| projects_of(rows, &[*item]).ok())
        .collect();
    (
        found.iter().flatten().map(|name| name_key(name)).collect(),
        found.len() == items.len(),
    )
}

async fn authorize_items(call: &Call, items: Vec<Stored>, command: &TenantCommand) -> Result<(), CallError> {
    let joins = matches!(command, TenantCommand::StoreLink(_) | TenantCommand::Canonicalize(_));
    let rewords = matches!(command, TenantCommand::UpdateMemory(update)
        if update.label.is_some() || update.content.is_some() || update.metadata.is_some());
    let all = call.with_access(ReadAccess::WholeTenant);
    let find = |items: Vec<Stored>| all.read_few(move |_, rows| Ok(keys_of(rows, &items)));
    let (mut keys, is_complete) = find(items.clone()).await?;
    // An item never changes its project, so only a miss needs the latest state.
    if !is_complete {
        call.linearize().await?;
        keys = find(items.clone()).await?.0;
    }
    let access = WriteAccess::of(call).await?;
    if keys.iter().any(|key| access.is_secret(key)) {
        // In the caller's view this fails as it does for an item that never existed.
        call.read(move |_, rows| Ok(projects_of(rows, &items)?)).await?;
    }
    if keys.len() > 1 && keys.iter().any(|key| person_of(key).is_some()) {
        let why = "a personal memory cannot be linked to another project, where colleagues would notice it";
        return Err(CallError::invalid("project", why));
    }
    for key in &keys {
        access.require(key)?;
        if rewords {
            access.require_unfinished(key)?;
        }
    }
    if let Some(first) = keys.first().filter(|_| joins) {
        for other in keys.iter().skip(1) {
            access.require_same_readers(first, other)?;
        }
    }
    Ok(())
}

/// A file names projects, and by their IDs stored items.
async fn authorize_import(call: &Call, records: &[Record]) -> Result<(), CallError> {
    let (mut keys, mut items) = (BTreeSet::new(), Vec::new());
    for record in records {
        match record {
            Record::Session(session) => keys.extend([name_key(&session.project)]),
            Record::Turn(turn, _) => {
                keys.insert(turn.scope.project_key());
                items.push(Stored::Turn(turn.id));
            }
            Record::Memory(record) => {
                keys.insert(record.memory.scope.project_key());
                items.push(Stored::Memory(record.memory.id));
                items.extend(
                    record
                        .evidence
                        .iter()
                        .filter_map(|(_, evidence)| Some(Stored::Turn(evidence.turn.as_ref()?.turn))),
                );
            }
            Record::Link(link) => items.extend([
                Stored::Link(link.id),
                Stored::Memory(link.source),
                Stored::Memory(link.target),
            ]),
            Record::Redirect(redirect) => items.extend([redirect.from, redirect.to].map(Stored::Memory)),
            Record::Tombstone(..) => {}
        }
    }
    let access = WriteAccess::of(call).await?;
    for key in &keys {
        access.require(key)?;
        access.require_intended(call, key).await?;
    }
    if access.has_members() || call.read_few(|_, rows| Ok(rows.permissions().is_some())).await? {
        let all = call.with_access(ReadAccess::WholeTenant);
        for key in all.read(move |_, rows| Ok(keys_of(rows, &items).0)).await? {
            access.require(&key)?;
        }
    }
    Ok(())
}
