//! Shows the hits in one page of a document together, and in the page's order.

use std::collections::BTreeMap;

use waggle_domain::base::order::Order as _;
use waggle_domain::base::scope::name_key;

use super::prelude::*;

/// A page's best hit goes first if its next one has less than this share of the score, because it alone is then the answer.
const RIVAL_SHARE: f32 = 0.9;

struct Member {
    item: usize,
    position: u64,
    score: f32,
}

/// Sets the keys by which the items are sorted once the budget has chosen among them.
pub(super) fn group(items: &mut [Item], hits: &[wire::NodeHit]) {
    let mut pages = BTreeMap::<_, Vec<Member>>::new();
    for (number, item) in items.iter_mut().enumerate() {
        item.sort_key = (number as i64, 0);
        let is_its = |hit: &&wire::NodeHit| {
            hit.memory
                .as_ref()
                .zip(item.id)
                .is_some_and(|(memory, id)| memory.id == id)
        };
        // What a correction has put behind itself stays there.
        let Some(hit) = hits.iter().find(is_its).filter(|hit| !hit.possibly_outdated) else {
            continue;
        };
        if let Some(memory) = hit
            .memory
            .as_ref()
            .filter(|memory| memory.state == "current" && memory.conflicts.is_empty())
            && let Some(place) = attributes(memory).places().next()
        {
            let project = memory.scope.as_ref().map(|scope| name_key(&scope.project));
            pages
                .entry((project, place.source, place.page))
                .or_default()
                .push(Member {
                    item: number,
                    position: place.position,
                    score: hit.score,
                });
        }
    }
    for mut members in pages.into_values() {
        let first = members[0].item;
        let is_clear = members
            .get(1)
            .is_some_and(|next| next.score < RIVAL_SHARE * members[0].score);
        members[usize::from(is_clear)..].order_by_key(|member| member.position);
        for (rank, member) in members.iter().enumerate() {
            items[member.item].sort_key = (first as i64, rank as i64);
        }
    }
}
