//! A year of coding sessions in one tenant, on which `make bench-day` runs. Texts and vectors are synthetic.

pub(crate) mod day;
mod erasure;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_domain::base::id::{PairId, TurnId};
use waggle_domain::base::kind::{Kind, Origin, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::state::command::{NewMemory, NewTurn, Remember};
use waggle_domain::state::tables::typed;
use waggle_encoder::passages::sentences;
use waggle_tests::cluster::Cluster;
use waggle_tests::machine::cpu_seconds;
use waggle_tests::mcp::Client;
use waggle_tests::offline::{self, Offline};
use waggle_tests::workspace;

use super::Corpus;

const PROJECTS: u64 = 100;
const SESSION_EPISODES: u64 = 10;
const YEAR_EPISODES: u64 = 500_000;
/// A prompt of about 30 words, an activity of 18 and an answer of 120, as numbers of phrases.
const EPISODE: [(Role, Range<u64>); 3] = [(Role::User, 2..9), (Role::Tool, 2..5), (Role::Assistant, 5..36)];
/// The project `p0` has this many sessions at every size. Project `pN` gets a share of the rest that falls as 1/N.
const FIXED_SESSIONS: u64 = 100;
/// Only the leader reads, because the followers have no cores of their own. The database has the budget of a production node.
const SETTINGS: [(&str, &str); 4] = [
    ("WAGGLE__NODE__VERIFY_INTERVAL", "0s"),
    ("WAGGLE__GATEWAY__FOLLOWER_READS", "never"),
    ("WAGGLE__NODE__STORE_BYTES_MAX", "256MiB"),
    ("WAGGLE__RECALL__INDEX_BYTES_MAX", "2GiB"),
];
/// Leadership returns to the preferred node about 10 s after a start, and the job that stores indexes runs as often.
const QUIET_SECONDS: u32 = 15;
/// A node that builds its indexes pauses after each step for as long as the step took.
const BUILT_QUIET_SECONDS: u32 = 40;
const SETTLED_MAX: Duration = Duration::from_secs(3_600);

/// A build, and the cluster that it runs on.
struct Subject {
    binary: PathBuf,
    data: PathBuf,
    episodes: u64,
    people: u64,
    /// It is the earlier release that `BENCH_BASELINE` names.
    is_baseline: bool,
}

impl Subject {
    fn needs_filling(&self) -> Result<bool> {
        let is_filled = self.data.with_extension("filled").exists();
        ensure!(
            is_filled || !self.data.exists(),
            "{} is incomplete; delete it",
            self.data.display()
        );
        Ok(!is_filled)
    }

    async fn fill_once(&self, corpus: &Corpus) -> Result<()> {
        if self.needs_filling()? {
            let nodes = create(self, corpus).await?;
            fill(&nodes, corpus, self.episodes / SESSION_EPISODES, self.people)?;
            compress(self).await?;
            std::fs::write(self.data.with_extension("filled"), "")?;
        }
        Ok(())
    }

    /// The copy has the original's ports, so the two cannot run at once.
    fn copy_from(&self, original: &Path) -> Result<()> {
        let copied = Command::new("cp").arg("-a").arg(original).arg(&self.data).status()?;
        ensure!(copied.success(), "cannot copy {}", original.display());
        let [from, to] = [original, &self.data].map(|folder| folder.display().to_string());
        for file in std::fs::read_dir(self.data.join("config"))? {
            let file = file?.path();
            std::fs::write(&file, std::fs::read_to_string(&file)?.replace(&from, &to))?;
        }
        Ok(())
    }

    async fn start(&self) -> Result<Cluster> {
        let cluster = Cluster::start_binary(&self.binary, &self.data, 3, 1, &SETTINGS)?;
        cluster.whole().await?;
        Ok(cluster)
    }
}

/// This build and the one that `BENCH_BASELINE` names, each on its own copy of the same year.
async fn subjects(data: &Path, episodes: u64, people: u64, corpus: &Corpus) -> Result<(Subject, Option<Subject>)> {
    let own = Subject {
        binary: workspace::binary()?,
        data: data.to_owned(),
        episodes,
        people,
        is_baseline: false,
    };
    let other = std::env::var_os("BENCH_BASELINE").map(|binary| Subject {
        binary: binary.into(),
        data: format!("{}-baseline", data.display()).into(),
        is_baseline: true,
        ..own
    });
    // An earlier release cannot open this one's data, so it writes the data for both.
    let first = other.as_ref().unwrap_or(&own);
    first.fill_once(corpus).await?;
    if own.needs_filling()? {
        own.copy_from(&first.data)?;
        upgrade(&own, corpus).await?;
        std::fs::write(own.data.with_extension("filled"), "")?;
    }
    Ok((own, other))
}

/// Of the nodes that are running.
fn cpu_of(cluster: &Cluster) -> f64 {
    (1..=3).filter_map(|id| cpu_seconds(cluster.pid(id).ok()?).ok()).sum()
}

/// Waits until the nodes have been idle for this many seconds in a row.
async fn settle(cluster: &Cluster, seconds: u32) -> Result<()> {
    let (began, mut quiet) = (Instant::now(), 0);
    while quiet < seconds {
        ensure!(began.elapsed() < SETTLED_MAX, "the cluster does not become idle");
        let before = cpu_of(cluster);
        tokio::time::sleep(Duration::from_secs(1)).await;
        quiet = if cpu_of(cluster) - before < 0.3 { quiet + 1 } else { 0 };
    }
    Ok(())
}

fn project_of(session: u64, sessions: u64) -> u64 {
    if session.is_multiple_of((sessions / FIXED_SESSIONS).max(1)) {
        return 0;
    }
    // Multiples of the golden ratio spread evenly.
    (PROJECTS as f64).powf((session as f64 * 0.618_033_988_75).fract()) as u64
}

/// Each session leaves one memory.
fn session(offline: &Offline, corpus: &Corpus, number: u64, project: String, at: Millis) -> Result<Remember> {
    let first = number * SESSION_EPISODES * 3;
    let turn = |(number, (role, phrases))| {
        let (text, mut vector) = corpus.text(number, phrases)?;
        // As the server does, each sentence of a prompt that has several gets a row too. All rows share the first one's scale.
        let sentences = if role == Role::User {
            sentences(&text).len() as u64
        } else {
            0
        };
        for sentence in 1..=sentences {
            let (_, own) = corpus.text(number | sentence << 48, 2..4)?;
            let factor = f32::from_bits(own.scale_bits) / f32::from_bits(vector.scale_bits);
            vector.components.extend(
                own.components
                    .iter()
                    .map(|value| (f32::from(*value) * factor).round() as i8),
            );
        }
        let vector = VectorDraft::Ready(vector);
        // As in a UUIDv7, the time comes first. An erasure compacts ranges of IDs.
        let id = (at.0 as u128) << 80 | u128::from_be_bytes(offline::id(number));
        Ok(NewTurn {
            id: TurnId::from_bytes(id.to_be_bytes()),
            role,
            text,
            observed_at: at,
            vector,
        })
    };
    let kind = [
        Kind::Decision,
        Kind::Fact,
        Kind::Fact,
        Kind::Note,
        Kind::Decision,
        Kind::Fact,
        Kind::Preference,
    ][number as usize % 7];
    Ok(Remember {
        tenant: offline.tenant.clone(),
        namespace: project.clone(),
        scope: Scope {
            project,
            agent_id: "claude-code".to_owned(),
            session_id: format!("session-{number}"),
        },
        origin: Origin::Manual,
        pair: PairId::from_bytes(offline::id(number)),
        turns: (first..first + SESSION_EPISODES * 3)
            .zip(EPISODE.into_iter().cycle())
            .map(turn)
            .collect::<Result<_>>()?,
        memories: vec![NewMemory {
            kind,
            ..super::memory(corpus, (1 << 40) + number, at)?
        }],
        links: Vec::new(),
    })
}

/// Returns the data directories of a stopped cluster with one memory.
async fn create(subject: &Subject, corpus: &Corpus) -> Result<Vec<PathBuf>> {
    let cluster = subject.start().await?;
    super::store(&Client::of(&cluster.dev)?, corpus, u64::MAX).await?;
    cluster.replicas_are_equal().await?;
    let nodes = (1..=3).map(|id| Ok(cluster.node(id)?.data_dir.clone())).collect();
    cluster.stop()?;
    nodes
}

fn fill(nodes: &[PathBuf], corpus: &Corpus, sessions: u64, people: u64) -> Result<()> {
    let offline = Offline::open_replicas(nodes)?;
    let apart = 365 * Millis::DAY / (YEAR_EPISODES / SESSION_EPISODES) as i64;
    for first in (0..sessions).step_by(100) {
        if first.is_multiple_of(5_000) {
            eprintln!("storing session {first} of {sessions}");
        }
        offline.edit(|tables| {
            let now = typed::last_stamp(&*tables).wall;
            (first..sessions).take(100).try_for_each(|number| {
                let at = Millis(now.0 - (sessions - number) as i64 * apart);
                let write = session(
                    &offline,
                    corpus,
                    number,
                    format!("p{}", project_of(number, sessions)),
                    at,
                )?;
                Offline::apply(
                    tables,
                    now,
                    &format!("key:person{}", (number + number / people) % people),
                    write,
                )
            })
        })?;
    }
    Ok(())
}

/// A cluster compresses turns within a minute, so a year's backlog would distort the measurement.
async fn compress(subject: &Subject) -> Result<()> {
    eprintln!("compressing the turns");
    let cluster = subject.start().await?;
    settle(&cluster, QUIET_SECONDS).await?;
    let url = format!("{}/api/transcripts/sweep", cluster.dev.mcp_url.trim_end_matches("/mcp"));
    let http = reqwest::Client::builder().no_proxy().build()?;
    loop {
        let response = http
            .post(&url)
            .bearer_auth(&cluster.dev.api_key)
            .json(&json!({}))
            .send()
            .await?;
        if response.error_for_status()?.json::<Value>().await?["more"] != true {
            settle(&cluster, BUILT_QUIET_SECONDS).await?;
            return cluster.stop();
        }
    }
}

/// Brings the baseline's data to this release's format, after which every node stores its indexes.
async fn upgrade(subject: &Subject, corpus: &Corpus) -> Result<()> {
    eprintln!("upgrading the copy");
    let cluster = subject.start().await?;
    settle(&cluster, QUIET_SECONDS).await?;
    let (began, before) = (Instant::now(), cpu_of(&cluster));
    cluster.post("/api/admin/cluster/finalize-upgrade", &json!({})).await?;
    // A shard takes up the new format with its next write.
    super::store(&Client::of(&cluster.dev)?, corpus, u64::MAX - 1).await?;
    settle(&cluster, BUILT_QUIET_SECONDS).await?;
    let seconds = began.elapsed().as_secs() - u64::from(BUILT_QUIET_SECONDS);
    eprintln!(
        "that took {seconds} s, and {:.0} s of CPU time",
        cpu_of(&cluster) - before
    );
    cluster.stop()
}
