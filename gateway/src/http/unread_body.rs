//! Discards the rest of an HTTP/1 request body that was refused before its end.
//!
//! Closing a socket with unread bytes resets the connection (RFC 9112, 9.6). A client that is still sending would see a broken
//! pipe instead of the refusal.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http::header::EXPECT;
use http_body_util::BodyExt;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use tokio::sync::mpsc;
use waggle_config::limits::UPLOAD_BYTES_MAX;

/// The connection is closed if the rest takes longer, or is larger than an upload may be.
const DISCARD_TIME_MAX: Duration = Duration::from_secs(30);

/// A request body that hands its unread rest to its connection when it is dropped.
pub(super) struct Tracked {
    /// None once it has ended.
    body: Option<Incoming>,
    /// With `Expect: 100-continue`, the client sends nothing until the body is read.
    is_sent: bool,
    unread: mpsc::Sender<Incoming>,
}

impl Tracked {
    pub(super) fn wrap(request: Request<Incoming>, unread: &mpsc::Sender<Incoming>) -> Request<Self> {
        let is_sent = !request.headers().contains_key(EXPECT);
        request.map(|body| Self {
            body: Some(body),
            is_sent,
            unread: unread.clone(),
        })
    }
}

impl Body for Tracked {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        self.is_sent = true;
        let Some(body) = &mut self.body else {
            return Poll::Ready(None);
        };
        let frame = ready!(Pin::new(body).poll_frame(cx));
        if frame.is_none() {
            self.body = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map_or(SizeHint::with_exact(0), Body::size_hint)
    }
}

impl Drop for Tracked {
    fn drop(&mut self) {
        if let Some(body) = self.body.take().filter(|body| self.is_sent && !body.is_end_stream()) {
            // This fails if the connection has ended.
            let _ = self.unread.try_send(body);
        }
    }
}

/// Runs beside a connection, and ends when no request of it is left.
pub(super) async fn discard(mut unread: mpsc::Receiver<Incoming>) {
    while let Some(mut body) = unread.recv().await {
        let to_its_end = async {
            let mut discarded = 0;
            while discarded <= UPLOAD_BYTES_MAX
                && let Some(Ok(frame)) = body.frame().await
            {
                discarded += frame.data_ref().map_or(0, Bytes::len);
            }
        };
        let _ = tokio::time::timeout(DISCARD_TIME_MAX, to_its_end).await;
    }
}
