//! The end of a connection whose server ends. HTTP/2 waits for a last answer of the peer, and one that is cut off or
//! stopped never gives it: it would keep the whole process from ending.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Sleep;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

/// A peer that works answers within one round trip.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct CloseTimeout {
    shutdown: CancellationToken,
    state: State,
}

enum State {
    Open(Pin<Box<WaitForCancellationFutureOwned>>),
    /// The server ends, and nothing came from the peer since.
    AwaitingPeer(Pin<Box<Sleep>>),
    /// Its calls may take what time the server gives them.
    PeerResponded,
    TimedOut,
}

impl CloseTimeout {
    pub(super) fn new(shutdown: CancellationToken) -> Self {
        let state = State::Open(Box::pin(shutdown.clone().cancelled_owned()));
        Self { shutdown, state }
    }

    /// Bytes came from the peer.
    pub(super) fn on_bytes_received(&mut self) {
        if self.shutdown.is_cancelled() {
            self.state = State::PeerResponded;
        }
    }

    /// To be asked while nothing comes from the peer: ready once it is given up.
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

    /// An error once the peer is given up, so that nobody waits for room to write to it.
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
