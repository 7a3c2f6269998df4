//! Two three-node sites that keep writing through network faults, crashes, a move and a restore.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::cluster::Cluster;
use waggle_tests::site::{Site, eventually};
use waggle_tests::texts::Dice;
use waggle_tests::wan::{Faults, Wan};

const LOSSY: Faults = Faults {
    delay: Duration::from_millis(50),
    loss: [5, 5],
};

struct Workload {
    sites: [Site; 2],
    dice: Dice,
    count: usize,
    /// Acknowledged markers that must be at both sites, with their ids.
    live: BTreeMap<String, Value>,
    deleted: Vec<String>,
}

impl Workload {
    /// Repeats a write under one request id until it is acknowledged.
    async fn write(&mut self, site: usize, tool: &str, arguments: Value) -> Result<Value> {
        self.count += 1;
        let (agent, request) = (&self.sites[site].agent, format!("request-{}", self.count));
        eventually(async || {
            Ok(agent
                .call_once(tool, arguments.clone(), &request)
                .await?
                .ok()?
                .structured)
        })
        .await
    }

    /// Each site stores shared and private memories, and deletes one that either site wrote.
    async fn round(&mut self) -> Result<()> {
        for site in [0, 1] {
            for project in ["shared", "shared/a", "private", "shared/b", "shared"] {
                let marker = format!("[{project}-{site}-{}]", self.count);
                let memory = json!({"label": marker, "content": marker, "node_type": "note", "project": project});
                let id = self.write(site, "store_node", memory).await?["id"].take();
                if project != "private" {
                    self.live.insert(marker, id);
                }
            }
            let here = eventually(async || self.sites[site].export().await).await?;
            let present: Vec<_> = self.live.keys().filter(|marker| here.contains(*marker)).collect();
            let marker = present[self.dice.below(present.len() as u64) as usize].clone();
            let id = self.live.remove(&marker);
            self.write(site, "delete_node", json!({"node_id": id})).await?;
            self.deleted.push(marker);
        }
        Ok(())
    }

    async fn converged(&self) -> Result<()> {
        for (number, site) in self.sites.iter().enumerate() {
            eventually(async || {
                let here = site.export().await?;
                assert!(
                    !here.contains(&format!("[private-{}", 1 - number)),
                    "unshared data crossed"
                );
                let lost = self.live.keys().find(|marker| !here.contains(*marker));
                let undeleted = self.deleted.iter().find(|marker| here.contains(*marker));
                ensure!(
                    lost.or(undeleted).is_none(),
                    "site {number} lacks {lost:?} and has {undeleted:?}"
                );
                Ok(())
            })
            .await?;
        }
        Ok(())
    }
}

/// Kills a whole site, copies each node's directory from one extension to another, and starts it again.
async fn copy_site(cluster: &mut Cluster, from: &str, to: &str) -> Result<()> {
    (1..=3).try_for_each(|node| cluster.kill_nine(node))?;
    for node in 1..=3 {
        let dir = &cluster.node(node)?.data_dir;
        let (from, to) = (dir.with_extension(from), dir.with_extension(to));
        if to.exists() {
            std::fs::remove_dir_all(&to)?;
        }
        ensure!(Command::new("cp").arg("-a").args([from, to]).status()?.success());
        cluster.start_node(node)?;
    }
    cluster.whole().await
}

#[tokio::test(flavor = "multi_thread")]
async fn two_clusters_converge_under_faults() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut clusters = [
        Cluster::start(&folder.path().join("a"), 2)?,
        Cluster::start(&folder.path().join("b"), 2)?,
    ];
    let (a, b) = (Site::of(&clusters[0].dev.ready)?, Site::of(&clusters[1].dev.ready)?);
    let seed = std::env::var("WAGGLE_SEED").map_or(Ok(1), |seed| seed.parse())?;
    let mut load = Workload {
        sites: [a.clone(), b.clone()],
        dice: Dice::new(seed),
        count: 0,
        live: BTreeMap::new(),
        deleted: Vec::new(),
    };
    load.round().await?;
    let mut wan = Wan::default();
    a.join(&b, Some(&mut wan)).await?;
    a.run("share b shared/*").await?;
    b.run("share a shared/*").await?;

    for loss in [[20, 20], [100, 0], [0, 100]] {
        wan.set(Faults { loss, ..LOSSY });
        load.round().await?;
    }
    eventually(async || {
        ensure!(b.run("show a").await?["peers"][0]["state"] == "disconnected");
        Ok(())
    })
    .await?;
    wan.set(LOSSY);
    load.converged().await.context("after a one-way cut")?;

    let restored = seed as usize % 2;
    copy_site(&mut clusters[restored], "", "copy").await?;
    for node in 1..=3 {
        load.round().await?;
        clusters.iter_mut().try_for_each(|cluster| cluster.kill_nine(node))?;
        load.round().await?;
        load.converged().await.with_context(|| format!("without node {node}"))?;
        for cluster in &mut clusters {
            cluster.start_node(node)?;
            cluster.whole().await?;
        }
    }

    // The restored site writes before it hears from its peer, so it reuses sequences that the peer has seen.
    wan.set(Faults {
        loss: [100, 100],
        ..LOSSY
    });
    copy_site(&mut clusters[restored], "copy", "").await?;
    load.round().await?;
    wan.set(LOSSY);
    load.converged().await.context("after the restore")?;

    for cluster in &clusters {
        let shard = async || {
            cluster.admin("/api/admin/tenants/dev").await?["shard"]
                .as_u64()
                .context("a shard")
        };
        let to = 3 - shard().await?;
        cluster
            .post("/api/admin/moves", &json!({"tenant": "dev", "to": to}))
            .await?;
        eventually(async || {
            load.round().await?;
            ensure!(shard().await? == to, "the move is not done");
            Ok(())
        })
        .await?;
    }
    load.round().await?;
    load.converged().await.context("after the moves")?;
    eventually(async || a.run("verify b --dry-run").await).await?;
    for (site, peer) in [(&a, "b"), (&b, "a")] {
        assert_eq!(site.feed(peer).await?["quarantined"], 0);
    }
    for cluster in &clusters {
        eventually(async || cluster.replicas_are_equal().await).await?;
    }
    clusters.into_iter().try_for_each(Cluster::stop)
}
