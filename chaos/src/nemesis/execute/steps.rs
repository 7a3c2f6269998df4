//! What is done again and again while a fault goes on.

use anyhow::{Context as _, Result};

use super::Nemesis;

impl Nemesis<'_> {
    pub(super) fn storm(&mut self, node: u64) -> Result<String> {
        let process = &mut self.cluster.node(node)?.process;
        process.kill_nine()?;
        process.start()?;
        Ok(format!("node {node} killed and started"))
    }

    /// Every shard that another node leads. A cluster under other faults may refuse.
    pub(super) async fn transfer(&mut self, to: u64) -> Result<String> {
        let node = to.to_string();
        let leaders = self.cluster.leaders().await;
        let mut moved = Vec::new();
        let mut refused = None;
        for (shard, from) in leaders.into_iter().filter(|(_, leader)| *leader != to) {
            let number = shard.trim_start_matches("shd_");
            let words = ["shard", "leader-transfer", number, "--to", &node, "--json"];
            match self.cluster.admin(&words).await {
                Ok(_) => moved.push(format!("{shard} from node {from}")),
                Err(problem) => refused = Some(problem),
            }
        }
        match refused {
            Some(problem) if moved.is_empty() => Err(problem),
            _ => Ok(format!("to node {to}: {}", moved.join(", "))),
        }
    }

    /// To the first shard that it is not in yet.
    pub(super) async fn move_tenant(&self, step: u64) -> Result<String> {
        let tenant = format!("chaos-{}", 1 + step % u64::from(self.cluster.shape.tenants.max(1)));
        let mut refused = None;
        for shard in 1..=self.cluster.shape.shards {
            let to = shard.to_string();
            let words = [
                "shard", "move", "--tenant", &tenant, "--to", &to, "--wait", "0", "--json",
            ];
            match self.cluster.admin(&words).await {
                Ok(_) => return Ok(format!("{tenant} to shard {shard}")),
                Err(problem) => refused = Some(problem),
            }
        }
        Err(refused.context("there is no shard")?)
    }

    /// Ends a decommission, unless the node has left by now.
    pub(super) async fn take_back(&self, node: u64) -> Result<()> {
        let node = node.to_string();
        let Err(problem) = self.cluster.admin(&["nodes", "resume", &node, "--json"]).await else {
            return Ok(());
        };
        if self.is_gone(&node).await? {
            return Ok(());
        }
        Err(problem)
    }

    async fn is_gone(&self, node: &str) -> Result<bool> {
        let shown = self.cluster.admin(&["nodes", "show", node, "--json"]).await?;
        Ok(shown["node"]["state"] == "gone")
    }

    pub(super) async fn cancel_decommission(&mut self, node: u64, cancel_ms: u64) -> Result<String> {
        self.cluster.node(node)?.process.kill_nine()?;
        let number = node.to_string();
        // After an earlier decommission has run to its end, the cluster has no node to spare and refuses.
        if let Err(refusal) = self.cluster.admin(&["nodes", "decommission", &number, "--json"]).await {
            return Ok(format!(", only killed: {refusal:#}"));
        }
        tokio::time::sleep(std::time::Duration::from_millis(cancel_ms)).await;
        self.take_back(node).await?;
        Ok(String::new())
    }

    /// A node that was removed before the cancellation refuses to start.
    pub(super) async fn start_unless_gone(&mut self, node: u64) -> Result<()> {
        let is_gone = self.is_gone(&node.to_string()).await.unwrap_or(false);
        let process = &mut self.cluster.node(node)?.process;
        if is_gone {
            process.kill_for_good()
        } else {
            process.start()
        }
    }
}
