//! The one list of memories from which a briefing, a page and a profile are made. Each has its own [`Weights`].

use std::collections::BTreeSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::tags::{PINNED, REQUIREMENT};
use waggle_domain::graph::attributes::{Category, Placement, Provenance};
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::curation::{TAG, TRAP, is_curated, is_extracted};

use super::people::take_turns;
use super::relevance::{is_stated, is_suggestion, said_at, whole_sentence};
use crate::index::Items;
use crate::pipeline::{Request, Source, listed};

/// So many times more are listed, to find the other authors behind a flood by one.
const FLOOD_FACTOR: usize = 20;
/// The index has no filter for explicit memories, which may be far older than the newest extracted ones.
const EXPLICIT_FACTOR: usize = 100;
/// Unfinished work that nobody has mentioned for this long counts as demoted.
const UNFINISHED_AGE_MAX: i64 = 14 * Millis::DAY;

/// How a memory came to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    Pinned,
    /// A person or an application stored it on purpose.
    Stored,
    /// A curator wrote it.
    Note,
    Demoted,
    /// A user said it to an application or a chat client as a rule, a decision or a preference.
    Stated,
    /// A user typed it in a coding conversation, and nobody has confirmed it.
    Suggested,
    /// Any other statement that was extracted from a conversation.
    Said,
}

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

pub(super) struct Candidate {
    pub(super) memory: Memory,
    pub(super) class: Class,
}

impl Candidate {
    /// How often it was said or borne out. A note that replaces others has been needed before.
    pub(super) fn confirmations(&self, source: Source<'_>) -> u32 {
        let links = match self.memory.link_count {
            0 => Vec::new(),
            _ => source.rows.links_from(self.memory.id, 4),
        };
        let replaces = links.iter().any(|link| link.relationship.is_conflict());
        self.memory.evidence_count.max(1).saturating_add(replaces.into())
    }
}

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
    let items: BTreeSet<Item> = groups.flat_map(|group| members(source, request, group)).collect();
    let memories = items.into_iter().filter_map(|item| match item {
        Item::Memory(id) => source.rows.memory(id),
        Item::Turn(_) => None,
    });
    let current = memories.filter(|memory| memory.state_at(request.now) == State::Current);
    let mut ranked: Vec<(f32, Candidate)> = current
        .filter_map(|memory| {
            let class = class_of(source, request, &memory);
            let candidate = Candidate { memory, class };
            Some(((weights.of)(source, &candidate)?, candidate))
        })
        .collect();
    ranked.sort_by(|(a, one), (b, other)| {
        let age = |candidate: &Candidate| (candidate.memory.valid_from, candidate.memory.id);
        b.total_cmp(a).then(age(other).cmp(&age(one)))
    });
    // Two clauses of one sentence are one line.
    let mut sentences = BTreeSet::new();
    ranked.retain_mut(|(_, Candidate { memory, class })| {
        let is_confirmed = memory.confidence == Confidence::Explicit && memory.attributes().has(Provenance::Extracted);
        let sentence = (is_confirmed && matches!(class, Class::Pinned | Class::Stored))
            .then(|| whole_sentence(source, request, memory))
            .flatten();
        sentence.is_none_or(|sentence| {
            memory.content.clone_from(&sentence);
            sentences.insert(sentence)
        })
    });
    ranked
}

/// At most the group's limit, with the newest ones of each author.
fn members(source: Source<'_>, request: &Request, Group(class, kinds, tags, limit): &Group) -> Vec<Item> {
    let mut listing = request.clone();
    (listing.items, listing.kinds) = (Items::Memories, kinds.to_vec());
    listing.tags.extend(tags.iter().map(|tag| (*tag).to_owned()));
    listing.limit = limit
        * if *class == Class::Stored {
            EXPLICIT_FACTOR
        } else {
            FLOOD_FACTOR
        };
    let mut members = listed(source, &listing);
    members.retain(|member| *class != Class::Stored || member.is_explicit);
    members.retain(|member| member.is_suggestion == (*class == Class::Suggested));
    if members.len() > *limit {
        take_turns(&mut members, 1, |member| member.author.clone());
    }
    members.into_iter().take(*limit).map(|member| member.item).collect()
}

pub(super) fn class_of(source: Source<'_>, request: &Request, memory: &Memory) -> Class {
    let attributes = memory.attributes();
    let is_stale =
        || attributes.is(Category::Todo) && said_at(source.rows, memory) < request.now.plus(-UNFINISHED_AGE_MAX);
    match () {
        () if attributes.placement() == Placement::Pinned => Class::Pinned,
        () if attributes.placement() == Placement::Demoted || (is_curated(memory) && is_stale()) => Class::Demoted,
        () if is_curated(memory) => Class::Note,
        () if is_suggestion(source.rows, memory) => Class::Suggested,
        () if is_extracted(memory) && is_stated(source, memory) => Class::Stated,
        () if memory.confidence == Confidence::Explicit => Class::Stored,
        () => Class::Said,
    }
}
