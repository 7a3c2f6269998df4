//! Passes calls on for gateways that cannot reach the node that they want: the network between the two may be cut while both
//! reach this node. One step only, and never what nodes say to each other, because the other node hears this one, not the
//! gateway.

use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::{BoxFuture, Either};
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request, Response, Uri};
use tonic::{Code, Status};
use tower::{Layer, Service};
use waggle_config::certificates::{Role, Subject};
use waggle_domain::cluster::meta::NodeId;
use waggle_proto::introduction::RELAY_HEADER;

use crate::cluster::Peers;

/// The service that only nodes may call.
const FOR_NODES: &str = "/waggle.wire.v1.ClusterService/";

/// Belongs behind the check of who calls.
#[derive(Clone)]
pub struct RelayLayer {
    node: NodeId,
    /// Channels of its own: what is passed on must not wait with the log, nor the log with it.
    peers: Arc<Peers>,
}

impl RelayLayer {
    pub(crate) fn new(node: NodeId, peers: &Peers) -> Self {
        Self {
            node,
            peers: Arc::new(peers.with_own_channels()),
        }
    }

    async fn pass_on(self, to: NodeId, mut request: Request<Body>) -> Result<Response<Body>, Status> {
        let caller = request.extensions().get::<Subject>().map(|subject| subject.role);
        if caller != Some(Role::Gateway) || request.uri().path().starts_with(FOR_NODES) {
            return Err(Status::permission_denied("only gateway calls are relayed"));
        }
        // The channel knows the address.
        let path = request.uri().path_and_query().cloned();
        *request.uri_mut() = path.map_or_else(Uri::default, Uri::from);
        let unavailable = |why: String| {
            Status::new(
                Code::Unavailable,
                format!("{to} is unreachable from {}: {why}", self.node),
            )
        };
        let mut channel = self
            .peers
            .channel(to, "")
            .map_err(|error| unavailable(error.to_string()))?;
        std::future::poll_fn(|context| channel.poll_ready(context))
            .await
            .map_err(|error| unavailable(error.to_string()))?;
        channel
            .call(request)
            .await
            .map_err(|error| unavailable(error.to_string()))
    }
}

impl<S> Layer<S> for RelayLayer {
    type Service = Relay<S>;

    fn layer(&self, inner: S) -> Relay<S> {
        Relay {
            layer: self.clone(),
            inner,
        }
    }
}

/// See [`RelayLayer`].
#[derive(Clone)]
pub struct Relay<S> {
    layer: RelayLayer,
    inner: S,
}

impl<S> Service<Request<Body>> for Relay<S>
where
    S: Service<Request<Body>, Response = Response<Body>>,
    S::Error: 'static,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Either<S::Future, BoxFuture<'static, Result<Response<Body>, S::Error>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let to = wanted(request.headers()).filter(|to| *to != self.layer.node);
        // So that the other node passes nothing on.
        request.headers_mut().remove(RELAY_HEADER);
        let Some(to) = to else {
            return Either::Left(self.inner.call(request));
        };
        let layer = self.layer.clone();
        Either::Right(Box::pin(async move {
            let answer = layer.pass_on(to, request).await;
            Ok(answer.unwrap_or_else(Status::into_http))
        }))
    }
}

fn wanted(headers: &HeaderMap) -> Option<NodeId> {
    let number = headers.get(RELAY_HEADER)?.to_str().ok()?;
    number.parse().ok().map(NodeId)
}
