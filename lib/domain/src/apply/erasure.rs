//! Applies the steps of erasures and retention runs.

use super::removal;
use super::transaction::Transaction;
use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, Item};
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::governance::erasure::record::{ErasureRecord, SelectorKind};
use crate::governance::erasure::retention::{Retention, Run, RunStatus};
use crate::governance::erasure::{Step, Target};
use crate::query::erasure::expiry::is_still_prunable;
use crate::query::erasure::retention::check_range;
use crate::query::ownership::Sources;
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
        Step::MarkReviewed(ids) => {
            let is_stored = |id: &&_| Sources::read(tx.rows(), **id).is_some();
            if let Some(unknown) = ids.iter().find(|id| !is_stored(id)) {
                let id = unknown.to_string();
                return Err(Rejection::NotFound { what: "memory", id });
            }
            let erased_at = tx.rows().last_erasure_by_name();
            for id in ids {
                tx.set_flag(RemovalFlag::Reviewed(*id, erased_at));
            }
        }
        Step::KeepTexts(records) => super::erased_texts::keep(tx, records),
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
                run.links = run
                    .links
                    .saturating_add(removal::delete_memory(tx, &memory).deleted_links.into());
                run.memories = run.memories.saturating_add(1);
            }
        }
        Item::Turn(id) => {
            if let Some((turn, _)) = tx.rows().turn_without_body(id)
                && turn.recorded_at < run.cutoff
                && turn.memories.is_empty()
            {
                removal::expire_turn(tx, id);
                run.turns = run.turns.saturating_add(1);
            }
        }
    }
}

pub(super) fn remove(tx: &mut Transaction<'_>, target: &Target) {
    match target {
        Target::Memory(id) => removal::erase_memory(tx, *id),
        Target::Contribution(erased) => super::contribution::erase(tx, erased),
        Target::Curation(turn) => super::notes::curate_again(tx, *turn),
        Target::Record(record) => {
            removal::put_erasure(tx, ErasureRecord { at: tx.now, ..*record });
            tx.removing.screens_undo.insert(record.kind);
        }
        Target::Marks(marks) => marks.iter().for_each(|id| tx.set_flag_key(*id)),
        Target::Parts(parts) => super::transaction::section_rows::mark_parts(tx, parts),
        Target::ProjectName(name) => super::project_name::erase(tx, name),
        // Noted in the retention row.
        Target::EarlierDeletions => _ = tx.removing.screens_undo.insert(SelectorKind::Text),
        Target::Evidence(memory, ids) => {
            removal::delete_evidence(tx, *memory, |evidence| ids.contains(&evidence.id));
            ids.iter().for_each(|id| removal::erase(tx, *id));
        }
        Target::Edits(edits) => super::edits::erase(tx, edits),
        Target::Closure(id) => {
            if let Some(link) = tx.rows().link(*id)
                && let Some(resolution) = &link.resolution
            {
                removal::undo_resolution(tx, &link, resolution);
            }
        }
        Target::Merges(memory, versions) => {
            super::duplicates::undo(tx, *memory, versions);
            for version in versions {
                tx.set_flag(RemovalFlag::MergeErased(*memory, *version));
            }
        }
        Target::Turn(id) => {
            removal::flag_as_erased(tx, *id);
            removal::delete_turn(tx, *id);
            removal::erase(tx, *id);
        }
        Target::Link(id) => {
            removal::erase(tx, *id);
            if let Some(link) = tx.rows().link(*id) {
                removal::record_link(tx, &link, false);
                tx.cut_link(&link);
                // An older backup still has the link. The flag makes a restore of that backup remove the link too.
                tx.set_flag(RemovalFlag::gone(*id));
            }
        }
        Target::Title(project, session) => {
            removal::remove_title(tx, project, session);
            removal::remove_trashed_title(tx, project, session);
        }
        // Withdrawn together, after the other targets.
        Target::Approval(_) => {}
        Target::Session(project, session) => {
            removal::purge(tx, ErasedId::of_session(project, session));
            removal::remove_title(tx, project, session);
            let rows = tx.rows();
            if rows.session(project, session).is_some() && rows.turns_of_session(project, session, 1).is_empty() {
                let counted = u64::from(!session.is_empty());
                tx.count(project, |c| c.sessions = c.sessions.saturating_sub(counted));
                tx.delete(TenantKey::Session(project.clone(), session.clone()));
            }
        }
    }
}
