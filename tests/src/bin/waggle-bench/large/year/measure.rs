//! Measures the filled clusters side by side. They take turns call by call, because a shared machine's speed drifts.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::cluster::Cluster;
use waggle_tests::machine::{disk_bytes, millis, quantile, resident_bytes};

use super::{INDEX_BYTES, PROJECTS, QUIET_SECONDS, Subject, cpu_of, settle};
use crate::large::{Corpus, WAIT_MAX, idle};

const CALLS: u64 = 100;
const SCOPES: [(&str, &str); 3] = [("fixed", "p0"), ("median", "p50"), ("largest", "p1")];
/// The least `recall.index_bytes_max`.
const BUDGET_MIN: u64 = 16 << 20;
const POLL: Duration = Duration::from_millis(50);

type Figures = BTreeMap<String, Value>;

struct Size<'a> {
    subject: &'a Subject,
    cluster: Cluster,
    http: reqwest::Client,
    corpus: &'a Corpus,
    figures: Figures,
}

impl Size<'_> {
    async fn call(&self, kind: &str, project: &str, number: u64) -> Result<String> {
        let (base, text) = (
            self.cluster.dev.mcp_url.trim_end_matches("/mcp"),
            self.corpus.query(number),
        );
        let post = |path: &str, body: Value| self.http.post(format!("{base}/api/{path}")).body(body.to_string());
        let request = match kind {
            "briefing" => self
                .http
                .get(format!("{base}/api/page?personal=true&project={project}")),
            "prompt" => post(
                "prompt-context",
                json!({"project": project, "prompt": text, "first": true}),
            ),
            "prime" => post("tools/prime_context", json!({"project": project})),
            "question" => post("tools/query_graph", json!({"project": project, "query": text})),
            _ => {
                let messages = json!([{"role": "user", "content": text}, {"role": "assistant", "content": self.corpus.text(number, 5..36)?.0}]);
                let session = format!("new-{}", std::time::UNIX_EPOCH.elapsed()?.as_micros());
                post(
                    "transcripts/handoff?episodes=true",
                    json!({"project": project, "agent_id": "claude-code", "session_id": session, "messages": messages}),
                )
            }
        };
        let response = request.bearer_auth(&self.cluster.dev.api_key).send().await?;
        let (status, body) = (response.status(), response.text().await?);
        ensure!(status.is_success(), "{kind}: {status} {body}");
        Ok(body)
    }

    /// Whether a question is refused or cut short, because its indexes do not fit.
    async fn is_too_large(&self, project: &str) -> Result<bool> {
        match self.call("question", project, 1).await {
            Ok(reply) => Ok(reply.contains("index_incomplete")),
            Err(error) if error.to_string().contains("recall.index_bytes_max") => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// The time until a question gets a complete result, or is refused.
    async fn load(&self, project: &str) -> Result<Duration> {
        let began = Instant::now();
        while crate::large::is_loading(&self.call("question", project, 0).await) {
            ensure!(began.elapsed() < WAIT_MAX, "the index is still loading");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(began.elapsed())
    }

    async fn time_loads(&mut self, prefix: &str, scopes: &[(&str, &str)]) -> Result<()> {
        for (name, project) in scopes {
            let before = cpu_of(&self.cluster);
            let time = millis(self.load(project).await?);
            let cpu = ((cpu_of(&self.cluster) - before) * 1_000.0).round();
            self.figures.insert(format!("{prefix}{name}_load_cpu_ms"), json!(cpu));
            self.figures.insert(format!("{prefix}{name}_load_ms"), json!(time));
        }
        Ok(())
    }

    /// Kills the leader, and times the loads of a successor that has no index yet.
    async fn fail_over(&mut self, killed: u64) -> Result<()> {
        let followers = Vec::from_iter((1..=3).filter(|id| *id != killed));
        // A node that led for a moment at the start has preloaded indexes. A node restarts with this build.
        for id in followers.iter().filter(|_| !self.subject.is_baseline) {
            self.cluster.stop_node(*id)?;
            self.cluster.start_node(*id)?;
            self.cluster.whole().await?;
            idle(self.cluster.pid(*id)?).await?;
        }
        ensure!(
            leader(&self.cluster, None).await? == killed,
            "the leader changed during the measurement"
        );
        let killed_at = Instant::now();
        self.cluster.kill_nine(killed)?;
        leader(&self.cluster, Some(killed)).await?;
        self.figures
            .insert("failover_election_ms".to_owned(), json!(millis(killed_at.elapsed())));
        // The largest is first, so that no preload has a head start.
        self.time_loads("failover_", &[SCOPES[2]]).await?;
        self.note_bytes("largest_index", self.index_bytes().await?);
        self.time_loads("failover_", &[SCOPES[1], SCOPES[0]]).await?;
        for id in followers {
            idle(self.cluster.pid(id)?).await?;
        }
        Ok(())
    }

    /// Erases conversations of the middle of the year. An erasure compacts what has changed since the previous one, so
    /// episodes are stored between the two: next to each project in the order of keys, because a new leader would preload the project itself.
    async fn time_erasures(&mut self) -> Result<()> {
        for name in ["first", "later"] {
            let cost = super::erasure::time(&self.cluster, self.subject).await?;
            self.figures.insert(format!("erase_{name}"), json!(cost));
            for project in (0..PROJECTS).filter(|_| name == "first") {
                self.call("write", &format!("p{project}-small"), project).await?;
            }
            settle(&self.cluster, QUIET_SECONDS).await?;
        }
        Ok(())
    }

    /// The most that any node's indexes hold.
    async fn index_bytes(&self) -> Result<u64> {
        let status = self.cluster.admin("/status").await?;
        let nodes = status["nodes"].as_array().into_iter().flatten();
        nodes
            .filter_map(|node| node["index_bytes"].as_u64())
            .max()
            .context("no node reports its indexes")
    }

    /// Asks every project twice, and then the whole tenant, while the indexes are watched.
    async fn call_all_projects(&mut self) -> Result<()> {
        let (most, mut times, mut incomplete) = (Cell::new(0), Vec::new(), 0);
        let watch = async {
            while let Ok(bytes) = self.index_bytes().await {
                most.set(most.get().max(bytes));
                tokio::time::sleep(4 * POLL).await;
            }
        };
        let calls = async {
            let projects = (0..2 * PROJECTS).map(|number| format!("p{}", number * 37 % PROJECTS));
            for project in projects.chain([String::new()]) {
                times.push(self.load(&project).await?.as_micros() as u64);
                incomplete += u32::from(self.is_too_large(&project).await?);
            }
            anyhow::Ok(())
        };
        tokio::select! {
            () = watch => anyhow::bail!("the indexes could not be watched"),
            done = calls => done?,
        }
        times.sort_unstable();
        let quantiles = [50, 99].map(|share| (format!("quarter_question_p{share}_ms"), json!(quantile(&times, share))));
        self.figures.extend(quantiles);
        self.figures.insert("quarter_incomplete".to_owned(), json!(incomplete));
        self.note_bytes("quarter_indexes_most", most.get());
        Ok(())
    }

    fn note_bytes(&mut self, name: &str, bytes: u64) {
        self.figures.insert(format!("{name}_mb"), json!(bytes / 1_000_000));
    }
}

async fn time(sizes: &mut [Size<'_>], kind: &str, name: &str, project: &str) -> Result<()> {
    // New texts each time, so that no query's vector is cached.
    let first = sizes[0].figures.len() as u64 * CALLS;
    let mut times = vec![Vec::new(); sizes.len()];
    for size in sizes.iter() {
        size.call(kind, project, first).await?;
    }
    let before = Vec::from_iter(sizes.iter().map(|size| cpu_of(&size.cluster)));
    for number in first + 1..=first + CALLS {
        for (size, micros) in sizes.iter().zip(&mut times) {
            let sent = Instant::now();
            size.call(kind, project, number).await?;
            micros.push(sent.elapsed().as_micros() as u64);
        }
    }
    for ((size, mut micros), before) in sizes.iter_mut().zip(times).zip(before) {
        if kind == "write" {
            // Vectors and stored indexes follow the reply.
            settle(&size.cluster, QUIET_SECONDS).await?;
        }
        let cpu = ((cpu_of(&size.cluster) - before) * 10_000.0 / CALLS as f64).round() / 10.0;
        size.figures.insert(format!("{name}_{kind}_cpu_ms"), json!(cpu));
        micros.sort_unstable();
        size.figures
            .extend([50, 99].map(|share| (format!("{name}_{kind}_p{share}_ms"), json!(quantile(&micros, share)))));
    }
    Ok(())
}

async fn time_projects(sizes: &mut [Size<'_>], prefix: &str) -> Result<()> {
    for (name, project) in SCOPES {
        for kind in ["briefing", "prime", "prompt", "question"] {
            time(sizes, kind, &format!("{prefix}{name}"), project).await?;
        }
    }
    time(sizes, "write", &format!("{prefix}largest"), "p1").await
}

/// Waits for a leader other than `killed`.
async fn leader(cluster: &Cluster, killed: Option<u64>) -> Result<u64> {
    let began = Instant::now();
    loop {
        match cluster.busiest_leader().await {
            Ok(leader) if Some(leader) != killed => return Ok(leader),
            found => ensure!(began.elapsed() < WAIT_MAX, "no leader was elected: {found:?}"),
        }
        tokio::time::sleep(POLL).await;
    }
}

pub(super) async fn all(filled: &[Subject], corpus: &Corpus) -> Result<Vec<Figures>> {
    let (mut sizes, mut leaders) = (Vec::new(), Vec::new());
    for subject in filled {
        sizes.push(Size {
            subject,
            cluster: subject.start(INDEX_BYTES).await?,
            http: reqwest::Client::builder().no_proxy().build()?,
            corpus,
            figures: Figures::from([
                ("baseline".to_owned(), json!(subject.is_baseline)),
                ("episodes".to_owned(), json!(subject.episodes)),
            ]),
        });
    }
    for Size { cluster, .. } in &sizes {
        settle(cluster, QUIET_SECONDS).await?;
        leaders.push(cluster.node(leader(cluster, None).await?)?.clone());
    }
    eprintln!("measuring three projects");
    for size in &mut sizes {
        size.time_loads("", &SCOPES).await?;
    }
    time_projects(&mut sizes, "").await?;

    for (size, node) in sizes.iter_mut().zip(&leaders) {
        eprintln!("loading all indexes of {} episodes", size.figures["episodes"]);
        for project in 2..PROJECTS {
            size.load(&format!("p{project}")).await?;
        }
        size.note_bytes("resident_projects", resident_bytes(node.pid)?);
        size.time_loads("", &[("tenant", "")]).await?;
    }
    time(&mut sizes, "question", "tenant", "").await?;

    eprintln!("erasing conversations, and killing the leaders");
    for (size, node) in sizes.iter_mut().zip(&leaders) {
        size.note_bytes("resident_with_tenant", resident_bytes(node.pid)?);
        size.note_bytes("indexes", size.index_bytes().await?);
        size.note_bytes("disk", disk_bytes(&node.data_dir.join("store/db"))?);
        size.note_bytes(
            "disk_indexes",
            disk_bytes(&node.data_dir.join("store/index")).unwrap_or(0),
        );
        size.time_erasures().await?;
        size.fail_over(node.id).await?;
    }
    time_projects(&mut sizes, "failover_").await?;

    let mut all = Vec::new();
    for mut size in sizes {
        let budget = size.figures["indexes_mb"].as_u64().unwrap_or(0) * 1_000_000 / 4;
        if budget >= BUDGET_MIN && !size.subject.is_baseline {
            eprintln!("calling all projects with a quarter of the budget");
            size.cluster.stop()?;
            size.cluster = size.subject.start(budget).await?;
            settle(&size.cluster, QUIET_SECONDS).await?;
            size.note_bytes("quarter_budget", budget >> 20 << 20);
            size.call_all_projects().await?;
            let node = size.cluster.node(leader(&size.cluster, None).await?)?;
            size.note_bytes("quarter_resident", resident_bytes(node.pid)?);
        }
        size.cluster.stop()?;
        all.push(size.figures);
    }
    Ok(all)
}
