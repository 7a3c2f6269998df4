//! A user's standing facts and preferences. They depend on no query and no vector, so they change only with the data.

use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

use waggle_domain::base::id::{Item, MemoryId, Principal, TurnId};
use waggle_domain::base::kind::Kind;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::base::time::Millis;
use waggle_domain::federation::RecordKey;
use waggle_domain::graph::attributes::Provenance;
use waggle_domain::graph::memory::{Memory, State, TurnSpan};
use waggle_domain::graph::speaker;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::curation::is_extracted;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::standing::{Score, Shown, by_subject, own_sentences};

use super::quotes::{Quote, is_curated_turn};
use super::relevance::{evidence_of, read_line};
use super::summary::{Class, Summary};
use super::{Page, candidates, is_others_taste, statements};
use crate::index::Statement;
use crate::pipeline::{Request, Source};
use crate::project::ranked;

/// Lines that are read however small the budget is, because a later one may change an earlier one.
const LINES_MIN: usize = 150;
/// Statements that may turn out to be no lines in the search for one list. Further ones count as omitted.
const MISSES_MAX: usize = 2_000;
/// Log odds above which facts are equally certain, so that the newest come first.
const CERTAIN: f32 = 6.0;
/// The newest facts need less to come first, because languages differ in how high their facts score.
const LIKELY: f32 = 2.5;
const NEWEST_LINES: usize = 3;
/// What a line costs beside its text.
const LINE_OVERHEAD_BYTES: usize = 20;

/// A line of a profile.
#[derive(Debug)]
pub enum ProfileLine {
    /// A memory.
    Memory(Box<Memory>),
    /// A sentence of the user's.
    Quote(Quote),
}

impl ProfileLine {
    fn text(&self) -> &str {
        match self {
            Self::Memory(memory) => &memory.content,
            Self::Quote(quote) => &quote.text,
        }
    }

    fn at(&self, source: Source<'_>) -> Millis {
        match self {
            Self::Memory(memory) => source.rows.last_stated(memory),
            Self::Quote(quote) => quote.at,
        }
    }

    fn is_stored(&self) -> bool {
        matches!(self, Self::Memory(memory) if !is_extracted(memory))
    }
}

/// What was stored or curated, and the user's own statements that no curator has read, most important first. Up to a third of
/// any beginning of the list is about health and safety. In both parts, what was stored precedes what was said.
///
/// It has enough lines to fill the budget. Also returns how many further ones there may be.
pub fn profile(source: Source<'_>, request: &Request, budget_bytes: usize) -> (Vec<ProfileLine>, usize) {
    let lines_max = LINES_MIN.max(budget_bytes / LINE_OVERHEAD_BYTES);
    let mut listing = request.clone();
    (listing.strict_scope, listing.reader) = (true, None);
    let (items, unscored) = statements::in_scope(source, &listing);
    let mut reader = Reader {
        source,
        request,
        project: request.scope.project_key(),
        shown: Shown::default(),
        quoted: Vec::new(),
        hashes: BTreeSet::new(),
        memories: BTreeSet::new(),
        unread: 0,
    };

    let mut stored_health = Vec::new();
    let mut facts = Vec::new();
    for one in &items {
        for statement in one.statements.iter().flat_map(|all| all.iter()) {
            if one.is_explicit_memory && statement.score.is_health() {
                stored_health.push((one.item, statement));
            } else if !one.is_explicit_memory && statement.score.is_fact() {
                facts.push((one.item, statement));
            }
        }
    }
    let mut health = reader.best(stored_health, |score| score.health, lines_max / 3);
    let mut said_health = facts.clone();
    said_health.retain(|(_, statement)| statement.score.is_health());
    let said_health = reader.best(said_health, |score| score.health + score.fact, lines_max / 3);
    health.extend(with_changes(source, said_health));
    health.order_by_key(|line| !line.is_stored());

    let mut all = candidates(source, &listing, &|summary| is_stored(summary, request.now));
    all.retain(|candidate| !reader.memories.contains(&candidate.id));
    let mut stored = ranked(&all, &|summary| Some((summary.weight, summary.said_at))).into_iter();
    let mut others = Vec::new();
    while others.len() < lines_max
        && let Some(candidate) = stored.next()
    {
        if let Some(memory) = read_line(source, &listing, candidate) {
            others.extend(reader.admit(ProfileLine::Memory(Box::new(memory))));
        }
    }
    let room = lines_max - others.len();
    let mut said = reader.best(facts.clone(), |score| score.fact.min(LIKELY), NEWEST_LINES.min(room));
    said.extend(reader.best(facts, lasting, room - said.len()));
    others.extend(with_changes(source, said));
    let mut lines = interleave(health.into(), others.into());
    let omitted = unscored + stored.len() + reader.unread + lines.len().saturating_sub(lines_max);
    lines.truncate(lines_max);
    (lines, omitted)
}

/// Among equally certain facts a preference comes first, because a later request seldom has words that would find it.
fn lasting(score: Score) -> f32 {
    score.fact.min(CERTAIN) + score.preference.clamp(0.0, CERTAIN)
}

/// Turns statements into lines, each of which the profile has once.
struct Reader<'a> {
    source: Source<'a>,
    request: &'a Request,
    project: String,
    /// The turns that were quoted so far, each with the words of its quote.
    quoted: Vec<(TurnId, String)>,
    /// The sentences of the lines so far, the hashes of their statements, and their memories.
    shown: Shown,
    hashes: BTreeSet<u64>,
    memories: BTreeSet<MemoryId>,
    /// The statements that the last search did not get to.
    unread: usize,
}

impl Reader<'_> {
    fn best(
        &mut self,
        mut statements: Vec<(Item, &Statement)>,
        rank: fn(Score) -> f32,
        limit: usize,
    ) -> Vec<ProfileLine> {
        statements.order_by(|(_, a), (_, b)| rank(b.score).total_cmp(&rank(a.score)));
        self.unread = statements.len();
        let mut lines = Vec::new();
        let mut reads = 0;
        for (item, statement) in statements {
            if lines.len() == limit || reads == lines.len() + MISSES_MAX {
                break;
            }
            self.unread -= 1;
            if self.hashes.contains(&statement.hash) {
                continue;
            }
            reads += 1;
            if let Some(line) = self.read(item, statement) {
                self.hashes.insert(statement.hash);
                lines.extend(self.admit(line));
            }
        }
        lines
    }

    fn read(&self, item: Item, statement: &Statement) -> Option<ProfileLine> {
        let (source, request) = (self.source, self.request);
        match item {
            Item::Turn(id) => {
                let turn = crate::turns::read(source.rows, id);
                let turn =
                    turn.filter(|turn| turn.scope.project_key() == self.project && self.is_users(&turn.author))?;
                quote(source, request, turn, statement.range.clone()).map(ProfileLine::Quote)
            }
            Item::Memory(id) => {
                let memory = source
                    .rows
                    .memory(id)
                    .filter(|memory| memory.state_at(request.now) == State::Current)?;
                let belongs = if is_extracted(&memory) {
                    self.is_own_statement(&memory)
                } else {
                    is_stored(&Summary::of(source.rows, &memory), request.now)
                };
                belongs.then(|| ProfileLine::Memory(Box::new(memory)))
            }
        }
    }

    /// Of extracted memories, a profile has only the user's own facts and preferences.
    fn is_own_statement(&self, memory: &Memory) -> bool {
        matches!(memory.kind, Kind::Fact | Kind::Preference)
            && memory.attributes.has(Provenance::User)
            && !memory.attributes.has(Provenance::Pasted)
            && self.is_users(&memory.author)
            && self.is_in_own_words(memory)
    }

    /// True also if its turns are gone.
    fn is_in_own_words(&self, memory: &Memory) -> bool {
        let rows = self.source.rows;
        let is_own = |span: TurnSpan| {
            let overlaps = |range: &Range<usize>| (span.start as usize) < range.end && range.start < span.end as usize;
            rows.turn(span.turn)
                .is_none_or(|turn| own_sentences(&turn.text).iter().any(overlaps))
        };
        let evidence = evidence_of(rows, memory);
        evidence.is_empty() || evidence.into_iter().any(|evidence| evidence.turn.is_none_or(is_own))
    }

    /// In a team's project, "I" is the reader alone.
    fn is_users(&self, author: &Principal) -> bool {
        let reader = self.request.reader.as_ref();
        is_end_user(&self.project) || reader.is_some_and(|reader| reader.authors.contains(author))
    }

    /// `None` for a line of another project or of an assistant, and for a repetition.
    fn admit(&mut self, line: ProfileLine) -> Option<ProfileLine> {
        self.shown.remainder(line.text())?;
        match &line {
            ProfileLine::Memory(memory) => {
                let attributes = &memory.attributes;
                let is_assistants = attributes.is_only_assistants() && speaker::of(&memory.content).is_some();
                let copy = self.source.rows.line(memory).continuation();
                let is_reworded = copy.is_some_and(|copy| copy.text_version > 1);
                if memory.scope.project_key() != self.project || is_reworded || is_assistants || self.is_quoted(memory)
                {
                    return None;
                }
                if is_others_taste(self.source.rows, self.request, memory) {
                    return None;
                }
                self.memories.insert(memory.id);
            }
            ProfileLine::Quote(quote) => self.quoted.push((quote.turn, statements::words(&quote.text))),
        }
        self.shown.add(line.text());
        Some(line)
    }

    /// Whether it was extracted from a sentence that the profile has.
    fn is_quoted(&self, memory: &Memory) -> bool {
        let words = statements::words(speaker::split(&memory.content).1);
        let is_source = |id: TurnId| {
            self.source
                .rows
                .turn_row(id)
                .is_some_and(|turn| turn.memories.contains(&memory.id))
        };
        self.quoted
            .iter()
            .any(|(turn, quote)| quote.contains(&words) && is_source(*turn))
    }
}

fn is_stored(summary: &Summary, now: Millis) -> bool {
    summary.weight > 0 && !summary.is_extracted && summary.class_at(now) != Class::Demoted
}

/// Puts the statements on one subject together, the latest first, so that no budget leaves only an outdated one.
fn with_changes(source: Source<'_>, lines: Vec<ProfileLine>) -> Vec<ProfileLine> {
    let groups = by_subject(&lines.iter().map(ProfileLine::text).collect::<Vec<_>>());
    let mut lines: Vec<Option<ProfileLine>> = lines.into_iter().map(Some).collect();
    let in_order = |group: Vec<usize>| {
        let mut group: Vec<ProfileLine> = group.into_iter().filter_map(|at| lines[at].take()).collect();
        group.order_by_cached_key(|line| Reverse(line.at(source)));
        group
    };
    groups.into_iter().flat_map(in_order).collect()
}

/// Takes a line on health whenever those have less than a third of the bytes.
fn interleave(mut health: VecDeque<ProfileLine>, mut others: VecDeque<ProfileLine>) -> Vec<ProfileLine> {
    let size = |line: &ProfileLine| line.text().len().min(Page::LINE_BYTES_MAX) + LINE_OVERHEAD_BYTES;
    let (mut health_bytes, mut other_bytes) = (0, 0);
    let next = || {
        // What was stored does not wait for chat.
        let precedes = |line: &ProfileLine| {
            2 * health_bytes <= other_bytes
                || others
                    .front()
                    .is_none_or(|other| line.is_stored() && !other.is_stored())
        };
        if health.front().is_some_and(precedes) {
            health.pop_front().inspect(|line| health_bytes += size(line))
        } else {
            others.pop_front().inspect(|line| other_bytes += size(line))
        }
    };
    std::iter::from_fn(next).collect()
}

/// False if what was taken from a part of a turn has since been deleted, corrected or ended.
pub(super) fn is_intact(rows: TenantRows<'_>, now: Millis, turn: &Turn, range: &Range<usize>) -> bool {
    let is_revised = |memory: Memory| {
        let overlaps = |span: TurnSpan| {
            span.turn == turn.id && (span.start as usize) < range.end && range.start < span.end as usize
        };
        (memory.text_version > 1 || memory.state_at(now) == State::Closed)
            && evidence_of(rows, &memory)
                .into_iter()
                .filter_map(|evidence| evidence.turn)
                .any(overlaps)
    };
    crate::turns::read_parts(rows, turn.id, std::slice::from_ref(range)).is_some_and(|(_, intact)| !intact.is_empty())
        && !turn.memories.iter().filter_map(|id| rows.memory(*id)).any(is_revised)
}

fn quote(source: Source<'_>, request: &Request, turn: Turn, range: Range<usize>) -> Option<Quote> {
    let rows = source.rows;
    let text = speaker::part_of(&turn.text, turn.text.get(range.clone())?);
    let holds = text.len() <= Page::LINE_BYTES_MAX
        && !is_curated_turn(rows, &turn)
        && rows.origin_site(RecordKey::Turn(turn.id), &turn.author).is_none()
        && is_intact(rows, request.now, &turn, &range);
    holds.then_some(Quote {
        text,
        turn: turn.id,
        at: turn.observed_at,
        author: turn.author,
        odds: 1.0,
    })
}
