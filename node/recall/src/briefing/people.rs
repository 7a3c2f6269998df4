//! What a briefing owes to people: the reader's own preferences, and a fair share for every author.

use std::collections::BTreeMap;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::Confidence;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::graph::attributes::Placement;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::curation::is_curated;
use waggle_language::dialogue::is_personal_preference;

use super::candidate::Candidate;
use super::relevance::{evidence_of, is_stated, is_suggestion};
use crate::pipeline::{Request, Source};

/// The reader's newest preferences that are read, and those of them that are shown.
const READ_MAX: usize = 100;
const SHOWN_MAX: usize = 8;

/// The reader's preferences from outside the project, personal ones first. They stay stored where they were said, so permissions,
/// deletion and erasure need no copy to follow.
pub(super) fn own_preferences(source: Source<'_>, request: &Request) -> Vec<Candidate> {
    let Some((reader, person)) = request
        .reader
        .as_ref()
        .and_then(|reader| Some((reader, reader.person.as_ref()?)))
    else {
        return Vec::new();
    };
    let (rows, personal, here) = (source.rows, person.project(), request.scope.project_key());
    // The index of one project lacks the turns around them.
    let source = Source {
        is_partial: source.is_partial || request.preferences.is_some(),
        ..source
    };
    let follows = |memory: &Memory| {
        let project = memory.scope.project_key();
        let is_elsewhere = project != here && !project.is_empty() && !here.is_empty() && !is_end_user(&project);
        let is_said_by_reader = || {
            let evidence = evidence_of(rows, memory);
            evidence
                .iter()
                .any(|one| reader.authors.contains(&one.author) && is_personal_preference(&one.text))
        };
        is_elsewhere
            && memory.state_at(request.now) == State::Current
            && memory.attributes().placement() != Placement::Demoted
            && match () {
                () if memory.confidence == Confidence::Explicit => project == personal,
                () if is_curated(memory) => is_said_by_reader(),
                () if is_suggestion(rows, memory) => false,
                () => is_personal_preference(&memory.content) && is_stated(source, memory),
            }
            && rows
                .editor_of(memory)
                .is_none_or(|editor| reader.authors.contains(&editor))
    };
    let items = request
        .preferences
        .clone()
        .unwrap_or_else(|| source.index.read().preferences_of(&reader.authors, &personal));
    let memories = items.into_iter().take(READ_MAX).filter_map(|item| match item {
        Item::Memory(id) => rows.memory(id),
        Item::Turn(_) => None,
    });
    let shown = memories.filter(follows).take(SHOWN_MAX);
    shown.map(|memory| Candidate::of(source, request, memory)).collect()
}

/// Reorders a list so that no author has more than `share` further items before every other author has had as many.
pub(super) fn take_turns<T, A: Ord>(items: &mut Vec<T>, share: usize, author: impl Fn(&T) -> A) {
    let mut counts: BTreeMap<A, usize> = BTreeMap::new();
    let with_round = |item: T| {
        let count = counts.entry(author(&item)).or_default();
        *count += 1;
        ((*count - 1) / share, item)
    };
    let mut rounds: Vec<(usize, T)> = items.drain(..).map(with_round).collect();
    rounds.sort_by_key(|(round, _)| *round);
    items.extend(rounds.into_iter().map(|(_, item)| item));
}
