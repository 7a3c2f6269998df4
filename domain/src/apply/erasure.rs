//! Applies the steps of erasures and retention runs.

use std::collections::BTreeSet;

use super::clear::{erase_turn, mark};
use super::delete::{erase, unname};
use super::removal;
use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Item, MemoryId, TurnId};
use crate::base::time::Millis;
use crate::federation::RecordKey;
use crate::governance::erasure::record::{ErasureRecord, SelectorKind};
use crate::governance::erasure::retention::{Retention, Run, RunStatus};
use crate::governance::erasure::{Step, Target};
use crate::graph::memory::Evidence;
use crate::graph::transcript::Turn;
use crate::query::erasure::expiry::is_still_prunable;
use crate::query::erasure::retention::check_range;
use crate::state::curation::is_only_curated;
use crate::state::outcome::{Outcome, Rejection};
use crate::state::tables::{Row, TenantKey};

pub(super) fn apply_step(tx: &mut Transaction<'_>, step: &Step) -> Result<Outcome, Rejection> {
    let mut row = tx.rows().retention();
    match step {
        Step::Remove(targets) => {
            removal::undo::before_erasure(tx);
            for target in targets {
                remove(tx, target);
            }
            super::approvals::withdraw(tx, &|_, approval| targets.contains(&Target::Approval(approval.id)));
            if tx.format >= FormatVersion::THIRD {
                let is_search = |target: &Target| {
                    matches!(
                        target,
                        Target::EarlierDeletions
                            | Target::Record(ErasureRecord {
                                kind: SelectorKind::Text,
                                ..
                            })
                    )
                };
                let covers_deletions = targets.iter().any(is_search);
                row.unmarked_until = Some(if covers_deletions { tx.now } else { row.unmarked_until() });
            }
            (row.erasures, row.erased_at) = (row.erasures.saturating_add(1), Some(tx.now));
        }
        Step::ConfirmScrub(erasures) => row.scrubbed = row.erasures.min(*erasures).max(row.scrubbed),
        Step::Configure {
            enabled,
            days,
            interval_hours,
        } => {
            let before = (row.enabled, row.days);
            row.enabled = enabled.unwrap_or(row.enabled);
            row.days = check_range("retention_days", days.unwrap_or(row.days), Retention::DAYS)?;
            let hours = interval_hours.unwrap_or(row.interval_hours);
            row.interval_hours = check_range("prune_interval_hours", hours, Retention::INTERVAL_HOURS)?;
            (row.created_at, row.updated_at) = (row.created_at.or(Some(tx.now)), Some(tx.now));
            // A run must not continue with the old cutoff.
            if before != (row.enabled, row.days)
                && let Some(run) = row.runs.first_mut().filter(|run| run.status == RunStatus::Running)
            {
                finish(run, tx.now, "the policy changed during the run");
                row.last_started_at = None;
            }
        }
        Step::BeginRun { now, batch_size } => {
            begin(
                &mut row,
                *now,
                check_range("batch_size", *batch_size, Retention::BATCH_SIZE)?,
            );
        }
        Step::Prune { run, items } => {
            let run = running(&mut row, *run)?;
            for item in items {
                prune(tx, run, *item);
            }
        }
        Step::FinishRun { run, spared, error } => {
            let run = running(&mut row, *run)?;
            run.spared = *spared;
            finish(run, tx.now, error);
            if error.is_empty() {
                row.last_pruned_at = Some(tx.now);
            }
        }
    }
    tx.put(TenantKey::Retention, Row::Retention(Box::new(row)));
    Ok(Outcome::Done)
}

fn begin(row: &mut Retention, now: Millis, batch_size: u32) {
    if row.running().is_some() {
        return;
    }
    let mut run = row.new_run(now, batch_size);
    if row.enabled {
        row.last_started_at = Some(now);
    } else {
        (run.status, run.completed_at) = (RunStatus::Skipped, Some(now));
    }
    row.runs.insert(0, run);
    row.runs.truncate(Retention::RUNS_KEPT);
}

fn running(row: &mut Retention, id: u64) -> Result<&mut Run, Rejection> {
    let run = row.runs.first_mut();
    run.filter(|run| run.id == id && run.status == RunStatus::Running)
        .ok_or(Rejection::VersionConflict { current: 0 })
}

fn finish(run: &mut Run, now: Millis, error: &str) {
    run.status = if error.is_empty() {
        RunStatus::Completed
    } else {
        RunStatus::Failed
    };
    run.completed_at = Some(now.max(run.started_at));
    error.clone_into(&mut run.error);
}

fn prune(tx: &mut Transaction<'_>, run: &mut Run, item: Item) {
    match item {
        Item::Memory(id) => {
            if let Some(memory) = tx.rows().memory(id)
                && is_still_prunable(tx.rows(), &memory, run.cutoff)
            {
                run.links = run.links.saturating_add(erase(tx, &memory).deleted_links.into());
                run.memories = run.memories.saturating_add(1);
            }
        }
        Item::Turn(id) => {
            if let Some((turn, _)) = tx.rows().turn_without_body(id)
                && turn.recorded_at < run.cutoff
                && turn.memories.is_empty()
            {
                expire_turn(tx, id);
                run.turns = run.turns.saturating_add(1);
            }
        }
    }
}

pub(super) fn remove(tx: &mut Transaction<'_>, target: &Target) {
    match target {
        Target::Memory(id) => erase_memory(tx, *id),
        Target::Contribution(erased) => super::contribution::erase(tx, erased),
        Target::Curation(turn) => super::notes::curate_again(tx, *turn),
        Target::Record(record) => {
            removal::put_erasure(tx, ErasureRecord { at: tx.now, ..*record });
            tx.removing.screens_undo.insert(record.kind);
        }
        Target::Marks(marks) => marks.iter().for_each(|id| mark(tx, *id)),
        Target::ProjectName(name) => super::project_name::erase(tx, name),
        // Noted in the retention row.
        Target::EarlierDeletions => _ = tx.removing.screens_undo.insert(SelectorKind::Text),
        Target::Evidence(memory, ids) => {
            remove_evidence(tx, *memory, |evidence| ids.contains(&evidence.id));
            ids.iter().for_each(|id| removal::erase(tx, *id));
        }
        Target::Edits(edits) => super::edits::erase(tx, edits),
        Target::Closure(id) => {
            if let Some(link) = tx.rows().link(*id)
                && let Some(resolution) = &link.resolution
            {
                super::resolve::reverse(tx, &link, resolution);
            }
        }
        Target::Merges(memory, versions) => {
            super::duplicates::undo(tx, *memory, versions);
            for version in versions {
                mark(tx, ErasedId::of_merge(*memory, *version));
            }
        }
        Target::Turn(id) => {
            mark_as_requested(tx, *id);
            delete_turn(tx, *id);
            removal::erase(tx, *id);
        }
        Target::Link(id) => {
            removal::erase(tx, *id);
            if let Some(link) = tx.rows().link(*id) {
                removal::link(tx, &link, false);
                tx.cut_link(&link);
                // So that the restore of an older backup removes it, too.
                mark(tx, ErasedId::from_bytes(id.bytes()));
            }
        }
        Target::Title(project, session) => {
            remove_title(tx, project, session);
            removal::erase_title(tx, project, session);
        }
        // Withdrawn together, after the other targets.
        Target::Approval(_) => {}
        Target::Session(project, session) => {
            removal::purge(tx, ErasedId::of_session(project, session));
            remove_title(tx, project, session);
            let rows = tx.rows();
            if rows.session(project, session).is_some() && rows.turns_of_session(project, session, 1).is_empty() {
                let counted = u64::from(!session.is_empty());
                tx.count(project, |c| c.sessions = c.sessions.saturating_sub(counted));
                tx.delete(TenantKey::Session(project.clone(), session.clone()));
            }
        }
    }
}

/// If it was merged since it was selected, its text is now in the memory that it was merged into.
pub(super) fn erase_memory(tx: &mut Transaction<'_>, id: MemoryId) {
    mark_as_requested(tx, tx.rows().follow(id));
    if let Some(memory) = tx.rows().resolved(id) {
        super::delete::reopen_replaced(tx, &memory);
        erase(tx, &memory);
    } else if tx.format >= FormatVersion::THIRD {
        super::contribution::erase_deleted_copy(tx, id);
        tx.erased_late.push(RecordKey::Memory(tx.rows().follow(id)));
        removal::erase(tx, tx.rows().follow(id));
    }
}

/// Tells an erasure from a deletion, which an import can undo.
fn mark_as_requested(tx: &mut Transaction<'_>, id: impl Into<ErasedId>) {
    if tx.format >= FormatVersion::THIRD {
        mark(tx, ErasedId::on_request(id));
    }
}

/// Removes a turn on request, with its session's title. It does not read the text, so it also removes a corrupt turn.
pub(super) fn delete_turn(tx: &mut Transaction<'_>, id: TurnId) {
    if let Some((turn, _)) = tx.rows().turn_without_body(id) {
        remove_turn(tx, &turn);
        remove_title(tx, &turn.scope.project_key(), &turn.scope.session_id);
    }
}

/// The same, but a curator's memories stay too. The caller has chosen those that go.
pub(super) fn delete_turn_alone(tx: &mut Transaction<'_>, id: TurnId) {
    let memories = tx.rows().turn_row(id).map(|turn| turn.memories);
    for memory in memories.unwrap_or_default() {
        take_evidence(tx, memory, |evidence| turn_of(evidence) == Some(id));
    }
    if let Some((mut turn, _)) = tx.rows().turn_without_body(id) {
        turn.memories.clear();
        remove_turn(tx, &turn);
        remove_title(tx, &turn.scope.project_key(), &turn.scope.session_id);
    }
}

/// Removes a turn for its age. The session keeps a title that does not quote it, as long as it has other turns.
pub(super) fn expire_turn(tx: &mut Transaction<'_>, id: TurnId) {
    let rows = tx.rows();
    let Some((turn, _)) = rows.turn_without_body(id) else {
        return;
    };
    let (project, name) = (turn.scope.project_key(), &turn.scope.session_id);
    let title = rows.session(&project, name).map(|session| session.title);
    let loses_title = title.filter(|title| !title.is_empty()).is_some_and(|title| {
        // Looking for the next turn first avoids a scan over those that were just removed.
        let is_last = rows
            .turn_at(&project, name, turn.turn_index.saturating_add(1))
            .is_none()
            && rows.turns_of_session(&project, name, 2).len() < 2;
        is_last || rows.turn(id).is_some_and(|whole| whole.text.starts_with(&title))
    });
    remove_turn(tx, &turn);
    if loses_title {
        remove_title(tx, &project, name);
    }
}

/// Removes a turn and the evidence that quotes it. Memories stay, unless a curator made them from it.
fn remove_turn(tx: &mut Transaction<'_>, turn: &Turn) {
    for memory in &turn.memories {
        remove_evidence(tx, *memory, |evidence| turn_of(evidence) == Some(turn.id));
    }
    let (project, session) = (turn.scope.project_key(), &turn.scope.session_id);
    erase_turn(tx, &project, session, turn.turn_index, turn.id);
}

/// A title quotes a turn without naming it. The tombstone keeps an import from restoring it.
pub(super) fn remove_title(tx: &mut Transaction<'_>, project: &str, name: &str) {
    let Some(mut session) = tx.rows().session(project, name) else {
        return;
    };
    session.title.clear();
    tx.put(
        TenantKey::Session(project.to_owned(), name.to_owned()),
        Row::Session(session),
    );
    mark(tx, ErasedId::of_session(project, name));
}

fn remove_evidence(tx: &mut Transaction<'_>, id: MemoryId, is_selected: impl Fn(&Evidence) -> bool) {
    // It is a paraphrase of the turn, not a statement of its own.
    if let Some(memory) = tx
        .rows()
        .resolved(id)
        .filter(|memory| tx.format >= FormatVersion::THIRD && is_only_curated(memory))
    {
        let all = tx.rows().evidence(memory.id, usize::MAX);
        if !all.is_empty() && all.iter().all(|(_, evidence)| is_selected(evidence)) {
            super::curation::reopen_reworded(tx, &memory);
            erase(tx, &memory);
            return;
        }
    }
    take_evidence(tx, id, is_selected);
}

/// Removes evidence from a memory that stays.
pub(super) fn take_evidence(tx: &mut Transaction<'_>, id: MemoryId, is_selected: impl Fn(&Evidence) -> bool) {
    let Some(mut memory) = tx.rows().resolved(id) else {
        return;
    };
    let all = tx.rows().evidence(memory.id, usize::MAX);
    let (removed, kept): (Vec<_>, Vec<_>) = all.into_iter().partition(|(_, evidence)| is_selected(evidence));
    if removed.is_empty() {
        return;
    }
    for (number, evidence) in &removed {
        removal::evidence(tx, memory.id, *number, evidence);
        tx.delete(TenantKey::Evidence(memory.id, *number));
        mark(tx, evidence.id);
    }
    let turns = |all: &[(u32, Evidence)]| -> BTreeSet<TurnId> {
        all.iter().filter_map(|(_, evidence)| turn_of(evidence)).collect()
    };
    unname(tx, &(&turns(&removed) - &turns(&kept)), memory.id);
    if kept.is_empty() {
        // It is now attributed to its author alone (I-22).
        memory.evidence_count = 0;
    }
    tx.rewrite_memory(memory);
}

fn turn_of(evidence: &Evidence) -> Option<TurnId> {
    evidence.turn.as_ref().map(|span| span.turn)
}
