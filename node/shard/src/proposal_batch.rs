//! Batches proposals before they are submitted to Raft (write coalescing).
//!
//! Proposals that arrive together are submitted together, in the order of their arrival. Tokio runs a woken task right after the
//! task that woke it, so without this queue Raft would start on the first proposal alone. Each entry would then need its own
//! sync, its own append to every follower and its own apply batch.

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

/// Proposals that wait to be submitted. Each keeps its admission permit even if its caller has cancelled, so admission control
/// bounds the queue.
#[derive(Default)]
pub(crate) struct ProposalQueue(Mutex<Batch>);

#[derive(Default)]
struct Batch {
    proposals: Vec<(Command, Responder, Arc<Permit>)>,
    progress: Arc<BatchProgress>,
}

/// How many proposals of a batch were submitted, and the error that stopped the rest.
#[derive(Default)]
struct BatchProgress {
    submitted: AtomicUsize,
    error: OnceLock<Fatal<Types>>,
}

/// Identifies one proposal within its batch.
pub(crate) struct Ticket {
    progress: Arc<BatchProgress>,
    index: usize,
}

impl ProposalQueue {
    /// Queues a proposal, to be submitted after all tasks that are ready have run. It is submitted even if the caller stops
    /// waiting for the result.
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
    /// The error that kept the proposal from reaching Raft. `None` means that it may have reached Raft. Call this only after the
    /// proposal's responder was dropped.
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
            // Set the error before the remaining responders are dropped, because their callers then read it.
            let _ = progress.error.set(fatal);
            return;
        }
        progress.submitted.fetch_add(1, Ordering::Release);
    }
}

/// Yields to the tasks that are ready to run. Tokio's `yield_now` does not fit: it resumes only when its own worker thread is
/// free, however long that thread stays busy.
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
