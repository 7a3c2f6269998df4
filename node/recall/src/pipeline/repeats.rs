//! Moves the repetitions of a job behind the other hits. After a year of "Sync of 2027-01-03 copied 512,000 rows", a question about
//! last night would otherwise get fifty old successes, and not this morning's failure.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{Item, MemoryId, Principal};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::curation::is_extracted;

use super::request::Context;
use super::result::{Group, GroupKind};
use crate::index::Hit;

/// The fewest hits of a series that are moved.
pub(super) const FOLDED_MIN: usize = 10;
/// The best hits among which a series is looked for. A reply of the default size has no room for more, so most searches read no
/// further row for this.
pub(super) const LEADING_MAX: usize = 60;
/// What a line takes beside its text.
const LINE_OVERHEAD_BYTES: usize = 50;

/// A writer, a project's key, the letters of a text, and which of its numbers are zero. "0 failed" and "7 failed" are different news.
pub(super) type Series = (Principal, String, String, Vec<bool>);

struct Member {
    id: MemoryId,
    at: Millis,
    line_bytes: usize,
    /// Those of the query's numbers that it has.
    numbers: BTreeSet<String>,
}

/// Leaves the best of each series in its place, with its newest right after that. Returns the series, and the hits that are to go last.
pub(super) fn fold(cx: &Context<'_>, hits: &mut Vec<Hit>) -> (Vec<Group>, Vec<Hit>) {
    let leading = series_among(cx, &hits[..hits.len().min(LEADING_MAX)]);
    if leading.values().all(|members| members.len() < FOLDED_MIN) {
        return (Vec::new(), Vec::new());
    }
    let is_of_period = |member: &Member| {
        cx.request
            .period()
            .is_some_and(|(from, to)| (from..to).contains(&member.at))
    };
    let mut all = Vec::from_iter(series_among(cx, hits).into_values());
    all.retain(|members| members.len() >= FOLDED_MIN);
    // The rare outcome gets the room first, and the other hits keep half of the reply.
    all.order_by_key(|members| members.iter().filter(|member| is_of_period(member)).count());
    let mut room = cx.request.reply_bytes / 2;
    let mut groups = Vec::new();
    let mut moved = BTreeSet::new();
    for members in all {
        let best = members[0].id;
        let newest = members.iter().max_by_key(|member| (member.at, member.id));
        let newest = newest.map_or(best, |member| member.id);
        for member in &members {
            if member.id == best || member.id == newest || is_asked_for(member, &members) {
                continue;
            }
            if is_of_period(member) && member.line_bytes <= room {
                room -= member.line_bytes;
            } else {
                moved.insert(Item::Memory(member.id));
            }
        }
        move_behind(hits, newest, best);
        groups.push(Group {
            kind: GroupKind::Repetitions,
            members: members.iter().map(|member| member.id).collect(),
        });
    }
    let last = hits.extract_if(.., |hit| moved.contains(&hit.item)).collect();
    (groups, last)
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
                line_bytes: memory.content.len() + LINE_OVERHEAD_BYTES,
                numbers: &asked & &numbers_in(&memory.content),
            });
        }
    }
    all
}

pub(super) fn series_of(memory: &Memory) -> Option<Series> {
    if memory.attributes.is_document() || is_extracted(memory) || memory.open_conflict_count > 0 {
        return None;
    }
    let letters = String::from_iter(memory.content.chars().filter(|c| c.is_alphabetic()));
    // "1,000" and "03:00" are one number each.
    let words = memory.content.split(|c: char| c.is_whitespace() || c.is_alphabetic());
    let numbers = words.filter(|word| word.contains(char::is_numeric));
    let zeros = numbers.map(|number| !number.contains(|c: char| c.is_numeric() && c != '0'));
    Some((
        memory.author.clone(),
        memory.scope.project_key(),
        letters,
        zeros.collect(),
    ))
}

fn numbers_in(text: &str) -> BTreeSet<String> {
    let pieces = text.split(|c: char| !c.is_numeric());
    pieces.filter(|piece| !piece.is_empty()).map(str::to_owned).collect()
}
