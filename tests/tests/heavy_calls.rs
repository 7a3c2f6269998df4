//! Calls that compute for seconds, beside calls that do not: the small ones are answered as if they were alone, because
//! what computes keeps off the threads that answer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use waggle_tests::mcp::Client;
use waggle_tests::world::World;
use waggle_tests::{metrics, texts};

/// As much as one message may have.
const TEXT_BYTES: usize = 1 << 20;
/// When a client gives a small call up.
const PATIENCE: Duration = Duration::from_secs(10);
/// A probe of a balancer or an orchestrator gives up after a second, by default.
const PROBE_MAX: Duration = Duration::from_secs(1);
/// Between the small calls, and between the exports. A blocked server is late for seconds, so more of them would find no more.
const PAUSE: Duration = Duration::from_millis(200);
/// When nobody waits for a heavy call any more.
const HEAVY_MAX: Duration = Duration::from_secs(60);

/// A piece again and again, up to the bound of a message.
fn full_of(piece: impl Fn(usize) -> String) -> String {
    let mut text = String::with_capacity(TEXT_BYTES);
    for number in 0.. {
        let next = piece(number);
        if text.len() + next.len() > TEXT_BYTES {
            break;
        }
        text.push_str(&next);
    }
    text
}

/// Texts that are as long as they may be, each hard for another part of what reads them.
fn texts_that_take_long() -> Vec<(&'static str, String)> {
    vec![
        ("one word", full_of(|_| "a".to_owned())),
        ("statements", full_of(|at| format!("{}\n", texts::fact(at as u64).1))),
        ("bullets", full_of(|at| format!("- item {at}\n  - of it {at}\n"))),
        ("brackets", full_of(|_| "([{\"'".to_owned())),
        (
            "dates and numbers",
            full_of(|at| {
                format!(
                    "on {}-0{}-1{} it was {at}.{at} percent, ",
                    1900 + at % 200,
                    1 + at % 9,
                    at % 10
                )
            }),
        ),
        ("no spaces", full_of(|_| "記憶は共有される。".to_owned())),
    ]
}

/// Has a long text read, by one of the two tools that do; says how that went.
async fn read(client: Client, kind: &str, text: String, number: usize) -> Result<String> {
    let project = format!("long {number}");
    let (tool, arguments) = if number.is_multiple_of(2) {
        let turn = json!({"user_message": text, "assistant_response": "", "project": project});
        ("observe_conversation", turn)
    } else {
        ("decompose_and_store", json!({"content": text, "project": project}))
    };
    let began = Instant::now();
    let answer = tokio::time::timeout(HEAVY_MAX, client.call(tool, arguments)).await;
    let answer = answer.with_context(|| format!("{tool} of {kind}: no answer"))??;
    let how = if answer.is_error {
        answer.text
    } else {
        "stored".to_owned()
    };
    Ok(format!("{tool} of {kind}: {how} after {:?}", began.elapsed()))
}

/// Asks until it is told to stop; gives how often, and the longest wait.
async fn probe(world: &World, stop: &AtomicBool) -> Result<(usize, Duration)> {
    let (mut asked, mut longest) = (0, Duration::ZERO);
    while !stop.load(Ordering::Relaxed) {
        let began = Instant::now();
        let url = format!("{}/livez", world.base);
        let answer = world.http.get(url).timeout(PATIENCE).send().await;
        let answer = answer.context("/livez does not answer")?;
        ensure!(answer.status().is_success(), "/livez: {}", answer.status());
        (asked, longest) = (asked + 1, longest.max(began.elapsed()));
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok((asked, longest))
}

/// An agent that has nothing to do with the long texts: stores and asks.
async fn agent(client: Client, stop: Arc<AtomicBool>) -> Result<(usize, Duration)> {
    let (mut calls, mut longest) = (0, Duration::ZERO);
    while !stop.load(Ordering::Relaxed) {
        let number = 1_000_000 + calls as u64;
        let (label, content) = texts::fact(number);
        let memory = json!({"label": label, "content": content, "node_type": "fact", "project": "small"});
        let question = json!({"query": texts::question(number), "project": "small", "max_nodes": 3});
        for (tool, arguments) in [("store_node", memory), ("query_graph", question)] {
            let began = Instant::now();
            let answer = tokio::time::timeout(PATIENCE, client.call(tool, arguments)).await;
            answer
                .with_context(|| format!("{tool}: no answer within {PATIENCE:?}"))??
                .ok()?;
            (calls, longest) = (calls + 1, longest.max(began.elapsed()));
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok((calls, longest))
}

#[tokio::test(flavor = "multi_thread")]
async fn long_texts_and_exports_do_not_hold_up_small_calls() -> Result<()> {
    let world = World::start()?;
    let stop = Arc::new(AtomicBool::new(false));
    let mut heavy = JoinSet::new();
    let texts = texts_that_take_long();
    let kinds = texts.len();
    // Together they would keep threads that also answer busy for seconds.
    for (number, (kind, text)) in texts.into_iter().enumerate() {
        heavy.spawn(read(Client::of(&world.dev)?, kind, text, number));
    }
    for format in ["json", "vault"] {
        let (http, url) = (
            world.http.clone(),
            format!("{}/api/graph/export?format={format}", world.base),
        );
        let (key, stop) = (world.dev.api_key.clone(), Arc::clone(&stop));
        heavy.spawn(async move {
            let mut exports = 0;
            while !stop.load(Ordering::Relaxed) {
                let answer = http.get(&url).bearer_auth(&key).timeout(HEAVY_MAX).send().await?;
                let answer = answer.error_for_status().context("an export")?;
                exports += usize::from(!answer.bytes().await?.is_empty());
                tokio::time::sleep(PAUSE).await;
            }
            Ok(format!("{exports} exports as {format}"))
        });
    }
    let small = agent(Client::of(&world.dev)?, Arc::clone(&stop));
    let watching = async {
        let mut told = Vec::new();
        // The exports do not end before they are told to.
        while told.len() < kinds {
            told.push(heavy.join_next().await.context("a heavy call")???);
        }
        stop.store(true, Ordering::Relaxed);
        while let Some(ended) = heavy.join_next().await {
            told.push(ended.context("an export")??);
        }
        anyhow::Ok(told)
    };
    let (told, calls, probes) = tokio::try_join!(watching, small, probe(&world, &stop))?;
    let page = metrics::page(&world.dev.admin_url).await?;
    eprintln!("{told:#?}\n{calls:?} small calls, {probes:?} probes");

    ensure!(
        probes.0 > 10 && calls.0 > 2,
        "the heavy calls were over at once: {told:?}"
    );
    ensure!(probes.1 < PROBE_MAX, "/livez took {:?} beside {told:?}", probes.1);
    // The server has watched itself, too.
    let looks = metrics::sum(&page, "waggle_runtime_late_seconds_count", "");
    let late = looks - metrics::sum(&page, "waggle_runtime_late_seconds_bucket", "le=\"1\"");
    ensure!(
        looks > 0.0 && late == 0.0,
        "of {looks} looks at the runtime {late} came a second late"
    );
    let stats: Value = Client::of(&world.dev)?
        .call("get_stats", json!({}))
        .await?
        .ok()?
        .structured;
    ensure!(stats["total_nodes"].as_u64() > Some(0), "{stats}");
    world.stop()
}
