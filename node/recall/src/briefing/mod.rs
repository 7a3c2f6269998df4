//! A briefing for a new conversation or a task: current memories, most binding first. Pure, like [`crate::pipeline`].

mod candidate;
mod candidates;
mod failures;
mod memo;
mod nearest;
mod page;
mod people;
mod profile;
mod quotes;
mod relevance;
mod statements;
mod surroundings;

use std::collections::BTreeSet;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Category, Placement};
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::{Memory, State, Vector};
use waggle_language::passage::PassageFinder;

use crate::graph::{conflicts_at, similar_names};
use crate::pipeline::{Body, Empty, Recall, Request, Source, recall};
use candidate::{Candidate, Class};

pub(crate) use candidate::summary_of;
pub use failures::{RecurringFailure, recurring_failures};
pub use nearest::{nearest_lines, nearest_retired};
pub use page::{Page, page, page_in};
pub use profile::{ProfileLine, profile};
pub use quotes::{Quote, quotable};
pub use relevance::is_suggestion;
pub(crate) use relevance::is_worth_telling;

/// Longest line of a brief in bytes.
const LINE_BYTES_MAX: usize = 200;
/// Longest side of a conflict in its line.
const SIDE_BYTES_MAX: usize = 60;
/// Most lines of one section, unless the project page has more of its rules.
const LINES_MAX: usize = 12;
/// Lines of one author before the others get their turn.
const AUTHOR_SHARE: usize = 4;
/// Open conflicts that are looked through for a brief.
const CONFLICTS_LOOKED_THROUGH_MAX: usize = 1_000;
/// Changes younger than this are told.
const RECENT: i64 = 7 * Millis::DAY;

/// A briefing.
#[derive(Debug)]
pub struct Briefing {
    /// Titles and their lines; none is empty.
    pub sections: Vec<(&'static str, Vec<Line>)>,
    /// The memories that the lines name, each once.
    pub memories: Vec<Memory>,
    /// The open conflicts among them.
    pub conflicts: Vec<Link>,
    /// What the query found, or without a query the counts of the scope.
    pub recall: Recall,
    /// Why there would be nothing to show, if there is no section and no turn.
    pub empty: Empty,
    /// Set if the project was never used: a hint that names similar ones.
    pub unknown_project: Option<String>,
}

/// A line of a briefing.
#[derive(Debug)]
pub struct Line {
    /// At most 200 bytes, or for a rule as many as on the project page.
    pub text: String,
    /// Where it comes from.
    pub subject: Subject,
}

/// Where a line comes from.
#[derive(Debug)]
pub enum Subject {
    /// A memory, or the first side of a conflict.
    Memory(MemoryId),
    /// A sentence of a turn.
    Quote(Quote),
}

/// `quotes` are those of [`quotable`] with their vectors.
pub fn compose(source: Source<'_>, request: &Request, quotes: &[(Quote, Vector)]) -> Briefing {
    let by_query = !request.query.trim().is_empty();
    let mut question = request.clone();
    (question.limit, question.depth) = if by_query { (request.limit, 1) } else { (0, 0) };
    let recall = recall(source, &question);
    let mut memories = people::own_preferences(source, request);
    memories.extend(memories_for(source, request, &recall));
    // The rules hold whatever the task is.
    let mut everything = request.clone();
    everything.query.clear();
    (everything.intent, everything.as_of) = (Request::new("", request.now).intent, None);
    let mut rules = page_in(source, &everything, "", false).lines;
    let is_pinned = |line: &Memory| line.attributes().placement() == Placement::Pinned;
    rules.retain(|line| is_pinned(line) || line.attributes().is_binding(line.kind));
    let rules = Vec::from_iter(rules.into_iter().map(|rule| Candidate::of(source, request, rule)));
    let conflicts = open_conflicts(source, request, &memories);

    let mut shown: Vec<Memory> = conflicts.iter().flat_map(|(_, a, b)| [a.clone(), b.clone()]).collect();
    // A conflict's line has only the start of a long rule, and no mark for a pin.
    let needs_line = |side: &Memory| {
        (side.content.len() > SIDE_BYTES_MAX || is_pinned(side)) && rules.iter().any(|rule| rule.id == side.id)
    };
    let whole = shown.iter().filter(|side| !needs_line(side));
    let (mut ids, mut texts): (BTreeSet<MemoryId>, BTreeSet<String>) =
        whole.map(|side| (side.id, statements::words(&side.content))).unzip();
    let mut sections = vec![(
        "Open conflicts",
        conflicts.iter().map(conflict_line).collect::<Vec<_>>(),
    )];
    let passages = PassageFinder::new(&request.query);
    for (title, belongs) in CHAPTERS {
        let fits = |memory: &&Candidate| belongs(memory, request, source);
        let mut others: Vec<&Candidate> = memories.iter().filter(fits).collect();
        if !by_query {
            people::take_turns(&mut others, AUTHOR_SHARE, |memory| &memory.author);
        }
        let mut if_new = |candidate: &Candidate| {
            let memory = ids.insert(candidate.id).then(|| candidate.read(source, request))??;
            texts.insert(statements::words(&memory.content)).then_some(memory)
        };
        let mut members: Vec<Memory> = rules.iter().filter(fits).filter_map(&mut if_new).collect();
        let room = if by_query {
            LINES_MAX
        } else {
            LINES_MAX.saturating_sub(members.len())
        };
        members.extend(others.into_iter().filter_map(if_new).take(room));
        sections.push((title, members.iter().map(|memory| line(memory, &passages)).collect()));
        shown.extend(members);
    }
    sections.push(("Also said by the user", quotes::lines(source, quotes, &shown)));
    sections.retain(|(_, lines)| !lines.is_empty());
    let mut seen = BTreeSet::new();
    shown.retain(|memory| seen.insert(memory.id));
    Briefing {
        sections,
        memories: shown,
        conflicts: conflicts.into_iter().map(|(link, ..)| link).collect(),
        empty: why_empty(&recall, by_query),
        unknown_project: unknown_project(source, &request.scope.project),
        recall,
    }
}

/// A title, and what belongs under it. A memory goes under the first that fits.
type Chapter = (&'static str, fn(&Candidate, &Request, Source<'_>) -> bool);

const CHAPTERS: [Chapter; 7] = [
    ("Decisions in force", |m, _, _| {
        m.kind == Kind::Decision && m.confidence != Confidence::Weak
    }),
    ("Constraints and requirements", |m, _, _| {
        m.attributes.is(Category::Rule)
    }),
    ("Preferences", |m, _, _| m.kind == Kind::Preference),
    ("Facts", |m, _, _| m.kind == Kind::Fact),
    ("Open questions and to-dos", |m, _, _| {
        m.kind == Kind::Question || m.attributes.is(Category::Todo)
    }),
    ("Changes of the last 7 days", |m, request, source| {
        m.was_said_since(source, request.now.plus(-RECENT))
    }),
    ("Notes and names", |m, request, _| {
        !request.query.trim().is_empty() || matches!(m.kind, Kind::Note | Kind::Concept)
    }),
];

/// Current memories in scope: those that the query found in its order, or else the candidates.
fn memories_for(source: Source<'_>, request: &Request, recall: &Recall) -> Vec<Candidate> {
    if request.query.trim().is_empty() {
        let weights = candidates::Weights {
            skips: &[Class::Suggested],
            of: relevance::briefing_weight,
        };
        let ranked = candidates::ranked(source, request, &weights).into_iter();
        return ranked.map(|(_, candidate)| candidate).collect();
    }
    let found = recall.entries.iter().filter_map(|entry| match &entry.body {
        Body::Memory(hit) => source.rows.memory(hit.memory.id),
        Body::Turn(..) => None,
    });
    found
        .filter(|memory| memory.state_at(request.now) == State::Current && !relevance::is_answered(source, memory))
        .filter(|memory| !is_suggestion(source.rows, memory))
        .map(|memory| Candidate::of(source, request, memory))
        .collect()
}

/// The open conflicts whose sides are both current and in scope. Without a query that is all of them, and not only those of
/// the newest memories: they wait for somebody.
fn open_conflicts(source: Source<'_>, request: &Request, memories: &[Candidate]) -> Vec<(Link, Memory, Memory)> {
    let rows = source.rows;
    let links: Vec<Link> = if request.query.trim().is_empty() {
        let open = rows.conflicts_back(false, None, CONFLICTS_LOOKED_THROUGH_MAX);
        open.into_iter().filter_map(|id| rows.link(id)).collect()
    } else {
        memories
            .iter()
            .filter_map(Candidate::row)
            .flat_map(|memory| conflicts_at(rows, memory, false))
            .collect()
    };
    let project_key = request.scope.project_key();
    let others = rows.searched_with(&project_key);
    let side = |id: MemoryId| {
        rows.memory(id).filter(|memory| {
            let key = memory.scope.project_key();
            let in_scope = project_key.is_empty() || key.is_empty() || key == project_key || others.contains(&key);
            in_scope && memory.state_at(request.now) == State::Current
        })
    };
    let mut seen = BTreeSet::new();
    let distinct = links.into_iter().filter(|link| seen.insert(link.id));
    let with_sides = distinct.filter_map(|link| side(link.source).zip(side(link.target)).map(|(a, b)| (link, a, b)));
    // A remark about one task must not push a decision out of its section.
    let is_lasting = |memory: &Memory| !is_suggestion(rows, memory) && is_worth_telling(source, memory);
    with_sides
        .filter(|(link, a, b)| is_lasting(a) && is_lasting(b) && relevance::still_conflict(link, a, b))
        .take(LINES_MAX)
        .collect()
}

fn why_empty(recall: &Recall, by_query: bool) -> Empty {
    let (reason, hint) = match &recall.empty {
        Some(empty) if by_query || empty.reason == Empty::WARMING => return empty.clone(),
        _ if recall.total_in_scope > 0 => (
            "all_closed",
            "nothing current is stored here; query_graph with include_invalidated shows the rest",
        ),
        _ => ("no_memories_in_scope", "nothing is stored here yet"),
    };
    Empty {
        reason,
        hint: hint.to_owned(),
    }
}

fn unknown_project(source: Source<'_>, project: &str) -> Option<String> {
    if project.trim().is_empty() || source.rows.project(project).is_some() {
        return None;
    }
    let known = source.rows.projects(1_000).into_iter().map(|project| project.name);
    Some(match similar_names(project, known).as_slice() {
        [] => format!("no project '{project}' is known"),
        similar => format!("no project '{project}' is known; similar: {}", similar.join(", ")),
    })
}

fn conflict_line((link, a, b): &(Link, Memory, Memory)) -> Line {
    let (first, second) = (
        one_line(&a.content, SIDE_BYTES_MAX),
        one_line(&b.content, SIDE_BYTES_MAX),
    );
    let text = format!("{first} {} {second} (edge {})", link.relationship, link.id);
    Line {
        text: one_line(&text, LINE_BYTES_MAX),
        subject: Subject::Memory(a.id),
    }
}

fn line(memory: &Memory, passages: &PassageFinder) -> Line {
    let bytes_max = if memory.attributes().is_binding(memory.kind) {
        Page::LINE_BYTES_MAX
    } else {
        LINE_BYTES_MAX - 40
    };
    let mut text = memory.content.split_whitespace().collect::<Vec<_>>().join(" ");
    if text.len() > bytes_max {
        text = passages.excerpt(&text, bytes_max - '…'.len_utf8());
    }
    Line {
        text,
        subject: Subject::Memory(memory.id),
    }
}

/// At most `bytes_max` bytes on one line; what was cut is shown by an ellipsis.
fn one_line(text: &str, bytes_max: usize) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if line.len() <= bytes_max {
        return line;
    }
    format!("{}…", &line[..line.floor_char_boundary(bytes_max - '…'.len_utf8())])
}
