//! Removes the name of an erased project from the rows that outlive its contents.

use super::transaction::Transaction;
use super::turn_rows::note_project;
use crate::base::format::FormatVersion;
use crate::base::owner::{PERSONAL, person_of};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::Scope;
use crate::governance::erasure::ProjectName;
use crate::state::tables::{Row, TenantKey};

const PLACEHOLDER: &str = "(erased)";

/// A person's own project has an opaque name, and keeps these rows hidden from others.
fn placeholder(tx: &Transaction<'_>, key: &str) -> Scope {
    let person = person_of(key).filter(|_| tx.format >= FormatVersion::FIFTH);
    Scope {
        project: person.map_or_else(|| PLACEHOLDER.to_owned(), |person| format!("{PERSONAL}/{person}")),
        ..Scope::default()
    }
}

pub(super) fn erase(tx: &mut Transaction<'_>, name: &ProjectName) {
    let key = &name.project_key;
    let placeholder = placeholder(tx, key);
    for id in &name.tombstones {
        // What was deleted before the erasure must not be undeleted.
        tx.set_flag(RemovalFlag::erased(*id));
        if let Some(mut tombstone) = tx.rows().tombstone(*id) {
            tombstone
                .of
                .iter_mut()
                .for_each(|erased| erased.scope = placeholder.clone());
            tx.put(TenantKey::Tombstone(*id), Row::Tombstone(tombstone));
        }
    }
    for number in &name.changes {
        if let Some(mut change) = tx.rows().change(*number) {
            change.scope = placeholder.clone();
            tx.put(TenantKey::Change(*number), Row::Change(Box::new(change)));
        }
    }
    let mut approvals = tx.rows().approvals();
    if approvals.all.iter().any(|approval| approval.projects.contains(key)) {
        for approval in approvals
            .all
            .iter_mut()
            .filter(|approval| approval.ended_event > 0 && approval.projects.contains(key))
        {
            (approval.namespace, approval.projects) = (PLACEHOLDER.to_owned(), Vec::new());
            approval.failure.clear();
        }
        tx.put(TenantKey::Approvals, Row::Approvals(approvals));
    }
    tx.set_flag(RemovalFlag::ProjectErased(key));
    if is_empty(tx, key) {
        for session in tx.rows().sessions(Some(key), usize::MAX) {
            tx.count(key, |counters| {
                counters.sessions = counters
                    .sessions
                    .saturating_sub(u64::from(!session.session_id.is_empty()))
            });
            tx.delete(TenantKey::Session(key.clone(), session.session_id));
        }
        tx.delete_project(key);
        // Reads filter nothing in a tenant without a personal project.
        if placeholder.project != PLACEHOLDER {
            let now = tx.now;
            note_project(tx, &placeholder.project, "", now, now);
        }
    }
}

fn is_empty(tx: &Transaction<'_>, key: &str) -> bool {
    tx.rows()
        .project(key)
        .is_some_and(|project| project.counters.memories() == 0 && project.counters.turns == 0)
}

/// For a restore: erases again the names that were erased after the backup.
pub(super) fn replay(tx: &mut Transaction<'_>) {
    let rows = tx.rows();
    let keys = rows.project_keys("", usize::MAX).into_iter();
    let erased = keys.filter(|key| rows.has_flag(RemovalFlag::ProjectErased(key)) && is_empty(tx, key));
    let mut names: std::collections::BTreeMap<String, ProjectName> = erased
        .map(|key| {
            (
                key.clone(),
                ProjectName {
                    project_key: key,
                    ..ProjectName::default()
                },
            )
        })
        .collect();
    if names.is_empty() {
        return;
    }
    for (id, tombstone) in rows.tombstones_after(None, usize::MAX) {
        if let Some(name) = tombstone
            .of
            .and_then(|erased| names.get_mut(&erased.scope.project_key()))
        {
            name.tombstones.push(id);
        }
    }
    for (number, change) in rows.changes_back(rows.state().changes, usize::MAX) {
        if let Some(name) = names.get_mut(&change.scope.project_key()) {
            name.changes.push(number);
        }
    }
    names.values().for_each(|name| erase(tx, name));
}
