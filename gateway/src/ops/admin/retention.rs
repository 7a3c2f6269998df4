//! A tenant's retention policy and runs, with Waggle's field names.

use axum::Json;
use axum::response::IntoResponse as _;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::erasure::retention::{Retention, Run};
use waggle_domain::state::tables::Row;
use waggle_proto::log::{RowKind, decode_row};
use wire::retention_request::{Action, Configure, Prune};

use super::erase::{send_to, target};
use crate::ops::prelude::*;

const RECENT_RUNS: usize = 5;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct GetRetention {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SetRetention {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
    enabled: Option<bool>,
    /// 1 to 36,500
    retention_days: Option<u32>,
    /// 1 to 8,760
    prune_interval_hours: Option<u32>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct PruneRetention {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
    /// Items deleted per step, 1 to 10,000. Default: 1,000
    batch_size: Option<u32>,
    /// Only count
    dry_run: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListRetentionRuns {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
    /// The newest 100 runs are kept
    limit: Int<1, 1000, 20>,
}

output! {
    pub(crate) struct RetentionPolicy {
        tenant_id: String,
        enabled: bool,
        retention_days: u32,
        prune_interval_hours: u32,
        last_pruned_at: Option<String>,
        next_due_at: Option<String>,
        created_at: Option<String>,
        updated_at: Option<String>,
    }

    pub(crate) struct RetentionStatus {
        #[serde(flatten)]
        policy: RetentionPolicy,
        recent_runs: Vec<RetentionRun>,
        /// The sources of documents whose folders were imported within the period. None of their sections expires.
        spared_sources?: u64,
    }

    pub(crate) struct RetentionRun {
        /// Null for a dry run, which is not recorded.
        run_id: Option<String>,
        tenant_id: String,
        /// running, completed, skipped or failed.
        status: String,
        cutoff: String,
        started_at: String,
        completed_at: Option<String>,
        deleted_nodes: u64,
        deleted_edges: u64,
        deleted_transcripts: u64,
        /// Always 0, like the next two: the server stores none.
        deleted_context_windows: u64,
        deleted_context_window_edges: u64,
        deleted_exports: u64,
        spared: SparedItems,
        duration_ms: Option<i64>,
        error_message: String,
    }

    /// Expired items that were kept, by reason.
    pub(crate) struct SparedItems {
        open_conflict: u64,
        dependency: u64,
        evidence: u64,
    }

    pub(crate) struct PruneResult {
        #[serde(flatten)]
        run: RetentionRun,
        dry_run: bool,
        policy: RetentionPolicy,
        /// As in the status.
        spared_sources?: u64,
    }
}

impl Operation for GetRetention {
    type Output = RetentionStatus;
    const TITLE: &str = "Retention status";
    const DESCRIPTION: &str = "The tenant's retention policy and its five latest runs.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let (tenant, row, spared_sources) = call(cx, &self.tenant_id.0, None).await?;
        Ok(status_of(&tenant, &row, spared_sources).into())
    }
}

impl Operation for SetRetention {
    type Output = RetentionStatus;
    const TITLE: &str = "Set retention";
    const DESCRIPTION: &str = "Change the given settings. Enabling retention starts the first run at once.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let action = Action::Configure(Configure {
            enabled: self.enabled,
            days: self.retention_days,
            interval_hours: self.prune_interval_hours,
        });
        let (tenant, row, spared_sources) = call(cx, &self.tenant_id.0, Some(action)).await?;
        Ok(status_of(&tenant, &row, spared_sources).into())
    }
}

impl Operation for PruneRetention {
    type Output = PruneResult;
    const TITLE: &str = "Run retention";
    const DESCRIPTION: &str = "Start a run and wait up to 20 seconds for it. A longer one is returned as running.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let action = Action::Prune(Prune {
            batch_size: self.batch_size,
            dry_run: self.dry_run,
        });
        let (tenant, row, spared_sources) = call(cx, &self.tenant_id.0, Some(action)).await?;
        let mut run = runs_of(&tenant, &row, 1).pop().ok_or_else(Fault::internal)?;
        if self.dry_run {
            run.run_id = None;
        }
        Ok(Reply::from(PruneResult {
            run,
            dry_run: self.dry_run,
            spared_sources,
            policy: policy_of(&tenant, &row),
        }))
    }
}

impl Operation for ListRetentionRuns {
    type Output = Vec<RetentionRun>;
    const TITLE: &str = "List retention runs";
    const DESCRIPTION: &str = "The tenant's retention runs, newest first.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let (tenant, row, _) = call(cx, &self.tenant_id.0, None).await?;
        let runs = runs_of(&tenant, &row, self.limit.0 as usize);
        // Waggle's clients expect an array, and a structured reply is always an object.
        let body = Json(&runs).into_response();
        let mut reply: Reply<Vec<RetentionRun>> = runs.into();
        reply.file = Some(body);
        Ok(reply)
    }
}

/// The number is that of the spared sources.
async fn call(cx: &Context<'_>, named: &str, action: Option<Action>) -> Result<(TenantId, Retention, u64), Fault> {
    let tenant = target(cx, named).await?;
    let reply = send_to(cx, &tenant, wire::RetentionRequest { context: None, action }).await?;
    match decode_row(RowKind::Retention, &reply.row) {
        Ok(Row::Retention(row)) => Ok((tenant, *row, reply.spared_sources)),
        _ => Err(Fault::internal()),
    }
}

fn status_of(tenant: &TenantId, row: &Retention, spared_sources: u64) -> RetentionStatus {
    RetentionStatus {
        spared_sources,
        policy: policy_of(tenant, row),
        recent_runs: runs_of(tenant, row, RECENT_RUNS),
    }
}

fn policy_of(tenant: &TenantId, row: &Retention) -> RetentionPolicy {
    let shown = |at: Option<Millis>| at.map(|at| at.to_string());
    RetentionPolicy {
        tenant_id: tenant.to_string(),
        enabled: row.enabled,
        retention_days: row.days,
        prune_interval_hours: row.interval_hours,
        last_pruned_at: shown(row.last_pruned_at),
        next_due_at: shown(row.next_due_at()),
        created_at: shown(row.created_at),
        updated_at: shown(row.updated_at),
    }
}

fn runs_of(tenant: &TenantId, row: &Retention, limit: usize) -> Vec<RetentionRun> {
    let shown = |run: &Run| RetentionRun {
        run_id: Some(run.id.to_string()),
        tenant_id: tenant.to_string(),
        status: run.status.word().to_owned(),
        cutoff: run.cutoff.to_string(),
        started_at: run.started_at.to_string(),
        completed_at: run.completed_at.map(|at| at.to_string()),
        deleted_nodes: run.memories,
        deleted_edges: run.links,
        deleted_transcripts: run.turns,
        spared: SparedItems {
            open_conflict: run.spared.open_conflict,
            dependency: run.spared.dependency,
            evidence: run.spared.evidence,
        },
        duration_ms: run.completed_at.map(|at| at.0.saturating_sub(run.started_at.0)),
        error_message: run.error.clone(),
        ..RetentionRun::default()
    };
    row.runs.iter().take(limit).map(shown).collect()
}
