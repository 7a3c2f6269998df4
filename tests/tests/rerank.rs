//! `waggle dev --rerank` with the real cross-encoder.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::mcp::Client;
use waggle_tests::server::Dev;

const SAME_WORDS: &str = "Many people like to work in the Lyon office.";
const ANSWER: &str = "The Lyon office has 42 employees.";

async fn ask(client: &Client) -> Result<Value> {
    let query = json!({"query": "How many people work in the Lyon office?", "project": "p", "max_depth": 0});
    Ok(client.call("query_graph", query).await?.ok()?.structured)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads a model: make test-models"]
async fn reranking_puts_the_answer_first_and_warns_when_skipped() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    let dev = Dev::start(&data)?;
    let client = Client::of(&dev)?;
    for text in [SAME_WORDS, ANSWER] {
        let memory = json!({"label": text, "content": text, "node_type": "fact", "project": "p"});
        client.call("store_node", memory).await?.ok()?;
    }
    let found = ask(&client).await?;
    ensure!(found["nodes"][0]["label"] == SAME_WORDS, "{found}");
    dev.stop()?;

    let dev = Dev::start_in(&data, &["--rerank"], &[("WAGGLE__RECALL__RERANK_TIME_MAX", "1ms")])?;
    let found = ask(&Client::of(&dev)?).await?;
    ensure!(found["warnings"].to_string().contains("rerank_cut"), "{found}");
    ensure!(
        found["nodes"][0]["label"] == SAME_WORDS && found["nodes"][1]["label"] == ANSWER,
        "{found}"
    );
    dev.stop()?;

    let dev = Dev::start_in(&data, &["--rerank"], &[("WAGGLE__RECALL__RERANK_TIME_MAX", "30s")])?;
    let client = Client::of(&dev)?;
    let found = ask(&client).await?;
    ensure!(found["nodes"][0]["label"] == ANSWER, "{found}");
    ensure!(found["nodes"][1]["label"] == SAME_WORDS, "{found}");

    // Which of these are skipped depends on timing; the warning must agree with the order either way.
    for found in futures::future::try_join_all((0..16).map(|_| ask(&client))).await? {
        let skipped = found["warnings"].to_string().contains("rerank_skipped");
        let first = if skipped { SAME_WORDS } else { ANSWER };
        ensure!(found["nodes"][0]["label"] == first, "{found}");
    }
    dev.stop()
}
