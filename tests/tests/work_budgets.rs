//! Counts the work of a fixed workload, and measures no time.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::mcp::Client;
use waggle_tests::site::eventually;
use waggle_tests::world::{EMBED_ON_WRITE, World};
use waggle_tests::{metrics, texts};

const COUNTERS: [&str; 3] = [
    "waggle_embedding_tokens_total",
    "waggle_storage_rows_read_total",
    "waggle_raft_propose_duration_seconds_count",
];
/// The most tokens, rows and proposals of one call. Lower a budget when a call gets cheaper.
const BUDGETS: [(Call, Work); 8] = [
    (Call::Search, [18, 330, 0]),
    (Call::Prime, [0, 140, 0]),
    (Call::Page, [0, 105, 0]),
    (Call::AgentSearch, [60, 1_000, 0]),
    (Call::Store, [55, 175, 1]),
    (Call::Observe, [900, 1_050, 1]),
    (Call::Episode, [470, 310, 4]),
    (Call::Import, [2_400, 530, 9]),
];
/// Enough memories, and as many turns, to fill every reply.
const FACTS: u64 = 100;

type Work = [u64; 3];

#[derive(Clone, Copy, Debug)]
enum Call {
    Search,
    Prime,
    Page,
    /// With three wordings.
    AgentSearch,
    Store,
    Observe,
    /// A prompt's context, and then its hand-off.
    Episode,
    /// Five exchanges.
    Import,
}

struct Workload {
    world: World,
    client: Client,
    agent: Client,
    key: String,
}

fn prose(first: u64, sentences: u64) -> String {
    Vec::from_iter((first..first + sentences).map(|number| texts::fact(number).1)).join(" ")
}

impl Workload {
    async fn tool(&self, name: &str, mut arguments: Value) -> Result<Value> {
        arguments["project"] = json!("port");
        Ok(self.client.call(name, arguments).await?.ok()?.structured)
    }

    async fn post(&self, path: &str, body: Value) -> Result<Value> {
        let request = self
            .world
            .http
            .post(format!("{}{path}", self.world.base))
            .bearer_auth(&self.key);
        let sent = request
            .header("content-type", "application/json")
            .body(body.to_string())
            .send();
        Ok(serde_json::from_str(&sent.await?.error_for_status()?.text().await?)?)
    }

    async fn hand_off(&self, number: u64, messages: Vec<Value>) -> Result<Value> {
        let body =
            json!({"project": "port", "agent_id": "codex", "session_id": number.to_string(), "messages": messages});
        self.post("/api/transcripts/handoff?episodes=true", body).await
    }

    async fn make(&self, call: Call, number: u64) -> Result<Value> {
        let exchange = |at: u64| {
            [
                json!({"role": "user", "content": prose(at, 2)}),
                json!({"role": "assistant", "content": prose(at + 2, 12)}),
            ]
        };
        let (label, content) = texts::fact(number);
        match call {
            Call::Search => {
                self.tool("query_graph", json!({"query": texts::question(number % FACTS)}))
                    .await
            }
            Call::AgentSearch => {
                let [query, other] = [number, number + 1].map(|number| texts::question(number % FACTS));
                let arguments = json!({"project": "port", "query": query, "queries": [label, other]});
                Ok(self.agent.call("query_graph", arguments).await?.ok()?.text.into())
            }
            Call::Prime => self.tool("prime_context", json!({})).await,
            Call::Page => Ok(self.world.get(&self.key, "/api/page?project=port").await?.1.into()),
            Call::Store => {
                self.tool(
                    "store_node",
                    json!({"label": label, "content": content, "node_type": "fact"}),
                )
                .await
            }
            Call::Observe => {
                let said = json!({"user_message": prose(number, 2), "assistant_response": prose(number + 2, 12)});
                self.tool("observe_conversation", said).await
            }
            Call::Episode => {
                self.post(
                    "/api/prompt-context",
                    json!({"project": "port", "prompt": prose(number, 2), "first": true}),
                )
                .await?;
                self.hand_off(number, exchange(number).into()).await
            }
            Call::Import => {
                self.hand_off(number, (0..5).flat_map(|at| exchange(number + 15 * at)).collect())
                    .await
            }
        }
    }

    /// By import, because a thousand calls would take most of the test's time.
    async fn fill(&self, numbers: std::ops::Range<u64>) -> Result<()> {
        let mut nodes = Vec::new();
        let mut turns = Vec::new();
        for number in numbers.clone() {
            let (label, content) = texts::fact(number);
            nodes.push(json!({"id": number.to_string(), "label": label, "content": content, "node_type": "fact"}));
            turns.push(json!({"role": "assistant", "content": label}));
        }
        let file = json!({"schema_version": 1, "nodes": nodes, "edges": []});
        let (status, reply) = self.world.import(&self.key, "project=port", file.to_string()).await?;
        ensure!(status == 200, "{reply}");
        for (session, turns) in numbers.zip(turns.chunks(20)) {
            self.hand_off(session, turns.to_vec()).await?;
        }
        self.wait_for_vectors().await
    }

    async fn wait_for_vectors(&self) -> Result<()> {
        eventually(async || {
            let status = self.tool("get_stats", json!({})).await?["embedding_status"].take();
            ensure!(status["awaiting"] == 0, "{status}");
            Ok(())
        })
        .await
    }

    async fn counters(&self) -> Result<Work> {
        let page = metrics::page(&self.world.dev.admin_url).await?;
        Ok(COUNTERS.map(|name| metrics::sum(&page, name, "") as u64))
    }

    /// The least of several calls, because background jobs add to the same counters now and then.
    async fn work_of(&self, call: Call, rounds: std::ops::Range<u64>) -> Result<Work> {
        let mut least = [u64::MAX; 3];
        for round in rounds {
            let before = self.counters().await?;
            self.make(call, 10_000 * (call as u64 + 1) + 101 * round).await?;
            let mut after = self.counters().await?;
            // Waiting reads rows itself.
            self.wait_for_vectors().await?;
            [after[0], _, after[2]] = self.counters().await?;
            least = std::array::from_fn(|at| least[at].min(after[at] - before[at]));
        }
        Ok(least)
    }

    /// The node prepares only the hits that a page may have room for.
    async fn check_that_small_pages_together_are_the_large_one(&self) -> Result<()> {
        let mut walks = Vec::new();
        for token_budget in [20_000, 300, 700, 1_100, 2_000] {
            let mut asked =
                json!({"query": texts::question(7), "queries": [texts::question(8)], "token_budget": token_budget});
            let mut pages = Vec::new();
            loop {
                let page = self.tool("query_graph", asked.clone()).await?;
                let hits = page["fusion_hits"].as_array().into_iter().flatten();
                pages.push(Vec::from_iter(hits.map(|hit| hit["id"].clone())));
                let Some(cursor) = page.get("next_cursor") else { break };
                asked["cursor"] = cursor.clone();
            }
            ensure!((pages.len() == 1) == walks.is_empty(), "{token_budget}: {pages:?}");
            walks.push(pages.concat());
        }
        ensure!(walks.iter().all(|walk| *walk == walks[0]), "{walks:?}");
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_stay_within_their_budgets_and_reads_do_not_grow_with_the_data() -> Result<()> {
    let world = World::start_in(&[EMBED_ON_WRITE])?;
    let key = world.new_tenant("acme", &["graph:read", "graph:write"]).await?;
    let workload = Workload {
        client: world.client(&key)?,
        agent: Client::new(&format!("{}/mcp/agent", world.base), &key)?,
        world,
        key,
    };
    workload.fill(0..FACTS).await?;
    let reads = [Call::Search, Call::Prime, Call::Page];
    let mut small = Vec::new();
    for call in reads {
        small.push(workload.work_of(call, 0..5).await?);
    }
    for part in 1..10 {
        workload.fill(part * FACTS..(part + 1) * FACTS).await?;
    }
    let mut excess = Vec::new();
    for (position, (call, budget)) in BUDGETS.into_iter().enumerate() {
        // New questions, because the first ones are cached.
        let work = workload.work_of(call, 5..10).await?;
        let before = small.get(position).unwrap_or(&work);
        eprintln!("{call:?}: {work:?}, and {before:?} with a tenth of the data");
        ensure!(work[1] > 0, "rows are not counted");
        if (0..COUNTERS.len()).any(|at| work[at].max(before[at]) > budget[at] || 5 * work[at] > 6 * before[at]) {
            excess.push(format!(
                "{call:?}: {work:?}, with a tenth of the data {before:?}; its budget is {budget:?}"
            ));
        }
    }
    workload.check_that_small_pages_together_are_the_large_one().await?;
    ensure!(excess.is_empty(), "{COUNTERS:?}\n{}", excess.join("\n"));
    workload.world.stop()
}
