//! Folds the repetitions of a job. After a year of "Sync of 2027-01-03 copied 512,000 rows", a question about last night would
//! otherwise get fifty old successes, and not this morning's failure.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{Item, MemoryId, Principal};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::curation::is_extracted;

use super::news::FOLDED_MIN;
use super::request::Context;
use crate::index::Hit;

/// The best hits among which a series is looked for. A reply of the default size has no room for more, so most searches read no
/// further row for this.
const LEADING_MAX: usize = 60;

/// A writer, a project's key, and the letters of a text.
type Series = (Principal, String, String);

struct Member {
    id: MemoryId,
    at: Millis,
    /// Those of the query's numbers that it has.
    numbers: BTreeSet<String>,
}

/// Keeps the best of each series, and its newest right after that. Returns how many hits each newest one stands for.
pub(super) fn fold(cx: &Context<'_>, hits: &mut Vec<Hit>) -> BTreeMap<MemoryId, u32> {
    let mut similar = BTreeMap::new();
    let leading = series_among(cx, &hits[..hits.len().min(LEADING_MAX)]);
    if leading.values().all(|members| members.len() < FOLDED_MIN) {
        return similar;
    }
    for members in series_among(cx, hits).into_values() {
        if members.len() < FOLDED_MIN {
            continue;
        }
        let best = members[0].id;
        let newest = members.iter().max_by_key(|member| (member.at, member.id));
        let newest = newest.map_or(best, |member| member.id);
        let mut folded = BTreeSet::new();
        for member in &members {
            if member.id != best && member.id != newest && !is_asked_for(member, &members) {
                folded.insert(Item::Memory(member.id));
            }
        }
        hits.retain(|hit| !folded.contains(&hit.item));
        similar.insert(newest, u32::try_from(folded.len()).unwrap_or(u32::MAX));
        move_behind(hits, newest, best);
    }
    similar
}

/// "Orders 4711 and 4712" asks for two records of a series. A year, which most of them have, asks for none.
fn is_asked_for(member: &Member, series: &[Member]) -> bool {
    member.numbers.iter().any(|number| {
        let others = series.iter().filter(|other| other.numbers.contains(number));
        others.count() < FOLDED_MIN
    })
}

fn move_behind(hits: &mut Vec<Hit>, moved: MemoryId, leader: MemoryId) {
    let position = |id| hits.iter().position(|hit| hit.item == Item::Memory(id));
    if let (Some(from), Some(to)) = (position(moved), position(leader))
        && from > to
    {
        let mut hit = hits.remove(from);
        hit.score = hits[to].score;
        hits.insert(to + 1, hit);
    }
}

/// The members of each series are in the order of the hits.
fn series_among(cx: &Context<'_>, hits: &[Hit]) -> BTreeMap<Series, Vec<Member>> {
    let asked = numbers_in(&cx.request.query);
    let mut all = BTreeMap::<Series, Vec<Member>>::new();
    for hit in hits {
        if let Item::Memory(id) = hit.item
            && let Some(memory) = cx.memory(id)
            && let Some(series) = series_of(&memory)
        {
            all.entry(series).or_default().push(Member {
                id,
                at: cx.time_of(&memory),
                numbers: &asked & &numbers_in(&memory.content),
            });
        }
    }
    all
}

fn series_of(memory: &Memory) -> Option<Series> {
    if memory.attributes.is_document() || is_extracted(memory) || memory.open_conflict_count > 0 {
        return None;
    }
    let letters = String::from_iter(memory.content.chars().filter(|c| c.is_alphabetic()));
    Some((memory.author.clone(), memory.scope.project_key(), letters))
}

fn numbers_in(text: &str) -> BTreeSet<String> {
    let pieces = text.split(|c: char| !c.is_numeric());
    pieces.filter(|piece| !piece.is_empty()).map(str::to_owned).collect()
}
