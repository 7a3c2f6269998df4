//! The lines that a new rule may replace or repeat. No threshold tells a successor from a neighbour, so they are only ranked, and
//! the writer decides.

use std::collections::BTreeSet;

use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::graph::memory::{Memory, Vector};

use super::candidates;
use super::relevance::read_line;
use super::summary::{Class, Summary};
use crate::index::{Filter, StateFilter};
use crate::pipeline::{Request, Source};
use crate::project::{Candidate, ranked, select};
use crate::rank::durability::cosine;

const LINES_MAX: usize = 5;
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
    let all = select(source.rows, source.index, &own_project(request), &|summary| {
        summary.weight > 0 && summary.class_at(request.now) != Class::Demoted
    });
    let mut lines = ranked(&all, &|summary| Some((summary.weight, summary.valid_from)));
    lines.retain(|line| !except.contains(&line.id));
    let vectors = Vec::from_iter(vector);
    let mut found: Vec<Memory> = Vec::new();
    let mut floor = 0.0;
    for (cosine, candidate) in by_cosine(source, lines, &vectors) {
        // Two clauses of one sentence are one line.
        let line = read_line(source, request, candidate);
        let is_new = line
            .as_ref()
            .is_some_and(|line| found.iter().all(|known| known.content != line.content));
        if is_new {
            found.extend(line);
        }
        if found.len() == LINES_MAX {
            floor = cosine;
            break;
        }
    }
    let rule = retired(source, request, &vectors, floor)
        .into_iter()
        .find(|id| !except.contains(id));
    found.extend(rule.and_then(|id| source.rows.memory(id)));
    found
}

/// The five retired rules of the project that are nearest to any of `vectors`.
pub fn nearest_retired(source: Source<'_>, request: &Request, vectors: &[&Vector]) -> Vec<Memory> {
    let found = retired(source, request, vectors, 0.0).into_iter();
    found.filter_map(|id| source.rows.memory(id)).take(LINES_MAX).collect()
}

/// A write cannot supersede what belongs to every project.
fn own_project(request: &Request) -> Filter {
    let project = request.scope.project_key();
    Filter {
        tenant_wide: project.is_empty(),
        projects: Some(vec![project]),
        ..Filter::current(request.now)
    }
}

fn retired(source: Source<'_>, request: &Request, vectors: &[&Vector], floor: f32) -> Vec<MemoryId> {
    let is_rule = |summary: &Summary| summary.is_binding() && summary.class() != Class::Suggested;
    // It may have been stated again, or moved to every repository.
    let current = candidates(source, request, &is_rule);
    let current: BTreeSet<u64> = current.iter().map(|rule| rule.summary.wording).collect();
    let mut filter = own_project(request);
    filter.state = StateFilter::At {
        at: request.now,
        closed: true,
        scheduled: false,
    };
    let all = select(source.rows, source.index, &filter, &|summary| {
        summary.has_ended(request.now) && is_rule(summary) && !current.contains(&summary.wording)
    });
    let mut found = by_cosine(source, ranked(&all, &|summary| Some((0, summary.valid_from))), vectors);
    found.retain(|(cosine, _)| *cosine >= floor.max(RETIRED_COSINE_MIN));
    found.into_iter().map(|(_, rule)| rule.id).collect()
}

/// Nearest first. Those without a vector come last, in their given order.
fn by_cosine<'a>(source: Source<'_>, lines: Vec<&'a Candidate>, vectors: &[&Vector]) -> Vec<(f32, &'a Candidate)> {
    let mut scored: Vec<(f32, MemoryId)> = lines.iter().map(|line| (0.0, line.id)).collect();
    if source.index.read().is_external() {
        // With Qdrant, only the rows have the vectors here.
        for (score, id) in &mut scored {
            if let Some(stored) = source.rows.vector(Item::Memory(*id)) {
                *score = vectors.iter().map(|vector| cosine(&stored, vector)).fold(0.0, f32::max);
            }
        }
    } else {
        for vector in vectors {
            source.index.read().raise_to_cosines(vector, &mut scored);
        }
    }
    let mut found = Vec::from_iter(scored.into_iter().map(|(score, _)| score).zip(lines));
    found.sort_by(|a, b| b.0.total_cmp(&a.0));
    found
}
