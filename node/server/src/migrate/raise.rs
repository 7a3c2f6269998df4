//! Raises a cluster's data to the oldest format that is served.
//!
//! A cluster was killed in format 3, and starts with this release. Its logs have entries that some replicas have applied and others
//! have not, so Raft runs first, and apply treats those entries by the rules of their format. Then the meta leader raises the
//! format through the same log. Until then the nodes refuse tenants' calls, and most jobs wait.

use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::cluster::meta::{Placement, ShardId};
use waggle_domain::cluster::placement::upgrade;
use waggle_domain::state::command::{ClusterCommand, Command};

use crate::engine::Engine;
use crate::error::CallError;
use crate::jobs::{Job, Round, Scope};

pub(crate) struct Raise(pub(crate) Arc<Engine>);

impl Job for Raise {
    const NAME: &str = "format_raise";
    const SCOPE: Scope = Scope::MetaLeader;
    const INTERVAL: Duration = Duration::from_millis(500);
    /// A round fails while a node has yet to register its release, and nobody is served meanwhile.
    const BACKOFF_MAX: Duration = Duration::from_secs(2);
    const WAITS_FOR_RAISE: bool = false;

    async fn run(&mut self, round: &mut Round) {
        if !round.shards.is_empty() {
            round.check(self.next_step().await);
        }
    }
}

impl Raise {
    /// Takes one of the two steps. Each follows from what is stored, so another leader can take the second.
    async fn next_step(&self) -> Result<(), CallError> {
        let engine = &self.0;
        let placement = engine.placement.load().clone();
        let raised = upgrade::raise(&placement).map_err(|refused| CallError::invalid("format_version", refused.0))?;
        if let Some(raised) = raised {
            return engine.change_format(&raised).await.map(drop);
        }
        // This gives old keys their people. A data shard has no rows to convert, and waits for its next command.
        engine
            .activate(ShardId::META, placement.format, engine.options.call_time_max)
            .await
    }
}

impl Engine {
    /// Refuses a call while the cluster's data waits to be raised.
    pub(crate) fn require_served(&self) -> Result<(), CallError> {
        require_served(self.placement.load().format)
    }

    /// Completes once the cluster's data is served.
    pub(crate) async fn until_served(&self) {
        let mut changes = self.placement.watch();
        while self.require_served().is_err() {
            // The engine has the sender, so this cannot fail.
            let _ = changes.changed().await;
        }
    }

    /// Commits a placement with a later format. Returns false if the placement has changed meanwhile, as when a node has
    /// registered its release.
    pub(crate) async fn change_format(self: &Arc<Self>, next: &Placement) -> Result<bool, CallError> {
        let command = Command::Cluster(ClusterCommand::ChangePlacement(next.clone()));
        match self.execute(ShardId::META, command).await {
            Err(error) if error.is_version_conflict() => return Ok(false),
            committed => committed?,
        }
        tracing::info!(format = next.format.0, "upgraded the data format");
        self.learn(next);
        Ok(true)
    }
}

/// The refusal is final for the gateway, whose retries would hide the cause from the caller.
pub(crate) fn require_served(format: FormatVersion) -> Result<(), CallError> {
    upgrade::check_served(format).map_err(|refused| CallError::rejected("service_unavailable", refused.0))
}
