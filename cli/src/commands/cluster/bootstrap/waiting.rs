//! A node without data waits for a cluster to join, or for the certainty that there is none.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, Result};
use tokio::net::TcpListener;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::transport::{Channel, Server};
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;
use waggle_config::checked::NodeAddress;
use waggle_config::limits::RPC_BYTES_MAX;
use waggle_config::peer_tls::PeerTls;
use waggle_config::runtime::clock::Clock;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ClusterId, NodeId};
use waggle_gateway::join_token::{self, Token};
use waggle_node::{Dial as _, TlsDial};
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_proto::wire::{CreateJoinTokenRequest, GetPlacementRequest};

use super::misconfigured;

const CALL_TIME_MAX: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_millis(500);
const PROGRESS_EVERY: Duration = Duration::from_secs(10);
/// The answer of a waiting node to every call. The first node compares it, so it cannot change.
const EMPTY: &str = "this node has no data and waits for a cluster";

/// When this node creates the cluster.
#[derive(Clone, Copy)]
pub(super) enum Creates {
    Never,
    IfNoneResponds,
    IfAllEmpty,
}

/// Answers at the node's own port, with its certificate, until it is dropped. Silence could also be a node with data.
pub(super) async fn announce_empty(address: SocketAddr, tls: &PeerTls) -> Result<()> {
    let listener = TcpListener::bind(address)
        .await
        .with_context(|| format!("listen at {address}"))?;
    let routes = axum::Router::new().fallback(async || Status::unavailable(EMPTY).into_http::<axum::body::Body>());
    let server = Server::builder().add_routes(routes.into());
    let served = server
        .serve_with_incoming(tls.incoming(listener, CancellationToken::new()))
        .await;
    served.context("answer the other nodes")
}

/// The other nodes, as seen by one that has never started.
pub(super) struct Peers<'a> {
    pub(super) own: u64,
    pub(super) nodes: &'a [NodeAddress],
    pub(super) dial: TlsDial,
    pub(super) clock: &'a dyn Clock,
    /// An earlier attempt to join may have registered this directory.
    pub(super) has_data: bool,
}

impl Peers<'_> {
    /// Gets a join token from the meta leader. `None`: this node is to create the cluster.
    pub(super) async fn wait_for_token(&self, creates: Creates, within: Duration) -> Result<Option<Token>> {
        let began = Instant::now();
        let mut reported = began;
        let mut cluster_exists = false;
        let mut problem = "no other node has data, and this one may not create the cluster".to_owned();
        loop {
            let mut empty = 0;
            for peer in self.nodes.iter().filter(|peer| peer.node != self.own) {
                let channel = self.dial.channel(NodeId(peer.node), &peer.address)?;
                let mut meta = MetaServiceClient::new(channel).max_decoding_message_size(RPC_BYTES_MAX);
                let placement = match timeout(CALL_TIME_MAX, meta.get_placement(GetPlacementRequest {})).await {
                    Ok(Ok(placement)) => placement.into_inner(),
                    Ok(Err(status)) if status.message() == EMPTY => {
                        empty += 1;
                        continue;
                    }
                    Ok(Err(status)) => {
                        // A node that refuses the call is a running node.
                        cluster_exists |= status.code() == tonic::Code::PermissionDenied;
                        problem = format!("{}: {}", peer.address, status.message());
                        continue;
                    }
                    Err(_) => {
                        problem = format!("{} did not respond", peer.address);
                        continue;
                    }
                };
                cluster_exists = true;
                if !self.has_data && placement.nodes.iter().any(|node| node.id == self.own) {
                    return Err(misconfigured(
                        format!(
                            "the cluster already has a node {}, but this data directory is empty",
                            self.own
                        ),
                        "mount the right volume, or give this node a new ID and run `waggle nodes replace`",
                    ));
                }
                match self.request_token(&mut meta).await {
                    Ok(token) => return Ok(Some(token)),
                    Err(error) => problem = format!("{}: {error:#}", peer.address),
                }
            }
            let may_create = match creates {
                Creates::Never => false,
                Creates::IfNoneResponds => true,
                Creates::IfAllEmpty => empty + 1 == self.nodes.len(),
            };
            if may_create && !cluster_exists {
                return Ok(None);
            }
            if began.elapsed() >= within {
                let what = format!("found no cluster to join in {} s: {problem}", within.as_secs());
                return Err(Failure::new(failure::UNAVAILABLE, what)
                    .next("check that the other nodes run with the same seed; a new cluster needs --create-if-all-empty on all of them")
                    .into());
            }
            if reported.elapsed() >= PROGRESS_EVERY {
                print_error(&format!("waiting for the cluster: {problem}"));
                reported = Instant::now();
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
    }

    async fn request_token(&self, meta: &mut MetaServiceClient<Channel>) -> Result<Token> {
        let (id, secret) = join_token::draw()?;
        let request = CreateJoinTokenRequest {
            principal: "system".to_owned(),
            id: id.0.clone(),
            secret_hash: join_token::hash(&secret),
            expires_at: self.clock.wall().plus(Millis::DAY).0,
        };
        let reply = timeout(CALL_TIME_MAX, meta.create_join_token(request))
            .await
            .context("request a join token")?
            .map_err(|status| anyhow::anyhow!("request a join token: {}", status.message()))?
            .into_inner();
        let cluster = <[u8; 16]>::try_from(reply.cluster_id.as_slice()).context("read the cluster ID")?;
        Ok(Token {
            cluster: ClusterId(cluster),
            id,
            secret,
            contacts: reply
                .nodes
                .into_iter()
                .map(|node| (NodeId(node.id), node.address))
                .collect(),
        })
    }
}
