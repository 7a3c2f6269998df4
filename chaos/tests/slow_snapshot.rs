//! A node that was away for so long that the log behind it is gone gets a large snapshot over a slow and distant wire, which
//! is cut while the snapshot is on its way.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use waggle_chaos::cluster::{Cluster, Peer, Shape, http};
use waggle_chaos::dice::Dice;
use waggle_chaos::proxy::Wire;
use waggle_launcher::binary;

const FAR: u64 = 3;
const SHARD: &str = "shd_1";
/// The wire of the far node: a snapshot of [`SNAPSHOT_BYTES_MIN`] takes seconds.
const DELAY: Duration = Duration::from_millis(40);
const BYTES_PER_SECOND: u64 = 4_000_000;
const SNAPSHOT_BYTES_MIN: u64 = 12 << 20;
/// What is told word for word, of which the snapshot consists.
const TRANSCRIPTS: usize = 8;
const MESSAGES: usize = 6;
const MESSAGE_BYTES: usize = 512 << 10;
/// So many entries that those that the far node lacks are removed: consensus removes 512 at a time.
const ENTRIES_MIN: u64 = 700;
const WRITERS: usize = 8;
/// Between two writes.
const PAUSE: Duration = Duration::from_millis(50);
/// A write that takes longer has met an election.
const ANSWER_MAX: Duration = Duration::from_secs(8);
const WAIT_MAX: Duration = Duration::from_secs(240);
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Looks until it has what it looks for.
async fn until<T>(what: &str, mut look: impl AsyncFnMut() -> Result<Option<T>>) -> Result<T> {
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        if let Some(found) = look().await? {
            return Ok(found);
        }
        ensure!(Instant::now() < deadline, "{what}: not within {WAIT_MAX:?}");
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

#[derive(Clone)]
struct Tenant {
    http: reqwest::Client,
    url: String,
    key: String,
}

impl Tenant {
    fn of(cluster: &Cluster) -> Result<Self> {
        let tenant = cluster.tenants.first().context("a tenant")?;
        Ok(Self {
            http: http(ANSWER_MAX)?,
            url: cluster.urls().first().context("a gateway")?.clone(),
            key: tenant.key.clone(),
        })
    }

    async fn post(&self, path: &str, body: &Value) -> Result<Value> {
        let sent = self.http.post(format!("{}{path}", self.url)).bearer_auth(&self.key);
        let sent = sent.header("accept", "application/json, text/event-stream").json(body);
        let answer = sent.send().await.with_context(|| path.to_owned())?;
        let (status, text) = (answer.status(), answer.text().await?);
        ensure!(status.is_success(), "{path}: {status} {text}");
        serde_json::from_str(&text).with_context(|| text.clone())
    }

    async fn store(&self, writer: usize, number: u64) -> Result<()> {
        let memory = json!({
            "label": format!("reading {writer}-{number}"), "node_type": "note",
            "content": format!("Gauge {writer} of the weir showed {number} in round {writer}-{number}"),
        });
        let call = json!({
            "jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "store_node", "arguments": memory},
        });
        let answer = self.post("/mcp", &call).await?;
        ensure!(answer["result"]["structuredContent"]["id"].is_string(), "{answer}");
        Ok(())
    }

    /// Something that cannot be made much smaller.
    async fn hand_over(&self, number: usize, dice: &mut Dice) -> Result<()> {
        const LETTERS: &[u8] = b"abcdefghijklmnopqrstuvwxyz0123456789";
        let mut word = || {
            (0..8)
                .map(|_| char::from(LETTERS[dice.index(LETTERS.len())]))
                .collect::<String>()
        };
        let messages: Vec<Value> = (0..MESSAGES)
            .map(|at| {
                let words: Vec<String> = (0..MESSAGE_BYTES / 9).map(|_| word()).collect();
                json!({"role": "tool", "content": words.join(" "), "message_id": format!("m{number}-{at}")})
            })
            .collect();
        let transcript = json!({"session_id": format!("s{number}"), "messages": messages});
        let told = self.post("/api/transcripts/handoff", &transcript).await?;
        // What a first attempt of the gateway has stored, its second one skips.
        let count = |field: &str| told[field].as_u64().unwrap_or_default();
        let stored = count("transcript_records_written") + count("transcript_records_skipped");
        ensure!(stored == MESSAGES as u64, "{told}");
        Ok(())
    }
}

/// Writers that write until they are told to stop, and fail at the first write that is not acknowledged in time.
struct Writers {
    tasks: JoinSet<Result<()>>,
    stop: Arc<AtomicBool>,
    written: Arc<AtomicU64>,
}

impl Writers {
    fn start(tenant: &Tenant, writers: std::ops::Range<usize>) -> Self {
        let (stop, written) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let mut tasks = JoinSet::new();
        for writer in writers {
            let (tenant, stop, written) = (tenant.clone(), Arc::clone(&stop), Arc::clone(&written));
            tasks.spawn(async move {
                for number in 0.. {
                    if stop.load(Ordering::Relaxed) {
                        break;
                    }
                    tenant.store(writer, number).await?;
                    written.fetch_add(1, Ordering::Relaxed);
                    tokio::time::sleep(PAUSE).await;
                }
                Ok(())
            });
        }
        Self { tasks, stop, written }
    }

    async fn end(mut self) -> Result<u64> {
        self.stop.store(true, Ordering::Relaxed);
        while let Some(ended) = self.tasks.join_next().await {
            ended.context("a writer")??;
        }
        Ok(self.written.load(Ordering::Relaxed))
    }
}

/// Who leads the shard, its term, and how far it is.
async fn leader(cluster: &Cluster) -> Result<Option<(u64, u64, u64)>> {
    for node in 1..=2 {
        let replicas = cluster.look(node).await?;
        let led = replicas
            .iter()
            .find(|replica| replica.shard == SHARD && replica.is_leader);
        if let Some(led) = led {
            return Ok(Some((node, led.term, led.applied_index)));
        }
    }
    Ok(None)
}

/// Of the snapshot of the shard, 0 before it is complete.
fn snapshot_bytes(cluster: &Cluster, node: u64) -> u64 {
    let home = cluster.root.join(format!("node-{node}/data/store/snapshots/1"));
    let snapshots = std::fs::read_dir(home).into_iter().flatten().flatten();
    let complete = snapshots
        .map(|entry| entry.path())
        .filter(|path| path.join("manifest").is_file());
    let bytes = complete.map(|path| {
        let files = std::fs::read_dir(path).into_iter().flatten().flatten();
        files.filter_map(|file| Some(file.metadata().ok()?.len())).sum()
    });
    bytes.max().unwrap_or(0)
}

/// A counter of a node.
async fn counter(cluster: &Cluster, node: u64, name: &str) -> Result<u64> {
    let admin = cluster.nodes.get(&node).context("a node")?.admin;
    let page = http(ANSWER_MAX)?
        .get(format!("http://{admin}/metrics"))
        .send()
        .await?
        .text()
        .await?;
    let line = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    Ok(line.map_or(Ok(0), str::parse)?)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes half a minute of waiting for a slow wire: docs/develop/testing.md"]
async fn a_large_snapshot_over_a_slow_wire_goes_on_where_it_was_cut() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let shape = Shape {
        repairs_soon: false,
        nodes: 3,
        gateways: 1,
        shards: 1,
        tenants: 1,
        bug: None,
        small_disk: None,
        snapshot_entries: 100,
    };
    let mut cluster = Cluster::start(&binary()?, folder.path(), shape, 1).await?;
    let tenant = Tenant::of(&cluster)?;
    cluster.node(FAR)?.process.kill_nine()?;
    until("a leader among the others", async || leader(&cluster).await).await?;

    // The node misses more than the log keeps.
    let writers = Writers::start(&tenant, 0..WRITERS);
    let mut dice = Dice::new(1);
    until("many entries", async || {
        let led = leader(&cluster).await?;
        Ok(led.filter(|(_, _, applied)| *applied > ENTRIES_MIN))
    })
    .await?;
    writers.end().await?;
    // Old entries go when the log has as many bytes as the rows: these bring both, and come last.
    for number in 0..TRANSCRIPTS {
        tenant.hand_over(number, &mut dice).await?;
    }

    // It comes back, far away.
    cluster.set_wires(|from, to| match (from, to) {
        (Peer::Node(FAR), _) | (_, Peer::Node(FAR)) => Wire::slow(DELAY, DELAY / 4).narrow(BYTES_PER_SECOND),
        _ => Wire::default(),
    });
    let (leading, term, _) = until("a leader", async || leader(&cluster).await).await?;
    ensure!(
        snapshot_bytes(&cluster, leading) == 0,
        "a snapshot that nobody needs yet"
    );
    let writers = Writers::start(&tenant, 100..102);
    cluster.start_node(FAR).await?;
    let whole = until("a large snapshot for it", async || {
        let bytes = snapshot_bytes(&cluster, leading);
        Ok((bytes > SNAPSHOT_BYTES_MIN).then_some(bytes))
    })
    .await?;
    let received = "waggle_raft_snapshot_received_bytes_total";
    until("half of the snapshot", async || {
        let received = counter(&cluster, FAR, received).await?;
        Ok((received > whole / 2).then_some(()))
    })
    .await?;
    cluster.wire(Peer::Node(leading), Peer::Node(FAR))?.reset();
    let written = writers.written.load(Ordering::Relaxed);

    let level = until("the snapshot", async || {
        let far = cluster.look(FAR).await?;
        let far = far
            .iter()
            .find(|replica| replica.shard == SHARD)
            .map_or(0, |replica| replica.applied_index);
        let Some((_, _, applied)) = leader(&cluster).await? else {
            return Ok(None);
        };
        Ok((far + ENTRIES_MIN > applied).then_some(far))
    })
    .await?;
    let arrived = counter(&cluster, FAR, received).await?;
    let continued = counter(&cluster, FAR, "waggle_raft_snapshots_continued_total").await?;
    eprintln!("{arrived} bytes of a snapshot of {whole} arrived, up to entry {level}; {continued} times it went on");
    ensure!(
        arrived < whole + whole / 4,
        "{arrived} bytes arrived of a snapshot of {whole}: what was there was sent again"
    );
    ensure!(
        writers.end().await? > written,
        "nobody could write while the snapshot was on its way"
    );
    let (still, same, _) = leader(&cluster).await?.context("nobody leads")?;
    ensure!(
        (still, same) == (leading, term),
        "node {still} leads in term {same}; it was {leading} in {term}"
    );

    cluster.set_wires(|_, _| Wire::default());
    let digests = cluster.level_digests(WAIT_MAX).await?;
    let of_shard: Vec<_> = digests.iter().filter(|digest| digest.shard == "shard 1").collect();
    ensure!(of_shard.len() == 3, "{of_shard:?}");
    ensure!(
        of_shard.iter().all(|digest| digest.digest == of_shard[0].digest),
        "{of_shard:?}"
    );
    Ok(())
}
