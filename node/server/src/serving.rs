//! The gRPC server in front of a node, and the order in which the two stop.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::io::DuplexStream;
use tokio::net::TcpListener;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::Server;
use waggle_config::certificates::Role;
use waggle_config::limits::DRAIN_TIME_MAX;
use waggle_config::peer_tls::{self, PeerTls};
use waggle_config::runtime::tasks::{Kind, Tasks};
use waggle_domain::cluster::meta::ClusterId;

use crate::admission;
use crate::node::Node;

/// Time allowed for leadership transfer at shutdown. Successors may spend eight seconds loading indexes, and process
/// supervisors kill after 30 s or more.
const HAND_OVER_TIME_MAX: Duration = Duration::from_secs(12);

/// Something still used the node when it had to stop.
#[derive(Debug, thiserror::Error)]
#[error("stop the node: {0}")]
pub struct StopError(String);

/// A node and the server in front of it.
pub struct RunningNode {
    node: Node,
    /// Ends the server. Not the shutdown of the process: gateways in the same process drain first.
    stop: CancellationToken,
}

impl RunningNode {
    /// For a gateway of the same process.
    pub fn serve_in_memory(node: Node, incoming: ReceiverStream<io::Result<DuplexStream>>, tasks: &Tasks) -> Self {
        let stop = CancellationToken::new();
        let services = node.services();
        let ended = stop.clone().cancelled_owned();
        tasks.spawn(Kind::Listener, "node services", async move {
            let server = Server::builder().add_routes(services);
            if let Err(error) = server.serve_with_incoming_shutdown(incoming, ended).await {
                tracing::error!(%error, "the node's services ended");
            }
        });
        Self { node, stop }
    }

    /// For other processes: mutual TLS, and only for the roles that may call.
    pub fn serve_tls(
        node: Node,
        listener: TcpListener,
        tls: &PeerTls,
        cluster: ClusterId,
        stop: CancellationToken,
        tasks: &Tasks,
    ) -> Self {
        let ended = stop.clone().cancelled_owned();
        let incoming = tls.incoming(listener, stop.clone());
        let is_node = peer_tls::only(&[Role::Node]);
        let server = Server::builder()
            .http2_keepalive_interval(Some(Duration::from_secs(20)))
            .layer(admission::layer(cluster, node.has_left()))
            .layer(node.relay())
            .add_routes(node.services_with_cluster(Arc::new(is_node)));
        tasks.spawn(Kind::Listener, "node services", async move {
            if let Err(error) = server.serve_with_incoming_shutdown(incoming, ended).await {
                tracing::error!(%error, "the node's services ended");
            }
        });
        Self { node, stop }
    }

    /// Hands leadership over, ends the server after its calls, then the node.
    pub fn end(self, tasks: &Tasks) -> BoxFuture<'_, Result<(), StopError>> {
        Box::pin(async move {
            match tokio::time::timeout(HAND_OVER_TIME_MAX, self.node.hand_over()).await {
                Ok(0) => {}
                Ok(stayed) => tracing::warn!(
                    stayed,
                    "leadership transfer failed for these shards; they will elect a leader"
                ),
                Err(_) => tracing::warn!("handing shards over took too long; they elect a leader later"),
            }
            self.node.end_streams();
            self.stop.cancel();
            if !tasks.finish(DRAIN_TIME_MAX).await {
                tracing::warn!("tasks still ran at the end of the drain time");
            }
            self.node.shutdown(DRAIN_TIME_MAX).await.map_err(StopError)
        })
    }
}
