//! Very many small tenants on three nodes: what they cost while nobody asks, and what a question costs whose index has to be
//! read first. `make bench-tenants` runs it.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures::stream::{StreamExt as _, TryStreamExt as _};
use serde_json::json;
use waggle_domain::base::kind::Kind;
use waggle_proto::wire::memory_service_client::MemoryServiceClient;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_proto::wire::{CreateTenantRequest, QueryRequest, StoreMemoryRequest};
use waggle_tests::machine::{cpu_seconds, disk_bytes, resident_bytes, round};

use super::drive::{Call, drive};
use super::node::{META, Nodes, PRINCIPAL, Routes, scattered, scope};
use super::report::Report;
use super::settings::Settings;
use super::waggle::{Running, start_with_shards};

const SHARDS: &str = "200";
const WRITERS: usize = 64;
const CLIENTS: usize = 16;
const RETRIES_MAX: u64 = 30;
const RETRY_AFTER: Duration = Duration::from_secs(1);
const PROGRESS_EVERY: u64 = 5_000;
/// All nodes together, in percent of one core. Embedding takes more, and idle nodes take far less even on a slow machine.
const QUIET_PERCENT: f64 = 60.0;
const QUIET_MAX: Duration = Duration::from_secs(1800);
const LOOK_FOR: Duration = Duration::from_secs(5);
/// As in `make bench-idle`, so that the shards are dormant and the two results can be compared.
const SETTLE: Duration = Duration::from_secs(90);
const IDLE: Duration = Duration::from_secs(60);

pub(crate) async fn measure(settings: &Settings, data: &Path, count: u64, report: &mut Report) -> Result<()> {
    let running = start_with_shards(settings, data, SHARDS)?;
    let tenants = Tenants::on(&running).await?;
    let began = Instant::now();
    let filling = futures::stream::iter(0..count).map(|number| tenants.fill(number));
    let retries: Vec<u64> = filling.buffer_unordered(WRITERS).try_collect().await?;
    report.line(&json!({
        "tenants": count, "shards": SHARDS, "filled_in_seconds": round(began.elapsed().as_secs_f64()),
        "retries": retries.iter().sum::<u64>(), "disk_bytes": disk_bytes(data)?,
    }));
    quiet(&node_pids(&running)).await?;
    report.line(&json!({"when": "idle, after they were made", "cost": cost(&node_pids(&running), IDLE).await?}));

    drop(tenants);
    running.stop()?;
    let began = Instant::now();
    let running = start_with_shards(settings, data, SHARDS)?;
    let ready = began.elapsed().as_secs_f64();
    let tenants = Arc::new(Tenants::on(&running).await?);
    let pids = node_pids(&running);
    quiet(&pids).await?;
    report.line(&json!({
        "when": "idle, after a restart", "ready_in_seconds": round(ready), "cost": cost(&pids, IDLE).await?,
    }));

    let questions: Call = Arc::new(move |client, number| {
        let tenants = Arc::clone(&tenants);
        Box::pin(async move { tenants.ask(client, scattered(number) % count).await })
    });
    let seen = drive(CLIENTS, settings.seconds * 4, &pids, questions).await?;
    let resident: Vec<u64> = pids.into_iter().map(resident_bytes).collect::<Result<_>>()?;
    report.line(&json!({
        "when": "a question to a tenant of chance", "clients": CLIENTS, "calls": seen.calls, "ops_s": seen.ops_s,
        "p50_ms": seen.p50_ms, "p99_ms": seen.p99_ms, "errors": seen.errors, "first_error": seen.first_error,
        "resident_bytes_by_node": resident,
    }));
    running.stop()
}

fn name(number: u64) -> String {
    format!("small-{number:06}")
}

fn node_pids(running: &Running) -> Vec<u32> {
    running.nodes.iter().map(|node| node.pid).collect()
}

struct Tenants {
    nodes: Arc<Nodes>,
    routes: Arc<Routes>,
}

impl Tenants {
    async fn on(running: &Running) -> Result<Self> {
        let nodes = Arc::new(Nodes::find(running).await?);
        let shards = SHARDS.parse::<u32>()?;
        let routes = nodes.routes(0..=shards, WRITERS)?;
        Ok(Self { nodes, routes })
    }

    /// Retries as a gateway does, because a leader's lease can expire on a saturated machine. Returns how often.
    async fn fill(&self, number: u64) -> Result<u64> {
        if number.is_multiple_of(PROGRESS_EVERY) {
            eprintln!("creating tenant {number}");
        }
        let mut retries = 0;
        while let Err(error) = self.create(number).await {
            if retries == RETRIES_MAX {
                return Err(error);
            }
            eprintln!("retrying tenant {number}: {error:#}");
            retries += 1;
            tokio::time::sleep(RETRY_AFTER).await;
        }
        Ok(retries)
    }

    /// A tenant with one memory, which no other has. Both writes are idempotent.
    async fn create(&self, number: u64) -> Result<()> {
        let client = usize::try_from(number)?;
        let tenant = name(number);
        let made = CreateTenantRequest {
            principal: PRINCIPAL.to_owned(),
            tenant_id: tenant.clone(),
            name: tenant.clone(),
        };
        let mut meta = MetaServiceClient::new(self.routes.to(META, client)?);
        let created = meta.create_tenant(made).await;
        self.nodes.answer(created).await.context("make a tenant")?;
        let shard = self.nodes.shard_of(&tenant)?;
        let request = StoreMemoryRequest {
            context: Some(self.nodes.context(&tenant, shard, format!("fill-{number}"))),
            scope: Some(scope()),
            label: "port".to_owned(),
            content: format!("The port is {number}"),
            kind: u32::from(Kind::Fact.number()),
            ..Default::default()
        };
        let mut memory = MemoryServiceClient::new(self.routes.to(shard, client)?);
        let stored = memory.store_memory(request).await;
        self.nodes.answer(stored).await.context("store its memory")?;
        Ok(())
    }

    async fn ask(&self, client: usize, number: u64) -> Result<()> {
        let tenant = name(number);
        let shard = self.nodes.shard_of(&tenant)?;
        let request = QueryRequest {
            context: Some(self.nodes.context(&tenant, shard, String::new())),
            scope: Some(scope()),
            query: "port".to_owned(),
            max_nodes: 5,
            ..Default::default()
        };
        let mut memory = MemoryServiceClient::new(self.routes.to(shard, client)?);
        let reply = self.nodes.answer(memory.query(request).await).await?;
        let found: Vec<&str> = reply
            .nodes
            .iter()
            .filter_map(|hit| Some(hit.memory.as_ref()?.content.as_str()))
            .collect();
        ensure!(found == [format!("The port is {number}")], "{tenant} answers {found:?}");
        Ok(())
    }
}

/// Waits until nothing goes on in the background.
async fn quiet(pids: &[u32]) -> Result<()> {
    let deadline = Instant::now() + QUIET_MAX;
    while percent(pids, LOOK_FOR).await?.iter().sum::<f64>() > QUIET_PERCENT {
        ensure!(
            Instant::now() < deadline,
            "the nodes are still busy after {QUIET_MAX:?}"
        );
    }
    tokio::time::sleep(SETTLE).await;
    Ok(())
}

/// Of one core, by node.
async fn percent(pids: &[u32], time: Duration) -> Result<Vec<f64>> {
    let used = || pids.iter().map(|pid| cpu_seconds(*pid)).collect::<Result<Vec<f64>>>();
    let (before, began) = (used()?, Instant::now());
    tokio::time::sleep(time).await;
    let passed = began.elapsed().as_secs_f64();
    let after = used()?;
    Ok(after
        .iter()
        .zip(before)
        .map(|(now, was)| round(100.0 * (now - was) / passed))
        .collect())
}

async fn cost(pids: &[u32], time: Duration) -> Result<serde_json::Value> {
    let percent = percent(pids, time).await?;
    let resident: Vec<u64> = pids.iter().map(|pid| resident_bytes(*pid)).collect::<Result<_>>()?;
    Ok(json!({"cpu_percent_by_node": percent, "resident_bytes_by_node": resident}))
}
