//! Three nodes and two gateways as real processes: `waggle dev --nodes 3`. A node can be killed, stopped, started again,
//! and robbed of its data.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};

use crate::server::{Dev, Server, Signal, signal, wait_for_exit};
use crate::workspace;

/// Longest wait for a cluster to be whole again.
pub const WHOLE_MAX: Duration = Duration::from_secs(60);

/// A node process.
#[derive(Clone, Debug)]
pub struct Node {
    pub id: u64,
    pub pid: u32,
    pub data_dir: PathBuf,
    pub config: PathBuf,
}

/// The processes, and those that were started again by hand.
pub struct Cluster {
    pub dev: Dev,
    pub gateways: Vec<String>,
    nodes: HashMap<u64, Node>,
    data: PathBuf,
    /// What a process runs when it is started again.
    binary: PathBuf,
    settings: Vec<(&'static str, &'static str)>,
    again: HashMap<u64, Server>,
    gateways_again: HashMap<u64, Server>,
    /// Format versions that nodes claim to support when they are started again.
    claims: HashMap<u64, u32>,
    operator_key: String,
    http: reqwest::Client,
}

impl Cluster {
    /// Three nodes, two gateways, `shards` data shards.
    pub fn start(data: &Path, shards: u32) -> Result<Self> {
        Self::start_with(data, 3, shards)
    }

    /// `nodes` nodes, two gateways, `shards` data shards with three replicas each.
    pub fn start_with(data: &Path, nodes: u32, shards: u32) -> Result<Self> {
        Self::start_in(data, nodes, shards, &[])
    }

    /// The same with settings in the environment of all processes.
    pub fn start_in(data: &Path, nodes: u32, shards: u32, settings: &[(&'static str, &'static str)]) -> Result<Self> {
        Self::start_binary(&workspace::binary()?, data, nodes, shards, settings)
    }

    /// Starts another build, such as the previous release.
    pub fn start_binary(
        binary: &Path,
        data: &Path,
        nodes: u32,
        shards: u32,
        settings: &[(&'static str, &'static str)],
    ) -> Result<Self> {
        let (nodes, shards) = (nodes.to_string(), shards.to_string());
        let options = ["--nodes", &nodes, "--gateways", "2", "--shards", &shards];
        Self::of(Dev::start_binary(binary, data, &options, settings)?, data, settings)
    }

    /// Takes over a running `waggle dev --nodes`. Processes that it restarts run the binary under test.
    pub fn of(dev: Dev, data: &Path, settings: &[(&'static str, &'static str)]) -> Result<Self> {
        let list = |name: &str| dev.ready[name].as_array().cloned().unwrap_or_default();
        let gateways = list("gateways")
            .iter()
            .filter_map(|url| url.as_str().map(str::to_owned))
            .collect();
        let nodes = list("nodes").iter().map(node).collect::<Result<HashMap<_, _>>>()?;
        Ok(Self {
            gateways,
            nodes,
            data: data.to_owned(),
            binary: workspace::binary()?,
            settings: settings.to_vec(),
            again: HashMap::new(),
            gateways_again: HashMap::new(),
            claims: HashMap::new(),
            operator_key: operator_key_of(&dev)?,
            http: crate::http_builder().build()?,
            dev,
        })
    }

    pub fn node(&self, id: u64) -> Result<&Node> {
        self.nodes.get(&id).with_context(|| format!("node {id}"))
    }

    pub async fn admin(&self, path: &str) -> Result<Value> {
        self.ask(Method::GET, path, None).await
    }

    pub async fn post(&self, path: &str, body: &Value) -> Result<Value> {
        self.ask(Method::POST, path, Some(body)).await
    }

    pub async fn delete(&self, path: &str) -> Result<Value> {
        self.ask(Method::DELETE, path, None).await
    }

    async fn ask(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value> {
        let url = format!("{}{path}", self.dev.admin_url);
        let mut request = self.http.request(method, url).bearer_auth(&self.operator_key);
        if let Some(body) = body {
            request = request.json(body);
        }
        let answer = request.send().await?;
        let status = answer.status();
        let body: Value = answer.json().await?;
        ensure!(status.is_success(), "{path}: {status} {body}");
        Ok(body)
    }

    /// The node that leads the shard with the longest log, the meta shard left out: the one that clients write to.
    pub async fn busiest_leader(&self) -> Result<u64> {
        let cluster = self.admin("/api/admin/cluster").await?;
        let entries = |shard: &Value| {
            let replicas = shard["replicas"].as_array().cloned().unwrap_or_default();
            replicas
                .iter()
                .filter_map(|replica| replica["last_log_index"].as_u64())
                .max()
        };
        let shards = cluster["shards"].as_array().context("shards")?;
        let busiest = shards
            .iter()
            .filter(|shard| shard["shard"] != 0)
            .max_by_key(|shard| entries(shard));
        busiest
            .and_then(|shard| shard["leader"].as_u64())
            .context("the busiest shard has a leader")
    }

    /// A node that has left for good: whatever still runs of it ends.
    pub fn forget(&mut self, id: u64) -> Result<()> {
        if self.again.contains_key(&id) {
            self.kill_nine(id)?;
        }
        self.nodes.remove(&id);
        Ok(())
    }

    /// Waits until all nodes answer, but those that have left, and every shard has a leader and three voters.
    pub async fn whole(&self) -> Result<()> {
        let deadline = Instant::now() + WHOLE_MAX;
        loop {
            let cluster = self.admin("/api/admin/cluster").await;
            if let Ok(cluster) = &cluster {
                let all = |list: &str, fits: &dyn Fn(&Value) -> bool| {
                    cluster[list].as_array().is_some_and(|items| items.iter().all(fits))
                };
                if all("nodes", &|node| node["answers"] == true || node["state"] == "gone")
                    && all("shards", &|shard| shard["voters"] == 3)
                {
                    return Ok(());
                }
            }
            ensure!(Instant::now() < deadline, "the cluster is not whole: {cluster:?}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Compares all replicas of all shards by their hashes.
    pub async fn replicas_are_equal(&self) -> Result<()> {
        let cluster = self.admin("/api/admin/cluster").await?;
        for shard in cluster["shards"].as_array().context("shards")? {
            let path = format!("/api/admin/shards/{}/digests", shard["shard"]);
            let deadline = Instant::now() + WHOLE_MAX;
            // A replica that is catching up has no digest for that entry, a move adds a fourth, and a leader may be changing.
            let compared = loop {
                let compared = self.admin(&path).await;
                let is_decided = compared.as_ref().is_ok_and(|it| {
                    it["verdict"] != "incomplete" && (it["equal"] == false || it["replicas"].get(3).is_none())
                });
                if is_decided || Instant::now() >= deadline {
                    break compared?;
                }
                tokio::time::sleep(Duration::from_millis(200)).await;
            };
            ensure!(compared["equal"] == true, "{compared}");
            ensure!(compared["replicas"].as_array().map(Vec::len) == Some(3), "{compared}");
        }
        Ok(())
    }

    /// SIGKILL for a node that `waggle dev` started or that was started again.
    pub fn kill_nine(&mut self, id: u64) -> Result<()> {
        match self.again.remove(&id) {
            Some(mut server) => server.kill().map(drop),
            None => end(self.node(id)?.pid, Signal::KILL).with_context(|| format!("node {id}")),
        }
    }

    /// SIGTERM. A node that was started from here must exit with 0; the status of the others is not known.
    pub fn stop_node(&mut self, id: u64) -> Result<()> {
        match self.again.remove(&id) {
            Some(server) => server.stop(),
            None => end(self.node(id)?.pid, Signal::TERM).with_context(|| format!("node {id}")),
        }
    }

    /// Freezes a node, as an overloaded machine would.
    pub fn pause(&self, id: u64) -> Result<()> {
        signal(self.pid(id)?, Signal::STOP)
    }

    pub fn resume(&self, id: u64) -> Result<()> {
        signal(self.pid(id)?, Signal::CONT)
    }

    /// The node's present process, also after a restart.
    pub fn pid(&self, id: u64) -> Result<u32> {
        Ok(self.again.get(&id).map_or(self.node(id)?.pid, Server::pid))
    }

    /// The log of a node that was started again.
    pub fn log_of(&self, id: u64) -> Result<PathBuf> {
        Ok(self.node(id)?.data_dir.with_extension("again.log"))
    }

    /// Starts a node again with its own configuration.
    pub fn start_node(&mut self, id: u64) -> Result<()> {
        let log = self.log_of(id)?;
        let server = Server::start(&format!("node {id}"), self.command(id)?.arg("--stop-with-stdin"), &log)?;
        self.again.insert(id, server);
        Ok(())
    }

    /// Starts each node again that was started from here and has exited, as a supervisor does.
    pub fn restart_exited(&mut self) -> Result<()> {
        for id in Vec::from_iter(self.again.keys().copied()) {
            if let Some(Ok(Some(_))) = self.again.get_mut(&id).map(Server::try_wait) {
                self.start_node(id)?;
            }
        }
        Ok(())
    }

    /// Starts a node that must end by itself; gives its status and what it said.
    pub fn start_refused(&self, id: u64, arguments: &[&str]) -> Result<(ExitStatus, String)> {
        let output = self.command(id)?.args(arguments).output().context("start a node")?;
        Ok((output.status, String::from_utf8_lossy(&output.stderr).into_owned()))
    }

    /// From its next start on, a node runs as if it were of a release that supports format versions up to this.
    pub fn claim_format(&mut self, id: u64, highest: u32) {
        self.claims.insert(id, highest);
    }

    /// Kills every node, and gives the stopped cluster the nodes' directories in `other`, and so that cluster's identity and keys.
    /// A node without one gets an empty directory.
    pub fn take_directories(&mut self, other: &Path) -> Result<()> {
        for gateway in [1, 2] {
            self.stop_gateway(gateway)?;
        }
        for (id, node) in self.nodes.clone() {
            self.kill_nine(id)?;
            std::fs::remove_dir_all(&node.data_dir)?;
            let given = other.join(format!("node-{id}"));
            if given.exists() {
                std::fs::rename(given, &node.data_dir)?;
            }
        }
        self.operator_key = operator_key_of(&self.dev)?;
        Ok(())
    }

    /// The binary of all that is started from now on.
    pub fn use_binary(&mut self, binary: &Path) {
        binary.clone_into(&mut self.binary);
    }

    /// A setting in the environment of all that is started from now on.
    pub fn set(&mut self, name: &'static str, value: &'static str) {
        self.settings.push((name, value));
    }

    fn command(&self, id: u64) -> Result<Command> {
        let mut command = Command::new(&self.binary);
        command.arg("node").arg("--config").arg(&self.node(id)?.config);
        command.envs(self.settings.iter().copied());
        if let Some(highest) = self.claims.get(&id) {
            command.env("WAGGLE_TEST_FORMAT_MAX", highest.to_string());
        }
        Ok(command)
    }

    /// Stops the gateway with a number from 1, like [`Self::stop_node`].
    pub fn stop_gateway(&mut self, number: u64) -> Result<()> {
        if let Some(server) = self.gateways_again.remove(&number) {
            return server.stop();
        }
        let pid = self.dev.ready["gateway_pids"][usize::try_from(number - 1)?].as_u64();
        let pid = pid.with_context(|| format!("the process of gateway {number}"))?;
        end(u32::try_from(pid)?, Signal::TERM).with_context(|| format!("gateway {number}"))
    }

    /// Starts it again with its own configuration.
    pub fn start_gateway(&mut self, number: u64) -> Result<()> {
        let mut command = Command::new(&self.binary);
        command
            .args(["gateway", "--stop-with-stdin", "--config"])
            .arg(self.data.join(format!("config/gateway-{number}.toml")))
            .envs(self.settings.iter().copied());
        let log = self.data.join(format!("logs/gateway-{number}.log"));
        let server = Server::start(&format!("gateway {number}"), &mut command, &log)?;
        self.gateways_again.insert(number, server);
        Ok(())
    }

    /// Waits until the gateway with a number from 1 is ready.
    pub async fn gateway_is_ready(&self, number: u64) -> Result<()> {
        let url = self.gateways.get(usize::try_from(number - 1)?).context("a gateway")?;
        let url = format!("{}/readyz", url.trim_end_matches("/mcp"));
        let deadline = Instant::now() + WHOLE_MAX;
        loop {
            let answer = self.http.get(&url).send().await;
            if answer.is_ok_and(|answer| answer.status().is_success()) {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "gateway {number} is not ready");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Ends everything; all processes must end with 0.
    pub fn stop(self) -> Result<()> {
        self.gateways_again.into_values().try_for_each(Server::stop)?;
        // All at once, so that no node hands its shards to one that is about to stop.
        self.again.values().try_for_each(|node| node.signal(Signal::TERM))?;
        for (id, mut node) in self.again {
            let status = node.wait()?;
            ensure!(status.success(), "node {id} ended with {status}");
        }
        self.dev.stop()
    }

    /// A memory of a client, for [`crate::mcp::Client::call_once`].
    pub fn memory(writer: usize, number: usize) -> Value {
        let content = format!(
            "Sensor {writer} of the greenhouse measured value {} in run {number}",
            writer * 7 + number
        );
        json!({"label": format!("run {writer}-{number}"), "content": content, "node_type": "fact", "project": "cluster"})
    }
}

fn operator_key_of(dev: &Dev) -> Result<String> {
    let file = dev.ready["operator_key_file"].as_str().context("the operator's key")?;
    let key = std::fs::read_to_string(file).context("read the operator's key")?;
    Ok(key.trim().to_owned())
}

/// Ends a child of `waggle dev`.
fn end(pid: u32, by: Signal) -> Result<()> {
    signal(pid, by)?;
    wait_for_exit(pid)
}

fn node(value: &Value) -> Result<(u64, Node)> {
    let text = |name: &str| value[name].as_str().map(PathBuf::from).context("a path of a node");
    let id = value["id"].as_u64().context("the number of a node")?;
    let pid = value["pid"].as_u64().and_then(|pid| u32::try_from(pid).ok());
    let node = Node {
        id,
        pid: pid.context("the process of a node")?,
        data_dir: text("data_dir")?,
        config: text("config")?,
    };
    Ok((id, node))
}
