//! What a briefing owes to people: the reader's own preferences, and a fair share for every author.

use std::collections::BTreeMap;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::governance::viewer::Viewer;
use waggle_domain::graph::attributes::{Category, Placement};
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::query::line::LineState;
use waggle_domain::state::curation::is_curated;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::dialogue::is_personal_preference;

use super::relevance::{evidence_of, is_stated, is_suggestion};
use crate::pipeline::{Request, Source};
use crate::project::Candidate;

/// Several times what the page has room for, so that it always reports a cut.
const PREFERENCES_MAX: usize = 100;
/// Lines of one author before the others get their turn.
const AUTHOR_SHARE: usize = 4;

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
    let follows = |memory: &Memory| {
        let project = memory.scope.project_key();
        let is_elsewhere = project != here && !project.is_empty() && !here.is_empty() && !is_end_user(&project);
        is_elsewhere
            && memory.state_at(request.now) == State::Current
            && memory.attributes.placement() != Placement::Demoted
            && match () {
                () if memory.confidence == Confidence::Explicit => project == personal,
                () if is_curated(memory) => is_said_by(rows, reader, memory),
                () if is_suggestion(rows, memory) => false,
                () => is_personal_preference(&memory.content) && is_stated(rows, memory),
            }
            && (rows.line(memory).copy_of().is_some()
                || rows
                    .editor_of(memory)
                    .is_none_or(|editor| reader.authors.contains(&editor)))
    };
    let items = request
        .preferences
        .clone()
        .unwrap_or_else(|| source.index.read().preferences_of(&reader.authors, &personal));
    let memories = items.into_iter().filter_map(|item| match item {
        Item::Memory(id) => rows.memory(id),
        Item::Turn(_) => None,
    });
    memories
        .filter(follows)
        .take(PREFERENCES_MAX)
        .map(|memory| Candidate::of(rows, &memory))
        .collect()
}

fn is_said_by(rows: TenantRows<'_>, reader: &Viewer, memory: &Memory) -> bool {
    evidence_of(rows, memory)
        .iter()
        .any(|one| reader.authors.contains(&one.author))
}

/// Whether a curator has noted a memory as the taste of somebody other than the reader. Whoever pins or confirms it makes it the team's.
pub(crate) fn is_others_taste(rows: TenantRows<'_>, request: &Request, memory: &Memory) -> bool {
    let Some(reader) = &request.reader else { return false };
    memory.kind == Kind::Preference
        && is_curated(memory)
        && !memory.attributes.is(Category::Rule)
        && !is_end_user(&memory.scope.project_key())
        && !matches!(rows.line(memory).state(), LineState::Pinned | LineState::Confirmed)
        && !is_said_by(rows, reader, memory)
}

/// Reorders a list so that no author has more than a share of further lines before every other author has had as many. An imported
/// file takes turns with its importer's own lines, as a colleague would.
pub(super) fn take_turns(lines: &mut Vec<&Candidate>) {
    let mut counts: BTreeMap<(u64, bool), usize> = BTreeMap::new();
    let mut rounds = Vec::with_capacity(lines.len());
    for line in lines.drain(..) {
        let count = counts
            .entry((line.summary.author, line.summary.is_imported))
            .or_default();
        rounds.push((*count / AUTHOR_SHARE, line));
        *count += 1;
    }
    rounds.order_by_key(|(round, _)| *round);
    lines.extend(rounds.into_iter().map(|(_, line)| line));
}
