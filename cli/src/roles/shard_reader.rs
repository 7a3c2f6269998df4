//! Reads the shards of a running cluster for a backup, with a gateway's certificate. All methods block.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use tokio::runtime::Runtime;
use tokio::time::{Instant, sleep, timeout};
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};
use waggle_client::failure::{self, Failure};
use waggle_config::{GatewayConfig, checked};
use waggle_domain::cluster::meta::{NodeId, NodeState, Placement, ShardId};
use waggle_node::NoPeers;
use waggle_proto::introduction::Introduction;
use waggle_proto::rpc::Streaming;
use waggle_proto::wire::archive_service_client::ArchiveServiceClient;
use waggle_proto::wire::backup_service_client::BackupServiceClient;
use waggle_proto::wire::backup_status_service_client::BackupStatusServiceClient;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_proto::wire::{
    self, BackupPage, BackupReport, BasePage, BeginBackupRequest, FinishBackupRequest, GetParentRequest,
    ReadBaseRequest, ReadLogsReply, ReadLogsRequest, ReadShardRequest,
};

use super::prepare::FIRST_NODE;
use super::seeds::{Expected, Found};
use super::{dev, local_socket};

/// Its calls are refused by a node of another cluster.
type Connection = InterceptedService<Channel, Introduction>;

fn backups(connection: Connection) -> BackupServiceClient<Connection> {
    BackupServiceClient::new(connection).max_decoding_message_size(PAGE_BYTES_MAX)
}

fn archive(connection: Connection) -> ArchiveServiceClient<Connection> {
    ArchiveServiceClient::new(connection).max_decoding_message_size(PAGE_BYTES_MAX)
}

/// Longest wait for one node's response.
const ATTEMPT_TIME_MAX: Duration = Duration::from_secs(10);
/// Longest search for the leader of a shard.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(30);
const SEARCH_PAUSE: Duration = Duration::from_millis(200);
const ROUNDS_WITHOUT_SILENT_NODES: u32 = 25;
const NOTICE_TIME_MAX: Duration = Duration::from_secs(2);
/// Longest wait for one node's log entries.
const LOGS_TIME_MAX: Duration = Duration::from_secs(3);
/// Longest wait for the next page.
const PAGE_TIME_MAX: Duration = Duration::from_secs(300);
/// A page holds at least one row, and a row has up to half of this.
const PAGE_BYTES_MAX: usize = 32 << 20;

/// What is backed up.
pub(crate) enum Source {
    Cluster(Box<GatewayConfig>),
    /// The data directory of a running `waggle dev`.
    Dev(PathBuf),
}

impl Source {
    /// From the configuration file of a gateway, or else a data directory.
    pub(crate) fn of(config: Option<&Path>, data: Option<&Path>) -> Result<Option<Self>> {
        let config = config.map(|path| checked::gateway(&crate::config_file::load(path)));
        let cluster = config.transpose()?.map(|config| Self::Cluster(Box::new(config)));
        Ok(cluster.or_else(|| data.map(|data| Self::Dev(data.to_owned()))))
    }
}

pub(crate) struct ShardReader {
    found: Found,
    /// How often each node has let a call time out. Those nodes are asked last.
    timeouts: RefCell<HashMap<NodeId, u32>>,
    tenant: String,
    runtime: Runtime,
}

impl ShardReader {
    /// Finds the nodes, without beginning a backup.
    pub(crate) fn find(source: &Source, expected: &Expected) -> Result<Self> {
        let runtime = dev::runtime()?;
        let found = runtime.block_on(async {
            match source {
                Source::Cluster(config) => Found::of_gateway(config, expected).await,
                Source::Dev(dir) => {
                    let channels = BTreeMap::from([(FIRST_NODE, local_socket::connect(dir).await?)]);
                    Found::among(channels, Arc::new(NoPeers), expected).await
                }
            }
        })?;
        Ok(Self {
            found,
            timeouts: RefCell::default(),
            tenant: String::new(),
            runtime,
        })
    }

    /// Whether an error says that no node, or no leader, has answered.
    pub(crate) fn is_unreached(error: &anyhow::Error) -> bool {
        Failure::from_error(error).exit == failure::UNAVAILABLE
    }

    /// Takes the connections of a later search for the same cluster. They run on that search's runtime.
    pub(crate) fn take_connections(&mut self, later: Self) {
        self.found.take_connections(later.found);
        self.runtime = later.runtime;
    }

    /// Finds the nodes and fixes the placement. `tenant` is empty for the whole cluster.
    pub(crate) fn begin(source: &Source, expected: &Expected, tenant: &str) -> Result<Self> {
        let mut reader = Self::find(source, expected)?;
        tenant.clone_into(&mut reader.tenant);
        let current = reader.ask(ShardId::META, async |node| {
            let tenant = tenant.to_owned();
            backups(node).begin_backup(BeginBackupRequest { tenant }).await
        });
        let current = reader
            .runtime
            .block_on(current)
            .context("reach the leader of the meta shard")?;
        reader.runtime.block_on(async { reader.found.learn(current) })?;
        Ok(reader)
    }

    pub(crate) const fn placement(&self) -> &Placement {
        &self.found.placement
    }

    /// Tells the nodes that answer promptly that a backup is complete.
    pub(crate) fn finish(&self, started_at: i64, bytes: u64) {
        let told = self.found.channels.values().map(async |channel| {
            timeout(
                NOTICE_TIME_MAX,
                backups(self.connection(channel)).finish_backup(FinishBackupRequest { started_at, bytes }),
            )
            .await
        });
        self.runtime.block_on(futures::future::join_all(told));
    }

    /// What a restore has recorded of the cluster's source.
    pub(crate) fn parent(&self) -> Result<Option<String>> {
        let asking = self.ask(ShardId::META, async |node| {
            BackupStatusServiceClient::new(node)
                .get_parent(GetParentRequest {})
                .await
        });
        let reply = self
            .runtime
            .block_on(asking)
            .context("reach the leader of the meta shard")?;
        Ok(Some(reply.parent).filter(|parent| !parent.is_empty()))
    }

    /// Gives a report to the nodes that answer promptly. Returns whether any did.
    pub(crate) fn report(&self, report: &BackupReport) -> bool {
        let told = self.found.channels.values().map(async |channel| {
            let mut node = BackupStatusServiceClient::new(self.connection(channel));
            matches!(timeout(NOTICE_TIME_MAX, node.report(report.clone())).await, Ok(Ok(_)))
        });
        self.runtime.block_on(futures::future::join_all(told)).contains(&true)
    }

    /// The reports that the nodes have.
    pub(crate) fn reports(&self) -> Vec<BackupReport> {
        let asked = self.found.channels.values().map(async |channel| {
            let mut node = MetaServiceClient::new(self.connection(channel));
            let status = timeout(NOTICE_TIME_MAX, node.node_status(wire::NodeStatusRequest {})).await;
            Some(status.ok()?.ok()?.into_inner().findings?.backup_reports)
        });
        let answers = self.runtime.block_on(futures::future::join_all(asked));
        answers.into_iter().flatten().flatten().collect()
    }

    fn connection(&self, channel: &Channel) -> Connection {
        InterceptedService::new(channel.clone(), Introduction::of(self.placement().cluster))
    }

    /// Asks every node for the entries of the shards that it leads. A silent node delays that by a moment.
    pub(crate) fn read_logs(&self, request: &ReadLogsRequest) -> Vec<ReadLogsReply> {
        let is_present = |node: &NodeId| {
            self.placement()
                .node(*node)
                .is_none_or(|info| info.state != NodeState::Gone)
        };
        let asked = self
            .found
            .channels
            .iter()
            .filter(|(node, _)| is_present(node))
            .map(async |(_, channel)| {
                let reply = timeout(
                    LOGS_TIME_MAX,
                    archive(self.connection(channel)).read_logs(request.clone()),
                )
                .await;
                Some(reply.ok()?.ok()?.into_inner())
            });
        self.runtime
            .block_on(futures::future::join_all(asked))
            .into_iter()
            .flatten()
            .collect()
    }

    /// Takes a newer placement of the same cluster.
    pub(crate) fn learn(&mut self, placement: wire::Placement) -> Result<()> {
        if placement.version <= self.placement().version || placement.cluster_id != self.placement().cluster.0 {
            return Ok(());
        }
        self.runtime.block_on(async { self.found.learn(placement) })
    }

    /// As [`Self::read`], with every row of the shard and its place in the log.
    pub(crate) fn read_base(&self, shard: ShardId, take: &mut dyn FnMut(&BasePage) -> Result<()>) -> Result<()> {
        let opening = self.ask(shard, async |node| {
            archive(node).read_base(ReadBaseRequest { shard: shard.0 }).await
        });
        self.drain(shard, opening, &mut |page| take(page).map(|()| page.last))
    }

    /// Asks nodes in turn until one of them answers the call: all of them, because replicas may move while a backup runs.
    async fn ask<R>(&self, shard: ShardId, call: impl AsyncFn(Connection) -> Result<Response<R>, Status>) -> Result<R> {
        let deadline = Instant::now() + SEARCH_TIME_MAX;
        let mut last = "no node is known".to_owned();
        for round in (0_u32..).take_while(|_| Instant::now() < deadline) {
            let timeouts = |node: &NodeId| self.timeouts.borrow().get(node).copied().unwrap_or(0);
            let lacks_replica = |node: &NodeId| self.placement().replicas_on(*node).all(|(held, _)| held != shard);
            let mut nodes = Vec::from_iter(&self.found.channels);
            nodes.sort_by_key(|(node, _)| (timeouts(node), !self.found.answered.contains(node), lacks_replica(node)));
            // An election among the others is over sooner than another timeout.
            nodes.retain(|(node, _)| timeouts(node) == 0 || round >= ROUNDS_WITHOUT_SILENT_NODES);
            for (node, channel) in nodes {
                last = match timeout(ATTEMPT_TIME_MAX, Box::pin(call(self.connection(channel)))).await {
                    Ok(Ok(response)) => return Ok(response.into_inner()),
                    Ok(Err(status)) => match status.code() {
                        Code::NotFound => return Err(Failure::new(failure::NOT_FOUND, status.message()).into()),
                        Code::InvalidArgument => bail!("{}", status.message()),
                        _ => status.message().to_owned(),
                    },
                    Err(_) => {
                        *self.timeouts.borrow_mut().entry(*node).or_default() += 1;
                        format!("no response within {} s", ATTEMPT_TIME_MAX.as_secs())
                    }
                };
            }
            sleep(SEARCH_PAUSE).await;
        }
        let what = format!("no node can serve the backup: {last}");
        Err(Failure::new(failure::UNAVAILABLE, what)
            .next("check `waggle status`; every shard needs a leader")
            .into())
    }

    /// Passes every page of one snapshot of a shard to `take`. After an error the pages so far are incomplete.
    pub(crate) fn read(
        &self,
        shard: ShardId,
        erasures_only: bool,
        take: &mut dyn FnMut(&BackupPage) -> Result<()>,
    ) -> Result<()> {
        let request = ReadShardRequest {
            shard: shard.0,
            placement: Some(wire::placement(self.placement())),
            tenant: self.tenant.clone(),
            erasures_only,
        };
        let opening = self.ask(shard, async |node| backups(node).read_shard(request.clone()).await);
        self.drain(shard, opening, &mut |page| take(page).map(|()| page.last))
    }

    /// `take` returns whether a page was the last.
    fn drain<P: prost::Message + Default>(
        &self,
        shard: ShardId,
        opening: impl Future<Output = Result<Streaming<P>>>,
        take: &mut dyn FnMut(&P) -> Result<bool>,
    ) -> Result<()> {
        let mut pages = self
            .runtime
            .block_on(opening)
            .with_context(|| format!("reach the leader of {shard}"))?;
        loop {
            let next = self
                .runtime
                .block_on(async { timeout(PAGE_TIME_MAX, pages.message()).await });
            let why = match next {
                Ok(Ok(Some(page))) => {
                    if take(&page)? {
                        return Ok(());
                    }
                    continue;
                }
                Ok(Ok(None)) => "the node ended the stream early".to_owned(),
                Ok(Err(status)) => status.message().to_owned(),
                Err(_) => format!("no data for {} s", PAGE_TIME_MAX.as_secs()),
            };
            return Err(Interrupted { shard, why }.into());
        }
    }
}

/// A stream broke off. Another attempt may succeed.
#[derive(Debug, thiserror::Error)]
#[error("read {shard}: {why}")]
pub(crate) struct Interrupted {
    shard: ShardId,
    why: String,
}
