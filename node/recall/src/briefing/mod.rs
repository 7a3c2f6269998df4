//! A briefing for a new conversation or a task: current memories, most binding first. Pure, like [`crate::pipeline`].

mod changes;
mod conversations;
mod failures;
mod memo;
mod messages;
mod nearest;
mod page;
mod people;
mod profile;
mod quotes;
mod relevance;
mod sections;
mod statements;
mod summary;
mod surroundings;

use std::collections::BTreeMap;

use waggle_domain::base::id::{LinkId, MemoryId};
use waggle_domain::base::kind::Kind;
use waggle_domain::graph::attributes::Placement;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::{Memory, State, Vector};
use waggle_language::passage::PassageFinder;

use crate::pipeline::empty::unknown_project;
use crate::pipeline::{Body, Empty, Recall, Request, Source, current_in_scope, recall};
use crate::project::{Candidate, ranked, select};
use sections::Sections;
use summary::Class;

pub use changes::{recently_retired, stored_since};
pub use failures::{RecurringFailure, recurring_failures};
pub use messages::{newest_messages, quotable_messages};
pub use nearest::{Effort, Nearest, nearest_retired, nearest_to};
pub use page::{Page, page};
pub(crate) use people::is_others_taste;
pub use profile::{ProfileLine, profile};
pub use quotes::{Quote, quotable};
pub(crate) use relevance::is_worth_telling;
pub use relevance::{is_suggestion, whole_sentence};
pub use sections::{Budget, Precedence};
pub(crate) use summary::Summary;

/// Longest line of a brief in bytes.
const LINE_BYTES_MAX: usize = 200;
/// Longest side of a conflict in its line.
const SIDE_BYTES_MAX: usize = 60;
/// Lines of a section that are given whatever the budget is. Only so many conflicts are listed.
const FIRST_LINES: usize = 12;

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

/// A briefing that fills a budget.
#[derive(Debug)]
pub struct Composed {
    /// The first lines of each section, and as many further ones as the budget can show.
    pub briefing: Briefing,
    /// Of each line of each section.
    pub precedence: Vec<Vec<Precedence>>,
    /// The memories that did not get a line. Their rows were not read, so a few may repeat a line or turn out not to last.
    pub omitted: usize,
    /// Whether there are further open conflicts.
    pub has_more_conflicts: bool,
    /// False if the notes fill the budget, so that no quote would be shown.
    pub has_room_for_quotes: bool,
}

/// The current memories in a request's scope.
fn candidates(source: Source<'_>, request: &Request, is_wanted: &dyn Fn(&Summary) -> bool) -> Vec<Candidate> {
    let mut all = select(source.rows, source.index, &current_in_scope(source, request), is_wanted);
    if !request.strict_scope {
        all.retain(|candidate| !has_wider_copy(source, candidate));
    }
    all.retain(|candidate| {
        let is_taste = candidate.summary.is_curated && candidate.summary.is(Kind::Preference);
        !is_taste
            || source
                .rows
                .memory(candidate.id)
                .is_none_or(|memory| !is_others_taste(source.rows, request, &memory))
    });
    all
}

/// Whether the reader gets a line's copy for every repository in its place.
fn has_wider_copy(source: Source<'_>, candidate: &Candidate) -> bool {
    if !candidate.summary.is_continued {
        return false;
    }
    let copy = source
        .rows
        .memory(candidate.id)
        .and_then(|line| source.rows.line(&line).continuation());
    copy.is_some_and(|copy| copy.scope.project_key().is_empty())
}

/// `quotes` are those of [`quotable`] with their vectors.
pub fn compose(source: Source<'_>, request: &Request, quotes: &[(Quote, Vector)], budget: Budget) -> Composed {
    let by_query = !request.query.trim().is_empty();
    let mut question = request.clone();
    question.limit = if by_query { request.limit } else { 0 };
    question.depth = by_query.into();
    let recall = recall(source, &question);
    let mut preferences = people::own_preferences(source, request);
    let mut all = candidates(source, request, &|summary| {
        summary.class() != Class::Suggested && (!by_query || page::is_needed(summary))
    });
    let mut memories = if by_query {
        found_by(source, request, &recall)
    } else {
        all.clone()
    };
    // A remark in a chat must not pass for a decision in force. Where there are only conversations, they are all that is known.
    let mut chats = Vec::new();
    let are_chats_last = request.personal_projects.is_some() || has_own_notes(request, all.iter().chain(&memories));
    if are_chats_last {
        let is_from_chat = |candidate: &mut Candidate| candidate.summary.is_from_chat();
        chats.extend(memories.extract_if(.., is_from_chat));
        chats.extend(preferences.extract_if(.., is_from_chat));
        all.retain(|candidate| !candidate.summary.is_from_chat());
    }
    let rules = rules_of_page(source, request, &all, &preferences);
    let mut conflicts = open_conflicts(source, request, &memories, by_query);
    let has_more_conflicts = conflicts.len() > FIRST_LINES;
    conflicts.truncate(FIRST_LINES);

    let mut sections = Sections::new(source, request, budget);
    sections.add_conversations(conversations::lines(source, request));
    sections.add_conflicts(&conflicts, &rules);
    sections.add_rules(rules);
    let mut omitted = sections.add_ranked(&preferences, &memories);
    omitted += sections.add_chats(&chats);
    let has_room_for_quotes = !are_chats_last || sections.has_room();
    if has_room_for_quotes {
        sections.add_quotes(quotes, are_chats_last);
    }
    let mut briefing = Briefing {
        sections: Vec::new(),
        memories: sections.memories(),
        conflicts: conflicts.into_iter().map(|(link, ..)| link).collect(),
        empty: why_empty(&recall, request),
        unknown_project: unknown_project(source.rows, &request.scope.project),
        recall,
    };
    let mut precedence = Vec::new();
    for section in sections.into_filled() {
        briefing.sections.push((section.title, section.lines));
        precedence.push(section.precedence);
    }
    Composed {
        briefing,
        precedence,
        omitted,
        has_more_conflicts,
        has_room_for_quotes,
    }
}

/// The lines of the whole team are in every project's briefing, so they do not count for one.
fn has_own_notes<'c>(request: &Request, mut memories: impl Iterator<Item = &'c Candidate>) -> bool {
    let has_project = !request.scope.project_key().is_empty();
    memories.any(|Candidate { summary, .. }| {
        let is_own = !has_project || !summary.is_everywhere;
        is_own && !summary.is_from_chat() && !summary.is_section()
    })
}

/// The pinned lines and the rules of the project page, which hold whatever the task is. No routine line can displace them there.
fn rules_of_page(
    source: Source<'_>,
    request: &Request,
    all: &[Candidate],
    preferences: &[Candidate],
) -> Vec<(Candidate, Memory)> {
    let needed = ranked(all, &|summary| page::rank(summary).filter(|_| page::is_needed(summary)));
    let page = page::lay_out(source, request, needed.clone(), preferences, "", false);
    let mut rules = Vec::new();
    for line in page.lines {
        let attributes = &line.attributes;
        if (attributes.placement() == Placement::Pinned || attributes.is_binding(line.kind))
            && let Some(candidate) = preferences
                .iter()
                .chain(needed.iter().copied())
                .find(|one| one.id == line.id)
        {
            rules.push((candidate.clone(), line));
        }
    }
    rules
}

/// The current memories that the query found, in its order.
fn found_by(source: Source<'_>, request: &Request, recall: &Recall) -> Vec<Candidate> {
    let found = recall.entries.iter().filter_map(|entry| match &entry.body {
        Body::Memory(hit) => source.rows.memory(hit.memory.id),
        Body::Turn(..) => None,
    });
    found
        .filter(|memory| memory.state_at(request.now) == State::Current && !relevance::is_answered(source, memory))
        .filter(|memory| !is_suggestion(source.rows, memory) && !is_others_taste(source.rows, request, memory))
        .map(|memory| Candidate::of(source.rows, &memory))
        .collect()
}

/// The newest open conflicts of these memories whose sides are both current and in scope, with one more than are listed.
fn open_conflicts(
    source: Source<'_>,
    request: &Request,
    memories: &[Candidate],
    by_query: bool,
) -> Vec<(Link, Memory, Memory)> {
    let rows = source.rows;
    let mut sides: BTreeMap<LinkId, usize> = BTreeMap::new();
    for Candidate { summary, .. } in memories {
        for id in summary.conflicts(true) {
            let durability = summary
                .durability
                .probability(source.tuning)
                .max(summary.durability.rating);
            *sides.entry(id).or_default() += usize::from(durability >= source.tuning.task_durability);
        }
    }
    // Without a query, the summaries of both sides are here, which spares reading the conflicts of passing remarks.
    sides.retain(|_, lasting| by_query || *lasting == 2);
    let project_key = request.scope.project_key();
    let others = rows.searched_with(&project_key);
    let side = |id: MemoryId| {
        rows.memory(id).filter(|memory| {
            let key = memory.scope.project_key();
            let in_scope = project_key.is_empty() || key.is_empty() || key == project_key || others.contains(&key);
            in_scope && memory.state_at(request.now) == State::Current
        })
    };
    let links = sides
        .into_keys()
        .rev()
        .filter_map(|id| rows.link(id))
        .filter(Link::is_open_conflict);
    let with_sides = links.filter_map(|link| side(link.source).zip(side(link.target)).map(|(a, b)| (link, a, b)));
    // A remark about one task must not push a decision out of its section.
    let is_lasting = |memory: &Memory| !is_suggestion(rows, memory) && is_worth_telling(source, memory);
    with_sides
        .filter(|(link, a, b)| is_lasting(a) && is_lasting(b) && relevance::still_conflict(link, a, b))
        .take(FIRST_LINES + 1)
        .collect()
}

fn why_empty(recall: &Recall, request: &Request) -> Empty {
    let by_query = !request.query.trim().is_empty();
    let (reason, hint) = match &recall.empty {
        Some(empty) if by_query => return empty.clone(),
        _ if request.personal_projects.is_some() => (
            "no_memories_in_scope",
            "nothing is noted about this person yet; query_graph searches all projects",
        ),
        _ if recall.total_in_scope > 0 => (
            "all_closed",
            "nothing here is for a briefing; query_graph searches documents and conversations, and with include_invalidated what has ended",
        ),
        _ => ("no_memories_in_scope", "nothing is stored here yet"),
    };
    Empty {
        reason,
        hint: hint.to_owned(),
    }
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
    let bytes_max = if memory.attributes.is_binding(memory.kind) {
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
