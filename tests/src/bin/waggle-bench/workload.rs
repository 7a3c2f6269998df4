//! An agent's calls, on real dialogue. No text is used twice, because a node remembers recent embeddings.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::mcp::Client;

const PROJECT: &str = "bench";
const TEXTS_MIN: usize = 1_000;
const EXCHANGES_PER_SESSION: usize = 12;
const QUERY_WORDS: usize = 10;
pub(crate) const ROUNDS: usize = 3;

pub(crate) struct Workload {
    texts: Vec<String>,
    next: AtomicUsize,
}

impl Workload {
    /// Reads the `text` fields of the JSON or JSON Lines file that the command line names.
    pub(crate) fn read() -> Result<Self> {
        let file = std::env::args()
            .nth(2)
            .context("name a JSON file with `text` fields, such as locomo10.json")?;
        let content = std::fs::read_to_string(&file).with_context(|| format!("read {file}"))?;
        let mut texts = Vec::new();
        for value in serde_json::Deserializer::from_str(&content).into_iter() {
            collect(&value.with_context(|| format!("read {file}"))?, &mut texts);
        }
        ensure!(texts.len() >= TEXTS_MIN, "{file} has fewer than {TEXTS_MIN} texts");
        Ok(Self {
            texts,
            next: AtomicUsize::new(0),
        })
    }

    fn text(&self) -> (usize, String) {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let text = &self.texts[number % self.texts.len()];
        match number / self.texts.len() {
            0 => (number, text.clone()),
            lap => (number, format!("({lap}) {text}")),
        }
    }

    pub(crate) async fn call(&self, client: &Client, tool: &str) -> Result<()> {
        let (number, text) = self.text();
        let start = |words: usize| text.split_whitespace().take(words).collect::<Vec<_>>().join(" ");
        let mut arguments = match tool {
            "observe_conversation" => {
                let session = (number / 2 / EXCHANGES_PER_SESSION).to_string();
                json!({"session_id": session, "user_message": text, "assistant_response": self.text().1})
            }
            "store_node" => json!({"node_type": "fact", "label": start(5), "content": text}),
            "query_graph" => json!({"query": format!("{} {number}?", start(QUERY_WORDS))}),
            _ => json!({}),
        };
        arguments["project"] = json!(PROJECT);
        client.call(tool, arguments).await?.ok().map(drop)
    }

    /// Stores about 3,000 memories and turns.
    pub(crate) async fn fill(&self, client: &Client) -> Result<()> {
        eprintln!("filling a project");
        for _ in 0..600 {
            self.call(client, "observe_conversation").await?;
            self.call(client, "store_node").await?;
        }
        embedded(client).await
    }
}

fn collect(value: &Value, texts: &mut Vec<String>) {
    texts.extend(
        value["text"]
            .as_str()
            .filter(|text| !text.trim().is_empty())
            .map(str::to_owned),
    );
    let members = value.as_object().into_iter().flat_map(|members| members.values());
    for inner in members.chain(value.as_array().into_iter().flatten()) {
        collect(inner, texts);
    }
}

/// Waits for the embeddings that writes left for later, which are part of their cost.
pub(crate) async fn embedded(client: &Client) -> Result<()> {
    for _ in 0..6_000 {
        let found = client
            .call("query_graph", json!({"query": "pending", "project": PROJECT}))
            .await?
            .ok()?;
        if !found.structured["warnings"].to_string().contains("embedding_behind") {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    anyhow::bail!("embeddings are still pending after ten minutes")
}

pub(crate) fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    f64::midpoint(values[(values.len() - 1) / 2], values[values.len() / 2])
}
