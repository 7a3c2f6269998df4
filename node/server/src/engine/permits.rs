//! A semaphore that serves tenants in turn, and within a tenant its keys.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use waggle_config::runtime::fair_queue::{FairQueue, Flow};

/// The gateways' limits on calls in flight bound its queue.
pub(crate) struct Permits {
    per_key_max: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    free: usize,
    held: HashMap<Flow, usize>,
    waiting: FairQueue<oneshot::Sender<Permit>>,
}

/// Passes to the next waiter when it is dropped.
pub(crate) struct Permit {
    /// `None` once it has been given back.
    permits: Option<Arc<Permits>>,
    flow: Flow,
}

impl Permits {
    pub(crate) fn new(count: usize, per_key_max: usize) -> Arc<Self> {
        Arc::new(Self {
            per_key_max: per_key_max.max(1),
            state: Mutex::new(State {
                free: count.max(1),
                ..State::default()
            }),
        })
    }

    pub(crate) fn has_spare(&self) -> bool {
        let state = self.state.lock();
        state.free > 0 && state.waiting.is_empty()
    }

    /// Cancel-safe.
    pub(crate) async fn acquire(self: &Arc<Self>, flow: &Flow) -> Permit {
        let (grant, granted) = oneshot::channel();
        self.state.lock().waiting.insert(flow, grant, |_| true);
        self.grant();
        granted.await.expect("a waiter leaves the queue only with a permit")
    }

    fn grant(self: &Arc<Self>) {
        while let Some((flow, waiter)) = self.next_waiter() {
            let permits = Some(Arc::clone(self));
            // Dropping the permit of a cancelled waiter would recurse once for each of them.
            if let Err(mut unwanted) = waiter.send(Permit { permits, flow }) {
                unwanted.give_back();
            }
        }
    }

    fn next_waiter(&self) -> Option<(Flow, oneshot::Sender<Permit>)> {
        let State { free, held, waiting } = &mut *self.state.lock();
        if *free == 0 {
            return None;
        }
        let (flow, waiter) = waiting.pop(|flow| held.get(flow).is_none_or(|count| *count < self.per_key_max))?;
        *free -= 1;
        *held.entry(flow.clone()).or_default() += 1;
        Some((flow, waiter))
    }
}

impl Permit {
    fn give_back(&mut self) -> Option<Arc<Permits>> {
        let permits = self.permits.take()?;
        let mut state = permits.state.lock();
        state.free += 1;
        match state.held.get_mut(&self.flow) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = state.held.remove(&self.flow),
        }
        drop(state);
        Some(permits)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if let Some(permits) = self.give_back() {
            permits.grant();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use futures::stream::FuturesUnordered;
    use futures::{FutureExt as _, StreamExt as _};

    use super::*;

    /// How many calls finish before the last one, if all take equally long.
    fn finished_before_last(permits: &Arc<Permits>, calls: &[Flow]) -> usize {
        let mut waiting: FuturesUnordered<_> = calls.iter().map(|flow| permits.acquire(flow)).collect();
        let mut running = VecDeque::new();
        let mut finish_one = || {
            while let Some(Some(permit)) = waiting.next().now_or_never() {
                running.push_back(permit);
            }
            running.pop_front().unwrap().flow.clone()
        };
        (0..calls.len()).find(|_| Some(&finish_one()) == calls.last()).unwrap()
    }

    #[test]
    fn at_most_six_of_32_queued_calls_finish_before_that_of_another_tenant_or_key() {
        let one_key = vec![Flow::new("a", "x"); 32];
        let many_keys = Vec::from_iter((0..32).map(|key| Flow::new("a", &key.to_string())));
        for (theirs, ours, count) in [
            (&one_key, Flow::new("b", "x"), 8),
            (&one_key, Flow::new("a", "y"), 8),
            (&one_key, Flow::new("a", "y"), 4),
            (&many_keys, Flow::new("b", "x"), 4),
        ] {
            let calls = [theirs.clone(), vec![ours]].concat();
            let before = finished_before_last(&Permits::new(count, 4), &calls);
            assert!(before <= 6, "{before}");
        }
    }

    #[test]
    fn cancelled_waiters_keep_no_permit() {
        let permits = Permits::new(1, 1);
        let flow = Flow::default();
        let held = permits.acquire(&flow).now_or_never().unwrap();
        for _ in 0..10_000 {
            assert!(permits.acquire(&flow).now_or_never().is_none());
        }
        let mut granted_and_cancelled = Box::pin(permits.acquire(&flow));
        assert!(granted_and_cancelled.as_mut().now_or_never().is_none());
        drop(held);
        assert!(!permits.has_spare());
        drop(granted_and_cancelled);
        assert!(permits.has_spare() && permits.state.lock().held.is_empty());
    }
}
