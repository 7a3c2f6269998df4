//! Keeps writes out of other people's personal projects, and an end user's writes inside their own project.

use std::collections::BTreeSet;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::Principal;
use waggle_domain::base::owner::{PERSONAL, person_of};
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::viewer::Viewer;
use waggle_domain::graph::attributes::MemoryAttributes;
use waggle_domain::graph::record::Record;
use waggle_domain::state::command::Command;
use waggle_domain::state::guards::{Permission, Stored};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire;

use super::permissions::projects_of;
use crate::call::Call;
use crate::error::CallError;

pub(crate) fn read(viewer: wire::Viewer) -> Viewer {
    Viewer {
        person: viewer.person.parse().ok().filter(|_| viewer.end_user.is_empty()),
        authors: viewer.authors.into_iter().map(Principal).collect(),
        end_user: Some(viewer.end_user).filter(|user| !user.is_empty()),
        is_privileged: viewer.is_privileged,
    }
}

pub(crate) async fn authorize(call: &Call, command: &Command) -> Result<(), CallError> {
    match (command, command.guards().permission) {
        _ if call.viewer.is_privileged => Ok(()),
        (Command::ImportRecords(import), _) => authorize_import(call, &import.records).await,
        (_, Permission::Project(project)) => require(&call.viewer, &name_key(project)),
        (_, Permission::Items(items)) => authorize_items(call, items).await,
        // Clearing checks its own scope. The others are upkeep, or decisions on writes that were checked.
        (_, Permission::Unrestricted) => Ok(()),
    }
}

/// Keeps the memories that a call stores for every repository from end users.
pub(crate) fn with_audience(call: &Call, mut command: Command) -> Command {
    if !call.is_for_team || call.engine.require_format(FormatVersion::SIXTH).is_err() {
        return command;
    }
    let audience = MemoryAttributes::default().for_team().to_tags();
    if let Command::ImportRecords(import) = &mut command {
        for record in &mut import.records {
            if let Record::Memory(record) = record
                && record.memory.scope.project_key().is_empty()
            {
                record.memory.tags.extend(audience.clone());
            }
        }
    }
    for new in super::new_memories(&mut command) {
        new.tags.extend(audience.clone());
    }
    command
}

fn require(viewer: &Viewer, project_key: &str) -> Result<(), CallError> {
    let why = match viewer.end_user {
        _ if project_key == PERSONAL => "only the argument `project` can name the personal project by this alias",
        _ if viewer.writes(project_key) => return Ok(()),
        Some(_) => "a call for an end user can change only that user's memory",
        None => "only its owner can write to a personal project",
    };
    Err(CallError::rejected("authorization_failed", why))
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

async fn authorize_items(call: &Call, items: Vec<Stored>) -> Result<(), CallError> {
    let all = call.unfiltered();
    let find = |items: Vec<Stored>| all.read_few(move |_, rows| Ok(keys_of(rows, &items)));
    let (mut keys, is_complete) = find(items.clone()).await?;
    // An item never changes its project, so only a miss needs the latest state.
    if !is_complete {
        call.linearize().await?;
        keys = find(items.clone()).await?.0;
    }
    if keys.iter().any(|key| !call.viewer.reads(key)) {
        // In the caller's view this fails as it does for an item that never existed.
        call.read(move |_, rows| Ok(projects_of(rows, &items)?)).await?;
    }
    if keys.len() > 1 && keys.iter().any(|key| person_of(key).is_some()) {
        let why = "a personal memory cannot be linked to another project, where colleagues would notice it";
        return Err(CallError::invalid("project", why));
    }
    keys.iter().try_for_each(|key| require(&call.viewer, key))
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
    if call.read_few(|_, rows| Ok(rows.permissions().is_some())).await? {
        keys.extend(
            call.unfiltered()
                .read(move |_, rows| Ok(keys_of(rows, &items).0))
                .await?,
        );
    }
    keys.iter().try_for_each(|key| require(&call.viewer, key))
}
