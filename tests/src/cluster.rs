//! Three nodes and two gateways as real processes: `waggle dev --nodes 3`. A node can be killed, stopped, started again,
//! and robbed of its data.

use std::collections::HashMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use reqwest::Method;
use serde_json::{Value, json};

use crate::server::Dev;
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
    settings: Vec<(&'static str, &'static str)>,
    again: Again,
    gateways_again: Again,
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
        let key_file = dev.ready["operator_key_file"].as_str().context("the operator's key")?;
        let operator_key = std::fs::read_to_string(key_file)
            .context("read the operator's key")?
            .trim()
            .to_owned();
        crate::install_tls_provider();
        Ok(Self {
            gateways,
            nodes,
            data: data.to_owned(),
            settings: settings.to_vec(),
            again: Again::default(),
            gateways_again: Again::default(),
            claims: HashMap::new(),
            operator_key,
            http: reqwest::Client::new(),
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
        if self.again.0.contains_key(&id) {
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
        self.signal(id, "-KILL")?;
        self.ended(id).map(|_| ())
    }

    /// SIGTERM; the node must end with 0.
    pub fn stop_node(&mut self, id: u64) -> Result<()> {
        self.signal(id, "-TERM")?;
        let status = self.ended(id)?;
        ensure!(
            status.is_none_or(|status| status.success()),
            "node {id} ended with {status:?}"
        );
        Ok(())
    }

    /// The node stands still, as one does whose machine has no time for it.
    pub fn pause(&self, id: u64) -> Result<()> {
        self.signal(id, "-STOP")
    }

    /// It goes on.
    pub fn resume(&self, id: u64) -> Result<()> {
        self.signal(id, "-CONT")
    }

    /// The node's present process, also after a restart.
    pub fn pid(&self, id: u64) -> Result<u32> {
        Ok(self.again.0.get(&id).map_or(self.node(id)?.pid, Child::id))
    }

    fn signal(&self, id: u64, signal: &str) -> Result<()> {
        let pid = self.pid(id)?.to_string();
        let sent = Command::new("kill")
            .args([signal, &pid])
            .status()
            .context("send a signal")?;
        ensure!(sent.success(), "node {id} was gone before {signal}");
        Ok(())
    }

    /// Waits for the end of a node. Its status is known only for one that was started from here.
    fn ended(&mut self, id: u64) -> Result<Option<ExitStatus>> {
        if let Some(mut child) = self.again.0.remove(&id) {
            return Ok(Some(child.wait().context("wait for a node")?));
        }
        // Its parent is `waggle dev`, which takes its end in.
        wait_for_end(&self.node(id)?.pid.to_string()).with_context(|| format!("node {id}"))?;
        Ok(None)
    }

    /// Starts a node again with its own configuration.
    pub fn start_node(&mut self, id: u64) -> Result<()> {
        let child = self.spawn(id)?;
        self.again.0.insert(id, child);
        Ok(())
    }

    /// Starts each node again that was started from here and has exited, as a supervisor does.
    pub fn restart_exited(&mut self) -> Result<()> {
        for id in Vec::from_iter(self.again.0.keys().copied()) {
            if let Some(Ok(Some(_))) = self.again.0.get_mut(&id).map(Child::try_wait) {
                self.start_node(id)?;
            }
        }
        Ok(())
    }

    /// Starts a node that must end by itself; gives its status and what it said.
    pub fn start_refused(&self, id: u64, arguments: &[&str]) -> Result<(ExitStatus, String)> {
        let mut command = self.command(id)?;
        let output = command
            .args(arguments)
            .stderr(Stdio::piped())
            .output()
            .context("start a node")?;
        Ok((output.status, String::from_utf8_lossy(&output.stderr).into_owned()))
    }

    /// From its next start on, a node runs as if it were of a release that supports format versions up to this.
    pub fn claim_format(&mut self, id: u64, highest: u32) {
        self.claims.insert(id, highest);
    }

    /// A setting in the environment of all that is started from now on.
    pub fn set(&mut self, name: &'static str, value: &'static str) {
        self.settings.push((name, value));
    }

    fn command(&self, id: u64) -> Result<Command> {
        let mut command = Command::new(workspace::binary()?);
        command.arg("node").arg("--config").arg(&self.node(id)?.config);
        command.envs(self.settings.iter().copied());
        command.stdin(Stdio::null()).stdout(Stdio::null());
        if let Some(highest) = self.claims.get(&id) {
            command.env("WAGGLE_TEST_FORMAT_MAX", highest.to_string());
        }
        Ok(command)
    }

    fn spawn(&self, id: u64) -> Result<Child> {
        let log = self.node(id)?.data_dir.with_extension("again.log");
        let log = File::options()
            .create(true)
            .append(true)
            .open(log)
            .context("open a log")?;
        let mut command = self.command(id)?;
        // It ends with this process, even if that is killed: its stdin ends with it.
        command.arg("--stop-with-stdin").stdin(Stdio::piped()).stderr(log);
        command.spawn().context("start a node again")
    }

    /// SIGTERM for the gateway with a number from 1, and the end of it.
    pub fn stop_gateway(&mut self, number: u64) -> Result<()> {
        let again = self.gateways_again.0.remove(&number);
        let pid = match &again {
            Some(child) => Some(u64::from(child.id())),
            None => self.dev.ready["gateway_pids"][usize::try_from(number - 1)?].as_u64(),
        };
        let pid = pid.with_context(|| format!("the process of gateway {number}"))?;
        let sent = Command::new("kill").args(["-TERM", &pid.to_string()]).status();
        ensure!(sent.context("send SIGTERM")?.success(), "gateway {number} was gone");
        let Some(mut child) = again else {
            return wait_for_end(&pid.to_string()).with_context(|| format!("gateway {number}"));
        };
        let status = child.wait().context("wait for a gateway")?;
        ensure!(status.success(), "gateway {number} ended with {status}");
        Ok(())
    }

    /// Starts it again with its own configuration.
    pub fn start_gateway(&mut self, number: u64) -> Result<()> {
        let mut command = Command::new(workspace::binary()?);
        let config = self.data.join(format!("config/gateway-{number}.toml"));
        let log = self.data.join(format!("logs/gateway-{number}.log"));
        let log = File::options()
            .create(true)
            .append(true)
            .open(log)
            .context("open a log")?;
        command
            .arg("gateway")
            .arg("--config")
            .arg(config)
            .arg("--stop-with-stdin");
        command.envs(self.settings.iter().copied());
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log);
        let child = command.spawn().context("start a gateway again")?;
        self.gateways_again.0.insert(number, child);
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
    pub fn stop(mut self) -> Result<()> {
        let gateways: Vec<u64> = self.gateways_again.0.keys().copied().collect();
        for number in gateways {
            self.stop_gateway(number)?;
        }
        let ids: Vec<u64> = self.again.0.keys().copied().collect();
        for id in &ids {
            self.signal(*id, "-TERM")?;
        }
        for id in ids {
            let status = self.ended(id)?;
            ensure!(
                status.is_some_and(|status| status.success()),
                "node {id} ended with {status:?}"
            );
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

/// Processes that were started again by hand; killed when a test fails.
#[derive(Default)]
struct Again(HashMap<u64, Child>);

impl Drop for Again {
    fn drop(&mut self) {
        for child in self.0.values_mut() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Of a process whose parent takes its end in.
fn wait_for_end(pid: &str) -> Result<()> {
    let process = PathBuf::from(format!("/proc/{pid}"));
    let deadline = Instant::now() + Duration::from_secs(30);
    while process.exists() {
        if Instant::now() > deadline {
            bail!("it did not end");
        }
        crate::server::pause();
    }
    Ok(())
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
