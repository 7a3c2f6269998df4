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
pub(crate) struct ProposalQueue(Mutex<Batch>);

#[derive(Default)]
struct Batch {
    proposals: Vec<(Command, Responder, Arc<Permit>)>,
    progress: Arc<BatchProgress>,
}

/// How far the proposals of one handing over got.
#[derive(Default)]
struct BatchProgress {
    submitted: AtomicUsize,
    error: OnceLock<Fatal<Types>>,
}

/// The place of one proposal.
pub(crate) struct Ticket {
    progress: Arc<BatchProgress>,
    index: usize,
}

impl ProposalQueue {
    /// Hands a proposal over as soon as everything has run that is ready to run now. Whoever stops waiting for the answer
    /// stops nothing.
    pub(crate) fn push(
        self: &Arc<Self>,
        raft: &Consensus,
        command: Command,
        responder: Responder,
        permit: Arc<Permit>,
    ) -> Ticket {
        let mut batch = self.0.lock();
        let ticket = Ticket {
            progress: Arc::clone(&batch.progress),
            index: batch.proposals.len(),
        };
        batch.proposals.push((command, responder, permit));
        drop(batch);
        if ticket.index == 0 {
            #[expect(
                clippy::disallowed_methods,
                reason = "it ends when consensus has taken what waits, or has ended"
            )]
            tokio::spawn(submit_batch(Arc::clone(self), raft.clone()));
        }
        ticket
    }
}

impl Ticket {
    /// Why consensus never saw the proposal, once its responder is gone. None: it may have.
    pub(crate) fn submit_error(&self) -> Option<&Fatal<Types>> {
        let error = self.progress.error.get()?;
        (self.index >= self.progress.submitted.load(Ordering::Acquire)).then_some(error)
    }
}

async fn submit_batch(queue: Arc<ProposalQueue>, raft: Consensus) {
    yield_to_ready_tasks().await;
    let Batch { proposals, progress } = mem::take(&mut *queue.0.lock());
    let mut proposals = proposals.into_iter();
    for (command, responder, _permit) in proposals.by_ref() {
        if let Err(fatal) = raft.client_write_ff(command, Some(responder)).await {
            // Before the others lose their responders, and look here.
            let _ = progress.error.set(fatal);
            return;
        }
        progress.submitted.fetch_add(1, Ordering::Release);
    }
}

/// Lets everything run first that is ready to run. Not tokio's `yield_now`, which waits for its own worker thread alone,
/// whatever that is busy with.
async fn yield_to_ready_tasks() {
    let mut has_yielded = false;
    std::future::poll_fn(|cx| {
        if mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
