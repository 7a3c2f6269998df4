//! The calling side.

use std::pin::Pin;

use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use prost::Message;
use tonic::body::Body;
use tonic::client::{Grpc, GrpcService};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::{Body as HttpBody, StdError};
use tonic::{Request, Response, Status, Streaming};

use super::codec::BytesCodec;
use super::{decode, encode};

/// A channel to a server, with or without an interceptor.
pub trait Transport:
    GrpcService<Body, ResponseBody: HttpBody<Data = Bytes, Error: Into<StdError> + Send> + Send + 'static>
{
}

impl<T> Transport for T where
    T: GrpcService<Body, ResponseBody: HttpBody<Data = Bytes, Error: Into<StdError> + Send> + Send + 'static>
{
}

/// The encoded messages of a request.
pub struct Messages(Pin<Box<dyn Stream<Item = Bytes> + Send>>);

/// Calls any method of any service.
#[derive(Clone, Debug)]
pub struct Client<T>(Grpc<T>);

impl<T: Transport> Client<T> {
    pub fn new(transport: T) -> Self {
        Self(Grpc::new(transport))
    }

    /// The default is 4 MiB.
    #[must_use]
    pub fn max_decoding_message_size(self, bytes: usize) -> Self {
        Self(self.0.max_decoding_message_size(bytes))
    }

    /// The default is no limit.
    #[must_use]
    pub fn max_encoding_message_size(self, bytes: usize) -> Self {
        Self(self.0.max_encoding_message_size(bytes))
    }

    /// Calls a method that responds with one message.
    pub async fn call(&mut self, path: &'static str, request: Request<Messages>) -> Result<Response<Bytes>, Status> {
        self.ready().await?;
        let path = PathAndQuery::from_static(path);
        self.0.client_streaming(request, path, BytesCodec).await
    }

    /// Calls a method that responds with a stream.
    pub(crate) async fn open(
        &mut self,
        path: &'static str,
        request: Request<Messages>,
    ) -> Result<Response<Streaming<Bytes>>, Status> {
        self.ready().await?;
        let path = PathAndQuery::from_static(path);
        self.0.streaming(request, path, BytesCodec).await
    }

    async fn ready(&mut self) -> Result<(), Status> {
        let ready = self.0.ready().await;
        ready.map_err(|error| Status::unknown(format!("Service was not ready: {}", error.into())))
    }
}

impl Stream for Messages {
    type Item = Bytes;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut std::task::Context<'_>) -> std::task::Poll<Option<Bytes>> {
        self.0.poll_next_unpin(context)
    }
}

/// The messages of a request that has only one.
pub fn single(message: Bytes) -> Messages {
    Messages(Box::pin(futures::stream::iter([message])))
}

pub(crate) fn encode_request(request: Request<impl Message>) -> Request<Messages> {
    let (metadata, extensions, message) = request.into_parts();
    Request::from_parts(metadata, extensions, single(encode(&message)))
}

pub(crate) fn encode_stream(messages: impl Stream<Item: Message> + Send + 'static) -> Messages {
    Messages(Box::pin(messages.map(|message| encode(&message))))
}

pub(crate) fn decode_response<M: Message + Default>(response: Response<Bytes>) -> Result<Response<M>, Status> {
    let (metadata, bytes, extensions) = response.into_parts();
    Ok(Response::from_parts(metadata, decode(&bytes)?, extensions))
}
