//! Reports each key's use to the leader of its tenant's shard, and learns what all gateways together have admitted. No call
//! waits for this. While the leader is unreachable, each gateway limits on its own.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use waggle_domain::base::id::TenantId;
use waggle_proto::wire::{RateUse, ShareRatesRequest};

use super::{Cost, KeyState, RateLimits};
use crate::auth::Caller;
use crate::route::{Call, Cluster};

pub(super) const REPORT_EVERY: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(1);
const TENANTS_AT_ONCE: usize = 32;

struct Report {
    state: Arc<KeyState>,
    cost: Cost,
    used: RateUse,
}

/// Runs until `stop`.
pub(crate) async fn share_rates(rates: &RateLimits, cluster: &Cluster, stop: &CancellationToken) {
    let rounds = async {
        loop {
            tokio::time::sleep(REPORT_EVERY).await;
            futures::stream::iter(take_reports(rates))
                .map(|(tenant, reports)| send(cluster, tenant, reports))
                .buffer_unordered(TENANTS_AT_ONCE)
                .for_each(|()| std::future::ready(()))
                .await;
        }
    };
    tokio::select! {
        () = stop.cancelled() => {}
        () = rounds => {}
    }
}

fn take_reports(rates: &RateLimits) -> BTreeMap<TenantId, Vec<Report>> {
    let mut all: BTreeMap<TenantId, Vec<Report>> = BTreeMap::new();
    for (key_id, state) in rates.keys.entries() {
        for (cost, prefix) in [(Cost::Read, "read"), (Cost::Write, "write")] {
            let Some(time) = state.bucket(cost).lock().take_report() else {
                continue;
            };
            all.entry(state.tenant.clone()).or_default().push(Report {
                state: Arc::clone(&state),
                cost,
                used: RateUse {
                    bucket: format!("{prefix}:{key_id}"),
                    micros: u64::try_from(time.as_micros()).unwrap_or(u64::MAX),
                },
            });
        }
    }
    all
}

async fn send(cluster: &Cluster, tenant: TenantId, reports: Vec<Report>) {
    let request = ShareRatesRequest {
        context: None,
        uses: reports.iter().map(|report| report.used.clone()).collect(),
    };
    let caller = Caller::for_upkeep(tenant);
    let call = Call::new(String::new(), 0, Instant::now() + TIMEOUT, false);
    match cluster.call(&caller, &call, request).await {
        Ok(reply) => {
            for (report, micros) in reports.iter().zip(reply.backlog_micros) {
                let mut bucket = report.state.bucket(report.cost).lock();
                bucket.learn(Duration::from_micros(micros), Instant::now());
            }
        }
        Err(fault) => tracing::debug!(code = fault.code, "rates were not shared"),
    }
}
