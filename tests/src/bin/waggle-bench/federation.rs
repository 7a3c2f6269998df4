//! `make bench-federation`: catch-up rate, lag and memory of two sites with a 100 ms round trip between them.

#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use tokio::time::{sleep, sleep_until};
use waggle_tests::machine::{peak_resident_bytes, quantile, round};
use waggle_tests::server::Dev;
use waggle_tests::site::Site;
use waggle_tests::texts;
use waggle_tests::wan::{Faults, Wan};

const CLIENTS: usize = 16;
const LAG_SECONDS: f64 = 20.0;
/// The lag of every fifth write is measured.
const SAMPLE_EVERY: u64 = 5;
const POLL: Duration = Duration::from_millis(25);
const STALL_MAX: Duration = Duration::from_secs(120);

async fn store(site: &Site, index: u64) -> Result<Value> {
    let (label, content) = texts::fact(index);
    site.tool(
        "store_node",
        json!({"label": label, "content": content, "node_type": "fact", "project": "shared"}),
    )
    .await
}

/// Waits until a site has this many memories, all with vectors.
async fn complete(site: &Site, count: u64) -> Result<()> {
    let (mut last, mut changed) = (Value::Null, Instant::now());
    loop {
        let stats = site.tool("get_stats", json!({})).await?;
        let state = json!([stats["total_nodes"], stats["embedding_status"]["awaiting"]]);
        if state == json!([count, 0]) {
            return Ok(());
        }
        if state != last {
            (last, changed) = (state, Instant::now());
        }
        ensure!(changed.elapsed() < STALL_MAX, "stalled at {last} of {count}");
        sleep(POLL).await;
    }
}

/// Memories per second, embedding included.
async fn load(site: &Site, range: Range<u64>) -> Result<f64> {
    let began = Instant::now();
    let stores = stream::iter(range.clone()).map(async |index| {
        if index % 5_000 == 0 {
            eprintln!("storing {index} of {}", range.end);
        }
        store(site, index).await.map(drop)
    });
    stores.buffer_unordered(CLIENTS).try_collect::<()>().await?;
    complete(site, range.end).await?;
    Ok(range.count() as f64 / began.elapsed().as_secs_f64())
}

/// Writes at a fixed rate. Returns the microseconds from the acknowledgement at `a` to the first successful read at `b`.
async fn lags(a: &Site, b: &Site, range: Range<u64>, rate: f64) -> Result<Vec<u64>> {
    let began = Instant::now();
    let writes = stream::iter(range.clone()).map(async |index| {
        sleep_until((began + Duration::from_secs_f64((index - range.start) as f64 / rate)).into()).await;
        let stored = store(a, index).await?;
        if index % SAMPLE_EVERY != 0 {
            return Ok(None);
        }
        let (acknowledged, path) = (
            Instant::now(),
            format!("/api/graph/nodes/{}", stored["id"].as_str().context("an id")?),
        );
        while b.get(&path, "").await.is_err() {
            ensure!(acknowledged.elapsed() < STALL_MAX, "{path} did not arrive");
            sleep(POLL).await;
        }
        Ok(Some(acknowledged.elapsed().as_micros() as u64))
    });
    let sampled: Vec<_> = writes.buffer_unordered(512).try_collect().await?;
    let mut lags: Vec<u64> = sampled.into_iter().flatten().collect();
    lags.sort_unstable();
    Ok(lags)
}

async fn measure(size: u64) -> Result<Value> {
    let folder = tempfile::tempdir()?;
    let (one, two) = (
        Dev::start(&folder.path().join("a"))?,
        Dev::start(&folder.path().join("b"))?,
    );
    let (a, b) = (Site::of(&one.ready)?, Site::of(&two.ready)?);
    let mut wan = Wan::default();
    wan.set(Faults {
        delay: Duration::from_millis(50),
        loss: [0, 0],
    });
    a.join(&b, Some(&mut wan)).await?;
    a.run("share b shared").await?;
    let local = load(&a, 0..size).await?;
    let sender_before = peak_resident_bytes(one.pid())?;

    eprintln!("catching up on {size} memories");
    let began = Instant::now();
    b.run("share a shared").await?;
    complete(&b, size).await?;
    let catch_up = size as f64 / began.elapsed().as_secs_f64();
    let (sender, receiver) = (peak_resident_bytes(one.pid())?, peak_resident_bytes(two.pid())?);

    let rate = local / 2.0;
    eprintln!("measuring lag at {rate:.0} writes/s");
    let lags = lags(&a, &b, size..size + (rate * LAG_SECONDS) as u64, rate).await?;
    one.stop().and(two.stop())?;
    Ok(json!({
        "memories": size,
        "store_per_s": local.round(),
        "catch_up_per_s": catch_up.round(),
        "catch_up_ratio": round(catch_up / local),
        "lag_p50_ms": quantile(&lags, 50),
        "lag_p99_ms": quantile(&lags, 99),
        "sender_growth_mib": sender.saturating_sub(sender_before) >> 20,
        "receiver_peak_mib": receiver >> 20,
    }))
}

#[tokio::main]
pub(crate) async fn main() -> Result<()> {
    let sizes = std::env::var("BENCH_SIZES").unwrap_or_else(|_| "10000,100000".to_owned());
    let mut results = Vec::new();
    for size in sizes.split([',', ' ']) {
        results.push(Box::pin(measure(size.parse().context("BENCH_SIZES is a list of numbers")?)).await?);
    }
    if std::env::args().any(|argument| argument == "--json") {
        println!("{}", json!(results));
        return Ok(());
    }
    for name in results
        .first()
        .and_then(Value::as_object)
        .into_iter()
        .flat_map(|first| first.keys())
    {
        let cells: String = results
            .iter()
            .map(|result| format!("{:>10}", result[name].to_string()))
            .collect();
        println!("{name:<18}{cells}");
    }
    Ok(())
}
