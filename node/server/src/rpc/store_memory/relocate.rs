//! Moves a note to another project, with the notes that it replaced. A memory never changes its project, so the notes are
//! imported there under new IDs, and only then deleted here. Repeating an interrupted move completes it.
//!
//! Out of a personal or restricted project, only the present wording goes to new readers. The note is then retired here, and
//! keeps its history.

use std::collections::BTreeSet;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::owner::{is_end_user, person_of};
use waggle_domain::base::scope::{name_key, namespace_of};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::facts::LineFacts;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::record::{MemoryRecord, Record};
use waggle_domain::query::export::{Export, ExportKinds, ExportScope};
use waggle_domain::state::command::{TenantCommand, UpdateMemory};
use waggle_domain::state::forget::{Forget, MovedNote};
use waggle_domain::state::import::prepare::Preparation;
use waggle_domain::state::outcome::Rejection;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::extract::RULES_VERSION;
use waggle_proto::wire::{self, StoreMemoryReply, StoreMemoryRequest};

use crate::call::{Call, ReadAccess};
use crate::error::CallError;
use crate::guards::access::WriteAccess;
use crate::rpc::forget::{Echoes, hide_moved};
use crate::rpc::{transfer, views};

/// Notes of one move.
const MOVED_MAX: usize = 200;
/// How often new IDs are derived again, because an earlier move to the same project has used them.
const RENAMINGS_MAX: usize = 16;

/// What a move takes, under its new IDs.
struct Plan {
    source: String,
    /// The note first, and each before those that it replaced.
    originals: Vec<MemoryId>,
    /// In the same order.
    copies: Vec<MemoryId>,
    records: Vec<Record>,
    rests_on_turns: bool,
    /// Links to memories that stay.
    links_left: usize,
    /// The note gets readers who must not see its history.
    is_exposed: bool,
    ends_at: Millis,
}

pub(super) async fn handle(
    call: &Call,
    project: &str,
    request: &StoreMemoryRequest,
) -> Result<StoreMemoryReply, CallError> {
    call.linearize().await?;
    let id = wire::memory_id("node_id", &request.copy_of)?;
    let access = WriteAccess::of(call).await?;
    access.require(project)?;
    access.require_intended(call, project).await?;
    let destination = project.to_owned();
    let version = request.copied_version;
    let label = request.label.clone();
    let planned = call.read(move |engine, rows| {
        let note = rows
            .resolved(id)
            .ok_or_else(|| CallError::not_found("memory", &id.to_string()))?;
        if note.version != version {
            return Err(Rejection::VersionConflict { current: note.version }.into());
        }
        if note.state_at(engine.now(rows)) == State::Closed {
            let why = "this memory has ended; move the one that replaced it, or bring it back first";
            return Err(CallError::invalid("node_id", why));
        }
        access.require(&note.scope.project)?;
        check_places(rows, &note.scope.project, &destination)?;
        let line = rows.line(&note);
        if !line.originals().is_empty() || line.continuation().is_some() {
            let why = "this line has been applied to every repository, or is such a copy, so the other one would still say it; \
                       delete the copy first";
            return Err(CallError::invalid("node_id", why));
        }
        let is_exposed = access.would_expose(&note.scope.project, &destination);
        #[cfg(feature = "planted-bugs")]
        let is_exposed = is_exposed && !waggle_shard::planted::is_on("move-exposes-history");
        let is_narrowed = access.would_expose(&destination, &note.scope.project);
        let plan = plan(rows, &note, &destination, is_exposed.then_some(label), engine.now(rows))?;
        Ok((plan, is_narrowed))
    });
    let (mut plan, is_narrowed) = planned.await?;

    let importer = call.without_request().with_access(ReadAccess::CheckedMove);
    transfer::import_records(importer, std::mem::take(&mut plan.records)).await?;
    let copies = plan.copies.clone();
    let have_arrived = call.read(move |_, rows| Ok(copies.iter().all(|id| rows.resolved(*id).is_some())));
    if !have_arrived.await? {
        let why =
            "the project did not take every note, for example because its text was erased there; nothing was deleted";
        return Err(CallError::invalid("project", why));
    }

    // The replies that repeat a note stay where they are. They lose its words only if the note now has fewer readers than they have.
    let mut echoes = Echoes::default();
    if is_narrowed && !plan.is_exposed {
        let found = Box::pin(hide_moved(call, plan.originals.clone())).await;
        echoes = found.map_err(CallError::after_a_part)?;
    }
    // The state of the trash and of the feed is hidden from a caller who cannot read every project.
    let unfiltered = call.with_access(ReadAccess::WholeTenant);
    let has_peers = unfiltered.read_few(|_, rows| Ok(rows.feed_state().is_some())).await?;
    let mut commands = if has_peers && !plan.is_exposed {
        vec![recorded_removal(call, &plan, version, is_narrowed)]
    } else {
        removals(call, &plan, version)
    };
    // They go last, because the removal of the originals may still be refused.
    if !echoes.to_delete.is_empty() {
        let mut command = Forget::new(call.tenant.clone());
        command.memories.clone_from(&echoes.to_delete);
        commands.push(TenantCommand::Forget(Box::new(command)));
    }
    for command in commands {
        let removed = call.without_request().propose_always(command).await;
        removed.map_err(CallError::after_a_part)?;
    }
    let copy = plan.copies[0];
    let destination = project.to_owned();
    let mut scope_note = unfiltered
        .read(move |_, rows| Ok(note_on(rows, &plan, &destination)))
        .await?;
    for (ids, fate) in [
        (
            echoes.to_delete,
            "only repeated it from an answer, and are in the trash",
        ),
        (
            echoes.kept,
            "came from an answer's repetition of it, and stay readable there",
        ),
    ] {
        if !ids.is_empty() {
            let ids = Vec::from_iter(ids.iter().map(ToString::to_string)).join(", ");
            scope_note += &format!("; these memories {fate}: {ids}");
        }
    }
    call.read(move |engine, rows| {
        let stored = wire::StoredMemory {
            memory: Some(views::full_or_deleted(rows, copy, engine.now(rows))),
            created: true,
            ..Default::default()
        };
        Ok(StoreMemoryReply {
            stored: Some(stored),
            scope_note,
            ..Default::default()
        })
    })
    .await
}

/// Deletes the originals and names their copies, so that what another site has changed meanwhile can follow them.
fn recorded_removal(call: &Call, plan: &Plan, version: u32, is_narrowed: bool) -> TenantCommand {
    let mut command = Forget::new(call.tenant.clone());
    for (original, copy) in plan.originals.iter().zip(&plan.copies).rev() {
        command.memories.push(*original);
        command.moves.push(MovedNote {
            original: *original,
            copy: *copy,
            expected_version: (*original == plan.originals[0]).then_some(version),
            is_narrowed,
        });
    }
    TenantCommand::Forget(Box::new(command))
}

fn removals(call: &Call, plan: &Plan, version: u32) -> Vec<TenantCommand> {
    let note = plan.originals[0];
    if plan.is_exposed {
        return vec![TenantCommand::UpdateMemory(Box::new(UpdateMemory {
            tenant: call.tenant.clone(),
            id: note,
            expected_version: Some(version),
            based_on_version: version,
            label: None,
            content: None,
            tags: None,
            valid_from: None,
            valid_to: Some(plan.ends_at),
            metadata: None,
            statement: None,
            rules_version: RULES_VERSION,
            vector: None,
            note: "moved to another project".to_owned(),
        }))];
    }
    // The oldest go first, because deleting a note makes the one that it replaced current again.
    let delete = |id: &MemoryId| TenantCommand::DeleteMemory {
        tenant: call.tenant.clone(),
        id: *id,
        expected_version: (*id == note).then_some(version),
    };
    plan.originals.iter().rev().map(delete).collect()
}

fn check_places(rows: TenantRows<'_>, source: &str, destination: &str) -> Result<(), CallError> {
    if name_key(source) == name_key(destination) {
        return Err(CallError::invalid("project", "the note is in this project already"));
    }
    let policies = rows.policy_view();
    for key in [source, destination].map(name_key) {
        if is_end_user(&key) {
            return Err(CallError::invalid("project", "no note moves to or from an end user"));
        }
        // An approval would execute one of the move's commands, and not the others.
        if let Some(namespace) = policies.held_as(&key).filter(|_| person_of(&key).is_none()) {
            let why = format!(
                "'{namespace}' holds writes for approval, so store the note in the other project and delete it here instead"
            );
            return Err(CallError::invalid("project", why));
        }
    }
    Ok(())
}

/// `exposed_label` is set for a note that gets new readers. Its stored label may have an earlier wording.
fn plan(
    rows: TenantRows<'_>,
    note: &Memory,
    destination: &str,
    exposed_label: Option<String>,
    now: Millis,
) -> Result<Plan, CallError> {
    let originals = match exposed_label {
        Some(_) => vec![note.id],
        None => with_replaced(rows, note)?,
    };
    let kinds = ExportKinds {
        transcripts: false,
        graph: true,
        tombstones: false,
    };
    let selected = BTreeSet::from_iter(originals.iter().copied());
    let export = Export::new(rows, ExportScope::default(), kinds).select(&selected, &BTreeSet::new());
    let mut plan = Plan {
        source: note.scope.project.clone(),
        copies: originals.clone(),
        originals,
        records: export.collect(),
        rests_on_turns: false,
        links_left: 0,
        is_exposed: exposed_label.is_some(),
        ends_at: now.max(note.valid_from.plus(1)),
    };
    for id in &selected {
        let links = rows.links_at(*id, Memory::LINKS_MAX as usize).into_iter();
        plan.links_left += links
            .filter(|link| !selected.contains(&link.source) || !selected.contains(&link.target))
            .count();
    }
    for record in &mut plan.records {
        if let Record::Memory(record) = record {
            plan.rests_on_turns |= record.evidence.iter().any(|(_, evidence)| evidence.turn.is_some());
            detach(record, plan.is_exposed);
            if let Some(label) = &exposed_label {
                relabel(&mut record.memory, label);
            }
            record.memory.namespace = namespace_of(destination);
        }
    }
    let renaming = Preparation {
        author: None,
        project: Some(destination.to_owned()),
        new_ids: true,
    };
    for _ in 0..RENAMINGS_MAX {
        let records = std::mem::take(&mut plan.records).into_iter();
        plan.records = records.filter_map(|record| renaming.prepare(record)).collect();
        for id in &mut plan.copies {
            *id = renaming.new_memory_id(*id);
        }
        if plan.records.iter().all(|record| is_free(rows, record)) {
            return Ok(plan);
        }
    }
    let why = format!("this note has been moved there {RENAMINGS_MAX} times; store it there anew");
    Err(CallError::rejected("limit_exceeded", why))
}

/// An interrupted move may have left the same memory under this ID.
fn is_free(rows: TenantRows<'_>, record: &Record) -> bool {
    let Record::Memory(record) = record else { return true };
    let new = &record.memory;
    match rows.resolved(new.id) {
        Some(there) => there.id == new.id && there.version == new.version && there.updated_at == new.updated_at,
        None => !rows.fate(new.id).is_removed(),
    }
}

fn with_replaced(rows: TenantRows<'_>, note: &Memory) -> Result<Vec<MemoryId>, CallError> {
    let mut ids = vec![note.id];
    let mut next = 0;
    while let Some(successor) = ids.get(next).copied() {
        next += 1;
        for link in rows.links_at(successor, Memory::LINKS_MAX as usize) {
            let other = if link.source == successor {
                link.target
            } else {
                link.source
            };
            if let Some(old) = rows.memory(other)
                && old.superseded_by == Some(successor)
                && old.scope.project_key() == note.scope.project_key()
                && !ids.contains(&old.id)
            {
                ids.push(old.id);
            }
        }
        if ids.len() > MOVED_MAX {
            let why =
                format!("a move takes at most {MOVED_MAX} notes, and this one has replaced more; delete the oldest");
            return Err(CallError::rejected("limit_exceeded", why));
        }
    }
    Ok(ids)
}

/// Removes what refers to the project that a memory leaves.
fn detach(record: &mut MemoryRecord, is_exposed: bool) {
    record.evidence.retain(|(_, evidence)| !evidence.is_prompt_link());
    for (_, evidence) in &mut record.evidence {
        if evidence.turn.take().is_some() || is_exposed {
            evidence.text.clear();
        }
    }
    let memory = &mut record.memory;
    LineFacts::of(memory).for_move().store(memory);
    // A source of the same name would otherwise take it for its own.
    memory.attributes.leave_page();
    if is_exposed {
        record.versions.clear();
        memory.aliases.clear();
        memory.source_prompt.clear();
    }
}

/// A memory's facts belong to its wording, so they are stored again.
fn relabel(memory: &mut Memory, label: &str) {
    let facts = LineFacts::of(memory);
    label.clone_into(&mut memory.label);
    facts.store(memory);
    // The import then reads its statement again.
    memory.rules_version = 0;
}

/// Says what stays where the note was.
fn note_on(rows: TenantRows<'_>, plan: &Plan, destination: &str) -> String {
    if plan.is_exposed {
        return "moved without its history; the original is retired, and keeps its earlier wordings and its links"
            .to_owned();
    }
    let mut note = match plan.originals.len() - 1 {
        0 => "moved".to_owned(),
        1 => "moved, with the note that it replaced".to_owned(),
        count => format!("moved, with the {count} notes that it replaced"),
    };
    note += if rows.trash_days(&plan.source) > 0 {
        "; the original is in the trash of its project until that is emptied"
    } else {
        "; the original is deleted"
    };
    let sites = Vec::from_iter(rows.sites_left_behind(&plan.source, destination)).join(", ");
    if !sites.is_empty() {
        note += &format!("; its new project does not cross to {sites}, so people there lose it");
    }
    if plan.links_left > 0 {
        note += &format!(
            "; its links to other memories ({}) went with the original",
            plan.links_left
        );
    }
    if plan.rests_on_turns {
        note += "; the conversations that it came from stay there";
    }
    note
}
