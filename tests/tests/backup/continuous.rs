//! `backup create --follow` on three nodes under load and faults, and restores to random moments. `WAGGLE_SEED` chooses them.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::process::Child;
use waggle_config::runtime::clock::{Clock, System};
use waggle_domain::base::time::Millis;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_tests::cluster::Cluster;
use waggle_tests::disk::Disk;
use waggle_tests::mcp::{Answer, Client};
use waggle_tests::offline::Offline;
use waggle_tests::texts::Dice;

use super::{Operator, s3_endpoint, said, store};

const WAIT_MAX: Duration = Duration::from_secs(90);

struct Write {
    id: String,
    began: i64,
    acknowledged: i64,
}

fn now() -> i64 {
    System::new().wall().0
}

async fn write(client: Client, writer: usize, stop: Arc<AtomicBool>) -> Result<Vec<Write>> {
    let mut writes = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let (began, number) = (now(), writes.len());
        let id = loop {
            let request = format!("follow-{writer}-{number}");
            match client
                .call_once("store_node", Cluster::memory(writer, number), &request)
                .await
                .and_then(Answer::ok)
            {
                Ok(stored) => break stored.str("id")?.to_owned(),
                Err(error) => ensure!(now() - began < 60_000, "{error:#}"),
            }
        };
        writes.push(Write {
            id,
            began,
            acknowledged: now(),
        });
        tokio::time::sleep(Duration::from_millis(150)).await;
    }
    Ok(writes)
}

struct Archive<'a> {
    operator: Operator,
    location: &'a str,
}

impl Archive<'_> {
    fn follow(&self) -> Result<Child> {
        let line = format!(
            "backup create --config old/config/gateway-1.toml --to {} --follow --keep 1",
            self.location
        );
        Ok(self
            .operator
            .command(&line)?
            .stdout(Stdio::null())
            .kill_on_drop(true)
            .spawn()?)
    }

    /// Waits until the listed periods reach the present, and returns them.
    async fn catch_up(&self) -> Result<Vec<(i64, i64)>> {
        let (moment, deadline) = (now(), Instant::now() + WAIT_MAX);
        let time = |value: &Value| Some(value.as_str()?.parse::<jiff::Timestamp>().ok()?.as_millisecond());
        loop {
            let listed = self
                .operator
                .json(&format!("backup list --from {}", self.location))
                .await
                .unwrap_or_default();
            let periods = listed["periods"].as_array().into_iter().flatten();
            let periods: Vec<_> = periods
                .filter_map(|period| time(&period["from"]).zip(time(&period["until"])))
                .collect();
            if periods.last().is_some_and(|(_, until)| *until >= moment) {
                return Ok(periods);
            }
            ensure!(
                Instant::now() < deadline,
                "the archive does not reach {moment}: {listed}"
            );
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }

    fn restore(&self, arguments: &str) -> String {
        format!(
            "backup restore --from {} --data restored --new-secrets{arguments}",
            self.location
        )
    }

    async fn memories(&self, arguments: &str) -> Result<BTreeSet<String>> {
        self.operator.json(&self.restore(arguments)).await?;
        let data = self.operator.folder.join("restored");
        let disk = Disk::read(&data)?;
        let files = disk.files_with("zanzibar");
        ensure!(files.is_empty(), "{arguments}: erased text is in {files:?}");
        let (offline, mut ids) = (Offline::open(&data)?, BTreeSet::new());
        offline.edit(|tables| {
            let memories = TenantRows::new(tables, &offline.tenant).memories_after(None, usize::MAX);
            ids.extend(memories.iter().map(|memory| memory.id.to_string()));
            Ok(())
        })?;
        drop(offline);
        fs::remove_dir_all(data)?;
        Ok(ids)
    }
}

async fn under_faults(folder: &Path, location: &str, endpoint: Option<String>) -> Result<()> {
    let seed = std::env::var("WAGGLE_SEED").map_or(Ok(69), |seed| seed.parse())?;
    let (mut dice, is_local) = (Dice::new(seed), endpoint.is_none());
    let operator = Operator {
        folder: folder.to_owned(),
        endpoint,
    };
    let archive = Archive { operator, location };
    let mut cluster = Cluster::start(&folder.join("old"), 2)?;
    let (client, admin) = (
        Client::of(&cluster.dev)?,
        waggle_tests::operator::Operator::of(&cluster.dev)?,
    );
    let secret = json!({"label": "vault", "content": "The vault opens with zanzibar", "node_type": "fact", "project": "cluster"});
    let secret = client.call("store_node", secret).await?.ok()?.str("id")?.to_owned();
    let deleted = store(&client, 1).await?;
    let mut follower = archive.follow()?;
    archive.catch_up().await?;

    let stop = Arc::new(AtomicBool::new(false));
    let mut writers = tokio::task::JoinSet::new();
    for (writer, url) in cluster.gateways.iter().enumerate() {
        writers.spawn(write(
            Client::new(url, &cluster.dev.api_key)?,
            writer,
            Arc::clone(&stop),
        ));
    }
    for round in 0..2 {
        tokio::time::sleep(Duration::from_millis(500 + dice.below(1_500))).await;
        let leader = cluster.busiest_leader().await?;
        cluster.kill_nine(leader)?;
        tokio::time::sleep(Duration::from_millis(dice.below(2_000))).await;
        cluster.start_node(leader)?;
        cluster.whole().await?;
        if round == 0 {
            let shard = cluster.admin("/api/admin/tenants/dev").await?["shard"]
                .as_u64()
                .context("a shard")?;
            let operator = waggle_tests::operator::Operator::of_cluster(&cluster.dev)?;
            operator
                .run(&format!("shard move --tenant dev --to {}", 3 - shard))
                .await?;
            archive.catch_up().await?;
            follower.kill().await?;
            follower = archive.follow()?;
            archive.catch_up().await?;
        }
    }
    // The source of the move keeps its copy for a minute, so the nodes need not have finished.
    let (code, report, errors) = admin.attempt("erase --stdin --wait 1", "zanzibar").await?;
    ensure!(report.is_object(), "{code:?} {errors}");
    let deleted_at = now();
    client.call("delete_node", json!({"node_id": deleted})).await?.ok()?;
    stop.store(true, Ordering::Relaxed);
    let writes: Vec<Write> = writers
        .join_all()
        .await
        .into_iter()
        .collect::<Result<Vec<_>>>()?
        .into_iter()
        .flatten()
        .collect();
    let mut periods = archive.catch_up().await?;
    // The last check removes a segment, and needs one before it. The erasure may just have caused a new base.
    for number in 2.. {
        if !is_local || newest_segments(&folder.join(location))?.len() >= 2 {
            break;
        }
        ensure!(number < 8, "the newest backup stays without two segments");
        let id = store(&client, number).await?;
        client.call("delete_node", json!({"node_id": id})).await?.ok()?;
        periods = archive.catch_up().await?;
    }
    follower.kill().await?;
    cluster.stop()?;
    ensure!(
        !periods.is_empty() && writes.len() > 50,
        "{periods:?}, {} writes",
        writes.len()
    );

    for (from, until) in periods.iter().cycle().take(10) {
        let moment = from + i64::try_from(dice.below(u64::try_from(until - from + 1)?))?;
        let found = archive.memories(&format!(" --at {}", Millis(moment))).await?;
        for write in &writes {
            let is_there = found.contains(&write.id);
            ensure!(
                is_there || write.acknowledged >= moment,
                "seed {seed}: {} is missing at {moment}",
                write.id
            );
            ensure!(
                !is_there || write.began <= moment,
                "seed {seed}: {} is early at {moment}",
                write.id
            );
        }
        ensure!(!found.contains(&secret), "an erasure wins over any moment");
        ensure!(
            found.contains(&deleted) || moment >= deleted_at,
            "a later deletion is not replayed"
        );
    }
    let newest = archive.memories("").await?;
    ensure!(
        newest == writes.iter().map(|write| write.id.clone()).collect(),
        "the end of the archive has every write"
    );
    let between = format!(" --at {}", Millis(periods[0].1 + 1));
    archive
        .operator
        .refused(&archive.restore(&between), 3, &Millis(periods[0].1).to_string())
        .await?;
    let verify = format!("backup verify --from {location}");
    archive.operator.json(&verify).await?;
    if is_local {
        names_the_last_moment_before_a_missing_file(&archive, &folder.join(location), &verify).await?;
    }
    Ok(())
}

/// The log files of the newest complete backup, oldest first.
fn newest_segments(location: &Path) -> Result<Vec<PathBuf>> {
    let sorted = |folder: &Path| -> Result<BTreeSet<_>> { fs::read_dir(folder)?.map(|it| Ok(it?.path())).collect() };
    let newest = sorted(location)?
        .into_iter()
        .rfind(|backup| backup.join("manifest.json").exists());
    let is_segment = |path: &PathBuf| path.to_string_lossy().contains("/log-");
    let files = sorted(&newest.context("a backup")?)?;
    Ok(files.into_iter().filter(is_segment).collect())
}

async fn names_the_last_moment_before_a_missing_file(
    archive: &Archive<'_>,
    location: &Path,
    verify: &str,
) -> Result<()> {
    fs::remove_file(newest_segments(location)?.last().context("a segment")?)?;
    archive.operator.refused(verify, 9, "is missing").await?;
    let refusal = said(&archive.operator.run(&archive.restore("")).await?);
    let moment = refusal
        .split("pass --at ")
        .nth(1)
        .and_then(|rest| rest.split_whitespace().next());
    let moment = moment.with_context(|| refusal.clone())?;
    archive
        .operator
        .json(&archive.restore(&format!(" --at {moment}")))
        .await
        .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn any_listed_moment_has_the_writes_before_it_and_no_erased_text() -> Result<()> {
    let folder = tempfile::tempdir()?;
    Box::pin(under_faults(folder.path(), "backups", None)).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an S3 server: scripts/test-s3.sh"]
async fn the_same_works_through_s3() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let location = format!("s3://backups/follow-{}", std::process::id());
    Box::pin(under_faults(folder.path(), &location, Some(s3_endpoint()?))).await
}
