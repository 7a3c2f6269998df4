//! Removal records and the trash. Whatever removes an item calls this module first, while its rows are still there.

mod destroy;
mod mask;
mod order;
mod reinstate;
pub(super) mod switch;
pub(super) mod undo;
pub(super) mod untrash;

use std::collections::BTreeSet;

use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Item, MemoryId, TurnId};
use crate::base::time::Millis;
use crate::federation::site_of;
use crate::governance::erasure::Step;
use crate::governance::erasure::record::{ErasureRecord, SelectorKind};
use crate::graph::link::Link;
use crate::graph::memory::{Evidence, Memory};
use crate::graph::removal::{Removal, RemovalCause, RemovalKey, RemovedKind, TRASH_DAYS_DEFAULT};
use crate::graph::transcript::storage::{TranscriptKey, TurnChange};
use crate::state::clear::{Clear, ClearTarget};
use crate::state::command::Command;
use crate::state::outcome::{Outcome, Rejection};
use crate::state::recovery::{RecoveryStep, RemovalRow, RemovalState, TrashEntry};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

pub(super) use destroy::{drop_copy, drop_unclean, erase, erase_title, evict, purge};
pub(super) use reinstate::lift;

/// What the removals of one command share.
#[derive(Default)]
pub(super) struct Removing {
    /// `None` while a recovery replays removals, whose records are already there.
    pub(super) cause: Option<RemovalCause>,
    pub(super) batch: Option<u64>,
    /// A file is missing, maybe by accident, so its sections and their corrections go to the trash even where that is off.
    pub(super) needs_trash: bool,
    /// The turns that got hidden spans, of which peers are told.
    pub(super) hidden: BTreeSet<TurnId>,
    /// The kinds of erasure that the undo has to follow when the command ends.
    pub(super) screens_undo: BTreeSet<SelectorKind>,
}

pub(super) fn cause_of(command: &Command) -> RemovalCause {
    match command {
        Command::Erasure(erasure) if matches!(erasure.step, Step::Prune { .. }) => RemovalCause::Expired,
        Command::Erasure(_) => RemovalCause::Erased,
        Command::ChangeTurns(turns) if matches!(turns.change, TurnChange::Prune(_)) => RemovalCause::Expired,
        Command::Clear(_) | Command::ChangeSections(_) => RemovalCause::Cleared,
        Command::Recovery(_) => RemovalCause::RolledBack,
        _ => RemovalCause::Deleted,
    }
}

pub(super) fn apply_step(tx: &mut Transaction<'_>, step: &RecoveryStep) -> Result<Outcome, Rejection> {
    match step {
        RecoveryStep::Untrash { project, ids } => {
            for id in ids {
                if tx
                    .rows()
                    .trash_entry(*id)
                    .is_some_and(|entry| entry.project == *project)
                {
                    untrash::item(tx, *id);
                }
            }
        }
        RecoveryStep::Purge { last_batch, ids } => {
            for id in ids {
                if tx
                    .rows()
                    .trash_entry(*id)
                    .is_some_and(|entry| entry.batch <= *last_batch)
                {
                    destroy::purge_with_dependents(tx, *id);
                }
            }
        }
        RecoveryStep::Begin(list) => switch::begin(tx, *list),
        RecoveryStep::Stage(list, differences) => switch::stage(tx, *list, differences)?,
        RecoveryStep::Switch { list, keeps_later } => switch::start(tx, *list, *keeps_later)?,
        RecoveryStep::Mask { erasures, items } => mask::apply(tx, *erasures, items)?,
        RecoveryStep::Continue => switch::advance(tx),
        RecoveryStep::Discard(until) => switch::discard(tx, *until),
    }
    Ok(Outcome::Done)
}

pub(super) fn put(tx: &mut Transaction<'_>, key: RemovalKey, row: RemovalRow) {
    tx.put(TenantKey::Removal(key), Row::Removal(Box::new(row)));
}

/// Keeps the later time of an erasure that is repeated.
pub(super) fn put_erasure(tx: &mut Transaction<'_>, record: ErasureRecord) {
    let earlier = (record.kind == SelectorKind::Text)
        .then(|| tx.rows().unrecorded_search())
        .flatten();
    for record in earlier.into_iter().chain([record]) {
        if tx.rows().erasure_time(record.row_key()) < Some(record.at) {
            put(tx, record.row_key(), RemovalRow::Erasure(record));
        }
    }
}

pub(super) fn change_state(tx: &mut Transaction<'_>, change: impl FnOnce(&mut RemovalState)) {
    let mut state = tx.rows().removal_state();
    change(&mut state);
    put(tx, RemovalKey::State, RemovalRow::State(state));
}

fn batch(tx: &mut Transaction<'_>) -> u64 {
    if let Some(batch) = tx.removing.batch {
        return batch;
    }
    change_state(tx, |state| state.last_batch = state.last_batch.saturating_add(1));
    let batch = tx.rows().removal_state().last_batch;
    *tx.removing.batch.insert(batch)
}

/// Runs one step of a clear in the batch of its earlier steps.
pub(super) fn clearing(
    tx: &mut Transaction<'_>,
    command: &Clear,
    step: fn(&mut Transaction<'_>, &Clear) -> Outcome,
) -> Outcome {
    if tx.format < FormatVersion::FOURTH {
        return step(tx, command);
    }
    let (project, session) = match &command.target {
        ClearTarget::All => ("", ""),
        ClearTarget::Project(project) => (project.as_str(), ""),
        ClearTarget::Session { project, session } => (project.as_deref().unwrap_or_default(), session.as_str()),
    };
    let key = RemovalKey::Clearing(xxhash_rust::xxh3::xxh3_64(
        [&tx.principal.0, project, session].join("\0").as_bytes(),
    ));
    if let (Some(_), Some(RemovalRow::Clearing(batch))) = (&command.from, tx.rows().removal_row(key)) {
        tx.removing.batch = Some(batch);
    }
    let outcome = step(tx, command);
    match (&outcome, tx.removing.batch) {
        (Outcome::Cleared(done), Some(batch)) if done.next.is_some() => put(tx, key, RemovalRow::Clearing(batch)),
        _ => tx.delete(TenantKey::Removal(key)),
    }
    outcome
}

/// An item that is about to be removed.
struct Removed {
    id: ErasedId,
    kind: RemovedKind,
    key: TenantKey,
    project: String,
    parents: Vec<ErasedId>,
    version: u32,
    is_dependent: bool,
}

impl Removed {
    fn new(id: impl Into<ErasedId>, kind: RemovedKind, key: TenantKey, project: String) -> Self {
        Self {
            id: id.into(),
            kind,
            key,
            project,
            parents: Vec::new(),
            version: 0,
            is_dependent: false,
        }
    }
}

/// Writes the removal record. Returns whether the item goes to the trash, where the caller then puts its rows.
fn note(tx: &mut Transaction<'_>, item: Removed) -> bool {
    if tx.format < FormatVersion::FOURTH {
        return false;
    }
    drop_entry(tx, item.id);
    let rows = tx.rows();
    let is_erased = item.parents.iter().chain([&item.id]).any(|id| rows.was_erased(*id));
    let (given, mut days) = (tx.removing.cause, rows.trash_days(&item.project));
    let mut removal = match rows.removal(item.id).filter(|_| given.is_none()) {
        Some(replayed) => {
            days = if replayed.gone_at.is_some() {
                0
            } else if days > 0 {
                days
            } else {
                TRASH_DAYS_DEFAULT.into()
            };
            replayed
        }
        None => {
            let site = site_of(tx.principal).unwrap_or_default().to_owned();
            // Neither an older backup nor a peer's removal of a link says whether it was an erasure.
            if given.is_none() || (item.kind == RemovedKind::Link && !item.is_dependent && !site.is_empty()) {
                days = 0;
            }
            Removal {
                kind: item.kind,
                cause: given.unwrap_or(RemovalCause::Deleted),
                at: tx.now,
                author: tx.principal.clone(),
                batch: batch(tx),
                site,
                version: item.version,
                is_dependent: item.is_dependent,
                gone_at: None,
            }
        }
    };
    let is_erased = is_erased || removal.cause == RemovalCause::Erased;
    // Nobody chose to delete it, and the undo lasts only until the next restore.
    if given == Some(RemovalCause::RolledBack) && tx.format >= FormatVersion::FIFTH {
        days = days.max(TRASH_DAYS_DEFAULT.into());
    }
    if tx.removing.needs_trash && days == 0 {
        days = TRASH_DAYS_DEFAULT.into();
    }
    let is_kept = days > 0 && removal.cause.uses_trash() && !is_erased;
    if is_kept {
        let entry = TrashEntry {
            key: item.key,
            kind: item.kind,
            batch: removal.batch,
            project: item.project,
            parents: item.parents,
            expires_at: tx.now.plus(days.saturating_mul(Millis::DAY)),
        };
        index_keys(item.id, &entry).for_each(|key| put(tx, key, RemovalRow::Index));
        put(tx, RemovalKey::Entry(item.id), RemovalRow::Entry(entry));
    } else {
        note_gone(tx, item.id, &mut removal);
    }
    put(tx, RemovalKey::Record(item.id), RemovalRow::Record(removal));
    if is_erased {
        erase(tx, item.id);
    }
    is_kept
}

fn note_gone(tx: &mut Transaction<'_>, id: ErasedId, removal: &mut Removal) {
    removal.gone_at = removal.gone_at.or(Some(tx.now));
    if removal.kind == RemovedKind::Memory {
        super::contribution::forget_former(tx, id, &|_| true);
    }
}

fn index_keys(id: ErasedId, entry: &TrashEntry) -> impl Iterator<Item = RemovalKey> {
    let own = [
        RemovalKey::Batch(entry.batch, entry.kind, id),
        RemovalKey::Expiry(entry.expires_at.0.unsigned_abs(), id),
    ];
    entry
        .parents
        .iter()
        .map(move |parent| RemovalKey::Dependent(*parent, id))
        .chain(own)
}

pub(super) fn put_trashed(tx: &mut Transaction<'_>, key: TenantKey, row: Row) {
    tx.put(
        TenantKey::Trash(Box::new(key)),
        Row::Removal(Box::new(RemovalRow::Trashed(Box::new(row)))),
    );
}

/// The keys of an item's rows, given its main one.
fn keys_of(rows: TenantRows<'_>, main: TenantKey) -> Vec<TenantKey> {
    match main {
        TenantKey::Memory(id) => {
            let versions = rows
                .versions(id, usize::MAX)
                .into_iter()
                .map(|version| TenantKey::Version(id, version.version));
            versions
                .chain([TenantKey::Vector(Item::Memory(id)), TenantKey::Usage(id), main])
                .collect()
        }
        TenantKey::Turn(id) => vec![TenantKey::Vector(Item::Turn(id)), TenantKey::MessageOf(id), main],
        _ => vec![main],
    }
}

fn note_and_copy(tx: &mut Transaction<'_>, item: Removed) {
    let main = item.key.clone();
    if note(tx, item) {
        for key in keys_of(tx.rows(), main) {
            if let Some(row) = tx.rows().get(key.clone()) {
                put_trashed(tx, key, row);
            }
        }
    }
}

pub(super) fn memory(tx: &mut Transaction<'_>, memory: &Memory) {
    let item = Removed::new(
        memory.id,
        RemovedKind::Memory,
        TenantKey::Memory(memory.id),
        memory.scope.project_key(),
    );
    note_and_copy(
        tx,
        Removed {
            version: memory.version,
            ..item
        },
    );
}

pub(super) fn turn(tx: &mut Transaction<'_>, project: &str, id: TurnId) {
    note_and_copy(
        tx,
        Removed::new(id, RemovedKind::Turn, TenantKey::Turn(id), project.to_owned()),
    );
}

pub(super) fn session(tx: &mut Transaction<'_>, project: &str, name: &str) {
    let key = TenantKey::Session(project.to_owned(), name.to_owned());
    let item = Removed::new(
        ErasedId::of_session(project, name),
        RemovedKind::Session,
        key,
        project.to_owned(),
    );
    note_and_copy(
        tx,
        Removed {
            is_dependent: true,
            ..item
        },
    );
}

pub(super) fn link(tx: &mut Transaction<'_>, link: &Link, is_dependent: bool) {
    let project = tx
        .rows()
        .memory(link.source)
        .map(|source| source.scope.project_key())
        .unwrap_or_default();
    let item = Removed::new(link.id, RemovedKind::Link, TenantKey::Link(link.id), project);
    note_and_copy(
        tx,
        Removed {
            parents: vec![link.source.into(), link.target.into()],
            version: link.version,
            is_dependent,
            ..item
        },
    );
}

pub(super) fn evidence(tx: &mut Transaction<'_>, memory: MemoryId, number: u32, evidence: &Evidence) {
    // A memory that has lost all its evidence uses the numbers again.
    let mut keys = (number..=u32::MAX).map(|number| TenantKey::Evidence(memory, number));
    let Some(key) = keys.find(|key| tx.rows().trashed(key).is_none()) else {
        return;
    };
    let parents = evidence
        .turn
        .iter()
        .map(|span| span.turn.into())
        .chain([memory.into()])
        .collect();
    let item = Removed::new(
        evidence.id,
        RemovedKind::Evidence,
        key.clone(),
        evidence.scope.project_key(),
    );
    if note(
        tx,
        Removed {
            parents,
            is_dependent: true,
            ..item
        },
    ) {
        put_trashed(tx, key, Row::Evidence(Box::new(evidence.clone())));
    } else {
        super::contribution::note_former(tx, memory, number, evidence);
    }
}

/// Takes an item's rows out of the trash, and returns its entry.
fn drop_entry(tx: &mut Transaction<'_>, id: ErasedId) -> Option<TrashEntry> {
    let entry = tx.rows().trash_entry(id)?;
    for key in index_keys(id, &entry).chain([RemovalKey::Entry(id)]) {
        tx.delete(TenantKey::Removal(key));
    }
    for key in tx.rows().in_trash(|trash| keys_of(trash, entry.key.clone())) {
        tx.delete(TenantKey::Trash(Box::new(key)));
    }
    if let TenantKey::Turn(turn) = entry.key {
        tx.delete(TenantKey::Transcript(TranscriptKey::Body(turn)));
    }
    Some(entry)
}
