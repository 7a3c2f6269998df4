//! gRPC calls as streams of encoded messages. All methods share one client and one server, which `build/services.rs` gives types.
//!
//! tonic's transport is generic over the message, so a typed codec would compile it again for each of a hundred methods.

mod client;
mod codec;
mod server;

use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use prost::Message;
use tonic::Status;

pub use client::{Client, Messages, Transport, single};
pub(crate) use client::{decode_response, encode_request, encode_stream};
pub(crate) use server::{Handler, Incoming, Reply, decode_request, encode_reply, encode_streamed_reply, only_message};
pub use server::{Service, routes};

/// A method of a service, with the types of its messages.
#[derive(Debug)]
pub struct Method<In, Out> {
    /// Such as `/waggle.wire.v1.MemoryService/Query`.
    pub path: &'static str,
    messages: PhantomData<fn(In) -> Out>,
}

impl<In, Out> Method<In, Out> {
    pub(crate) const fn at(path: &'static str) -> Self {
        Self {
            path,
            messages: PhantomData,
        }
    }
}

pub fn encode(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}

/// gRPC prescribes the status `Internal` for a message that cannot be parsed.
pub fn decode<M: Message + Default>(bytes: &[u8]) -> Result<M, Status> {
    M::decode(bytes).map_err(malformed)
}

fn malformed(error: prost::DecodeError) -> Status {
    Status::internal(error.to_string())
}

/// The messages that the other side of a call streams.
#[derive(Debug)]
pub struct Streaming<M> {
    encoded: tonic::Streaming<Bytes>,
    message: PhantomData<fn() -> M>,
}

impl<M> From<tonic::Streaming<Bytes>> for Streaming<M> {
    fn from(encoded: tonic::Streaming<Bytes>) -> Self {
        Self {
            encoded,
            message: PhantomData,
        }
    }
}

impl<M: Message + Default> Streaming<M> {
    /// The next message, or `None` at the end of the stream. Dropping the future loses no message.
    pub async fn message(&mut self) -> Result<Option<M>, Status> {
        self.next().await.transpose()
    }
}

impl<M: Message + Default> Stream for Streaming<M> {
    type Item = Result<M, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let next = std::task::ready!(self.encoded.poll_next_unpin(context));
        Poll::Ready(next.map(|bytes| decode(&bytes?)))
    }
}
