//! Collects what one command deletes and hides.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Right;
use waggle_domain::graph::hidden::{HiddenSpan, HiddenSpans};
use waggle_domain::graph::memory::{Evidence, Memory, TurnSpan};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::query::line::LineState;
use waggle_domain::state::curation::{is_extracted, is_only_curated};
use waggle_domain::state::forget::Forget;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::turns::{exchange, replies_to};

use super::compare::{Match, Statements};
use crate::call::Call;
use crate::error::CallError;
use crate::guards::access::WriteAccess;

/// The likeness from which a sentence repeats a statement: in a reply, as the nearest one of the caller's own exchange, and as a
/// further one of the caller's message, where it is more often another fact on the same subject.
const REPLY_MIN: f32 = 0.55;
pub(super) const OWN_MIN: f32 = 0.55;
pub(super) const FURTHER_MIN: f32 = 0.75;
/// The replies that are compared for one memory.
const REPLIES_MAX: usize = 2_000;
/// After this, one call compares only words, so that a slow model cannot stop a deletion.
const MEANING_TIME_MAX: Duration = Duration::from_secs(3);
/// The times at which the caller stored a note that are looked at.
const WRITES_MAX: usize = 3;
/// How long before and after a write its exchange may have been recorded. A hook records it when the agent's work ends.
const BEFORE: i64 = 10 * 60 * Millis::SECOND;
const AFTER: i64 = 30 * 60 * Millis::SECOND;
/// The tenant's turns that are read on each side of a write, and the caller's exchanges among them that are compared.
const SCANNED_MAX: usize = 2_000;
const EXCHANGES_MAX: usize = 2;

pub(super) struct Plan {
    pub(super) command: Forget,
    /// The ranges of the caller's own turns that are hidden. What was extracted from them goes.
    own_words: Vec<(TurnId, Range<usize>)>,
    /// Memories that rest on deleted or hidden words, and stay.
    pub(super) kept: Vec<MemoryId>,
    /// The rest of an exchange, where the trash is off.
    pub(super) kept_turns: Vec<TurnId>,
    /// On the monotonic clock.
    began: Duration,
}

fn evidence_of(rows: TenantRows<'_>, memory: &Memory) -> Vec<Evidence> {
    let numbered = rows.evidence_of(memory, Memory::EVIDENCE_KEPT_MAX as usize);
    numbered.into_iter().map(|(_, evidence)| evidence).collect()
}

/// A name or a question asserts nothing.
const fn asserts(memory: &Memory) -> bool {
    !matches!(memory.kind, Kind::Entity | Kind::Question)
}

/// Its present wording, and those of its evidence, which an edit leaves as they were.
pub(super) fn statements_of(rows: TenantRows<'_>, memory: &Memory) -> Statements {
    let mut statements = Statements::default();
    statements.add(&memory.content, 1);
    for evidence in evidence_of(rows, memory) {
        statements.add(&evidence.text, 1);
    }
    statements
}

/// The user's and the assistant's texts among these rows. They are whole, because a deletion that hides a part may be undone.
pub(super) fn texts_of(rows: TenantRows<'_>, all: &[Turn]) -> Vec<Turn> {
    let said = all
        .iter()
        .filter(|turn| matches!(turn.role, Role::User | Role::Assistant));
    said.filter_map(|turn| rows.turn(turn.id)).collect()
}

/// The replies to a memory's evidence, and the assistant's turns among that evidence, which often say it twice.
fn replies_of(rows: TenantRows<'_>, memory: &Memory) -> Vec<Turn> {
    let sources = evidence_of(rows, memory)
        .into_iter()
        .filter_map(|evidence| evidence.turn);
    let sources = BTreeSet::from_iter(sources.map(|source| source.turn));
    let mut replies = Vec::new();
    for turn in sources.into_iter().rev().filter_map(|id| rows.turn_row(id)) {
        if replies.len() < REPLIES_MAX {
            replies.extend(replies_to(rows, &turn));
            replies.push(turn);
        }
    }
    replies.retain(|turn| turn.role == Role::Assistant);
    texts_of(rows, &replies)
}

/// For a memory that a peer has deleted, which may not have this site's replies. It compares only words.
pub(crate) fn repetitions_of(rows: TenantRows<'_>, memory: &Memory) -> Vec<HiddenSpans> {
    let statements = statements_of(rows, memory);
    let mut hidden = Vec::new();
    for reply in replies_of(rows, memory).iter().filter(|_| asserts(memory)) {
        for range in statements.repeated_in(&reply.text) {
            add_span(&mut hidden, reply, range, Some(memory.id));
        }
    }
    hidden
}

fn add_span(all: &mut Vec<HiddenSpans>, turn: &Turn, range: Range<usize>, memory: Option<MemoryId>) {
    let number = |offset: usize| u32::try_from(offset).unwrap_or(u32::MAX);
    let position = all.iter().position(|one| one.turn == turn.id).unwrap_or_else(|| {
        all.push(HiddenSpans::new(turn.id, number(turn.text.len())));
        all.len() - 1
    });
    all[position].add(HiddenSpan {
        start: number(range.start),
        end: number(range.end),
        memory,
    });
}

/// The caller's exchanges that were recorded nearest to a moment, in any project.
pub(super) fn own_exchanges(call: &Call, rows: TenantRows<'_>, at: Millis) -> Vec<Vec<Turn>> {
    let mut all: Vec<Vec<Turn>> = Vec::new();
    for (period, newest_first) in [(at.plus(-BEFORE)..at, true), (at..at.plus(AFTER), false)] {
        let wanted = all.len() + EXCHANGES_MAX;
        for turn in rows.turns_recorded_in(period, newest_first, SCANNED_MAX) {
            let is_known = all.iter().flatten().any(|known| known.id == turn.id);
            if all.len() < wanted && call.is_own(&turn.author) && !is_known {
                all.push(exchange(rows, &turn));
            }
        }
    }
    all.iter().map(|one| texts_of(rows, one)).collect()
}

impl Plan {
    pub(super) fn new(call: &Call) -> Self {
        Self {
            command: Forget::new(call.tenant.clone()),
            own_words: Vec::new(),
            kept: Vec::new(),
            kept_turns: Vec::new(),
            began: call.engine.clock.monotonic(),
        }
    }

    fn has_time(&self, call: &Call) -> bool {
        call.engine.clock.monotonic() < self.began + MEANING_TIME_MAX
    }

    pub(super) fn add_memory(&mut self, id: MemoryId) {
        if !self.command.memories.contains(&id) {
            self.command.memories.push(id);
        }
    }

    pub(super) fn hide(&mut self, turn: &Turn, range: Range<usize>, memory: Option<MemoryId>) {
        add_span(&mut self.command.hidden, turn, range, memory);
    }

    /// The turns that lose words and stay.
    pub(super) fn blanked_turns(&self) -> usize {
        let own = self.own_words.iter().map(|(turn, _)| *turn);
        let mut all = BTreeSet::from_iter(own.chain(self.command.hidden.iter().map(|one| one.turn)));
        all.retain(|turn| !self.command.turns.contains(turn));
        all.len()
    }

    /// Hides the sentences that repeat a memory in the replies to its evidence. The caller need not be able to read them.
    pub(super) async fn hide_repetitions(&mut self, call: &Call, memory: &Memory) -> Result<(), CallError> {
        if !asserts(memory) {
            return Ok(());
        }
        let own = memory.clone();
        let all = call.unfiltered();
        let found = all.read(move |_, rows| Ok((statements_of(rows, &own), replies_of(rows, &own))));
        let (statements, replies) = match found.await {
            Ok(found) => found,
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => {
                tracing::warn!(?error, "a memory is deleted although the replies to it cannot be read");
                return Ok(());
            }
        };
        for reply in &replies {
            // Beside its own evidence, a reply has other facts on the same subject.
            let floor = if reply.memories.contains(&memory.id) {
                FURTHER_MIN
            } else {
                REPLY_MIN
            };
            for found in statements.matches(call, &reply.text, self.has_time(call)).await {
                if found.likeness >= floor {
                    if call.is_own(&reply.author) {
                        self.own_words.push((reply.id, found.range.clone()));
                    }
                    self.hide(reply, found.range, Some(memory.id));
                }
            }
        }
        Ok(())
    }

    /// Hides a memory's words in the exchanges in which the caller said or stored it.
    pub(super) async fn hide_own_words(&mut self, call: &Call, memory: &Memory) -> Result<(), CallError> {
        if !asserts(memory) {
            return Ok(());
        }
        let caller = call.clone();
        let own = memory.clone();
        let found = call.clone().for_transcript_write();
        let found = found.read(move |_, rows| {
            let mut said = Vec::new();
            let mut writes = Vec::new();
            for evidence in evidence_of(rows, &own) {
                match evidence.turn {
                    _ if !caller.is_own(&evidence.author) => {}
                    Some(source) => said.push((source.turn, source.start as usize..source.end as usize)),
                    None if writes.len() < WRITES_MAX => {
                        writes.push(own_exchanges(&caller, rows, evidence.observed_at))
                    }
                    None => {}
                }
            }
            Ok((statements_of(rows, &own), said, writes))
        });
        let (statements, said, writes) = found.await?;
        self.own_words.extend(said);
        for exchanges in writes {
            self.hide_in_nearest(call, &statements, &exchanges, Some(memory.id), OWN_MIN)
                .await;
        }
        Ok(())
    }

    /// Hides the statements in the one exchange that is most like them. Meaning alone also catches other turns on the subject.
    pub(super) async fn hide_in_nearest(
        &mut self,
        call: &Call,
        statements: &Statements,
        exchanges: &[Vec<Turn>],
        memory: Option<MemoryId>,
        exchange_min: f32,
    ) {
        let mut best: Vec<(&Turn, Vec<Match>)> = Vec::new();
        let mut best_likeness = 0.0;
        for exchange in exchanges {
            let mut all = Vec::new();
            for turn in exchange {
                all.push((turn, statements.matches(call, &turn.text, self.has_time(call)).await));
            }
            let nearest = all.iter().filter_map(|(_, found)| found.first());
            let likeness = nearest.map(|found| found.likeness).fold(0.0, f32::max);
            if likeness >= exchange_min && likeness > best_likeness {
                best = all;
                best_likeness = likeness;
            }
        }
        for (turn, all) in best {
            for (rank, found) in all.into_iter().enumerate() {
                let floor = match turn.role {
                    Role::User if rank > 0 => FURTHER_MIN,
                    Role::User => OWN_MIN,
                    _ => REPLY_MIN,
                };
                if found.likeness >= floor {
                    self.own_words.push((turn.id, found.range.clone()));
                    self.hide(turn, found.range, memory);
                }
            }
        }
    }

    /// Adds these turns with the rest of their exchanges, and the memories that came only from those or from the caller's hidden
    /// words. What could not be restored, or not be deleted by this caller, stays.
    pub(super) async fn complete(&mut self, call: &Call, named: Vec<Turn>) -> Result<(), CallError> {
        let access = WriteAccess::of(call).await?;
        let plan = std::mem::replace(self, Self::new(call));
        let writer = call.clone().for_transcript_write();
        // The caller's view hides the state of the trash, and evidence in other projects.
        let reader = call.unfiltered();
        let completed = reader.read(move |_, rows| {
            let mut plan = plan;
            let view = writer.view(rows);
            let may_go = |project: &str| {
                let is_readable = view
                    .as_ref()
                    .is_none_or(|view| view.allows_project(Right::Read, project));
                is_readable && rows.trash_days(project) > 0 && access.require(project).is_ok()
            };
            plan.add_exchanges(rows, &named, &may_go);
            plan.add_derived(rows, &may_go);
            Ok(plan)
        });
        *self = completed.await?;
        Ok(())
    }

    fn add_exchanges(&mut self, rows: TenantRows<'_>, named: &[Turn], may_go: &dyn Fn(&str) -> bool) {
        for turn in named.iter().flat_map(|turn| exchange(rows, turn)) {
            let goes = may_go(&turn.scope.project) || named.iter().any(|one| one.id == turn.id);
            let list = if goes {
                &mut self.command.turns
            } else {
                &mut self.kept_turns
            };
            if !list.contains(&turn.id) {
                list.push(turn.id);
            }
        }
    }

    /// Whether at least half of a passage goes.
    fn covers(&self, source: &TurnSpan) -> bool {
        let start = source.start as usize;
        let end = source.end as usize;
        let overlaps = |(turn, range): &(TurnId, Range<usize>)| {
            let shared = range.end.min(end).saturating_sub(range.start.max(start));
            *turn == source.turn && shared > 0 && 2 * shared >= end - start
        };
        self.command.turns.contains(&source.turn) || self.own_words.iter().any(overlaps)
    }

    fn add_derived(&mut self, rows: TenantRows<'_>, may_go: &dyn Fn(&str) -> bool) {
        let own = self.own_words.iter().map(|(turn, _)| *turn);
        let sources = BTreeSet::from_iter(own.chain(self.command.turns.iter().copied()));
        let sources = sources.into_iter().filter_map(|id| rows.turn_row(id));
        let resting = BTreeSet::from_iter(sources.flat_map(|turn| turn.memories));
        for memory in resting.into_iter().filter_map(|id| rows.memory(id)) {
            let evidence = evidence_of(rows, &memory);
            let is_covered = |one: &&Evidence| one.turn.as_ref().is_some_and(|source| self.covers(source));
            let covered = evidence.iter().filter(is_covered).count();
            if covered == 0 || self.command.memories.contains(&memory.id) {
                continue;
            }
            let is_vouched_for = matches!(rows.line(&memory).state(), LineState::Pinned | LineState::Confirmed);
            let is_derived = (is_extracted(&memory) || is_only_curated(&memory)) && rows.editor_of(&memory).is_none();
            if covered == evidence.len() && is_derived && !is_vouched_for && may_go(&memory.scope.project) {
                self.command.memories.push(memory.id);
            } else if asserts(&memory) {
                self.kept.push(memory.id);
            }
        }
    }
}
