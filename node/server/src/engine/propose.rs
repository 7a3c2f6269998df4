//! The format gate, which every proposal of a running node passes.

use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::Principal;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{NodeState, Placement, ShardId};
use waggle_domain::cluster::placement::upgrade;
use waggle_domain::governance::projects::PolicyView;
use waggle_domain::state::command::{Command, ShardCommand, TenantCommand};
use waggle_domain::state::min_format::upgrade_required;
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::overlay::Overlay;
use waggle_domain::state::tables::typed::{self, TenantRows};
use waggle_domain::state::tables::{Key, ReadTables, Row, ShardKey, Tables as _};
use waggle_shard::{CHECKPOINT_AUTHOR, Proposal, Proposed};

use super::{Engine, SYSTEM};
use crate::error::CallError;
use crate::timings::{self, Phase};

/// See [`Engine::for_planning`].
pub(crate) struct PlanningTables<'a> {
    tables: &'a dyn ReadTables,
    finalized: FormatVersion,
}

impl ReadTables for PlanningTables<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        match key {
            // This node's copy of the placement can also be the older of the two.
            Key::Shard(ShardKey::Format) => Some(Row::Format(typed::format(self.tables).max(self.finalized))),
            _ => self.tables.get(key),
        }
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.tables.scan(from, to, limit)
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.tables.scan_back(from, to, limit)
    }

    fn policy_view(&self, key: &Key) -> Arc<PolicyView> {
        self.tables.policy_view(key)
    }
}

impl Engine {
    /// Proposes a command, unless it needs a format that the cluster has not finalized.
    ///
    /// A shard that is behind the cluster's format gets the activation entry first. That includes the target of a move:
    /// it serves only after it has seen the placement that commits the move, so its format is never below the source's.
    pub(crate) async fn propose(
        self: &Arc<Self>,
        shard: ShardId,
        proposal: Proposal,
        timeout: Duration,
    ) -> Result<Proposed, CallError> {
        let _timer = timings::time(Phase::Commit);
        let format = self.require_format(proposal.command.min_format())?;
        self.activate(shard, format, timeout).await?;
        self.refuse_if_deleted(shard, &proposal.command, timeout).await?;
        Ok(self.shard(shard)?.propose(proposal, timeout).await?)
    }

    /// Apply rejects a write that was under way when its tenant was deleted, but its text would stay in the log after the scrub.
    async fn refuse_if_deleted(
        self: &Arc<Self>,
        shard: ShardId,
        command: &Command,
        timeout: Duration,
    ) -> Result<(), CallError> {
        let Some(tenant) = command.tenant().filter(|_| !is_upkeep(command)) else {
            return Ok(());
        };
        let is_deleted = || {
            let tenant = tenant.clone();
            self.few_rows(shard, move |_, tables| {
                TenantRows::new(tables, &tenant)
                    .policy_view()
                    .settings
                    .tenant
                    .is_deleted()
            })
        };
        if !is_deleted().await? {
            return Ok(());
        }
        // This replica may not have seen that the tenant was restored.
        Box::pin(self.shard(shard)?.linearizable_read(timeout)).await?;
        if is_deleted().await? {
            return Err(CallError::not_found("tenant", tenant.as_str()));
        }
        Ok(())
    }

    /// Raises a shard that is behind to the cluster's format.
    pub(crate) async fn activate(
        self: &Arc<Self>,
        shard: ShardId,
        format: FormatVersion,
        timeout: Duration,
    ) -> Result<(), CallError> {
        let handle = self.shard(shard)?;
        let activated = self.activated.lock().get(&shard).copied();
        if activated < Some(format) {
            if self.few_rows(shard, |_, tables| typed::format(tables)).await? < format {
                handle
                    .propose(by_system(Command::Shard(ShardCommand::ActivateFormat(format))), timeout)
                    .await?;
            }
            self.activated.lock().insert(shard, format);
        }
        Ok(())
    }

    /// The cluster's format, if it is at least `needed`.
    pub(crate) fn require_format(&self, needed: FormatVersion) -> Result<FormatVersion, CallError> {
        let placement = self.placement.load();
        if placement.may_use(needed) {
            Ok(placement.format)
        } else {
            Err(upgrade_required(needed, placement.format).into())
        }
    }

    /// A shard's tables with the format that a command is planned in, which is the one that apply will see.
    ///
    /// After an upgrade is finalized, a shard's own rows keep the earlier format until [`Self::propose`] activates the new one, just
    /// before the shard's next command. That command is planned first. Planned in the stored format, it would lack whatever the new
    /// format adds, such as the marks that keep an erased section out of the next import.
    pub(crate) fn for_planning<'a>(&self, tables: &'a dyn ReadTables) -> PlanningTables<'a> {
        PlanningTables {
            tables,
            finalized: self.placement.load().format,
        }
    }

    /// A copy of a shard on which commands can be tried.
    pub(crate) fn trial_copy<'a>(&self, tables: &'a dyn ReadTables) -> Overlay<'a> {
        let mut copy = Overlay::new(tables);
        let format = typed::format(&self.for_planning(tables));
        copy.put(Key::Shard(ShardKey::Format), Row::Format(format));
        copy
    }

    /// Proposes a command of the node's own. A rejection is an error.
    pub(crate) async fn execute(
        self: &Arc<Self>,
        shard: ShardId,
        command: impl Into<Command>,
    ) -> Result<(), CallError> {
        self.execute_as(SYSTEM, shard, command.into()).await
    }

    /// As [`Self::execute`], with the operator who asked for it as its author in the audit log.
    pub(crate) async fn execute_as(
        self: &Arc<Self>,
        by: &str,
        shard: ShardId,
        command: Command,
    ) -> Result<(), CallError> {
        let proposal = Proposal {
            principal: Principal(by.to_owned()),
            request: None,
            command,
        };
        match self.propose(shard, proposal, self.options.call_time_max).await?.outcome {
            Outcome::Rejected(rejection) => Err(rejection.into()),
            _ => Ok(()),
        }
    }

    /// Appends the entry at which every replica of a shard hashes its rows, unless this replica is still busy with one. Returns its
    /// index.
    pub(crate) async fn begin_verification(self: &Arc<Self>, shard: ShardId) -> Result<u64, CallError> {
        let mut running = self.verifier.running().into_iter();
        if let Some(run) = running.rfind(|run| run.shard == shard) {
            return Ok(run.log_index);
        }
        let proposal = Proposal {
            principal: Principal(CHECKPOINT_AUTHOR.to_owned()),
            request: None,
            command: Command::Shard(ShardCommand::ExpireRequests { before: Millis(0) }),
        };
        Ok(self
            .propose(shard, proposal, self.options.call_time_max)
            .await?
            .log_index)
    }

    /// Finalizes the newest format if this node is the whole cluster.
    pub(crate) async fn finalize_if_alone(self: &Arc<Self>) -> Result<(), CallError> {
        loop {
            let stored = self
                .few_rows(ShardId::META, |_, tables| typed::placement(tables))
                .await?;
            let Some(next) = stored.and_then(|placement| self.finalized_alone(placement)) else {
                return Ok(());
            };
            if self.change_format(&next).await? {
                return Ok(());
            }
        }
    }

    fn finalized_alone(&self, mut placement: Placement) -> Option<Placement> {
        let mut present = placement.nodes.iter_mut().filter(|node| node.state != NodeState::Gone);
        let (Some(node), None) = (present.next(), present.next()) else {
            return None;
        };
        node.formats = self.formats;
        upgrade::finalize(&placement).ok()?
    }
}

/// Whether the cluster sends a command on its own, also for a tenant that it has deleted.
const fn is_upkeep(command: &Command) -> bool {
    matches!(
        command,
        Command::Tenant(TenantCommand::Erasure(_))
            | Command::Shard(ShardCommand::Audit(_))
            | Command::Tenant(TenantCommand::InstallPolicy(..))
            | Command::Tenant(TenantCommand::NoteUse(_))
            | Command::Tenant(TenantCommand::AttachVectors(_))
            | Command::Tenant(TenantCommand::RequeueVectors(_))
    )
}

fn by_system(command: Command) -> Proposal {
    Proposal {
        principal: Principal(SYSTEM.to_owned()),
        request: None,
        command,
    }
}
