//! The links between the nodes of a test, which it cuts. Files of snapshots are read where they lie.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_stream::wrappers::ReceiverStream;
use waggle_shard::{CallKind, Frame, Shards, SnapshotFiles, Target, Transport, TransportError};

use super::cluster::NODES;

type Answer = oneshot::Sender<Result<Bytes, TransportError>>;
type Call = (Target, Frame, Answer);

/// The links between the nodes.
#[derive(Default)]
pub(crate) struct Links {
    pub(crate) running: Mutex<HashMap<u64, Arc<Shards>>>,
    /// From, to: nothing arrives.
    pub(crate) cut: Mutex<BTreeSet<(u64, u64)>>,
    /// The delay of every response.
    pub(crate) round_trip: Mutex<Duration>,
    /// The nodes whose responses are held back, until they leave this set.
    pub(crate) held: watch::Sender<BTreeSet<u64>>,
    streams: Mutex<HashMap<(u64, u64), mpsc::Sender<Call>>>,
    /// Messages that were sent, from, to, kind; arrived or not.
    sent: Mutex<HashMap<(u64, u64, u32), usize>>,
}

impl Links {
    pub(crate) fn set(&self, from: u64, to: u64, whole: bool) {
        let mut cut = self.cut.lock().unwrap();
        for pair in [(from, to), (to, from)] {
            if whole {
                cut.remove(&pair);
            } else {
                cut.insert(pair);
            }
        }
    }

    pub(crate) fn isolate(&self, node: u64, whole: bool) {
        for other in NODES.into_iter().filter(|other| *other != node) {
            self.set(node, other, whole);
        }
    }

    fn is_cut(&self, from: u64, to: u64) -> bool {
        self.cut.lock().unwrap().contains(&(from, to))
    }

    pub(crate) fn sent(&self, from: u64, to: u64, kind: CallKind) -> usize {
        let sent = self.sent.lock().unwrap();
        sent.get(&(from, to, kind as u32)).copied().unwrap_or(0)
    }

    /// As the stream between two nodes does it: messages are begun in their order, answers come in any.
    fn stream(self: &Arc<Self>, from: u64, to: u64) -> mpsc::Sender<Call> {
        let mut streams = self.streams.lock().unwrap();
        let stream = streams.entry((from, to)).or_insert_with(|| {
            let (send, receive) = mpsc::channel::<Call>(4096);
            let links = Arc::clone(self);
            tokio::spawn(async move {
                ReceiverStream::new(receive)
                    .map(|call| links.deliver(from, to, call))
                    .buffer_unordered(1024)
                    .for_each(|()| std::future::ready(()))
                    .await;
            });
            send
        });
        stream.clone()
    }

    async fn deliver(&self, from: u64, to: u64, (target, frame, answer): Call) {
        *self
            .sent
            .lock()
            .unwrap()
            .entry((from, to, frame.kind as u32))
            .or_default() += 1;
        // An answer that is dropped is one that never comes: see `call`.
        if self.is_cut(from, to) {
            drop(answer);
            return;
        }
        let Some(shards) = self.running.lock().unwrap().get(&to).cloned() else {
            let _ = answer.send(Err(TransportError::Unreachable("the node is down".to_owned())));
            return;
        };
        let said = if frame.kind == CallKind::Vouch {
            shards.answer_vouch(&frame.body).map_err(|error| error.to_string())
        } else {
            match shards.get(target.shard).filter(|handle| handle.replica() == target.to) {
                Some(handle) => handle.answer(frame).await.map_err(|error| error.to_string()),
                None => Err("no such replica".to_owned()),
            }
        };
        let round_trip = *self.round_trip.lock().unwrap();
        if !round_trip.is_zero() {
            tokio::time::sleep(round_trip).await;
        }
        drop(self.held.subscribe().wait_for(|held| !held.contains(&to)).await);
        if !self.is_cut(to, from) {
            let _ = answer.send(said.map_err(TransportError::Unreachable));
        }
    }
}

pub(crate) struct NodeTransport {
    pub(crate) from: u64,
    pub(crate) links: Arc<Links>,
}

impl Transport for NodeTransport {
    fn call(
        &self,
        target: &Target,
        frame: Frame,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let (send, receive) = oneshot::channel();
        let stream = self.links.stream(self.from, target.member.node);
        let sent = stream.try_send((target.clone(), frame, send)).is_ok();
        Box::pin(async move {
            match tokio::time::timeout(timeout, receive).await {
                Ok(Ok(answer)) => answer,
                _ if !sent => Err(TransportError::Lost("full".to_owned())),
                // A message that got lost on the way: its sender hears nothing.
                Ok(Err(_)) => {
                    tokio::time::sleep(timeout).await;
                    Err(TransportError::Timeout { after: timeout })
                }
                Err(_) => Err(TransportError::Timeout { after: timeout }),
            }
        })
    }

    fn send_snapshot(
        &self,
        target: &Target,
        frame: Frame,
        files: SnapshotFiles,
        _timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let (from, to) = (self.from, target.member.node);
        let running = self.links.running.lock().unwrap().get(&to).cloned();
        let handle = running.and_then(|shards| shards.get(target.shard));
        let is_cut = self.links.is_cut(from, to) || self.links.is_cut(to, from);
        Box::pin(async move {
            let Some(handle) = handle.filter(|_| !is_cut) else {
                return Err(TransportError::Unreachable("the node is down".to_owned()));
            };
            let answered = handle.answer_snapshot(frame, files).await;
            answered.map_err(|error| TransportError::Lost(error.to_string()))
        })
    }
}
