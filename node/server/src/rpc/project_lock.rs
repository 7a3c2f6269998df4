//! Lets one call at a time plan a write to a project. Only the leader proposes, so its lock makes the plan and the write one step.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::scope::name_key;

use crate::call::Call;
use crate::error::CallError;

#[derive(Default)]
struct State {
    /// A holder has proposed a command and not seen its end. The command may still be applied.
    has_open_proposal: bool,
}

type Locks = BTreeMap<(TenantId, String), Arc<tokio::sync::Mutex<State>>>;

/// The projects that are locked, or whose last holder left a proposal open.
static LOCKS: Mutex<Locks> = Mutex::new(BTreeMap::new());

pub(super) struct ProjectLock(OwnedMutexGuard<State>);

impl ProjectLock {
    /// Afterwards the rows show the writes of all earlier holders, also of one whose gateway has died.
    pub(super) async fn take(call: &Call, project: &str) -> Result<Self, CallError> {
        let lock = {
            let mut locks = LOCKS.lock();
            locks.retain(|_, lock| {
                Arc::strong_count(lock) > 1 || lock.try_lock().is_ok_and(|state| state.has_open_proposal)
            });
            Arc::clone(locks.entry((call.tenant.clone(), name_key(project))).or_default())
        };
        let mut state = lock.lock_owned().await;
        if state.has_open_proposal {
            call.wait_for_proposals().await?;
            state.has_open_proposal = false;
        }
        call.linearize().await?;
        Ok(Self(state))
    }

    /// Awaits a proposal. If the call is cancelled or times out meanwhile, the next holder waits for that proposal.
    pub(super) async fn cover<T>(
        &mut self,
        proposal: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        self.0.has_open_proposal = true;
        let result = proposal.await;
        self.0.has_open_proposal = result.as_ref().is_err_and(CallError::is_transient);
        result
    }
}
