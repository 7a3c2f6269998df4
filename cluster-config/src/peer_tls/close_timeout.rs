//! The end of a connection whose server ends. HTTP/2 waits for a last answer of the peer, and one that is cut off or
//! stopped never gives it: it would keep the whole process from ending.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Sleep;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

/// A peer that works answers within one round trip.
pub(super) const ANSWER_TIME_MAX: Duration = Duration::from_secs(3);

pub(super) struct CloseTimeout {
    ending: CancellationToken,
    state: State,
}

enum State {
    Open(Pin<Box<WaitForCancellationFutureOwned>>),
    /// The server ends, and nothing came from the peer since.
    Said(Pin<Box<Sleep>>),
    /// Its calls may take what time the server gives them.
    Answered,
    GivenUp,
}

impl CloseTimeout {
    pub(super) fn new(ending: CancellationToken) -> Self {
        let state = State::Open(Box::pin(ending.clone().cancelled_owned()));
        Self { ending, state }
    }

    /// Bytes came from the peer.
    pub(super) fn heard(&mut self) {
        if self.ending.is_cancelled() {
            self.state = State::Answered;
        }
    }

    /// To be asked while nothing comes from the peer: ready once it is given up.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        if let State::Open(ending) = &mut self.state {
            std::task::ready!(ending.as_mut().poll(cx));
            self.state = State::Said(Box::pin(tokio::time::sleep(ANSWER_TIME_MAX)));
        }
        if let State::Said(patience) = &mut self.state {
            std::task::ready!(patience.as_mut().poll(cx));
            self.state = State::GivenUp;
        }
        match self.state {
            State::GivenUp => Poll::Ready(given_up()),
            _ => Poll::Pending,
        }
    }

    /// An error once the peer is given up, so that nobody waits for room to write to it.
    pub(super) fn check(&self) -> io::Result<()> {
        match self.state {
            State::GivenUp => Err(given_up()),
            _ => Ok(()),
        }
    }
}

fn given_up() -> io::Error {
    io::Error::new(
        io::ErrorKind::TimedOut,
        "the peer did not acknowledge the server's shutdown",
    )
}
