//! Merges the results of several queries by reciprocal rank fusion.

use std::collections::{BTreeMap, BTreeSet};

use waggle_proto::wire::{FusionHit, NodeHit, QueryReply, TurnHit};

const RANK_OFFSET: f32 = 5.0;
/// A wording that found nothing related should not dilute the others.
const WEAK_WEIGHT: f32 = 0.3;

/// Keeps `limit` memories and `limit` turns. A hit has the excerpt of the query that ranked it best.
pub(super) fn merge(mut replies: Vec<QueryReply>, limit: usize) -> QueryReply {
    // A question that quotes a phrase wants the lines with that phrase, and its other wordings would add all sorts.
    if replies.first().is_some_and(|reply| reply.is_exact) {
        replies.retain(|reply| reply.is_exact);
    }
    // News are the same for every wording, and answer only if none has found anything.
    let has_hits = |reply: &QueryReply| !reply.is_news && !reply.weak && !reply.ranking.is_empty();
    if replies.iter().any(has_hits) {
        replies.retain(|reply| !reply.is_news);
    } else if let Some(news) = replies.iter().position(|reply| reply.is_news) {
        return replies.swap_remove(news);
    }
    replies.sort_by_key(|reply| reply.ranking.is_empty());
    if replies.get(1).is_none_or(|second| second.ranking.is_empty()) {
        return replies.into_iter().next().unwrap_or_default();
    }
    let mut fused: BTreeMap<&[u8], (f32, f32, &QueryReply, &FusionHit)> = BTreeMap::new();
    for reply in &replies {
        for (rank, hit) in reply.ranking.iter().enumerate() {
            let gain = if reply.weak { WEAK_WEIGHT } else { 1.0 } / (rank as f32 + 1.0 + RANK_OFFSET);
            let (sum, best, source, _) = fused.entry(&hit.id).or_insert((0.0, gain, reply, hit));
            *sum += gain;
            if gain > *best {
                (*best, *source) = (gain, reply);
            }
        }
    }
    let mut fused: Vec<_> = fused.into_values().collect();
    fused.sort_by(|a, b| b.0.total_cmp(&a.0));
    let mut merged = QueryReply {
        total_in_scope: replies[0].total_in_scope,
        interpreted: replies[0].interpreted.clone(),
        explain: replies[0].explain.clone(),
        read_at: replies[0].read_at,
        weak: replies.iter().all(|reply| reply.weak || reply.ranking.is_empty()),
        more: replies.iter().any(|reply| reply.more),
        warnings: distinct(replies.iter().flat_map(|reply| &reply.warnings), |warning| warning),
        links: distinct(replies.iter().flat_map(|reply| &reply.links), |link| &link.id),
        conflicts: distinct(replies.iter().flat_map(|reply| &reply.conflicts), |link| &link.id),
        ..QueryReply::default()
    };
    let mut shown = BTreeSet::new();
    for (score, _, reply, hit) in fused {
        let count = if hit.is_turn {
            merged.turns.len()
        } else {
            merged.nodes.len()
        };
        if count >= limit || shown.contains(&hit.id) {
            continue;
        }
        let exchange = reply
            .turns
            .chunk_by(|_, next| next.context)
            .find(|sides| sides[0].turn_id == hit.id);
        for side in exchange
            .into_iter()
            .flatten()
            .filter(|side| shown.insert(&side.turn_id))
        {
            let mut all = replies.iter().flat_map(|reply| &reply.turns);
            let possibly_outdated = all.any(|other| other.possibly_outdated && other.turn_id == side.turn_id);
            merged.turns.push(TurnHit {
                score,
                possibly_outdated,
                ..side.clone()
            });
        }
        let is_hit = |node: &&NodeHit| node.memory.as_ref().is_some_and(|memory| memory.id == hit.id);
        if let Some(node) = reply.nodes.iter().find(is_hit) {
            let possibly_outdated = replies
                .iter()
                .flat_map(|reply| &reply.nodes)
                .filter(is_hit)
                .any(|node| node.possibly_outdated);
            merged.nodes.push(NodeHit {
                score,
                possibly_outdated,
                ..node.clone()
            });
        }
        merged.ranking.push(FusionHit { score, ..hit.clone() });
    }
    merged.threads = super::threads::of_best(&merged.ranking, &replies);
    merged
}

fn distinct<'a, T: Clone + 'a, K: Ord>(items: impl Iterator<Item = &'a T>, key: impl Fn(&'a T) -> K) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.filter(|item| seen.insert(key(item))).cloned().collect()
}
