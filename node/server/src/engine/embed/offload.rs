//! Hands texts to other nodes with the same model while this node's encoder is busy. Any failure falls back to the local one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use waggle_domain::cluster::meta::{NodeId, NodeState};
use waggle_encoder::passages::PASSAGES_MAX;
use waggle_encoder::{Divided, Vector};
use waggle_proto::wire::embed_reply::Embedding;
use waggle_proto::wire::embed_request::Passages;
use waggle_proto::wire::{EmbedReply, EmbedRequest};

use crate::engine::peers::Peers;
use crate::engine::placement_cache::PlacementCache;

/// The largest batch that is sent.
pub(super) const TEXTS_MAX: usize = 64;
const BYTES_MAX: usize = 256 * 1024;
/// Texts that one peer has of this node at a time.
const IN_FLIGHT_MAX: usize = 128;
pub(super) const WRITE_WAIT_MAX: Duration = Duration::from_millis(250);
pub(super) const BACKGROUND_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long a peer is left alone after it was busy. Each failure in a row doubles that, up to 51 s.
const PAUSE: Duration = Duration::from_millis(50);
const DOUBLINGS_MAX: u32 = 10;

pub(super) struct Offload {
    this: NodeId,
    /// With connections of their own, so that texts never delay replication.
    peers: Peers,
    placement: Arc<PlacementCache>,
    loads: Mutex<BTreeMap<NodeId, Load>>,
}

#[derive(Default)]
struct Load {
    texts: usize,
    failures: u32,
    paused_until: Option<Instant>,
}

/// Counts texts as in flight at a peer until it is dropped.
pub(super) struct Assignment<'a> {
    offload: &'a Offload,
    node: NodeId,
    texts: usize,
}

impl Offload {
    pub(super) fn new(this: NodeId, peers: &Peers, placement: Arc<PlacementCache>) -> Self {
        Self {
            this,
            peers: peers.with_own_channels(),
            placement,
            loads: Mutex::default(),
        }
    }

    /// The peer with the fewest texts in flight, if it has fewer than `below`.
    pub(super) fn assign(&self, texts: &[Divided], below: usize) -> Option<Assignment<'_>> {
        let rows: usize = texts.iter().map(Divided::rows).sum();
        if rows > TEXTS_MAX || texts.iter().map(|one| one.text.len()).sum::<usize>() > BYTES_MAX {
            return None;
        }
        let (placement, now, mut loads) = (self.placement.load(), Instant::now(), self.loads.lock());
        let others = placement
            .nodes
            .iter()
            .filter(|node| node.id != self.this && node.state == NodeState::Active);
        let available = others.filter_map(|node| {
            let load = loads.entry(node.id).or_default();
            let is_free = load.paused_until.is_none_or(|until| until <= now) && load.texts < below.min(IN_FLIGHT_MAX);
            is_free.then_some((load.texts, node.id))
        });
        let (_, node) = available.min()?;
        loads.entry(node).or_default().texts += rows;
        Some(Assignment {
            offload: self,
            node,
            texts: rows,
        })
    }
}

impl Assignment<'_> {
    /// `None` if the peer did not embed them in time.
    pub(super) async fn send(self, request: EmbedRequest, wait_max: Duration) -> Option<Vec<Option<Vector>>> {
        let asked = async {
            self.offload
                .peers
                .cluster(self.node, "")
                .ok()?
                .embed(request)
                .await
                .ok()
        };
        let reply = tokio::time::timeout(wait_max, asked).await.ok().flatten();
        let embeddings = reply.map(|reply| reply.into_inner().embeddings);
        let mut loads = self.offload.loads.lock();
        let load = loads.entry(self.node).or_default();
        load.failures = if embeddings.is_some() {
            0
        } else {
            DOUBLINGS_MAX.min(load.failures + 1)
        };
        // A busy node returns none.
        let embeddings = embeddings.filter(|embeddings| embeddings.len() == self.texts);
        let outcome = match (&embeddings, load.failures) {
            (Some(_), _) => "ok",
            (None, 0) => "busy",
            (None, _) => "failed",
        };
        load.paused_until = embeddings
            .is_none()
            .then(|| Instant::now() + PAUSE * (1 << load.failures));
        drop(loads);
        metrics::counter!("waggle_embedding_offloads_total", "outcome" => outcome).increment(1);
        Some(embeddings?.into_iter().map(from_wire).collect())
    }
}

impl Drop for Assignment<'_> {
    fn drop(&mut self) {
        self.offload.loads.lock().entry(self.node).or_default().texts -= self.texts;
    }
}

pub(super) fn request(model: &str, texts: &[Divided], background: bool) -> EmbedRequest {
    let bounds_of = |one: &Divided| {
        let starts = one.passages.iter().map(|range| range.start);
        let bounds = starts.chain(one.passages.last().map(|last| last.end));
        Passages {
            bounds: bounds.map(|at| u32::try_from(at).unwrap_or(u32::MAX)).collect(),
        }
    };
    EmbedRequest {
        model: model.to_owned(),
        texts: texts.iter().map(|one| one.text.clone()).collect(),
        passages: texts.iter().map(bounds_of).collect(),
        background,
    }
}

pub(super) fn texts_of(request: EmbedRequest) -> Vec<Divided> {
    let mut texts = Vec::from_iter(request.texts.into_iter().map(Divided::from));
    for (text, passages) in texts.iter_mut().zip(request.passages) {
        let pairs = passages.bounds.windows(2).take(PASSAGES_MAX);
        text.passages = pairs.map(|pair| pair[0] as usize..pair[1] as usize).collect();
    }
    texts
}

fn from_wire(embedding: Embedding) -> Option<Vector> {
    (!embedding.components.is_empty()).then(|| Vector {
        scale: embedding.scale,
        components: embedding.components.into_iter().map(u8::cast_signed).collect(),
    })
}

/// A busy node replies without embeddings.
pub(super) fn reply(vectors: Option<Vec<Option<Vector>>>) -> EmbedReply {
    let to_wire = |vector: Vector| Embedding {
        scale: vector.scale,
        components: vector.components.iter().map(|value| value.cast_unsigned()).collect(),
    };
    let embeddings = vectors
        .into_iter()
        .flatten()
        .map(|vector| vector.map(to_wire).unwrap_or_default());
    EmbedReply {
        embeddings: embeddings.collect(),
    }
}
