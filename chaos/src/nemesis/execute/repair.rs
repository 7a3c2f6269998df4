//! Faults that the cluster must repair by itself.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::Nemesis;

/// Several times the `node.repair_after` of these runs.
const REPAIR_BEGINS_MAX: Duration = Duration::from_secs(20);
const REPAIRED_MAX: Duration = Duration::from_secs(60);
const ROLLED_BACK_BY: Duration = Duration::from_secs(4);

fn copy_tree(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir(to)?;
    fs::set_permissions(to, from.metadata()?.permissions())?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, target) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            copy_tree(&entry.path(), &target)?;
        } else if kind.is_file() && entry.file_name() != "ballast" {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

impl Nemesis<'_> {
    pub(super) async fn return_during_repair(&mut self, node: u64) -> Result<String> {
        let newest = |listed: Value| {
            let shards = listed["shards"].as_array().into_iter().flatten();
            let replicas = shards.flat_map(|shard| shard["replicas"].as_array().into_iter().flatten());
            replicas.filter_map(|replica| replica["replica"].as_u64()).max()
        };
        let before = newest(self.cluster.admin(&["shard", "list", "--json"]).await?);
        self.cluster.node(node)?.process.kill_nine()?;
        let (killed, mut has_begun) = (Instant::now(), false);
        while !has_begun && killed.elapsed() < REPAIR_BEGINS_MAX {
            tokio::time::sleep(Duration::from_millis(50)).await;
            has_begun = self
                .cluster
                .admin(&["shard", "list", "--json"])
                .await
                .is_ok_and(|listed| newest(listed) > before);
        }
        self.cluster.node(node)?.process.start()?;
        ensure!(has_begun, "no repair began");
        Ok(format!(", back after {} ms", killed.elapsed().as_millis()))
    }

    /// Without a spare node, the cluster survives only one damaged node at a time.
    async fn until_repaired(&mut self) -> Result<()> {
        if self.cluster.repairs_in_place() {
            self.cluster.until_replicated(REPAIRED_MAX).await?;
        }
        Ok(())
    }

    pub(super) async fn roll_back(&mut self, node: u64) -> Result<String> {
        self.until_repaired().await?;
        let [data, copy] = ["data", "older"].map(|name| self.cluster.root.join(format!("node-{node}/{name}")));
        self.cluster.node(node)?.process.kill_nine()?;
        copy_tree(&data, &copy)?;
        self.cluster.start_node(node).await?;
        tokio::time::sleep(ROLLED_BACK_BY).await;
        let process = &mut self.cluster.node(node)?.process;
        process.kill_nine()?;
        fs::remove_dir_all(&data)?;
        fs::rename(copy, data)?;
        process.damage();
        process.start()?;
        Ok(String::new())
    }

    pub(super) async fn damage(&mut self, node: u64, percent: u64) -> Result<String> {
        self.until_repaired().await?;
        // A start writes what the write-ahead log holds into table files.
        self.cluster.node(node)?.process.kill_nine()?;
        self.cluster.start_node(node).await?;
        self.cluster.node(node)?.process.kill_nine()?;
        let mut tables = Vec::new();
        for entry in fs::read_dir(self.cluster.root.join(format!("node-{node}/data/store/db")))? {
            let path = entry?.path();
            if path.extension().is_some_and(|extension| extension == "sst") {
                tables.push((fs::read(&path)?, path));
            }
        }
        // A table names its column family. With a damaged log, the database does not open.
        let hits_log = self.cluster.repairs_in_place() && percent.is_multiple_of(2);
        tables.retain(|(bytes, _)| hits_log == bytes.windows(5).any(|window| window == b"raft_"));
        let largest = tables.into_iter().max_by_key(|(bytes, _)| bytes.len());
        let (mut bytes, path) = largest.context("the node has no table file")?;
        let at = bytes.len() * usize::try_from(percent)? / 100;
        bytes[at] ^= 4;
        fs::write(&path, bytes)?;
        let process = &mut self.cluster.node(node)?.process;
        process.damage();
        process.start()?;
        Ok(format!(", byte {at} of {}", path.display()))
    }
}
