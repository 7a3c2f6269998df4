//! Keeps two agents from both replacing one memory unnoticed.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use waggle_domain::base::id::{MemoryId, TenantId};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::statement::Statement;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::NodeHit;

use crate::call::Call;
use crate::error::CallError;
use crate::rpc::lines;

/// The longest chain of successors that is followed.
const SUCCESSORS_MAX: usize = 1_000;

type ProjectLock = tokio::sync::Mutex<()>;

/// The projects in which an agent is replacing something now, or an import is running.
static LOCKS: Mutex<BTreeMap<(TenantId, String), Weak<ProjectLock>>> = Mutex::new(BTreeMap::new());

/// Only the leader proposes, so its lock makes the check and the write one step.
pub(in crate::rpc) async fn lock_project(call: &Call, scope: &Scope) -> OwnedMutexGuard<()> {
    let lock = {
        let mut locks = LOCKS.lock();
        locks.retain(|_, lock| lock.strong_count() > 0);
        let known = locks.entry((call.tenant.clone(), scope.project_key())).or_default();
        let lock = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&lock);
        lock
    };
    lock.lock_owned().await
}

fn latest_successor(rows: TenantRows<'_>, id: MemoryId) -> Option<Memory> {
    let next = |memory: &Memory| rows.resolved(memory.superseded_by?);
    let chain = std::iter::successors(rows.resolved(id), next);
    chain.skip(1).take(SUCCESSORS_MAX).last()
}

/// What has replaced a memory that has ended, so that an edit of it would be outdated at once. The hit is empty if the caller may not
/// read that successor.
pub(in crate::rpc) async fn of_edit(call: &Call, id: MemoryId) -> Result<Option<NodeHit>, CallError> {
    let found = call.read_few(move |engine, rows| {
        let now = engine.now(rows);
        let is_replaced = |memory: Memory| memory.superseded_by.is_some() && memory.state_at(now) == State::Closed;
        if !rows.resolved(id).is_some_and(is_replaced) {
            return Ok(None);
        }
        let successor = latest_successor(rows, id).map(|successor| lines::view(rows, &successor, now));
        Ok(Some(successor.unwrap_or_default()))
    });
    let found = found.await?;
    // A retry gets its first outcome, whatever has happened since.
    if found.is_some() && call.first_outcome().await?.is_some() {
        return Ok(None);
    }
    Ok(found)
}

/// The successors of `replaced` that the writer has not named. Repeating the same change is no race.
pub(super) async fn find(call: &Call, replaced: &[MemoryId], new: &Statement) -> Result<Vec<NodeHit>, CallError> {
    // A retry gets its first outcome, whatever has happened since.
    if call.first_outcome().await?.is_some() {
        return Ok(Vec::new());
    }
    call.linearize().await?;
    let replaced = replaced.to_vec();
    let new = new.clone();
    call.read(move |engine, rows| {
        let mut seen = replaced.clone();
        let mut rivals = Vec::new();
        for successor in replaced.iter().filter_map(|id| latest_successor(rows, *id)) {
            let is_same = successor.statement.exact == new.exact
                || (new.canonical.is_some() && successor.statement.canonical == new.canonical);
            if !is_same && !seen.contains(&successor.id) {
                seen.push(successor.id);
                rivals.push(lines::view(rows, &successor, engine.now(rows)));
            }
        }
        Ok(rivals)
    })
    .await
}
