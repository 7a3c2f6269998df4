//! Clients that write all the time while a test changes the cluster below them, and the proof that nothing of it was lost.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures::stream::{StreamExt as _, TryStreamExt as _};
use serde_json::json;
use tokio::sync::{RwLock, RwLockWriteGuard, watch};
use tokio::task::JoinSet;

use crate::cluster::Cluster;
use crate::mcp::{Answer, Client};

/// A tenant that is busy, not a machine that can do nothing else.
const PAUSE: Duration = Duration::from_millis(50);
/// Longest time without an answer to one write.
const ANSWER_MAX: Duration = Duration::from_secs(60);
const READERS: usize = 8;

/// An acknowledged write.
#[derive(Clone, Copy, Debug)]
pub struct Write {
    /// Of the call that was answered.
    pub began: Instant,
    pub ended: Instant,
}

/// What writers were told so far.
#[derive(Clone, Debug, Default)]
pub struct Told {
    /// In the order of their answers.
    pub writes: Vec<Write>,
    /// Calls that got no answer, or an error, and were repeated.
    pub repeated: u64,
}

impl Told {
    /// The writes that began after a moment.
    pub fn since(&self, at: Instant) -> impl Iterator<Item = &Write> {
        let later = self.writes.iter().rev().take_while(move |write| write.ended >= at);
        later.filter(move |write| write.began >= at)
    }
}

/// Clients at all gateways. A call that was not answered is repeated under its request id until it is.
pub struct Writers {
    gate: Arc<RwLock<()>>,
    tasks: JoinSet<Result<Vec<String>>>,
    stop: Arc<AtomicBool>,
    told: Arc<watch::Sender<Told>>,
}

impl Writers {
    pub fn start(cluster: &Cluster, writers: usize) -> Result<Self> {
        Self::start_with_pause(cluster, writers, PAUSE)
    }

    /// With another pause of each client between two writes.
    pub fn start_with_pause(cluster: &Cluster, writers: usize, pause: Duration) -> Result<Self> {
        let (stop, told) = (Arc::new(AtomicBool::new(false)), Arc::default());
        let gate = Arc::default();
        let mut tasks = JoinSet::new();
        for writer in 0..writers {
            let url = &cluster.gateways[writer % cluster.gateways.len()];
            let client = Client::new(url, &cluster.dev.api_key)?;
            tasks.spawn(write(
                client,
                writer,
                pause,
                Arc::clone(&stop),
                Arc::clone(&told),
                Arc::clone(&gate),
            ));
        }
        Ok(Self {
            gate,
            tasks,
            stop,
            told,
        })
    }

    /// Waits for the calls in flight, and starts no others until the guard is dropped.
    pub async fn hold(&self) -> RwLockWriteGuard<'_, ()> {
        self.gate.write().await
    }

    /// Waits until so many writes are acknowledged that began after a moment; gives all so far.
    pub async fn progress(&self, since: Instant, count: usize) -> Result<Told> {
        let mut told = self.told.subscribe();
        let reached = told.wait_for(|told| told.since(since).count() >= count);
        let reached = tokio::time::timeout(ANSWER_MAX, reached).await;
        let told = reached.context("the cluster acknowledges no writes")??;
        Ok(told.clone())
    }

    /// Ends the writers; gives the ids of everything that was acknowledged.
    pub async fn end(mut self) -> Result<Vec<String>> {
        self.stop.store(true, Ordering::Relaxed);
        let mut ids = Vec::new();
        while let Some(written) = self.tasks.join_next().await {
            ids.extend(written.context("a writer")??);
        }
        Ok(ids)
    }
}

async fn write(
    client: Client,
    writer: usize,
    pause: Duration,
    stop: Arc<AtomicBool>,
    told: Arc<watch::Sender<Told>>,
    gate: Arc<RwLock<()>>,
) -> Result<Vec<String>> {
    let mut ids = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let _running = gate.read().await;
        let number = ids.len();
        let memory = Cluster::memory(writer, number);
        let request = format!("busy-{writer}-{number}");
        let deadline = Instant::now() + ANSWER_MAX;
        loop {
            let began = Instant::now();
            let answer = client.call_once("store_node", memory.clone(), &request).await;
            match answer.and_then(Answer::ok) {
                Ok(answer) => {
                    let ended = Instant::now();
                    told.send_modify(|told| told.writes.push(Write { began, ended }));
                    ids.push(answer.str("id")?.to_owned());
                    break;
                }
                Err(error) if Instant::now() > deadline => return Err(error.context(request)),
                Err(_) => {
                    told.send_modify(|told| told.repeated += 1);
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }
        tokio::time::sleep(pause).await;
    }
    Ok(ids)
}

/// Every acknowledged memory is there under its id, once, and nothing else is.
pub async fn nothing_is_lost(cluster: &Cluster, ids: &[String]) -> Result<()> {
    let client = Client::new(&cluster.gateways[0], &cluster.dev.api_key)?;
    let mut distinct = ids.to_vec();
    distinct.sort();
    distinct.dedup();
    ensure!(distinct.len() == ids.len(), "two writes gave one memory");
    let reading = futures::stream::iter(ids).map(|id| {
        let client = &client;
        async move {
            let answer = client.call("get_node_history", json!({"node_id": id})).await?;
            answer.ok().with_context(|| format!("read {id} back"))
        }
    });
    reading
        .buffer_unordered(READERS)
        .try_for_each(|_| async { Ok(()) })
        .await?;
    let stats = client.call("get_stats", json!({})).await?.ok()?;
    let total = stats.structured["total_nodes"].as_u64().context("total_nodes")?;
    ensure!(
        total == ids.len() as u64,
        "{} writes were acknowledged, {total} memories are there",
        ids.len()
    );
    Ok(())
}
