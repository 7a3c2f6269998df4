//! Runs reads beside the async threads.
//!
//! The node has hundreds of reads, each with its own closure. A generic `async fn` would be compiled again for each, with Tokio's task
//! machinery. So the functions here only box the closure and its result, and share their bodies.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use waggle_config::runtime::fair_queue::Flow;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::tables::ReadTables;

use super::{Engine, LONG_TEXT_BYTES};
use crate::error::CallError;
use crate::timings::{self, Phase};

pub(crate) type AnyResult = Result<Box<dyn Any + Send>, CallError>;
pub(crate) type AnyRead = Box<dyn FnOnce(&Engine) -> AnyResult + Send>;
pub(crate) type AnyReadOfRows = Box<dyn Fn(&Engine, &dyn ReadTables) -> AnyResult + Send>;
pub(crate) type AnyReading<'a> = BoxFuture<'a, AnyResult>;

pub(crate) fn boxed<T: Send + 'static>(result: Result<T, CallError>) -> AnyResult {
    match result {
        Ok(value) => Ok(Box::new(value)),
        Err(error) => Err(error),
    }
}

/// A read whose boxed result is a `T`.
#[must_use = "a read starts only when it is awaited"]
pub(crate) struct Reading<'a, T> {
    any: AnyReading<'a>,
    result: PhantomData<fn() -> T>,
}

impl<'a, T> Reading<'a, T> {
    pub(crate) fn new(any: AnyReading<'a>) -> Self {
        Self {
            any,
            result: PhantomData,
        }
    }
}

impl<T: 'static> Future for Reading<'_, T> {
    type Output = Result<T, CallError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Poll::Ready(match std::task::ready!(self.any.as_mut().poll(context)) {
            Ok(value) => match value.downcast() {
                Ok(value) => Ok(*value),
                Err(_) => Err(CallError::halted("run a read", &"its result has another type")),
            },
            Err(error) => Err(error),
        })
    }
}

impl Engine {
    /// Runs a read on a blocking thread: RocksDB and index scans never run on the async threads.
    pub(crate) fn blocking<'a, T: Send + 'static>(
        self: &'a Arc<Self>,
        read: impl FnOnce(&Engine) -> Result<T, CallError> + Send + 'static,
    ) -> Reading<'a, T> {
        self.blocking_for(Some(&Flow::default()), read)
    }

    /// The same in the turn of a caller. Without one, the read does not wait.
    pub(crate) fn blocking_for<'a, T: Send + 'static>(
        self: &'a Arc<Self>,
        flow: Option<&Flow>,
        read: impl FnOnce(&Engine) -> Result<T, CallError> + Send + 'static,
    ) -> Reading<'a, T> {
        Reading::new(self.blocking_any(flow, Box::new(move |engine| boxed(read(engine)))))
    }

    pub(crate) fn blocking_any<'a>(self: &'a Arc<Self>, flow: Option<&Flow>, read: AnyRead) -> AnyReading<'a> {
        let flow = flow.cloned();
        Box::pin(async move {
            let waiting = timings::time(Phase::Wait);
            let permit = match &flow {
                Some(flow) => Some(self.reads.acquire(flow).await),
                None => None,
            };
            drop(waiting);
            let engine = Arc::clone(self);
            let done = tokio::task::spawn_blocking(move || {
                let _permit = permit;
                read(&engine)
            });
            match done.await {
                Ok(result) => result,
                Err(failed) => Err(CallError::of_task("run a read", &failed)),
            }
        })
    }

    /// Takes a text of so many bytes apart on a blocking thread; a long one waits for its turn.
    pub(crate) async fn with_text<T, F>(self: &Arc<Self>, flow: &Flow, bytes: usize, read: F) -> Result<T, CallError>
    where
        T: Send + 'static,
        F: FnOnce(&Engine) -> Result<T, CallError> + Send + 'static,
    {
        let turn = if bytes > LONG_TEXT_BYTES {
            Some(self.long_texts.acquire(flow).await)
        } else {
            None
        };
        // The work outlives a call that times out, and must keep its turn until it ends.
        self.blocking_for(Some(flow), move |engine| {
            let _turn = turn;
            read(engine)
        })
        .await
    }

    /// Reads a few rows, past the gate of a move: here if all of them lie in memory, else on a blocking thread. Handing a read over costs more
    /// than a few rows do; many, or an index, belong to [`Self::blocking`]. `read` may run twice.
    pub(crate) fn few_rows<'a, T: Send + 'static>(
        self: &'a Arc<Self>,
        shard: ShardId,
        read: impl Fn(&Self, &dyn ReadTables) -> T + Send + 'static,
    ) -> Reading<'a, T> {
        // Every call begins with the lookup of its key, which must not wait behind searches.
        let flow = (shard != ShardId::META).then(Flow::default);
        self.few_rows_for(flow.as_ref(), shard, read)
    }

    /// The same in the turn of a caller.
    pub(crate) fn few_rows_for<'a, T: Send + 'static>(
        self: &'a Arc<Self>,
        flow: Option<&Flow>,
        shard: ShardId,
        read: impl Fn(&Self, &dyn ReadTables) -> T + Send + 'static,
    ) -> Reading<'a, T> {
        let read: AnyReadOfRows = Box::new(move |engine, tables| Ok(Box::new(read(engine, tables))));
        Reading::new(self.few_rows_any(flow, shard, read))
    }

    pub(crate) fn few_rows_any<'a>(
        self: &'a Arc<Self>,
        flow: Option<&Flow>,
        shard: ShardId,
        read: AnyReadOfRows,
    ) -> AnyReading<'a> {
        let flow = flow.cloned();
        let failed = |fault: waggle_store::Fault| CallError::unreadable("read rows", &fault);
        Box::pin(async move {
            let resident = self.database.read_resident(shard, |tables| read(self, tables));
            if let Some(answer) = resident.map_err(failed)? {
                return self.still_here(shard, answer)?;
            }
            let from_disk: AnyRead = Box::new(move |engine| {
                let answer = engine.database.read(shard, |tables| read(engine, tables));
                engine.still_here(shard, answer.map_err(failed)?)?
            });
            self.blocking_any(flow.as_ref(), from_disk).await
        })
    }
}
