//! Lets a number of calls run at once, and a bounded number wait in the order of their arrival.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Calls that may wait, for each that may run.
const WAITING_PER_RUNNING: usize = 8;
/// Less than the packages' timeout, so that a caller learns why.
const WAIT_MAX: Duration = Duration::from_secs(8);

pub(super) struct Queue {
    running: Arc<Semaphore>,
    waiting: Semaphore,
}

impl Queue {
    pub(super) fn new(running_max: usize) -> Self {
        Self {
            running: Arc::new(Semaphore::new(running_max)),
            waiting: Semaphore::new(running_max * WAITING_PER_RUNNING),
        }
    }

    /// `None` if the queue is full, or the call's turn did not come in time.
    pub(super) async fn enter(&self) -> Option<OwnedSemaphorePermit> {
        let _place = self.waiting.try_acquire().ok()?;
        let permit = Arc::clone(&self.running).acquire_owned();
        tokio::time::timeout(WAIT_MAX, permit).await.ok()?.ok()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_burst_waits_in_order_until_the_queue_is_full() {
        let queue = Queue::new(1);
        let running = queue.enter().await;
        let mut waiting: Vec<_> = (0..WAITING_PER_RUNNING).map(|_| Box::pin(queue.enter())).collect();
        assert!(waiting.iter_mut().all(|call| call.now_or_never().is_none()));
        assert!(matches!(queue.enter().now_or_never(), Some(None)));
        drop(running);
        for call in waiting {
            assert!(call.await.is_some());
        }
    }
}
