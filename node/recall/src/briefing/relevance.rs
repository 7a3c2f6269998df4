//! Which extracted memories deserve a line of a briefing.

use std::collections::BTreeSet;

use prost::Message;
use waggle_domain::base::kind::{Confidence, Kind, Origin, Role};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Category, Placement, Provenance};
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::{Evidence, Memory, TurnSpan};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::query::line::LineState;
use waggle_domain::state::curation::{is_curated, is_extracted};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::dialogue::is_standing;
use waggle_language::extract::RULES_VERSION;
use waggle_language::extract::secrets::find_secrets;
use waggle_language::fragment::sentence_around;
use waggle_language::quotation::{is_mostly_kept, typed};
use waggle_language::read::{StatementInput, read_statement};

use super::surroundings::{
    REPLY_BYTES_MAX, WORK_WEIGHT, answer_to, is_during_work, may_be_promised, reply_weight, work_weight,
};
use crate::durability::{Rating, is_fragment};
use crate::episode::{activity_of, is_of_episode, is_plainly_stated};
use crate::pipeline::{Request, Source};
use crate::project::Candidate;
use crate::rank::Tuning;

/// From this version of the rules, nothing is extracted from what a user pasted into a coding client.
const CHECKS_TYPING: u32 = 6;
/// Evidence records examined per memory.
const EVIDENCE_MAX: usize = 8;

/// A memory as a line. A confirmed suggestion is shown as the whole sentence of which it is a clause.
pub(super) fn read_line(source: Source<'_>, request: &Request, candidate: &Candidate) -> Option<Memory> {
    let mut memory = candidate.read(source.rows, request.now)?;
    if is_confirmed(&memory)
        && let Some(sentence) = whole_sentence(source.rows, &memory, request.now)
    {
        memory.content = sentence;
    }
    Some(memory)
}

pub(super) fn is_confirmed(memory: &Memory) -> bool {
    let attributes = &memory.attributes;
    memory.confidence == Confidence::Explicit
        && attributes.has(Provenance::Extracted)
        && attributes.placement() != Placement::Demoted
}

/// The sentence in which a user typed a memory of an episode. A clause may make no sense alone. `None` if the memory was
/// edited, or another part of the sentence no longer holds.
pub fn whole_sentence(rows: TenantRows<'_>, memory: &Memory, now: Millis) -> Option<String> {
    let line = rows.line(memory);
    if line.has_stored_confirmation() || !memory.attributes.has(Provenance::Extracted) {
        return line.sentence().map(str::to_owned);
    }
    let span = source_turn(rows, memory).filter(|_| memory.text_version == 1)?;
    let turn = rows.turn(span.turn).filter(|turn| is_of_episode(rows, turn))?;
    let range = sentence_around(&turn.text, span.start as usize..span.end as usize);
    let sentence = turn.text.get(range.clone())?.trim().trim_start_matches(['-', '*', ' ']);
    let is_intact = super::profile::is_intact(rows, now, &turn, &range);
    (is_intact && sentence.len() <= super::Page::LINE_BYTES_MAX && find_secrets(sentence).is_empty())
        .then(|| sentence.to_owned())
}

/// The probability that a memory will matter next week.
#[derive(Clone, Copy, Message)]
pub(super) struct Durability {
    /// By its words. It is 1 for what was stored on purpose, and for the user's questions and dated plans, which the classifier
    /// does not know.
    #[prost(float, tag = 1)]
    pub(super) rating: f32,
    /// Each step multiplies its odds by [`Tuning::context_odds`].
    #[prost(sint32, tag = 2)]
    context: i32,
}

impl Durability {
    /// By a memory's own exchange. Other turns can only lower it, so a summary need not change when they arrive.
    pub(super) fn at_most(rows: TenantRows<'_>, memory: &Memory) -> Self {
        Self::of_words(rows, memory).in_context(rows, memory, &|_| 0, &|turn| may_be_promised(rows, turn).into())
    }

    fn of_words(rows: TenantRows<'_>, memory: &Memory) -> Self {
        let attributes = &memory.attributes;
        let is_open_item = memory.kind == Kind::Question || memory.due.is_some() || attributes.is(Category::Todo);
        let rating = match memory.kind {
            Kind::Entity if memory.confidence != Confidence::Explicit => 0.0,
            _ if is_extracted(memory) && memory.evidence_count <= 1 && attributes.has(Provenance::Pasted) => 0.0,
            _ if is_suggestion(rows, memory) => f32::from(is_stated(rows, memory)),
            _ if !is_extracted(memory) || is_curated(memory) || (is_open_item && !is_assistants(memory)) => 1.0,
            _ if is_fragment(&memory.content) => 0.0,
            _ => super::memo::rating(rows, memory).durable,
        };
        Self { rating, context: 0 }
    }

    /// Adds the steps for repetitions, and for the work and the replies around its newest turn.
    fn in_context(
        mut self,
        rows: TenantRows<'_>,
        memory: &Memory,
        by_work: &dyn Fn(&Turn) -> i32,
        by_reply: &dyn Fn(&Turn) -> i32,
    ) -> Self {
        // No odds change a certainty.
        if self.rating <= 0.0 || self.rating >= 1.0 {
            return self;
        }
        let evidence = evidence_of(rows, memory);
        let sessions: BTreeSet<&str> = evidence.iter().map(|one| one.scope.session_id.as_str()).collect();
        self.context = sessions.len().saturating_sub(1) as i32;
        let span = evidence.first().and_then(|newest| newest.turn.as_ref());
        if let Some((turn, info)) = span.and_then(|span| rows.turn_without_body(span.turn)) {
            let is_report = turn.role == Role::Assistant && info.original_size > REPLY_BYTES_MAX as u64;
            let is_pasted = info.original_size > super::quotes::MESSAGE_BYTES_MAX;
            self.context += by_reply(&turn);
            self.context += match memory.kind {
                _ if is_report => WORK_WEIGHT,
                Kind::Decision if turn.role == Role::User && !is_pasted => 0,
                _ if is_pasted && !is_standing(&memory.content) => WORK_WEIGHT,
                _ => by_work(&turn),
            };
        }
        self
    }

    pub(super) fn probability(self, tuning: &Tuning) -> f32 {
        if self.context == 0 {
            return self.rating;
        }
        let rating = Rating {
            durable: self.rating,
            task: 0.0,
        };
        rating.durable_with(tuning.context_odds.powi(self.context))
    }
}

pub(super) fn durability(source: Source<'_>, memory: &Memory) -> f32 {
    let own = Durability::of_words(source.rows, memory);
    let if_promised = Durability { context: 1, ..own };
    // Reading turns is the expensive part, and most memories are far from the threshold.
    if memory.evidence_count <= 1 && if_promised.probability(source.tuning) < source.tuning.briefing_durability {
        return own.rating;
    }
    let by_work = |turn: &Turn| work_weight(source, turn, &memory.content);
    let by_reply = |turn: &Turn| reply_weight(source, turn, memory.kind == Kind::Fact);
    own.in_context(source.rows, memory, &by_work, &by_reply)
        .probability(source.tuning)
}

pub(super) fn evidence_of(rows: TenantRows<'_>, memory: &Memory) -> Vec<Evidence> {
    rows.evidence_of(memory, EVIDENCE_MAX)
        .into_iter()
        .map(|(_, evidence)| evidence)
        .collect()
}

/// Whether a memory was extracted from the assistant's words alone.
pub(super) fn is_assistants(memory: &Memory) -> bool {
    memory.confidence != Confidence::Explicit && memory.attributes.is_only_assistants()
}

/// Whether a memory is an extracted question that the assistant answered in the same exchange, or that came up during its work.
pub(super) fn is_answered(source: Source<'_>, memory: &Memory) -> bool {
    let asked = questions(source.rows, memory);
    asked
        .iter()
        .any(|asked| answer_to(source.rows, asked).is_some() || is_during_work(source, asked))
}

/// The turns of an extracted question.
pub(super) fn questions(rows: TenantRows<'_>, memory: &Memory) -> Vec<Turn> {
    if memory.kind != Kind::Question || memory.confidence == Confidence::Explicit {
        return Vec::new();
    }
    let spans = evidence_of(rows, memory)
        .into_iter()
        .filter_map(|evidence| evidence.turn);
    spans.filter_map(|span| rows.turn_row(span.turn)).collect()
}

fn source_turn(rows: TenantRows<'_>, memory: &Memory) -> Option<TurnSpan> {
    let mut quotes = evidence_of(rows, memory)
        .into_iter()
        .filter(|evidence| !evidence.is_prompt_link());
    quotes.find_map(|evidence| evidence.turn)
}

/// The branch of the episode in which a memory was typed.
pub(super) fn branch_of(rows: TenantRows<'_>, memory: &Memory) -> Option<String> {
    Some(activity_of(rows, &rows.turn_row(source_turn(rows, memory)?.turn)?)?.branch)
}

/// Whether the sentence rules took a memory from a coding client's conversation, and nobody has confirmed or dismissed it.
pub fn is_suggestion(rows: TenantRows<'_>, memory: &Memory) -> bool {
    is_extracted(memory) && rows.line(memory).state() == LineState::Suggested
}

/// Whether a memory may be shown to an agent that did not ask. Earlier releases extracted every sentence of an episode.
pub(crate) fn is_worth_telling(source: Source<'_>, memory: &Memory) -> bool {
    durability(source, memory) >= source.tuning.task_durability
}

/// False for a conflict that earlier rules found, and in which today's rules read no claim.
pub(super) fn still_conflict(link: &Link, a: &Memory, b: &Memory) -> bool {
    let claims = |memory: &Memory| {
        let statement = read_statement(&StatementInput {
            label: &memory.label,
            content: &memory.content,
            kind: memory.kind,
            author: &memory.author.0,
            observed_at: memory.valid_from,
        });
        !statement.claims.is_empty() || !statement.ends.is_empty()
    };
    link.origin != Origin::Conflict
        || [a, b]
            .iter()
            .all(|memory| memory.rules_version >= RULES_VERSION || claims(memory))
}

/// Whether a user typed an extracted memory as a rule, a decision or a preference.
pub(super) fn is_stated(rows: TenantRows<'_>, memory: &Memory) -> bool {
    let rating = super::memo::rating(rows, memory);
    is_plainly_stated(memory.kind, &memory.attributes, &memory.content, rating) && was_typed(rows, memory)
}

/// Whether an extracted memory is in its user's own words, and not in what they pasted.
pub(super) fn was_typed(rows: TenantRows<'_>, memory: &Memory) -> bool {
    if let Some(span) = source_turn(rows, memory)
        && let Some(turn) = rows.turn(span.turn)
    {
        return is_mostly_kept(&typed(&turn.text), span.start as usize..span.end as usize);
    }
    // The turn may have expired, or be hidden from this reader.
    let was_checked =
        memory.rules_version >= CHECKS_TYPING || !CODING_CLIENTS.contains(&memory.scope.agent_id.as_str());
    was_checked && !memory.attributes.has(Provenance::Pasted)
}
