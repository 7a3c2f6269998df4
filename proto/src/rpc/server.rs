//! The serving side.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt as _};
use prost::Message;
use tonic::body::Body;
use tonic::codegen::{Body as HttpBody, StdError, http};
use tonic::server::{Grpc, StreamingService};
use tonic::service::Routes;
use tonic::{Request, Response, Status, Streaming};

use super::codec::BytesCodec;
use super::{decode, encode};

pub(crate) type Incoming = Request<Streaming<Bytes>>;
pub(crate) type Reply = Result<Response<Outgoing>, Status>;
type Outgoing = BoxStream<'static, Result<Bytes, Status>>;

/// Decodes a request, calls the service's method of that name, and encodes its response.
#[tonic::async_trait]
pub(crate) trait Handler: Send + Sync {
    async fn handle(&self, method: &str, request: Incoming) -> Reply;
}

/// Any gRPC service, as an HTTP service.
#[derive(Clone)]
pub struct Service {
    name: &'static str,
    handler: Arc<dyn Handler>,
    bytes_max: usize,
}

impl Service {
    pub(crate) fn new(name: &'static str, handler: Arc<dyn Handler>, bytes_max: usize) -> Self {
        Self {
            name,
            handler,
            bytes_max,
        }
    }

    /// The pattern of its methods' paths, for a router.
    pub fn route(&self) -> String {
        format!("/{}/{{*method}}", self.name)
    }

    fn serve(&self, request: http::Request<Body>) -> BoxFuture<'static, Result<http::Response<Body>, Infallible>> {
        // The path is `/SERVICE/METHOD`.
        let method = request.uri().path().splitn(3, '/').nth(2).unwrap_or_default();
        let call = Call {
            handler: Arc::clone(&self.handler),
            method: method.to_owned(),
        };
        let mut grpc = Grpc::new(BytesCodec)
            .max_decoding_message_size(self.bytes_max)
            .max_encoding_message_size(self.bytes_max);
        Box::pin(async move { Ok(grpc.streaming(call, request).await) })
    }
}

impl<B> tonic::codegen::Service<http::Request<B>> for Service
where
    B: HttpBody<Data = Bytes, Error: Into<StdError>> + Send + 'static,
{
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<B>) -> Self::Future {
        self.serve(request.map(Body::new))
    }
}

/// Routes each call to its service. Any other call gets the status `Unimplemented`.
pub fn routes(services: Vec<Service>) -> Routes {
    let mut router = Routes::default().into_axum_router();
    for service in services {
        router = router.route_service(&service.route(), service);
    }
    router.into()
}

#[derive(Clone)]
struct Call {
    handler: Arc<dyn Handler>,
    method: String,
}

impl StreamingService<Bytes> for Call {
    type Response = Bytes;
    type ResponseStream = Outgoing;
    type Future = BoxFuture<'static, Reply>;

    fn call(&mut self, request: Incoming) -> Self::Future {
        let Self { handler, method } = self.clone();
        Box::pin(async move { handler.handle(&method, request).await })
    }
}

/// Receives the request of a method that takes no stream.
pub(crate) async fn only_message(request: Incoming) -> Result<Request<Bytes>, Status> {
    let (metadata, extensions, mut messages) = request.into_parts();
    let Some(message) = messages.message().await? else {
        return Err(Status::internal("the request has no message"));
    };
    if messages.message().await?.is_some() {
        return Err(Status::internal("the request has more than one message"));
    }
    Ok(Request::from_parts(metadata, extensions, message))
}

pub(crate) fn decode_request<M: Message + Default>(request: Request<Bytes>) -> Result<Request<M>, Status> {
    let (metadata, extensions, bytes) = request.into_parts();
    Ok(Request::from_parts(metadata, extensions, decode(&bytes)?))
}

pub(crate) fn encode_reply(reply: Result<Response<impl Message>, Status>) -> Reply {
    match reply {
        Ok(response) => {
            let (metadata, message, extensions) = response.into_parts();
            Ok(Response::from_parts(metadata, single(encode(&message)), extensions))
        }
        Err(status) => Err(status),
    }
}

fn single(message: Bytes) -> Outgoing {
    futures::stream::iter([Ok(message)]).boxed()
}

pub(crate) fn encode_streamed_reply<M: Message>(
    reply: Result<Response<impl Stream<Item = Result<M, Status>> + Send + 'static>, Status>,
) -> Reply {
    let (metadata, messages, extensions) = reply?.into_parts();
    let encoded = messages.map(|message| Ok(encode(&message?)));
    Ok(Response::from_parts(metadata, encoded.boxed(), extensions))
}
