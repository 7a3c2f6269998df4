//! Applies the import of a page. From format 8.

use std::sync::LazyLock;

use super::text::prefix;
use super::transaction::{Transaction, section_rows};
use super::{links, remember, removal, resolve};
use crate::base::id::{Item, MemoryId, Principal};
use crate::base::kind::Relationship;
use crate::base::removal_flag::RemovalFlag;
use crate::graph::attributes::facts::{self, LineFacts};
use crate::graph::attributes::{Annotated, Audience, MemoryAttributes};
use crate::graph::memory::{ChangeReason, Evidence, Memory};
use crate::graph::removal::RemovalKey;
use crate::graph::section::{KEEPER, project_digest};
use crate::query::ownership::Act;
use crate::state::command::{ResolveConflict, StoreLink, UpdateMemory};
use crate::state::outcome::{Outcome, Rejection};
use crate::state::recovery::RemovalRow;
use crate::state::sections::{ChangeSections, Ending, Revision};

static KEEPER_PRINCIPAL: LazyLock<Principal> = LazyLock::new(|| Principal(KEEPER.to_owned()));

pub(super) fn apply(tx: &mut Transaction<'_>, command: &ChangeSections) -> Result<Outcome, Rejection> {
    let project = command.remember.scope.project_key();
    check(tx, command, &project)?;
    let last_batch = tx.rows().removal_state().last_batch;
    tx.removing.batch = command.batch.filter(|batch| *batch <= last_batch);
    tx.removing.needs_trash = true;
    tx.scope = command.remember.scope.clone();

    for id in &command.returned {
        removal::untrash::item(tx, (*id).into());
    }
    if !command.remember.memories.is_empty() {
        remember::enter_scope(tx, &command.remember, &project);
        remember::store_turns(tx, &command.remember, [], &project);
    }
    for new in &command.remember.memories {
        let evidence = Evidence {
            author: voucher(tx, &new.attributes(), &project),
            ..remember::evidence_of(tx, &command.remember, new, &[])
        };
        remember::insert(tx, &command.remember, new, &project, evidence);
    }
    for revision in &command.revised {
        revise(tx, revision);
    }
    for ending in &command.ended {
        // Otherwise erasing the importer would undo it.
        let importer = tx.principal;
        if tx
            .rows()
            .memory(ending.section)
            .is_some_and(|new| is_projects(&new.attributes, &project))
        {
            tx.principal = &KEEPER_PRINCIPAL;
        }
        end_correction(tx, ending);
        tx.principal = importer;
    }
    for id in &command.removed {
        if let Some(memory) = tx.rows().memory(*id) {
            removal::delete_memory(tx, &memory);
        }
    }
    for (key, row) in &command.rows {
        section_rows::put(tx, *key, row.as_ref());
    }
    if let Some(source) = command.imported_folder {
        let key = RemovalKey::FolderImported(project_digest(&project), source);
        removal::put(tx, key, RemovalRow::Time(tx.now));
    }
    if let Some(source) = command.compared_folder {
        section_rows::note_folder_compared(tx, project_digest(&project), source);
    }
    if command.is_release {
        section_rows::note_guards_changed(tx);
    }
    Ok(Outcome::Done)
}

/// Refuses a plan that was made for an earlier state, or that names another project's memory.
fn check(tx: &Transaction<'_>, command: &ChangeSections, project: &str) -> Result<(), Rejection> {
    remember::check_counts(&command.remember)?;
    remember::check_memories(tx, &command.remember, &[])?;
    let rows = tx.rows();
    let stored = |id: MemoryId| {
        if command.returned.contains(&id) {
            rows.in_trash(|trash| trash.memory(id))
        } else {
            rows.memory(id)
        }
    };
    let stale = Rejection::VersionConflict { current: 0 };
    let corrections = command.ended.iter().map(|ending| &ending.correction);
    for id in command.returned.iter().chain(&command.removed).chain(corrections) {
        if stored(*id).is_none_or(|memory| memory.scope.project_key() != project) {
            return Err(stale);
        }
    }
    for Revision { update, .. } in &command.revised {
        let is_planned = |old: Memory| old.version == update.based_on_version && old.scope.project_key() == project;
        if !stored(update.id).is_some_and(is_planned) {
            return Err(stale);
        }
    }
    Ok(())
}

/// A named source belongs to its project, unless that is one person's.
fn is_projects(attributes: &MemoryAttributes, project: &str) -> bool {
    attributes.source().is_some() && matches!(attributes.audience(project), Audience::Repository | Audience::Team)
}

/// Who gives the evidence for a file's text.
fn voucher(tx: &Transaction<'_>, attributes: &MemoryAttributes, project: &str) -> Principal {
    if is_projects(attributes, project) {
        KEEPER_PRINCIPAL.clone()
    } else {
        tx.principal.clone()
    }
}

fn revise(tx: &mut Transaction<'_>, Revision { update, evidence }: &Revision) {
    let Some(old) = tx.rows().memory(update.id) else {
        return;
    };
    let mut new = old.clone();
    // The place says whose words these are, so no file owns the line.
    let mut line = LineFacts::of(&old);
    line.owner = None;
    if let Some(tags) = &update.tags {
        new.set_stored_tags(facts::without(tags));
    }
    if let (Some(label), Some(content), Some(statement)) = (&update.label, &update.content, &update.statement) {
        new.label.clone_from(label);
        new.content.clone_from(content);
        new.statement = statement.clone();
        new.rules_version = update.rules_version;
        new.text_version = old.version.saturating_add(1);
        // Searches would still find it by its earlier words.
        new.aliases.clear();
        line.lapse();
        line.stated_at = None;
    }
    if let Some(metadata) = &update.metadata {
        new.metadata.clone_from(metadata);
    }
    change_validity(&mut new, update);
    line.store(&mut new);
    if let Some(text) = evidence {
        let mut id = tx.evidence_id(old.id, old.evidence_count.saturating_add(1));
        if new.content != old.content {
            id = id.with_act(Act::Edit);
        }
        let evidence = Evidence {
            id,
            turn: None,
            scope: old.scope.clone(),
            text: prefix(text, Evidence::TEXT_BYTES_MAX).to_owned(),
            observed_at: tx.now,
            author: voucher(tx, &new.attributes, &old.scope.project_key()),
        };
        tx.add_evidence(&mut new, evidence);
    }
    tx.change_memory(&old, new, ChangeReason::Import);
    if let Some(vector) = &update.vector {
        tx.set_vector(Item::Memory(old.id), vector);
        super::conflicts::refresh_reasons(tx, old.id);
    }
}

fn change_validity(memory: &mut Memory, update: &UpdateMemory) {
    if let Some(start) = update.valid_from {
        memory.valid_from = start;
        memory.valid_from_stated = true;
    }
    if let Some(end) = update.valid_to {
        memory.valid_to = Some(end).filter(|end| *end != UpdateMemory::NO_END);
    }
    if let Some(end) = memory.valid_to {
        memory.valid_from = memory.valid_from.min(end.plus(-1));
    }
}

/// A correction that cannot take a further link stays.
fn end_correction(tx: &mut Transaction<'_>, ending: &Ending) {
    let link = StoreLink {
        tenant: tx.tenant.clone(),
        id: ending.link,
        source: ending.section,
        target: ending.correction,
        relationship: Relationship::Updates,
        weight_thousandths: 1_000,
    };
    let Ok(Outcome::LinkStored { id, .. }) = links::apply_store_link(tx, &link) else {
        return;
    };
    let resolution = ResolveConflict {
        tenant: link.tenant,
        link: id,
        winner: Some(ending.section),
        note: String::new(),
        valid_to: None,
    };
    drop(resolve::apply_resolve(tx, &resolution));
}

/// Somebody at another site has deleted this memory. If it is a section, no import here may bring it back.
pub(super) fn note_peers_deletion(tx: &mut Transaction<'_>, memory: &Memory) {
    if memory.attributes.is_document() {
        tx.set_flag(RemovalFlag::Deleted(memory.id));
    }
}
