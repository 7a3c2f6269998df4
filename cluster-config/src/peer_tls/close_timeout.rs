//! Limits how long a graceful shutdown waits for an unresponsive peer.
//!
//! An HTTP/2 server that shuts down sends GOAWAY and a PING, and waits for the acknowledgement. A partitioned or paused peer
//! never sends it, which would keep the process from exiting. A connection therefore fails if it receives nothing within
//! [`CLOSE_TIMEOUT`] of the start of the shutdown. Any received byte cancels the timeout permanently.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Sleep;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

/// A healthy peer responds within one round trip, which is far shorter.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct CloseTimeout {
    shutdown: CancellationToken,
    state: State,
}

enum State {
    /// No shutdown has been observed. The future completes when one begins.
    Open(Pin<Box<WaitForCancellationFutureOwned>>),
    /// The server is shutting down, and has received nothing from the peer since the shutdown began.
    AwaitingPeer(Pin<Box<Sleep>>),
    /// The peer responded during the shutdown. Only the server's own deadlines limit its remaining calls.
    PeerResponded,
    TimedOut,
}

impl CloseTimeout {
    pub(super) fn new(shutdown: CancellationToken) -> Self {
        let state = State::Open(Box::pin(shutdown.clone().cancelled_owned()));
        Self { shutdown, state }
    }

    /// Cancels the timeout if the shutdown has begun. Bytes received earlier do not show that the peer is still reachable.
    pub(super) fn on_bytes_received(&mut self) {
        if self.shutdown.is_cancelled() {
            self.state = State::PeerResponded;
        }
    }

    /// Drives the timer, and returns the error once it has expired. The caller must poll this whenever a read is pending.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        if let State::Open(shutdown) = &mut self.state {
            std::task::ready!(shutdown.as_mut().poll(cx));
            self.state = State::AwaitingPeer(Box::pin(tokio::time::sleep(CLOSE_TIMEOUT)));
        }
        if let State::AwaitingPeer(timer) = &mut self.state {
            std::task::ready!(timer.as_mut().poll(cx));
            self.state = State::TimedOut;
        }
        match self.state {
            State::TimedOut => Poll::Ready(timeout_error()),
            _ => Poll::Pending,
        }
    }

    /// Fails once the timeout has expired, so that no write waits for buffer space that the peer will never free.
    pub(super) fn check(&self) -> io::Result<()> {
        match self.state {
            State::TimedOut => Err(timeout_error()),
            _ => Ok(()),
        }
    }
}

fn timeout_error() -> io::Error {
    io::Error::new(
        io::ErrorKind::TimedOut,
        "the peer did not acknowledge the server's shutdown",
    )
}
