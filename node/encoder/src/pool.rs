//! The threads that embed, and the one queue in front of them.
//!
//! Texts wait one by one, not in batches: padding a batch would cost a third more, and a long import must not hold back
//! a query. Tenants and their keys take turns, and a key's queries go before its writes. Texts that were stored without their
//! vectors get few turns while anybody waits. The queue is bounded in texts; who is refused retries or defers the vector.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use tokio::sync::oneshot;
use waggle_config::runtime::fair_queue::{FairQueue, Flow};

use super::{Divided, Embedding, Encoder};

/// Before the first text was measured; about one core of a small server.
const NANOS_PER_TOKEN_ASSUMED: u64 = 180_000;
/// English text has a little more than four bytes per token, code a little less.
const BYTES_PER_TOKEN: usize = 4;
/// One late text follows so many others, so that a flood of queries cannot keep another tenant's vectors away for ever.
const LATE_AFTER: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Priority {
    /// Somebody waits for an answer.
    Query,
    Write,
    /// The text is stored; nobody waits. [`EncoderPool::estimated_wait`] leaves it out, because writes go before it.
    Late,
}

/// The batch was not taken, not even in part.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "the encoder's queue has {waiting} of at most {queue_texts_max} texts and cannot take {refused} more; retry, or commit \
     without a vector"
)]
pub struct QueueFull {
    pub waiting: usize,
    pub refused: usize,
    pub queue_texts_max: usize,
}

/// The pool was shut down before the batch was done.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the encoder is shutting down; retry on another node")]
pub struct PoolStopped;

/// The embeddings of one batch, in the order of its texts. Dropping it cancels what has not begun.
#[derive(Debug)]
pub struct Receiver(oneshot::Receiver<Vec<Embedding>>);

impl Receiver {
    /// Cancel-safe: nothing is lost but the wish for the answer.
    pub async fn wait(self) -> Result<Vec<Embedding>, PoolStopped> {
        self.0.await.map_err(|_| PoolStopped)
    }

    /// For threads outside of the async runtime.
    ///
    /// # Panics
    /// When called from an async task.
    #[cfg(test)]
    pub(crate) fn wait_blocking(self) -> Result<Vec<Embedding>, PoolStopped> {
        self.0.blocking_recv().map_err(|_| PoolStopped)
    }
}

/// A handle to the encoder threads. They end with [`shutdown`](Self::shutdown) or with the last handle.
#[derive(Clone)]
pub struct EncoderPool(Arc<Owner>);

struct Owner {
    shared: Arc<Shared>,
    threads: Mutex<Vec<JoinHandle<()>>>,
    threads_count: usize,
}

struct Shared {
    encoder: Arc<Encoder>,
    queue: Mutex<Queue>,
    work: Condvar,
    queue_texts_max: usize,
    nanos_per_token: AtomicU64,
}

#[derive(Default)]
struct Queue {
    /// Queries and writes.
    awaited: FairQueue<Text>,
    /// How many of those have overtaken the first late text.
    overtaken: usize,
    late: VecDeque<Text>,
    /// Estimated tokens of the queries and writes that wait or are being encoded.
    tokens: usize,
    closed: bool,
}

struct Text {
    batch: Arc<Mutex<Batch>>,
    index: usize,
    text: Divided,
    priority: Priority,
    tokens: usize,
}

struct Batch {
    done: Vec<Option<Vec<Embedding>>>,
    missing: usize,
    answer: Option<oneshot::Sender<Vec<Embedding>>>,
}

impl EncoderPool {
    /// Starts at least one thread.
    ///
    /// # Panics
    /// When the operating system gives no thread; a node cannot work on without.
    pub fn start(encoder: Arc<Encoder>, threads: usize, queue_texts_max: usize) -> EncoderPool {
        let threads_count = threads.max(1);
        let shared = Arc::new(Shared {
            encoder,
            queue: Mutex::default(),
            work: Condvar::new(),
            queue_texts_max,
            nanos_per_token: AtomicU64::new(NANOS_PER_TOKEN_ASSUMED),
        });
        let threads = (0..threads_count)
            .map(|index| {
                let shared = Arc::clone(&shared);
                std::thread::Builder::new()
                    .name(format!("encoder-{index}"))
                    .spawn(move || shared.work())
                    .expect("start an encoder thread")
            })
            .collect();
        EncoderPool(Arc::new(Owner {
            shared,
            threads: Mutex::new(threads),
            threads_count,
        }))
    }

    /// Takes all texts or none, in the turns of one key. A key that fills half of the queue gets no more room. The embeddings of a
    /// text's passages follow its own. After [`shutdown`](Self::shutdown) the receiver gives [`PoolStopped`].
    pub fn submit(&self, flow: &Flow, priority: Priority, texts: Vec<Divided>) -> Result<Receiver, QueueFull> {
        let (answer, receiver) = oneshot::channel();
        let receiver = Receiver(receiver);
        if texts.is_empty() {
            // The receiver is in hand, so it cannot have gone.
            let _ = answer.send(Vec::new());
            return Ok(receiver);
        }
        let shared = &self.0.shared;
        let batch = Arc::new(Mutex::new(Batch {
            done: vec![None; texts.len()],
            missing: texts.len(),
            answer: Some(answer),
        }));
        let mut queue = shared.queue.lock();
        if queue.closed {
            return Ok(receiver);
        }
        let waiting = queue.len();
        let has_its_share =
            *flow != Flow::default() && 2 * queue.awaited.items_of(flow).count() >= shared.queue_texts_max;
        if has_its_share || waiting + texts.len() > shared.queue_texts_max {
            return Err(QueueFull {
                waiting,
                refused: texts.len(),
                queue_texts_max: shared.queue_texts_max,
            });
        }
        for (index, text) in texts.into_iter().enumerate() {
            let tokens = if priority == Priority::Late {
                0
            } else {
                self.estimated_tokens_of(&text)
            };
            queue.tokens += tokens;
            queue.push(
                flow,
                Text {
                    batch: Arc::clone(&batch),
                    index,
                    text,
                    priority,
                    tokens,
                },
            );
            shared.work.notify_one();
        }
        Ok(receiver)
    }

    /// How long a write of `extra_tokens` would take from now, by the speed measured here lately. A key does not wait for all that
    /// others have queued.
    pub fn estimated_wait(&self, flow: &Flow, extra_tokens: usize) -> Duration {
        let queue = self.0.shared.queue.lock();
        let queued: usize = queue.awaited.items_of(flow).map(|text| text.tokens).sum();
        let in_turns = (queued + extra_tokens) * queue.awaited.turns_per_item(flow);
        self.time_of(in_turns.min(queue.tokens + extra_tokens))
    }

    fn time_of(&self, tokens: usize) -> Duration {
        let nanos = self.0.shared.nanos_per_token.load(Ordering::Relaxed);
        Duration::from_nanos((tokens as u64).saturating_mul(nanos) / self.0.threads_count as u64)
    }

    /// Tokens of a text for [`estimated_wait`](Self::estimated_wait), from its length alone.
    pub fn estimated_tokens(&self, text: &str) -> usize {
        estimated_tokens(text, self.0.shared.encoder.tokens_max())
    }

    /// The same for a text whose passages may take further passes.
    pub fn estimated_tokens_of(&self, text: &Divided) -> usize {
        estimated_tokens(&text.text, text.rows() * self.0.shared.encoder.tokens_max())
    }

    /// Texts that no thread has begun.
    pub fn queue_length(&self) -> usize {
        self.0.shared.queue.lock().len()
    }

    pub fn encoder(&self) -> &Arc<Encoder> {
        &self.0.shared.encoder
    }

    /// Lets every thread finish the text in its hands, drops the rest and waits for the threads.
    pub fn shutdown(&self) {
        self.0.close();
        let threads = std::mem::take(&mut *self.0.threads.lock());
        for thread in threads {
            // A thread that panicked has printed why; shutting down goes on.
            let _ = thread.join();
        }
    }
}

impl Owner {
    fn close(&self) {
        let dropped = {
            let mut queue = self.shared.queue.lock();
            queue.closed = true;
            (std::mem::take(&mut queue.awaited), std::mem::take(&mut queue.late))
        };
        self.shared.work.notify_all();
        // Outside of the lock: with the texts go their answers, and waiters wake up.
        drop(dropped);
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.close();
    }
}

impl Queue {
    fn len(&self) -> usize {
        self.awaited.len() + self.late.len()
    }

    fn push(&mut self, flow: &Flow, text: Text) {
        match text.priority {
            Priority::Query => self
                .awaited
                .insert(flow, text, |other| other.priority == Priority::Query),
            Priority::Write => self.awaited.insert(flow, text, |_| true),
            Priority::Late => self.late.push_back(text),
        }
    }

    fn next(&mut self) -> Option<Text> {
        if self.awaited.is_empty() || self.overtaken >= LATE_AFTER {
            self.overtaken = 0;
            return self.late.pop_front();
        }
        self.overtaken += usize::from(!self.late.is_empty());
        self.awaited.pop(|_| true).map(|(_, text)| text)
    }
}

impl Shared {
    fn work(&self) {
        while let Some(text) = self.wait_for_text() {
            let wanted = !text.batch.lock().is_cancelled();
            let embeddings = wanted.then(|| self.encode(&text.text));
            // Before the answer goes out: who has it sees a queue without this text.
            {
                let mut queue = self.queue.lock();
                queue.tokens = queue.tokens.saturating_sub(text.tokens);
            }
            if let Some(embeddings) = embeddings {
                text.batch.lock().put(text.index, embeddings);
            }
        }
    }

    fn wait_for_text(&self) -> Option<Text> {
        let mut queue = self.queue.lock();
        loop {
            if queue.closed {
                return None;
            }
            if let Some(text) = queue.next() {
                return Some(text);
            }
            self.work.wait(&mut queue);
        }
    }

    fn encode(&self, text: &Divided) -> Vec<Embedding> {
        let begun = now();
        let embeddings = self.encoder.embed_divided(text);
        // Texts without a vector took no time worth measuring.
        if let Some(embedding) = embeddings.first().filter(|whole| whole.vector.is_some()) {
            let nanos = begun.elapsed().as_nanos() as u64 / embedding.tokens as u64;
            // One part in eight: a single slow text does not turn the estimate. Lost updates do no harm.
            let before = self.nanos_per_token.load(Ordering::Relaxed);
            let after = before - before / 8 + nanos / 8;
            self.nanos_per_token.store(after.max(1), Ordering::Relaxed);
        }
        embeddings
    }
}

impl Batch {
    fn is_cancelled(&self) -> bool {
        self.answer.as_ref().is_none_or(oneshot::Sender::is_closed)
    }

    fn put(&mut self, index: usize, embeddings: Vec<Embedding>) {
        if self.done[index].replace(embeddings).is_none() {
            self.missing -= 1;
        }
        if self.missing == 0
            && let Some(answer) = self.answer.take()
        {
            // A receiver that went away no longer wants it.
            let _ = answer.send(self.done.drain(..).flatten().flatten().collect());
        }
    }
}

fn estimated_tokens(text: &str, tokens_max: usize) -> usize {
    (2 + text.len().div_ceil(BYTES_PER_TOKEN)).min(tokens_max)
}

/// Measures the encoder's own speed, which no simulation replays.
#[allow(clippy::disallowed_methods, reason = "a stopwatch, not a time in the domain")]
fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests;
