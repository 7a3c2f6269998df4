//! A new node asks to be let in, before it has anything but its certificate, its token and an empty directory.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tonic::{Code, Status};
use waggle_config::format::{self, Unsupported};
use waggle_domain::cluster::meta::{KeyId, NodeId, NodeInfo, NodeState, Placement};
use waggle_proto::introduction::Introduction;
use waggle_proto::wire;
use waggle_proto::wire::meta_service_client::MetaServiceClient;

use crate::admission::DECOMMISSIONED_ON_THE_WIRE;
use crate::engine::peers::{Dial, Peers, cluster_client, elsewhere};

/// Longest wait for one answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);

/// What a node says when it asks.
#[derive(Clone, Debug)]
pub struct JoinRequest {
    /// Itself.
    pub node: NodeInfo,
    /// Public part of its token.
    pub token: KeyId,
    /// SHA-256 of the token's secret.
    pub secret_hash: Vec<u8>,
    /// Nodes that may be asked, from the token.
    pub contacts: Vec<(NodeId, String)>,
}

/// Why a node was not let in.
#[derive(Clone, Debug, thiserror::Error)]
pub enum JoinError {
    /// The cluster said no.
    #[error("the cluster rejected this node's join request: {0}")]
    Refused(String),
    /// Another directory has, or had, this number.
    #[error("the cluster rejected this node's join request: {0}")]
    NumberTaken(String),
    /// The release of this node does not fit the cluster.
    #[error(transparent)]
    Unsupported(#[from] Unsupported),
    /// Nobody who could say yes answered.
    #[error("no cluster node responded for {} s; the last error was: {last}", after.as_secs())]
    Unreachable {
        /// How long was asked.
        after: Duration,
        /// What the last one said.
        last: String,
    },
}

/// Asks until the meta shard's leader has answered. Asking again with the same directory is harmless.
pub async fn join(request: &JoinRequest, dial: Arc<dyn Dial>, within: Duration) -> Result<Placement, JoinError> {
    let peers = Peers::new(request.node.id, dial);
    let deadline = Instant::now() + within;
    let message = wire::JoinRequest {
        node: Some(wire::node_info(&request.node)),
        token_id: request.token.0.clone(),
        secret_hash: request.secret_hash.clone(),
    };
    let mut contacts = request.contacts.clone();
    let mut last = "the token names no node".to_owned();
    let mut at = 0;
    while Instant::now() < deadline && !contacts.is_empty() {
        let (node, address) = contacts[at % contacts.len()].clone();
        at += 1;
        let answer = match peers.channel_at(node, &address) {
            Ok(channel) => {
                let mut client = cluster_client(channel, Introduction::default());
                let ask = client.join(message.clone());
                tokio::time::timeout(ANSWER_TIME_MAX, ask)
                    .await
                    .unwrap_or_else(|_| Err(Status::deadline_exceeded("no response within 5 s")))
            }
            Err(error) => Err(Status::unavailable(error.to_string())),
        };
        match answer {
            Ok(answer) => {
                return wire::placement_of(answer.into_inner()).map_err(|bad| JoinError::Refused(bad.to_string()));
            }
            Err(status) if has_left(&status) => {
                let why = status
                    .message()
                    .replace(DECOMMISSIONED_ON_THE_WIRE, "was decommissioned");
                return Err(JoinError::NumberTaken(why));
            }
            Err(status) => {
                let Some(hint) = elsewhere(&status) else {
                    check_format(&peers, node, &address, &request.node).await?;
                    let why = status.message().to_owned();
                    return Err(match status.code() {
                        Code::AlreadyExists => JoinError::NumberTaken(why),
                        _ => JoinError::Refused(why),
                    });
                };
                last = format!("node {} at {address}: {}", node.0, status.message());
                let is_known = |hint: &NodeId| contacts.iter().any(|(known, _)| known == hint);
                if hint.is_some_and(|hint| !is_known(&hint)) {
                    // It joined after the token was made.
                    contacts.extend(nodes_of(placement_at(&peers, node, &address).await, &contacts));
                }
                match hint.and_then(|hint| contacts.iter().position(|(known, _)| *known == hint)) {
                    Some(position) => at = position,
                    None => tokio::time::sleep(Duration::from_millis(200)).await,
                }
            }
        }
    }
    Err(JoinError::Unreachable { after: within, last })
}

/// Why a node refused may be that our release does not fit its cluster. It tells anybody which format that uses.
async fn check_format(peers: &Peers, node: NodeId, address: &str, this: &NodeInfo) -> Result<(), Unsupported> {
    match placement_at(peers, node, address).await {
        Some(placement) => format::check(placement.format, this.formats),
        None => Ok(()),
    }
}

async fn placement_at(peers: &Peers, node: NodeId, address: &str) -> Option<Placement> {
    let mut client = MetaServiceClient::new(peers.channel_at(node, address).ok()?);
    let ask = client.get_placement(wire::GetPlacementRequest {});
    let answer = tokio::time::timeout(ANSWER_TIME_MAX, ask).await.ok()?.ok()?;
    wire::placement_of(answer.into_inner()).ok()
}

/// Nodes that can be asked and are not known yet.
fn nodes_of(placement: Option<Placement>, known: &[(NodeId, String)]) -> Vec<(NodeId, String)> {
    let nodes = placement.map(|placement| placement.nodes).unwrap_or_default();
    let is_new = |node: &NodeInfo| !known.iter().any(|(id, _)| *id == node.id);
    nodes
        .into_iter()
        .filter(|node| node.state != NodeState::Gone && !node.address.is_empty())
        .filter(is_new)
        .map(|node| (node.id, node.address))
        .collect()
}

/// Whether the number was taken from the cluster for good. Everybody would say so.
fn has_left(status: &Status) -> bool {
    status.code() == Code::PermissionDenied && status.message().contains(DECOMMISSIONED_ON_THE_WIRE)
}
