//! Finds the projects that a restore has suspended, so that `waggle status` shows them until somebody confirms their members.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::members::Entries;
use waggle_domain::state::tables::{ReadTables, typed};

use super::{Job, Round, Scope};
use crate::engine::Engine;
use crate::error::CallError;

/// The tenants that are reported at a time.
const TENANTS_MAX: usize = 10;
/// All policies are read in one of so many rounds. The others look only at the tenants that were found.
const SURVEY_EVERY: u64 = 30;

pub(crate) struct Suspensions {
    engine: Arc<Engine>,
    /// Since the last survey. `None` before the first one as the leader.
    rounds: Option<u64>,
    /// The position in the meta shard's log at that survey.
    surveyed_at: u64,
    found: BTreeMap<TenantId, u64>,
}

impl Suspensions {
    pub(crate) const fn new(engine: Arc<Engine>) -> Self {
        Self {
            engine,
            rounds: None,
            surveyed_at: 0,
            found: BTreeMap::new(),
        }
    }

    async fn look(&mut self, index: u64) -> Result<(), CallError> {
        let is_due = self
            .rounds
            .is_none_or(|rounds| rounds >= SURVEY_EVERY && index != self.surveyed_at);
        let known = (!is_due).then(|| Vec::from_iter(self.found.keys().cloned()));
        let counted = self.engine.blocking(move |engine| {
            let read = engine.database.read(ShardId::META, |tables| count(tables, known));
            read.map_err(|fault| CallError::unreadable("read the policies", &fault))
        });
        self.found = counted.await?;
        if is_due {
            self.surveyed_at = index;
            self.rounds = None;
        }
        *self.rounds.get_or_insert(0) += 1;
        Ok(())
    }
}

impl Job for Suspensions {
    const NAME: &str = "suspensions";
    const SCOPE: Scope = Scope::MetaLeader;
    const INTERVAL: Duration = Duration::from_secs(2);

    async fn run(&mut self, round: &mut Round) {
        let led = round.shards.first().and_then(|meta| self.engine.shards.get(*meta));
        if let Some(meta) = led {
            round.check(self.look(meta.answered_index()).await);
        } else {
            self.rounds = None;
            self.found.clear();
        }
        let found = self.found.iter().take(TENANTS_MAX);
        *self.engine.repair.suspended_projects.lock() =
            found.map(|(tenant, count)| (tenant.to_string(), *count)).collect();
    }
}

/// The suspended projects of these tenants, or of all.
fn count(tables: &dyn ReadTables, tenants: Option<Vec<TenantId>>) -> BTreeMap<TenantId, u64> {
    let with_policy = |tenant: TenantId| {
        let policy = typed::tenant_policy(tables, &tenant);
        (tenant, policy)
    };
    let policies = match tenants {
        Some(tenants) => tenants.into_iter().map(with_policy).collect(),
        None => typed::policies(tables),
    };
    let mut found = BTreeMap::new();
    for (tenant, policy) in policies {
        let entries = Entries::of(&policy);
        let count = entries.iter().filter(|(_, entry)| entry.is_suspended).count();
        if count > 0 && !policy.is_deleted() {
            found.insert(tenant, count as u64);
        }
    }
    found
}
