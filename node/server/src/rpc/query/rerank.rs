//! Lends the reranking model to one call, for as long as the node can spare it.

use std::cell::{Cell, OnceCell};

use waggle_recall::pipeline::{Request, Searched, Source};

use crate::engine::Engine;

const RERANK_CUT: &str = "rerank_cut: the time for reranking ran out, so the last hits are in their original order";
const RERANK_SKIPPED: &str = "rerank_skipped: the node is busy, so hits are in their original order";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reranking {
    Wanted,
    Unwanted,
}

/// Calls `find` with a source that has the model. Also returns a warning if the model did not order all hits.
pub(super) fn with_model(
    engine: &Engine,
    source: Source<'_>,
    queries: &[Request],
    reranking: Reranking,
    find: impl FnOnce(Source<'_>) -> Searched,
) -> (Searched, Option<String>) {
    let is_wanted = reranking == Reranking::Wanted && queries.iter().any(|query| !query.query.trim().is_empty());
    let (Some(reranker), true) = (engine.reranker.get(), is_wanted) else {
        return (find(source), None);
    };
    let slot = if engine.reads.has_spare() {
        reranker.slots.try_acquire().ok()
    } else {
        None
    };
    if slot.is_none() {
        let found = find(source);
        let warning = (found.recall.entries.len() > 1).then(|| RERANK_SKIPPED.to_owned());
        return (found, warning);
    }
    let began = OnceCell::new();
    let was_cut = Cell::new(false);
    let model = |query: &str, text: &str| {
        let now = engine.clock.monotonic();
        was_cut.set(now.saturating_sub(*began.get_or_init(|| now)) >= reranker.time_max);
        if was_cut.get() {
            return f32::NEG_INFINITY;
        }
        reranker.model.score(query, text)
    };
    let found = find(Source {
        reranker: Some(&model),
        ..source
    });
    (found, was_cut.get().then(|| RERANK_CUT.to_owned()))
}
