//! Fills the sections of a briefing in turn, until the caller's budget is full.

use std::collections::{BTreeSet, VecDeque};

use waggle_config::limits::TOKEN_BUDGET_DEFAULT;
use waggle_domain::base::id::{Item, MemoryId, TurnId};
use waggle_domain::base::kind::Kind;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::{Memory, Vector};
use waggle_language::passage::PassageFinder;

use super::page::{is_needed, prefers_own_lines};
use super::people::take_turns;
use super::relevance::{durability, is_answered, read_line};
use super::statements::words;
use super::summary::{Class, Summary};
use super::{FIRST_LINES, Line, Quote, SIDE_BYTES_MAX, conflict_line, line, quotes};
use crate::pipeline::{Request, Source};
use crate::project::{Candidate, ranked};

/// Changes younger than this are told.
const RECENT: i64 = 7 * Millis::DAY;
/// Each page of a walk needs the memories of all earlier ones, so a walk ends after so many. The rest is counted.
const MEMORIES_MAX: usize = 5_000;
/// Extracted memories whose turns may show that they were about one task. Further extracted ones are then only counted.
const MISSES_MAX: usize = 1_000;

#[derive(Clone, Copy)]
enum Title {
    Conflicts,
    Decisions,
    Rules,
    Preferences,
    Facts,
    Open,
    Changes,
    Notes,
    Conversations,
    Chats,
}

/// In the order of [`Title`].
const TITLES: [&str; 10] = [
    "Open conflicts",
    "Decisions in force",
    "Constraints and requirements",
    "Preferences",
    "Facts",
    "Open questions and to-dos",
    "Changes of the last 7 days",
    "Notes and names",
    "Your last conversations",
    "Said in conversations",
];

/// What a caller can show.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// For the lines of one page.
    pub bytes: usize,
    /// The least that a line takes beside its text.
    pub line_overhead: usize,
    /// Earlier pages had at most so many lines.
    pub lines_shown: usize,
}

impl Default for Budget {
    /// That of a call without `token_budget`, in JSON.
    fn default() -> Self {
        Self {
            bytes: 4 * TOKEN_BUDGET_DEFAULT,
            line_overhead: 160,
            lines_shown: 0,
        }
    }
}

/// What makes a line wait for others when not all fit.
#[derive(Clone, Copy, Debug, Default)]
pub struct Precedence {
    /// It follows the first lines of all sections.
    pub is_further: bool,
    /// It is not the project's own, and no rule.
    pub is_background: bool,
    /// It is from a chat, and gets only the room that the notes leave.
    pub is_last: bool,
}

impl Precedence {
    const LAST: Self = Self {
        is_further: true,
        is_background: true,
        is_last: true,
    };
}

#[derive(Default)]
pub(super) struct Section {
    pub(super) title: &'static str,
    pub(super) lines: Vec<Line>,
    pub(super) precedence: Vec<Precedence>,
    memories: Vec<Memory>,
}

/// The candidates of each section, best first.
type Queues<'c> = [VecDeque<&'c Candidate>; TITLES.len()];

pub(super) struct Sections<'a> {
    source: Source<'a>,
    request: &'a Request,
    by_query: bool,
    passages: PassageFinder,
    all: [Section; TITLES.len()],
    /// What has a line.
    ids: BTreeSet<MemoryId>,
    texts: BTreeSet<String>,
    /// The candidates that were read in vain, and those that were skipped after too many.
    misses: usize,
    /// What is left of it.
    budget: Budget,
}

impl<'a> Sections<'a> {
    pub(super) fn new(source: Source<'a>, request: &'a Request, budget: Budget) -> Self {
        Self {
            source,
            request,
            by_query: !request.query.trim().is_empty(),
            passages: PassageFinder::new(&request.query),
            all: TITLES.map(|title| Section {
                title,
                ..Section::default()
            }),
            ids: BTreeSet::new(),
            texts: BTreeSet::new(),
            misses: 0,
            budget,
        }
    }

    pub(super) fn add_conflicts(&mut self, conflicts: &[(Link, Memory, Memory)], rules: &[(Candidate, Memory)]) {
        let section = &mut self.all[Title::Conflicts as usize];
        for conflict @ (_, first, second) in conflicts {
            section.lines.push(conflict_line(conflict));
            section.precedence.push(Precedence::default());
            for side in [first, second] {
                // A conflict's line has only the start of a long rule, and no mark for a pin.
                let needs_line = rules.iter().any(|(rule, _)| {
                    rule.id == side.id && (side.content.len() > SIDE_BYTES_MAX || rule.summary.class() == Class::Pinned)
                });
                if !needs_line {
                    self.ids.insert(side.id);
                    self.texts.insert(words(&side.content));
                }
                section.memories.push(side.clone());
            }
        }
    }

    pub(super) fn add_rules(&mut self, rules: Vec<(Candidate, Memory)>) {
        for (rule, memory) in rules {
            let title = self.title_of(&rule.summary).unwrap_or(Title::Notes);
            self.add(title as usize, memory, Precedence::default());
        }
    }

    /// Returns how many are left out. `preferences` are the reader's from other projects, of which the rules had the newest.
    pub(super) fn add_ranked(&mut self, preferences: &[Candidate], memories: &[Candidate]) -> usize {
        let ranking = if self.by_query {
            memories.iter().collect()
        } else {
            ranked(memories, &|summary| self.rank(summary))
        };
        // With a query, relevance decides, and the rules leave all the room to what it found.
        let prefers_own = !self.by_query && prefers_own_lines(self.request);
        let first = self
            .all
            .each_ref()
            .map(|section| FIRST_LINES + if self.by_query { section.lines.len() } else { 0 });
        let (mut background, own): (Vec<_>, Vec<_>) = ranking
            .into_iter()
            .partition(|one| prefers_own && one.summary.is_everywhere && !is_needed(&one.summary));
        background.extend(preferences);

        let mut precedence = Precedence::default();
        let mut omitted = 0;
        for group in [own, background] {
            let mut queues = self.queues(group);
            if !precedence.is_further {
                for (section, queue) in queues.iter_mut().enumerate() {
                    self.fill(section, queue, first[section], precedence);
                }
            }
            // One more line of each section in a round, which is the order in which a budget keeps them.
            let mut length = 0;
            while queues.iter().any(|queue| !queue.is_empty()) {
                precedence.is_further = true;
                if !self.has_room() {
                    break;
                }
                length += 1;
                for (section, queue) in queues.iter_mut().enumerate() {
                    self.fill(section, queue, length, precedence);
                }
            }
            omitted += queues.iter().map(VecDeque::len).sum::<usize>();
            precedence.is_background = true;
        }
        omitted + self.misses.saturating_sub(MISSES_MAX)
    }

    pub(super) fn add_conversations(&mut self, lines: Vec<Line>) {
        let section = &mut self.all[Title::Conversations as usize];
        section.precedence = vec![Precedence::default(); lines.len()];
        section.lines = lines;
    }

    /// Adds the memories that were extracted from conversations, rules and preferences first. Returns how many are left out.
    pub(super) fn add_chats(&mut self, chats: &[Candidate]) -> usize {
        let mut ranking = if self.by_query {
            chats.iter().collect()
        } else {
            ranked(chats, &|summary| self.rank(summary))
        };
        ranking.retain(|one| self.title_of(&one.summary).is_some());
        if !self.by_query {
            take_turns(&mut ranking);
            ranking.order_by_key(|one| !one.summary.is_binding());
        }
        let mut queue = VecDeque::from(ranking);
        let section = Title::Chats as usize;
        while !queue.is_empty() && self.has_room() {
            self.fill(section, &mut queue, self.all[section].lines.len() + 1, Precedence::LAST);
        }
        queue.len()
    }

    pub(super) fn has_room(&self) -> bool {
        self.budget.bytes > 0 && self.ids.len() < MEMORIES_MAX
    }

    pub(super) fn add_quotes(&mut self, quotes: &[(Quote, Vector)], are_last: bool) {
        // A quote's mark must not depend on the budget, or a later page would repeat the quote.
        let mut first = Vec::new();
        for section in &self.all {
            // Quotes come only after all of the lines from chats.
            let further = section
                .precedence
                .iter()
                .filter(|one| one.is_further && !one.is_last)
                .count();
            first.extend(&section.memories[..section.memories.len() - further]);
        }
        let lines = quotes::lines(self.source, quotes, &first);
        let section = &mut self.all[Title::Chats as usize];
        for (rank, line) in lines.into_iter().enumerate() {
            let among_first = Precedence {
                is_further: rank >= FIRST_LINES,
                ..Precedence::default()
            };
            section
                .precedence
                .push(if are_last { Precedence::LAST } else { among_first });
            section.lines.push(line);
        }
    }

    /// Takes the memories of the lines, each once.
    pub(super) fn memories(&mut self) -> Vec<Memory> {
        let mut seen = BTreeSet::new();
        let all = self.all.iter_mut().flat_map(|section| section.memories.drain(..));
        all.filter(|memory| seen.insert(memory.id)).collect()
    }

    pub(super) fn into_filled(self) -> impl Iterator<Item = Section> {
        self.all.into_iter().filter(|section| !section.lines.is_empty())
    }

    /// Traps, then curated memories, then the user's, and last the assistant's by their durability in percent. What was stored
    /// more often comes first, and then the newest. Rules go by when they were last stated.
    fn rank(&self, summary: &Summary) -> Option<(u32, i64)> {
        const STEP: u32 = 1_000;
        if summary.answer().is_some_and(|answer| self.can_read(answer)) {
            return None;
        }
        let durability = summary.durability.probability(self.source.tuning);
        let mut weight = match summary.class_at(self.request.now) {
            Class::Document => return None,
            Class::Demoted if summary.is_curated => return None,
            _ if summary.is_curated => 2 * STEP,
            _ if durability < self.durability_min(summary) => return None,
            _ if summary.is_assistants => (100.0 * durability) as u32,
            _ => STEP,
        };
        if summary.is_binding() {
            return Some((weight, summary.said_at));
        }
        if summary.is_trap {
            weight += 2 * STEP;
        }
        if summary.has_recurred {
            weight += summary.weight.min(STEP - 1);
        }
        Some((weight, summary.said_at))
    }

    fn can_read(&self, turn: TurnId) -> bool {
        match self.source.rows.permissions() {
            // A key may read a project's memories without its transcripts.
            Some(permissions) if permissions.has_rules() => self.source.rows.turn_row(turn).is_some(),
            _ => self.source.index.read().contains(Item::Turn(turn)),
        }
    }

    fn durability_min(&self, summary: &Summary) -> f32 {
        if summary.is_assistants {
            self.source.tuning.assistant_briefing_durability
        } else {
            self.source.tuning.briefing_durability
        }
    }

    fn title_of(&self, summary: &Summary) -> Option<Title> {
        Some(match summary {
            _ if summary.is(Kind::Decision) && !summary.is_weak => Title::Decisions,
            _ if summary.is_rule => Title::Rules,
            _ if summary.is(Kind::Preference) => Title::Preferences,
            _ if summary.is(Kind::Fact) => Title::Facts,
            _ if summary.is(Kind::Question) || summary.is_todo => Title::Open,
            _ if summary.said_at >= self.request.now.0 - RECENT => Title::Changes,
            _ if self.by_query || summary.is(Kind::Note) || summary.is(Kind::Concept) => Title::Notes,
            _ => return None,
        })
    }

    fn queues<'c>(&self, ranking: Vec<&'c Candidate>) -> Queues<'c> {
        let mut queues = TITLES.map(|_| Vec::new());
        for candidate in ranking {
            if let Some(title) = self.title_of(&candidate.summary)
                && !self.ids.contains(&candidate.id)
            {
                queues[title as usize].push(candidate);
            }
        }
        if !self.by_query {
            queues.iter_mut().for_each(take_turns);
        }
        queues.map(VecDeque::from)
    }

    /// Reads candidates until the section has `length` lines.
    fn fill(&mut self, section: usize, queue: &mut VecDeque<&Candidate>, length: usize, precedence: Precedence) {
        while self.all[section].lines.len() < length
            && let Some(candidate) = queue.pop_front()
        {
            if (self.misses < MISSES_MAX || !candidate.summary.is_extracted)
                && let Some(memory) = read_line(self.source, self.request, candidate)
                && (self.by_query || self.lasts(&candidate.summary, &memory))
            {
                self.add(section, memory, precedence);
            } else {
                self.misses += 1;
            }
        }
    }

    /// A summary knows only a memory's own exchange. The turns around it may show that it was about one task.
    fn lasts(&self, summary: &Summary, memory: &Memory) -> bool {
        summary.is_curated
            || (!is_answered(self.source, memory) && durability(self.source, memory) >= self.durability_min(summary))
    }

    fn add(&mut self, section: usize, memory: Memory, precedence: Precedence) {
        if !self.ids.insert(memory.id) || !self.texts.insert(words(&memory.content)) {
            return;
        }
        let line = line(&memory, &self.passages);
        if self.budget.lines_shown > 0 {
            self.budget.lines_shown -= 1;
        } else {
            self.budget.bytes = self
                .budget
                .bytes
                .saturating_sub(line.text.len() + self.budget.line_overhead);
        }
        let section = &mut self.all[section];
        section.lines.push(line);
        section.precedence.push(precedence);
        section.memories.push(memory);
    }
}
