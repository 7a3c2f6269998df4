//! Collects what one command deletes and hides.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::permissions::Right;
use waggle_domain::graph::hidden::{HiddenSpan, HiddenSpans};
use waggle_domain::graph::memory::{Evidence, Memory, TurnSpan};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::query::line::LineState;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::curation::{is_extracted, is_only_curated};
use waggle_domain::state::forget::Forget;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::turns::{exchange, replies_to};

use super::compare::Statements;
use super::recorded::{Known, own_exchanges};
use super::rules::Message;
use crate::call::{Call, ReadAccess};
use crate::error::CallError;
use crate::guards::access::WriteAccess;

/// The likeness from which a sentence says what a statement says. Beside a sentence that is known to say it, another is more often a
/// further fact on the same subject, and needs the second value.
pub(super) const LIKENESS_MIN: f32 = 0.55;
pub(super) const FURTHER_MIN: f32 = 0.75;
/// The replies that are compared for one memory.
const REPLIES_MAX: usize = 2_000;
/// After this, one call compares only words, so that a slow model cannot stop a deletion.
const MEANING_TIME_MAX: Duration = Duration::from_secs(3);
/// How long before and after a write its exchange may have been recorded. A hook records it when the agent's work ends.
const BEFORE: i64 = 10 * 60 * Millis::SECOND;
const AFTER: i64 = 30 * 60 * Millis::SECOND;
/// A chat's exchange has no time but that of its recording, which follows the answer.
const CHAT_DELAY_MAX: i64 = 3 * 60 * Millis::SECOND;
/// The start of a note by which its exchange is searched for.
const SEARCHED_BYTES_MAX: usize = 1_000;

pub(super) struct Plan {
    pub(super) command: Forget,
    /// The ranges of the caller's own turns that are hidden. What was extracted from them goes.
    own_words: Vec<(TurnId, Range<usize>)>,
    /// Memories that rest on deleted or hidden words, and stay.
    pub(super) kept: Vec<MemoryId>,
    /// The rest of an exchange where the trash is off, and both sides of each of the caller's exchanges that lose words.
    pub(super) kept_turns: Vec<TurnId>,
    /// The turns of the exchanges in which the caller stored what it deletes.
    sources: Vec<TurnId>,
    /// The deletion has no reason, so it takes only what came from the named turns.
    pub(super) is_plain: bool,
    /// The memory moves to fewer readers, so the replies to a colleague count like those to the caller.
    pub(super) is_move: bool,
    pub(super) exchanges: Known,
    /// On the monotonic clock.
    began: Duration,
}

fn evidence_of(rows: TenantRows<'_>, memory: &Memory) -> Vec<Evidence> {
    let numbered = rows.evidence_of(memory, Memory::EVIDENCE_KEPT_MAX as usize);
    numbered.into_iter().map(|(_, evidence)| evidence).collect()
}

/// Whether nobody has stored, edited, pinned or confirmed a memory.
pub(in crate::rpc) fn is_only_derived(rows: TenantRows<'_>, memory: &Memory) -> bool {
    let is_vouched_for = matches!(rows.line(memory).state(), LineState::Pinned | LineState::Confirmed);
    (is_extracted(memory) || is_only_curated(memory)) && rows.editor_of(memory).is_none() && !is_vouched_for
}

/// Apply hides no words for a name or a question.
const fn is_bare(memory: &Memory) -> bool {
    matches!(memory.kind, Kind::Entity | Kind::Question)
}

/// Those assert nothing, except for an end user, whose profile quotes "I'm pregnant, is sushi safe?".
fn asserts(memory: &Memory) -> bool {
    !is_bare(memory) || is_end_user(&memory.scope.project_key())
}

/// The passages that a name or a question was taken from.
fn bare_sources(rows: TenantRows<'_>, memory: &Memory) -> Vec<HiddenSpans> {
    let mut hidden = Vec::new();
    for source in evidence_of(rows, memory)
        .into_iter()
        .filter_map(|evidence| evidence.turn)
    {
        if let Some((_, body)) = rows.turn_without_body(source.turn).filter(|_| is_bare(memory)) {
            let mut spans = HiddenSpans::new(source.turn, u32::try_from(body.original_size).unwrap_or(u32::MAX));
            spans.add(HiddenSpan {
                start: source.start,
                end: source.end,
                memory: Some(memory.id),
            });
            hidden.push(spans);
        }
    }
    hidden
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
    // Their texts are read whole, because a deletion that hides a part of one may be undone.
    replies.iter().filter_map(|turn| rows.turn(turn.id)).collect()
}

/// For a memory that a peer has deleted, which may not have this site's replies. It compares only words.
pub(crate) fn repetitions_of(rows: TenantRows<'_>, memory: &Memory) -> Vec<HiddenSpans> {
    let statements = statements_of(rows, memory);
    let mut hidden = Vec::new();
    for reply in replies_of(rows, memory).iter().filter(|_| asserts(memory)) {
        for range in statements.resembled_in(&reply.text) {
            add_span(&mut hidden, reply.id, &reply.text, range, Some(memory.id));
        }
    }
    hidden
}

fn add_span(all: &mut Vec<HiddenSpans>, turn: TurnId, text: &str, range: Range<usize>, memory: Option<MemoryId>) {
    let number = |offset: usize| u32::try_from(offset).unwrap_or(u32::MAX);
    let position = all.iter().position(|one| one.turn == turn).unwrap_or_else(|| {
        all.push(HiddenSpans::new(turn, number(text.len())));
        all.len() - 1
    });
    all[position].add(HiddenSpan {
        start: number(range.start),
        end: number(range.end),
        memory,
    });
}

impl Plan {
    pub(super) fn new(call: &Call) -> Self {
        Self {
            command: Forget::new(call.tenant.clone()),
            own_words: Vec::new(),
            kept: Vec::new(),
            kept_turns: Vec::new(),
            sources: Vec::new(),
            is_plain: false,
            is_move: false,
            exchanges: Known::default(),
            began: call.engine.clock.monotonic(),
        }
    }

    /// Whether sentences may still be compared by meaning.
    pub(super) fn has_time(&self, call: &Call) -> bool {
        call.engine.clock.monotonic() < self.began + MEANING_TIME_MAX
    }

    pub(super) fn add_memory(&mut self, id: MemoryId) {
        if !self.command.memories.contains(&id) {
            self.command.memories.push(id);
        }
    }

    /// Hides a part of one of the caller's own messages.
    pub(super) fn hide_own(&mut self, message: &Message, range: Range<usize>, item: Option<MemoryId>) {
        self.own_words.push((message.id, range.clone()));
        add_span(&mut self.command.hidden, message.id, &message.text, range, item);
    }

    pub(super) fn own_words(&self) -> &[(TurnId, Range<usize>)] {
        &self.own_words
    }

    pub(super) fn is_source(&self, turn: TurnId) -> bool {
        self.sources.contains(&turn)
    }

    pub(super) fn hides(&self, turn: TurnId, range: &Range<usize>) -> bool {
        let covers = |hidden: &Range<usize>| hidden.start <= range.start && range.end <= hidden.end;
        self.own_words.iter().any(|(id, hidden)| *id == turn && covers(hidden))
    }

    /// Stores the spans of a plan that deletes nothing.
    pub(super) async fn propose_spans(self, call: &Call) -> Result<(), CallError> {
        if self.command.hidden.is_empty() {
            return Ok(());
        }
        let writer = call.without_request().with_access(ReadAccess::WritableTranscripts);
        writer
            .propose_always(TenantCommand::Forget(Box::new(self.command)))
            .await
            .map(drop)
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
        let all = call.with_access(ReadAccess::WholeTenant);
        let found = all.read(move |_, rows| {
            Ok((
                statements_of(rows, &own),
                replies_of(rows, &own),
                bare_sources(rows, &own),
            ))
        });
        let (statements, replies, sources) = match found.await {
            Ok(found) => found,
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => {
                tracing::warn!(?error, "a memory is deleted although the replies to it cannot be read");
                return Ok(());
            }
        };
        self.command.hidden.extend(sources);
        for reply in &replies {
            // Beside its own evidence, a reply has other facts on the same subject.
            let floor = if reply.memories.contains(&memory.id) {
                FURTHER_MIN
            } else {
                LIKENESS_MIN
            };
            for found in statements.matches(call, &reply.text, self.has_time(call)).await {
                if found.likeness >= floor {
                    if self.is_move || (call.is_own(&reply.author) && !self.is_plain) {
                        self.own_words.push((reply.id, found.range.clone()));
                    }
                    add_span(
                        &mut self.command.hidden,
                        reply.id,
                        &reply.text,
                        found.range,
                        Some(memory.id),
                    );
                }
            }
        }
        Ok(())
    }

    /// Notes the passages in which the caller said a memory, which apply hides. Returns the times at which the caller stored it.
    pub(super) async fn note_own_evidence(&mut self, call: &Call, memory: &Memory) -> Result<Vec<Millis>, CallError> {
        let own = memory.clone();
        let reader = call.with_access(ReadAccess::WritableTranscripts);
        let mut stored_at = Vec::new();
        for evidence in reader.read(move |_, rows| Ok(evidence_of(rows, &own))).await? {
            match evidence.turn {
                _ if !call.is_own(&evidence.author) => {}
                Some(source) if asserts(memory) => {
                    self.own_words
                        .push((source.turn, source.start as usize..source.end as usize));
                }
                Some(_) => {}
                None => stored_at.push(evidence.observed_at),
            }
        }
        Ok(stored_at)
    }

    /// Rule 1: hides a note's words in the exchange in which the caller stored it.
    pub(super) async fn hide_where_stored(
        &mut self,
        call: &Call,
        memory: &Memory,
        stored_at: &[Millis],
    ) -> Result<(), CallError> {
        if stored_at.is_empty() || !asserts(memory) {
            return Ok(());
        }
        let mut statements = Statements::default();
        statements.add(&memory.content, 1);
        let start = &memory.content[..memory.content.floor_char_boundary(SEARCHED_BYTES_MAX)];
        let mut candidates = own_exchanges(call, vec![start.to_owned()], &mut self.exchanges).await?;
        for at in stored_at {
            candidates.order_by_key(|recorded| ((recorded.at.0 - at.0).abs(), std::cmp::Reverse(recorded.at)));
            let nearest = candidates.iter().find(|recorded| {
                // A later exchange with nearly the same words is the user's correction.
                let could_store = recorded.began <= at.plus(CHAT_DELAY_MAX)
                    && (at.plus(-BEFORE)..at.plus(AFTER)).contains(&recorded.at);
                could_store
                    && recorded
                        .messages()
                        .any(|(_, sentences)| !statements.repeated_among(sentences, true).is_empty())
            });
            for (message, sentences) in nearest.into_iter().flat_map(|recorded| recorded.messages()) {
                self.sources.push(message.id);
                for (range, _) in statements.repeated_among(sentences, true) {
                    self.hide_own(message, range, Some(memory.id));
                }
            }
        }
        Ok(())
    }

    /// Adds these turns with the rest of their exchanges, and the memories that came only from those or from the caller's hidden
    /// words. What could not be restored, or not be deleted by this caller, stays.
    pub(super) async fn complete(&mut self, call: &Call, named: Vec<Turn>) -> Result<(), CallError> {
        let access = WriteAccess::of(call).await?;
        let plan = std::mem::replace(self, Self::new(call));
        let writer = call.with_access(ReadAccess::WritableTranscripts);
        // The caller's view hides the state of the trash, and evidence in other projects.
        let reader = call.with_access(ReadAccess::WholeTenant);
        let completed = reader.read(move |_, rows| {
            let mut plan = plan;
            let view = writer.view(rows);
            let may_change = |project: &str| {
                let is_readable = view
                    .as_ref()
                    .is_none_or(|view| view.allows_project(Right::Read, project));
                is_readable && access.require(project).is_ok()
            };
            plan.add_exchanges(rows, &named, &may_change);
            plan.add_derived(rows, &may_change);
            plan.list_what_stays(rows);
            Ok(plan)
        });
        *self = completed.await?;
        Ok(())
    }

    fn add_exchanges(&mut self, rows: TenantRows<'_>, named: &[Turn], may_change: &dyn Fn(&str) -> bool) {
        let mut all = Vec::new();
        for turn in named {
            // A question did not come from its answer.
            if self.is_plain && matches!(turn.role, Role::Assistant | Role::Tool) {
                all.push(turn.clone());
            } else {
                all.extend(exchange(rows, turn));
            }
        }
        for turn in all {
            let project = &turn.scope.project;
            let goes =
                (may_change(project) && rows.trash_days(project) > 0) || named.iter().any(|one| one.id == turn.id);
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

    /// Where one sentence is hidden, another may say the same in other words. Only the agent can judge that, so it is shown the rest.
    fn list_what_stays(&mut self, rows: TenantRows<'_>) {
        let blanked = BTreeSet::from_iter(self.own_words.iter().map(|(turn, _)| *turn));
        for turn in blanked.into_iter().rev().filter_map(|id| rows.turn_row(id)) {
            for side in exchange(rows, &turn) {
                let is_listed = self.kept_turns.contains(&side.id) || self.command.turns.contains(&side.id);
                if side.role != Role::Tool && !is_listed {
                    self.kept_turns.push(side.id);
                }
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

    fn add_derived(&mut self, rows: TenantRows<'_>, may_change: &dyn Fn(&str) -> bool) {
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
            // A curator's note never outlives its last turn, even where the trash is off.
            let may_go = rows.trash_days(&memory.scope.project) > 0 || (self.is_plain && is_only_curated(&memory));
            if covered == evidence.len()
                && is_only_derived(rows, &memory)
                && may_go
                && may_change(&memory.scope.project)
            {
                self.command.memories.push(memory.id);
            } else if asserts(&memory) {
                self.kept.push(memory.id);
            }
        }
    }
}
