//! Says on each new memory whether end users read it. They do only if its writer has named them.

use waggle_domain::base::owner::is_all_users;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::MemoryAttributes;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::record::Record;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::guards::Permission;
use waggle_domain::state::tables::Form;
use waggle_domain::state::tables::typed::TenantRows;

use crate::call::{Call, ReadAccess};
use crate::error::CallError;

pub(crate) async fn mark(call: &Call, mut command: TenantCommand) -> Result<TenantCommand, CallError> {
    let is_for_team = call.is_for_team;
    let whole = call.with_access(ReadAccess::WholeTenant);
    if let TenantCommand::ImportRecords(import) = &command {
        let may_reach = |record: &Record| {
            record
                .project()
                .map(name_key)
                .is_some_and(|key| key.is_empty() || is_all_users(&key))
        };
        // A restore brings each memory back with the readers that it had.
        if !import.records.iter().any(may_reach) || (call.rights.viewer.is_privileged && !is_for_team) {
            return Ok(command);
        }
        return whole
            .read(move |_, rows| Ok(mark_import(rows, command, is_for_team)))
            .await;
    }
    let Permission::Project(project) = command.guards().permission else {
        return Ok(command);
    };
    let key = name_key(project);
    let new = match &mut command {
        TenantCommand::Curate(curate) => &mut curate.remember.memories,
        TenantCommand::CurateNotes(notes) => &mut notes.curate.remember.memories,
        other => super::new_memories(other),
    };
    if is_for_team || is_all_users(&key) {
        let audience = MemoryAttributes::default();
        let audience = if is_for_team {
            audience.for_team()
        } else {
            audience.for_all_users()
        };
        new.iter_mut().for_each(|memory| memory.tags.extend(audience.to_tags()));
    } else if key.is_empty() && !new.is_empty() {
        let statements = Vec::from_iter(new.iter().map(|memory| memory.statement.exact));
        let are_known = whole.read_few(move |engine, rows| {
            let now = engine.now(rows);
            Ok(Vec::from_iter(
                statements.iter().map(|one| is_read_by_end_users(rows, *one, now)),
            ))
        });
        for (memory, is_known) in new.iter_mut().zip(are_known.await?) {
            if !is_known {
                memory
                    .tags
                    .extend(MemoryAttributes::default().for_nobody_named().to_tags());
            }
        }
    }
    Ok(command)
}

/// A job may store the same notes every night. Repeating one that end users read must not take it from them.
fn is_read_by_end_users(rows: TenantRows<'_>, statement: Fingerprint, now: Millis) -> bool {
    let is_read = |memory: &Memory| memory.state_at(now) != State::Closed && memory.attributes.reaches_end_users("");
    !rows
        .newest_with_fingerprint("", Form::Exact, statement, 1, is_read)
        .is_empty()
}

fn mark_import(rows: TenantRows<'_>, mut command: TenantCommand, is_for_team: bool) -> TenantCommand {
    let TenantCommand::ImportRecords(import) = &mut command else {
        return command;
    };
    for record in &mut import.records {
        let Record::Memory(record) = record else { continue };
        let memory = &mut record.memory;
        let key = memory.scope.project_key();
        if is_all_users(&key) && !memory.attributes.reaches_end_users(&key) && rows.memory(memory.id).is_none() {
            memory.attributes.add(MemoryAttributes::default().for_all_users());
        }
        if !key.is_empty() {
            continue;
        }
        let is_unchanged = || {
            rows.memory(memory.id)
                .is_some_and(|stored| stored.attributes.reaches_end_users("") && stored.content == memory.content)
        };
        if is_for_team {
            memory.attributes.add(MemoryAttributes::default().for_team());
        } else if memory.attributes.reaches_end_users("") && !is_unchanged() {
            memory.attributes.add(MemoryAttributes::default().for_nobody_named());
        }
    }
    command
}
