//! Lists a period, a project or a writer: notes before conversations, the newest first, and with the total.
//!
//! The index's summaries select, order and count. Only the rows that the reply may show are read.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Permissions;
use waggle_domain::graph::memory::{Memory, State};
use waggle_language::passage::PassageFinder;

use super::repeats::FOLDED_MIN;
use super::request::Context;
use super::result::{Body, Entry, Group, GroupKind, Recall, Total};
use super::{Empty, candidates, empty, excerpt, select, successors};
use crate::index::{Filter, Hit, IndexAnswer, Items, StateFilter};
use crate::project::{self, Candidate};

/// Of the one section that stands for an import.
const SAMPLE_BYTES: usize = 200;

/// A list in place of a search's hits.
#[derive(Debug)]
pub struct List {
    pub recall: Recall,
    pub period: Option<(Millis, Millis)>,
    /// The question has a subject, which nothing matches well.
    pub is_unanswered: bool,
    /// The place of each memory in the order of time. A section that stands for an import has none.
    pub times: BTreeMap<Item, Millis>,
    /// The entries are in the order in which their writers take turns, for the case that not all fit.
    pub takes_turns: bool,
}

struct Listed {
    memory: Candidate,
    at: Millis,
}

pub(super) fn of(cx: &Context<'_>, period: Option<(Millis, Millis)>) -> List {
    let request = cx.request;
    let mut filter = Filter {
        period: None,
        bounds: period,
        ..cx.filter.clone()
    };
    // That a note was retired, or will soon hold, is news too.
    let has_start = period.is_some_and(|(from, _)| from.0 != i64::MIN);
    if has_start && request.as_of.is_none() {
        filter.state = StateFilter::At {
            at: request.now,
            closed: true,
            scheduled: true,
        };
    }
    let mut listed = memories(cx, &filter, period.filter(|_| has_start));
    // `until` alone continues the list of a project, which has each note at one place.
    listed.retain(|one| period.is_none_or(|(_, to)| one.at < to));
    let mut total = Total::default();
    total.sections = listed.iter().filter(|one| one.memory.summary.is_section()).count();
    total.notes = listed.len() - total.sections;

    // Only lines of text stand for many. A program gets each, and so does whoever has named the writer.
    let mut groups = Vec::new();
    let mut takes_turns = false;
    let mut samples = BTreeSet::new();
    if request.compact && request.narrowing.is_none() {
        groups = groups_of(&listed);
        samples = keep_samples(&mut listed, &groups);
        let mut notes = listed.iter().skip(samples.len()).map(group_key);
        takes_turns = has_start && notes.next().is_some_and(|first| notes.any(|other| other != first));
        if takes_turns {
            take_turns(&mut listed);
        } else {
            groups.retain(|group| group.kind == GroupKind::Sections);
        }
    }

    let mut more = listed.len() > request.limit;
    let mut placed = BTreeSet::from_iter(listed.iter().map(|one| one.memory.id));
    let mut entries = Vec::new();
    let mut times = BTreeMap::new();
    for Listed { memory, at } in listed.into_iter().take(request.limit) {
        let Some(mut memory) = cx.memory(memory.id) else {
            continue;
        };
        let mut replaces = None;
        if has_start
            && let Some(successor) = successor_from(cx, &memory, at)
            && placed.insert(successor.id)
        {
            replaces = Some(memory.label).filter(|label| *label != successor.label);
            memory = successor;
        }
        let hit = Hit::implied(Item::Memory(memory.id), 1.0);
        if samples.contains(&memory.id) {
            memory.content = PassageFinder::default().excerpt(&memory.content, SAMPLE_BYTES);
        } else {
            times.insert(hit.item, at);
        }
        let mut body = select::memory_hit(cx, memory, false);
        body.replaces = replaces;
        entries.push(Entry::new(hit, Body::Memory(body)));
    }

    let mut turns = newest_turns(cx, &filter, request.limit + 1);
    // In lines, no conversation comes before the last note.
    if more && request.compact {
        turns.hits.clear();
    }
    let has_unread_turns = turns.counts.passed > turns.hits.len();
    let only = std::slice::from_ref(cx);
    let mut page = select::page(only, turns.hits, &[], usize::MAX);
    page.entries.retain(|entry| !answers_outdated(cx, entry));
    page.more |= has_unread_turns;
    total.turns = if page.more {
        turns.counts.passed
    } else {
        turns_in(&page.entries)
    };
    more |= page.more;
    entries.append(&mut page.entries);
    excerpt::cut(only, &mut entries, usize::MAX);

    let recall = Recall {
        empty: entries.is_empty().then(|| why_empty(cx, period.is_some())),
        entries,
        more,
        total_in_scope: cx.total_in_scope(),
        total: Some(total),
        groups,
        ..Recall::default()
    };
    List {
        recall,
        period,
        is_unanswered: false,
        times,
        takes_turns,
    }
}

/// What replaced `old` at the time `at`. If that note is backdated, the period would otherwise have only the old value.
fn successor_from(cx: &Context<'_>, old: &Memory, at: Millis) -> Option<Memory> {
    let id = old.superseded_by.filter(|_| old.valid_to == Some(at))?;
    let successor = successors::successor_of(cx, old.id)?;
    (successor.id == id && cx.request.covers(Item::Memory(id))).then_some(successor)
}

/// The total of what the search itself has listed: a type, a tag, a place or a phrase.
pub(super) fn total(cx: &Context<'_>, entries: &[Entry], has_more: bool) -> Total {
    let request = cx.request;
    let mut filter = cx.filter.clone();
    filter.period.take_if(|_| request.is_exact());
    let has_turns = request.items != Items::Memories && !request.leaves_out_turns();
    let mut total = Total::default();
    if request.items != Items::Turns {
        // In lines, a turn stands for the memories that were extracted from it.
        let counts_extracted = !has_turns || !request.compact;
        let all = project::select(cx.rows, cx.source.index, &filter, &|summary| {
            counts_extracted || !summary.is_from_chat()
        });
        for memory in all.iter().filter(|memory| request.covers(Item::Memory(memory.id))) {
            if memory.summary.is_section() {
                total.sections += 1;
            } else {
                total.notes += 1;
            }
        }
    }
    total.turns = if has_turns && has_more {
        newest_turns(cx, &filter, 1).counts.passed
    } else {
        turns_in(entries)
    };
    total
}

/// The newest first, and a replaced note right after its successor.
fn memories(cx: &Context<'_>, filter: &Filter, period: Option<(Millis, Millis)>) -> Vec<Listed> {
    let mut all = project::select(cx.rows, cx.source.index, filter, &|_| true);
    all.retain(|memory| cx.request.covers(Item::Memory(memory.id)));
    // A conversation shows what was extracted from it, but not that this has replaced a note.
    let notes = all.iter().filter(|memory| !memory.summary.is_from_chat());
    let successors = BTreeSet::from_iter(notes.filter_map(|memory| memory.summary.successor()));
    all.retain(|memory| !memory.summary.is_from_chat() || successors.contains(&memory.id) || !has_turn(cx, memory));

    let mut listed = Vec::new();
    for memory in all {
        let event = period.and_then(|bounds| memory.summary.last_event_within(bounds, cx.request.at()));
        let at = event.unwrap_or_else(|| memory.summary.dated_at());
        listed.push(Listed { memory, at });
    }
    let times = BTreeMap::from_iter(listed.iter().map(|one| (one.memory.id, one.at)));
    let leader = |one: &Listed| one.memory.summary.successor().filter(|id| times.contains_key(id));
    for one in &mut listed {
        one.at = leader(one).map_or(one.at, |id| times[&id]);
    }
    listed.order_by_cached_key(|one| Reverse((one.at, leader(one).unwrap_or(one.memory.id), leader(one).is_none())));
    listed
}

/// False for a statement whose turn has expired, or whose turn the caller's key may not read.
fn has_turn(cx: &Context<'_>, memory: &Candidate) -> bool {
    if memory.summary.is(Kind::Entity) || memory.summary.is(Kind::Question) {
        return true;
    }
    let source = cx.source.index.read().source_turn(memory.id);
    let has_rules = cx.rows.permissions().is_some_and(Permissions::has_rules);
    source.is_some_and(|turn| !has_rules || cx.rows.turn_row(turn).is_some())
}

/// A writer's sections in one project, or their notes.
fn group_key(one: &Listed) -> (u64, u64, bool) {
    let summary = &one.memory.summary;
    (summary.author, summary.project, summary.is_section())
}

fn groups_of(listed: &[Listed]) -> Vec<Group> {
    let mut members = BTreeMap::<_, BTreeSet<MemoryId>>::new();
    for one in listed {
        members.entry(group_key(one)).or_default().insert(one.memory.id);
    }
    let mut groups = Vec::new();
    for ((.., are_sections), members) in members {
        let (kind, size_min) = if are_sections {
            (GroupKind::Sections, 2)
        } else {
            (GroupKind::Notes, FOLDED_MIN)
        };
        if members.len() >= size_min {
            groups.push(Group { kind, members });
        }
    }
    groups
}

/// Sections are long and come by the hundred, so one stands for each import. Returns those, which now come first.
fn keep_samples(listed: &mut Vec<Listed>, groups: &[Group]) -> BTreeSet<MemoryId> {
    let imports = groups.iter().filter(|group| group.kind == GroupKind::Sections);
    let imported = BTreeSet::from_iter(imports.flat_map(|group| &group.members));
    let mut seen = BTreeSet::new();
    listed.retain(|one| !imported.contains(&one.memory.id) || seen.insert(group_key(one)));
    listed.order_by_key(|one| !imported.contains(&one.memory.id));
    let ids = listed.iter().map(|one| one.memory.id);
    ids.take(seen.len()).collect()
}

/// Puts each writer's newest note in each project first, then the second newest, and so on. The budget then cuts the busiest writer.
fn take_turns(listed: &mut Vec<Listed>) {
    let mut counts = BTreeMap::<_, usize>::new();
    let mut rounds = Vec::new();
    for one in listed.drain(..) {
        let count = counts.entry(group_key(&one)).or_default();
        rounds.push((*count, one));
        *count += 1;
    }
    rounds.order_by_key(|(round, _)| *round);
    listed.extend(rounds.into_iter().map(|(_, one)| one));
}

fn newest_turns(cx: &Context<'_>, filter: &Filter, limit: usize) -> IndexAnswer {
    let filter = Filter {
        items: Items::Turns,
        ..filter.clone()
    };
    candidates::ask_index(cx, "", &filter, (limit, cx.tuning))
}

fn turns_in(entries: &[Entry]) -> usize {
    let mut count = 0;
    for entry in entries {
        if let Body::Turn(_, other) = &entry.body {
            count += 1 + usize::from(other.is_some());
        }
    }
    count
}

fn why_empty(cx: &Context<'_>, has_period: bool) -> Empty {
    if let Some(hint) = empty::unknown_project(cx.rows, &cx.request.scope.project) {
        return Empty {
            reason: "scope_unknown",
            hint,
        };
    }
    let of_limits = cx.request.narrowing.as_ref().and_then(|narrowing| narrowing.explain());
    let (reason, hint) = if has_period {
        ("no_match", "nothing here is from that period")
    } else {
        (
            "no_memories_in_scope",
            "nothing here is current; include_invalidated lists what has ended",
        )
    };
    of_limits.unwrap_or_else(|| Empty {
        reason,
        hint: hint.to_owned(),
    })
}

/// An assistant repeats what it was told, and nothing would mark that when it has been replaced.
fn answers_outdated(cx: &Context<'_>, entry: &Entry) -> bool {
    let Body::Turn(hit, other) = &entry.body else {
        return false;
    };
    let mut sides = std::iter::once(hit).chain(other);
    let reply = sides.find(|side| side.turn.role == Role::Assistant);
    let told = reply.and_then(|reply| cx.turn(super::exchange::other_side(cx, &reply.turn)?));
    let memories = told
        .map(|turn| super::exchange::memories(cx, &turn))
        .unwrap_or_default();
    memories
        .iter()
        .any(|memory| memory.state_at(cx.request.now) == State::Closed)
}
