//! The lines that a new rule may replace or repeat. No threshold tells a successor from a neighbour, so they are only ranked, and
//! the writer decides.

use std::collections::BTreeSet;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::base::kind::Kind;
use waggle_domain::graph::attributes::Category;
use waggle_domain::graph::memory::{Memory, State, Vector};

use super::candidate::Class;
use super::candidates::ranked;
use super::page::WEIGHTS;
use super::relevance::is_suggestion;
use super::statements::words;
use crate::index::Items;
use crate::pipeline::{Request, Source, newest};
use crate::rank::durability::cosine;

const LINES_MAX: usize = 5;
/// The newest rules, and as many preferences, among which retired ones are looked for.
const RULES_READ_MAX: usize = 1_000;
/// Below this, a retired rule is on another subject, however few lines the project has.
const RETIRED_COSINE_MIN: f32 = 0.35;

/// The five current lines of the project that are nearest to `vector`, and then a retired rule if it is as near. Without a vector
/// they are the first five of the page's ranking.
pub fn nearest_lines(
    source: Source<'_>,
    request: &Request,
    vector: Option<&Vector>,
    except: &[MemoryId],
) -> Vec<Memory> {
    let is_line = |class: Class| matches!(class, Class::Pinned | Class::Stored | Class::Note | Class::Stated);
    let lines = ranked(source, request, &WEIGHTS)
        .into_iter()
        .filter(|(_, one)| is_line(one.class));
    let lines = lines
        .filter_map(|(_, one)| one.read(source, request))
        .filter(|line| !except.contains(&line.id));
    let vectors = Vec::from_iter(vector);
    let mut found = by_cosine(source, request, lines, &vectors);
    found.truncate(LINES_MAX);
    let floor = found.get(LINES_MAX - 1).map_or(0.0, |(cosine, _)| *cosine);
    let mut retired = retired(source, request, &vectors).into_iter();
    found.extend(retired.find(|(cosine, rule)| *cosine >= floor && !except.contains(&rule.id)));
    found.into_iter().map(|(_, memory)| memory).collect()
}

/// The five retired rules of the project that are nearest to any of `vectors`.
pub fn nearest_retired(source: Source<'_>, request: &Request, vectors: &[&Vector]) -> Vec<Memory> {
    let found = retired(source, request, vectors).into_iter();
    found.take(LINES_MAX).map(|(_, rule)| rule).collect()
}

fn retired(source: Source<'_>, request: &Request, vectors: &[&Vector]) -> Vec<(f32, Memory)> {
    let groups = [
        (Vec::new(), vec![Category::Rule.tag().to_owned()]),
        (vec![Kind::Preference], Vec::new()),
    ];
    let mut items: Vec<Item> = Vec::new();
    for (kinds, tags) in groups {
        let mut listing = request.clone();
        (listing.items, listing.kinds, listing.tags) = (Items::Memories, kinds, tags);
        (listing.include_invalidated, listing.limit) = (true, RULES_READ_MAX);
        items.extend(newest(source, &listing));
    }
    items.sort_unstable();
    items.dedup();
    let rules = items.into_iter().filter_map(|item| match item {
        Item::Memory(id) => source.rows.memory(id),
        Item::Turn(_) => None,
    });
    let rules = rules.filter(|rule| rule.attributes().is_binding(rule.kind) && !is_suggestion(source.rows, rule));
    let (retired, current): (Vec<Memory>, Vec<Memory>) =
        rules.partition(|rule| rule.state_at(request.now) == State::Closed);
    // It may have been stated again, or moved to every repository.
    let current: BTreeSet<String> = current.iter().map(|rule| words(&rule.content)).collect();
    let retired = retired
        .into_iter()
        .filter(|rule| !current.contains(&words(&rule.content)));
    let mut found = by_cosine(source, request, retired, vectors);
    found.retain(|(cosine, _)| *cosine >= RETIRED_COSINE_MIN);
    found
}

/// Those of the project itself, nearest first. A write cannot supersede what belongs to every project.
fn by_cosine(
    source: Source<'_>,
    request: &Request,
    memories: impl Iterator<Item = Memory>,
    vectors: &[&Vector],
) -> Vec<(f32, Memory)> {
    let project = request.scope.project_key();
    let with_cosine = |memory: Memory| {
        let stored = source.rows.vector(Item::Memory(memory.id));
        let cosines = stored
            .iter()
            .flat_map(|stored| vectors.iter().map(move |vector| cosine(stored, vector)));
        (cosines.reduce(f32::max).unwrap_or(0.0), memory)
    };
    let own = memories.filter(|memory| memory.scope.project_key() == project);
    let mut found: Vec<(f32, Memory)> = own.map(with_cosine).collect();
    found.sort_by(|a, b| b.0.total_cmp(&a.0));
    found
}
