//! Federation within a node: routes the network layer's calls to shard leaders, and serves the operator's commands.

mod admin;
mod background;
mod branches;
mod erased_texts;
mod erasures;
mod first_list;
mod health;
mod imports;
mod link_report;
mod list;
mod members;
pub(crate) mod names;
mod notices;
mod offices;
mod overlap;
mod policy;
mod projects;
mod registry;
mod removals;
mod rules;
mod shard;
mod status;
pub(crate) mod team;
mod terms;
mod verification;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::watch;
use waggle_config::identity::{self, Access};
use waggle_config::runtime::tasks::Tasks;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::{NodeId, ShardId};
use waggle_federation::{Code, Directory, Error, Federation, Host};
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::federation::{Call, Reply};

use crate::cluster::at_leader;
use crate::engine::Engine;
use crate::error::CallError;
pub(crate) use terms::quoted;

/// This node's part in its site.
pub(crate) struct Site {
    engine: Arc<Engine>,
    network: Arc<Federation>,
    directory: watch::Sender<Arc<Directory>>,
    /// Where to listen once a peer is invited.
    listen: OnceLock<SocketAddr>,
    /// Remembers a port that the system chose, because peers keep dialing it.
    port_file: PathBuf,
    pub(crate) verify_interval: OnceLock<Duration>,
    /// The `[transcripts]` section of the configuration, until this node has led the meta shard and installed it.
    pub(crate) configured: parking_lot::Mutex<Option<String>>,
    stalls: status::Stalls,
    idle_feeds: erasures::IdleFeeds,
    /// An operator has repaired records, so the differences are counted again.
    is_repaired: AtomicBool,
    senders: names::Senders,
    /// The name by which other hosts reach a server that listens on all its addresses.
    pub(crate) public_host: OnceLock<String>,
}

impl Site {
    pub(crate) fn new(engine: Arc<Engine>, tasks: Tasks, port_file: PathBuf) -> Arc<Self> {
        let (directory, watched) = watch::channel(Arc::default());
        Arc::new_cyclic(|site| Self {
            engine,
            network: Federation::new(Arc::new(SiteHost(Weak::clone(site))), watched, tasks),
            directory,
            listen: OnceLock::new(),
            port_file,
            verify_interval: OnceLock::new(),
            configured: parking_lot::Mutex::default(),
            stalls: status::Stalls::default(),
            idle_feeds: erasures::IdleFeeds::default(),
            is_repaired: AtomicBool::new(false),
            senders: names::Senders::default(),
            public_host: OnceLock::new(),
        })
    }

    pub(crate) fn set_listen(&self, mut address: SocketAddr) {
        if address.port() == 0 {
            let remembered = std::fs::read_to_string(&self.port_file).unwrap_or_default();
            address.set_port(remembered.trim().parse().unwrap_or(0));
        }
        self.listen.get_or_init(|| address);
    }

    fn listen(&self) -> Result<SocketAddr, Error> {
        let wanted = self
            .listen
            .get()
            .ok_or_else(|| Code::Connection.with("this node has no federation address"))?;
        let bound = self.network.listen(*wanted)?;
        if wanted.port() == 0 && !self.port_file.exists() {
            identity::write(&self.port_file, bound.port().to_string().as_bytes(), Access::Everyone)
                .map_err(|error| Code::Connection.with(error))?;
        }
        Ok(bound)
    }

    fn directory(&self) -> Arc<Directory> {
        Arc::clone(&self.directory.borrow())
    }

    pub(crate) fn peer_names(&self) -> Vec<String> {
        let directory = self.directory();
        directory.sites.peers.iter().map(|peer| peer.name.clone()).collect()
    }

    pub(crate) fn own_name(&self) -> String {
        self.directory().sites.name.clone()
    }

    /// Whether this node leads a shard and is in contact with its quorum.
    fn leads(&self, shard: ShardId) -> bool {
        self.engine
            .shards
            .get(shard)
            .is_some_and(|handle| handle.leads() && handle.status().is_led)
    }

    fn shard_of(&self, call: &Call) -> Result<ShardId, CallError> {
        if let Some(Kind::ShardPolicy(request)) = &call.kind {
            return Ok(ShardId(request.shard));
        }
        if call.tenant.is_empty()
            || matches!(
                call.kind,
                Some(Kind::LookUpNames(_) | Kind::StoreNames(_) | Kind::Follow(_) | Kind::IsBranch(_))
            )
        {
            return Ok(ShardId::META);
        }
        let shard = self.engine.placement.load().shard_of(&tenant_of(&call.tenant)?);
        shard.ok_or_else(|| CallError::invalid("tenant", "has no shard"))
    }

    /// Runs a call at the leader of its tenant's shard, or without a tenant at the leader of the meta shard.
    async fn at_leader(&self, call: Call) -> Result<Reply, Error> {
        let shard = self.shard_of(&call).map_err(unavailable)?;
        let reply = at_leader(
            &self.engine,
            shard,
            || self.handle(call.clone()),
            |mut client| {
                let call = call.clone();
                async move { client.federate(call).await }
            },
        );
        checked(reply.await.map_err(unavailable)?)
    }

    async fn at_node(&self, node: NodeId, call: Call, timeout: Duration) -> Result<Reply, Error> {
        let reply = async {
            if node == self.engine.node {
                return self.handle(call).await.map_err(unavailable);
            }
            let mut client = self
                .engine
                .peers
                .cluster(node, "")
                .map_err(|error| Code::Unavailable.with(error))?;
            Ok(client.federate(call).await.map_err(unavailable)?.into_inner())
        };
        checked(tokio::time::timeout(timeout, reply).await??)
    }

    /// Runs a call on this node. An error is this site's and may pass; a peer's fault travels inside the reply.
    pub(crate) fn handle(&self, call: Call) -> BoxFuture<'_, Result<Reply, CallError>> {
        Box::pin(async move {
            self.engine.require_served()?;
            self.learn_registry(call.registry_version).await?;
            let shard = self.shard_of(&call)?;
            let session = || self.network.session(&call.peer).ok_or(Code::Connection);
            match call.kind.ok_or_else(|| CallError::invalid("kind", "is missing"))? {
                Kind::Links(_) => Ok(Reply {
                    links: self.network.links(),
                    ..Reply::default()
                }),
                Kind::Verify(page) => {
                    let tenant = tenant_of(&call.tenant)?;
                    let verified = async { session()?.verify(&tenant, page).await }.await;
                    Ok(verified.map_or_else(refusal, |verified| Reply {
                        verified: Some(verified),
                        ..Reply::default()
                    }))
                }
                Kind::Retry(wanted) => {
                    let tenant = tenant_of(&call.tenant)?;
                    let retried = async { session()?.retry(&tenant, &wanted.keys).await }.await;
                    Ok(retried.err().map(refusal).unwrap_or_default())
                }
                _ if !self.leads(shard) => {
                    let leader = self.engine.shard(shard)?.status().leader;
                    Err(CallError::not_leader(leader.map_or(0, |(_, member)| member.node)))
                }
                Kind::Directory(_) => Ok(registry::encode(&self.directory())),
                Kind::LookUpNames(authors) => self.look_up_names(tenant_of(&call.tenant)?, authors.names).await,
                Kind::StoreNames(names) => self.store_names(&tenant_of(&call.tenant)?, &call.peer, names).await,
                Kind::Follow(decisions) => {
                    Box::pin(self.follow(&tenant_of(&call.tenant)?, &call.peer, &decisions)).await
                }
                Kind::IsBranch(is_one) => {
                    Box::pin(self.note_branch(&tenant_of(&call.tenant)?, &call.peer, is_one)).await
                }
                Kind::Redeem(redeem) if redeem.asks_for_terms => Box::pin(self.present_terms(&redeem.secret)).await,
                Kind::Redeem(redeem) => self.redeem(redeem).await,
                Kind::ShardPolicy(request) => self.shard_policy(&call.tenant, request).await,
                kind => {
                    shard::Feed {
                        site: self,
                        shard,
                        tenant: tenant_of(&call.tenant)?,
                        peer: call.peer,
                    }
                    .handle(kind)
                    .await
                }
            }
        })
    }
}

/// Weak, because the site owns the network layer.
struct SiteHost(Weak<Site>);

impl Host for SiteHost {
    fn call(&self, call: Call) -> BoxFuture<'_, Result<Reply, Error>> {
        Box::pin(async move { self.0.upgrade().ok_or(Code::Unavailable)?.at_leader(call).await })
    }

    fn format(&self) -> u32 {
        self.0.upgrade().map_or(0, |site| site.engine.placement.load().format.0)
    }

    fn dials(&self) -> bool {
        self.0.upgrade().is_some_and(|site| site.leads(ShardId::META))
    }

    fn is_isolated(&self) -> bool {
        self.0
            .upgrade()
            .is_none_or(|site| !site.engine.shards.handles().iter().any(|handle| handle.status().is_led))
    }
}

fn call(tenant: &TenantId, peer: &str, kind: Kind) -> Call {
    Call {
        tenant: tenant.to_string(),
        peer: peer.to_owned(),
        kind: Some(kind),
        ..Call::default()
    }
}

fn tenant_of(text: &str) -> Result<TenantId, CallError> {
    text.parse()
        .map_err(|why| CallError::invalid("tenant", format!("{why}")))
}

fn unavailable(error: impl Into<tonic::Status>) -> Error {
    Code::Unavailable.with(error.into().message())
}

fn refusal(error: Error) -> Reply {
    Reply {
        error: error.code.word().to_owned(),
        detail: error.detail,
        ..Reply::default()
    }
}

fn checked(reply: Reply) -> Result<Reply, Error> {
    if reply.error.is_empty() {
        Ok(reply)
    } else {
        Err(Code::parse(&reply.error).with(reply.detail))
    }
}

impl From<Error> for CallError {
    /// Final for the gateway, whose retries would hide the cause from the operator.
    fn from(error: Error) -> Self {
        match error.code {
            Code::Unavailable | Code::Connection | Code::Timeout | Code::Paused => {
                Self::rejected("service_unavailable", error.to_string())
            }
            _ => Self::rejected("validation_failed", error.to_string()),
        }
    }
}
