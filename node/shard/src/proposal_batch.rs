//! Proposals on their way to consensus.
//!
//! Calls that arrive together are handed over together. Consensus would else begin with the first of them, because the
//! scheduler runs a task right after the one that woke it; and each entry would have a sync, an append to every follower and
//! a run of apply of its own.

use std::mem;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::Poll;

use openraft::errors::Fatal;
use parking_lot::Mutex;

use crate::handle::Consensus;
use crate::propose::Permit;
use crate::types::{Command, Types};

type Responder = openraft::type_config::alias::WriteResponderOf<Types>;

/// What waits to be handed over. Each proposal holds its room, also when its caller has given up: so admission bounds it.
#[derive(Default)]
pub(crate) struct Outbox(Mutex<Waiting>);

#[derive(Default)]
struct Waiting {
    proposals: Vec<(Command, Responder, Arc<Permit>)>,
    course: Arc<BatchProgress>,
}

/// How far the proposals of one handing over got.
#[derive(Default)]
struct BatchProgress {
    taken: AtomicUsize,
    refused: OnceLock<Fatal<Types>>,
}

/// The place of one proposal.
pub(crate) struct Place {
    course: Arc<BatchProgress>,
    number: usize,
}

impl Outbox {
    /// Hands a proposal over as soon as everything has run that is ready to run now. Whoever stops waiting for the answer
    /// stops nothing.
    pub(crate) fn put(
        self: &Arc<Self>,
        raft: &Consensus,
        command: Command,
        responder: Responder,
        room: Arc<Permit>,
    ) -> Place {
        let mut waiting = self.0.lock();
        let place = Place {
            course: Arc::clone(&waiting.course),
            number: waiting.proposals.len(),
        };
        waiting.proposals.push((command, responder, room));
        drop(waiting);
        if place.number == 0 {
            #[expect(
                clippy::disallowed_methods,
                reason = "it ends when consensus has taken what waits, or has ended"
            )]
            tokio::spawn(hand_over(Arc::clone(self), raft.clone()));
        }
        place
    }
}

impl Place {
    /// Why consensus never saw the proposal, once its responder is gone. None: it may have.
    pub(crate) fn refused(&self) -> Option<&Fatal<Types>> {
        let refused = self.course.refused.get()?;
        (self.number >= self.course.taken.load(Ordering::Acquire)).then_some(refused)
    }
}

async fn hand_over(outbox: Arc<Outbox>, raft: Consensus) {
    last_in_line().await;
    let Waiting { proposals, course } = mem::take(&mut *outbox.0.lock());
    let mut proposals = proposals.into_iter();
    for (command, responder, _room) in proposals.by_ref() {
        if let Err(fatal) = raft.client_write_ff(command, Some(responder)).await {
            // Before the others lose their responders, and look here.
            let _ = course.refused.set(fatal);
            return;
        }
        course.taken.fetch_add(1, Ordering::Release);
    }
}

/// Lets everything run first that is ready to run. Not tokio's `yield_now`, which waits for its own worker thread alone,
/// whatever that is busy with.
async fn last_in_line() {
    let mut has_waited = false;
    std::future::poll_fn(|cx| {
        if mem::replace(&mut has_waited, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
