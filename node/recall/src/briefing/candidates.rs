//! The one list of memories from which a briefing, a page and a profile are made. Each has its own [`Weights`].

use std::collections::BTreeSet;

use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::graph::attributes::tags::{PINNED, REQUIREMENT};
use waggle_domain::graph::attributes::{Category, Provenance};
use waggle_domain::state::curation::{TAG, TRAP};

use super::candidate::{Candidate, Class};
use super::relevance::whole_sentence;
use crate::index::Selection;
use crate::pipeline::{Request, Source, selected};

/// So many times more are listed, to find the other authors behind a flood by one.
const FLOOD_FACTOR: usize = 20;
/// Explicit memories may be far older than the newest extracted ones.
const EXPLICIT_FACTOR: usize = 100;

/// Memories of these kinds with these tags. Each group has its own newest, so that a flood of one hides nothing of another.
struct Group(Class, &'static [Kind], &'static [&'static str], usize);

const USER: &str = Provenance::User.tag();
const RULE: &str = Category::Rule.tag();

const GROUPS: [Group; 26] = [
    Group(Class::Pinned, &[], &[PINNED], 300),
    Group(Class::Note, &[Kind::Concept, Kind::Preference], &[TAG], 300),
    Group(Class::Note, &[], &[TAG, TRAP], 300),
    Group(Class::Note, &[], &[TAG], 300),
    Group(Class::Stored, &[Kind::Concept, Kind::Preference], &[], 300),
    Group(Class::Stored, &[Kind::Fact, Kind::Note], &[RULE], 300),
    Group(Class::Stored, &[Kind::Decision], &[], 300),
    Group(Class::Stored, &[Kind::Fact, Kind::Note, Kind::Question], &[], 300),
    Group(Class::Stated, &[], &[USER, RULE], 300),
    Group(Class::Stated, &[], &[USER, REQUIREMENT], 300),
    Group(Class::Stated, &[Kind::Decision], &[USER], 300),
    Group(Class::Stated, &[Kind::Preference], &[USER], 300),
    Group(Class::Suggested, &[], &[USER, RULE], 300),
    Group(Class::Suggested, &[], &[USER, REQUIREMENT], 300),
    Group(Class::Suggested, &[Kind::Decision], &[USER], 300),
    Group(Class::Suggested, &[Kind::Preference], &[USER], 300),
    Group(Class::Said, &[Kind::Fact], &[USER], 300),
    Group(Class::Said, &[Kind::Decision], &[], 100),
    Group(Class::Said, &[], &[RULE], 100),
    Group(Class::Said, &[], &[REQUIREMENT], 100),
    Group(Class::Said, &[Kind::Preference], &[], 100),
    Group(Class::Said, &[Kind::Question], &[], 100),
    Group(Class::Said, &[], &[Category::Todo.tag()], 100),
    Group(Class::Said, &[Kind::Concept], &[], 100),
    Group(Class::Said, &[Kind::Fact], &[], 100),
    Group(Class::Said, &[Kind::Note, Kind::Entity], &[], 100),
];

/// What an output wants.
pub(super) struct Weights {
    /// The classes that it has no use for, and that are not read.
    pub(super) skips: &'static [Class],
    /// `None` leaves a candidate out.
    pub(super) of: fn(Source<'_>, &Candidate) -> Option<f32>,
}

/// The current memories in scope, by weight and then newest first.
pub(super) fn ranked(source: Source<'_>, request: &Request, weights: &Weights) -> Vec<(f32, Candidate)> {
    let groups = GROUPS.iter().filter(|Group(class, ..)| !weights.skips.contains(class));
    let listed = selected(source, request, &Vec::from_iter(groups.map(selection))).into_iter();
    let mut ranked: Vec<(f32, Candidate)> = listed
        .filter_map(|listed| Candidate::of_listed(source, request, listed))
        .filter_map(|candidate| Some(((weights.of)(source, &candidate)?, candidate)))
        .collect();
    ranked.sort_by(|(a, one), (b, other)| {
        let age = |candidate: &Candidate| (candidate.valid_from, candidate.id);
        b.total_cmp(a).then_with(|| age(other).cmp(&age(one)))
    });
    // Two clauses of one sentence are one line.
    let mut sentences = BTreeSet::new();
    ranked.retain_mut(|(_, candidate)| {
        let is_confirmed = candidate.confidence == Confidence::Explicit
            && candidate.attributes.has(Provenance::Extracted)
            && matches!(candidate.class, Class::Pinned | Class::Stored);
        let Some(memory) = candidate.row_mut().filter(|_| is_confirmed) else {
            return true;
        };
        whole_sentence(source, request, memory).is_none_or(|sentence| {
            memory.content.clone_from(&sentence);
            sentences.insert(sentence)
        })
    });
    ranked
}

fn selection(&Group(class, kinds, tags, limit): &Group) -> Selection {
    let is_explicit = class == Class::Stored;
    Selection {
        kinds,
        tags,
        window: limit * if is_explicit { EXPLICIT_FACTOR } else { FLOOD_FACTOR },
        only_explicit: is_explicit,
        suggestions: class == Class::Suggested,
        limit,
    }
}
