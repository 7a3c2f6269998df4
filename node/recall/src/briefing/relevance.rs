//! Which extracted memories deserve a line of a briefing.

use std::collections::BTreeSet;

use waggle_domain::base::kind::{Confidence, Kind, Origin, Role};
use waggle_domain::base::time::Millis;
use waggle_domain::federation::site_of;
use waggle_domain::graph::attributes::{Category, Provenance};
use waggle_domain::graph::chronology::last_asserted;
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::{Evidence, Memory, TurnSpan};
use waggle_domain::state::curation::{is_curated, is_extracted};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::dialogue::is_standing;
use waggle_language::extract::RULES_VERSION;
use waggle_language::extract::secrets::find_secrets;
use waggle_language::fragment::sentence_around;
use waggle_language::read::{StatementInput, read_statement};

use super::candidate::{Candidate, Class};
use super::surroundings::{REPLY_BYTES_MAX, WORK_WEIGHT, has_answer, is_during_work, reply_weight, work_weight};
use crate::durability::is_fragment;
use crate::episode::{activity_of, is_of_episode, is_plainly_stated};
use crate::pipeline::{Request, Source};

/// From this version of the rules, nothing is extracted from what a user pasted into a coding client.
const CHECKS_TYPING: u32 = 6;
/// Evidence records examined per memory.
const EVIDENCE_MAX: usize = 8;

/// Curated memories, then the user's, then the assistant's by durability.
pub(super) fn briefing_weight(source: Source<'_>, candidate: &Candidate) -> Option<f32> {
    let tuning = source.tuning;
    match (candidate.class, candidate.row()) {
        (Class::Suggested, _) => None,
        (class, _) if candidate.is_curated() => (class != Class::Demoted).then_some(3.0),
        (_, None) => Some(2.0),
        (_, Some(memory)) if is_answered(source, memory) => None,
        (_, Some(memory)) if is_assistants(memory) => {
            Some(durability(source, memory)).filter(|p| *p >= tuning.assistant_briefing_durability)
        }
        (_, Some(memory)) => (durability(source, memory) >= tuning.briefing_durability).then_some(2.0),
    }
}

/// The sentence in which a user typed a memory of an episode. A clause may make no sense alone. `None` if the memory was
/// edited, or another part of the sentence no longer holds.
pub(super) fn whole_sentence(source: Source<'_>, request: &Request, memory: &Memory) -> Option<String> {
    let rows = source.rows;
    let span = source_turn(rows, memory).filter(|_| memory.text_version == 1)?;
    let turn = rows.turn(span.turn).filter(|turn| is_of_episode(rows, turn))?;
    let range = sentence_around(&turn.text, span.start as usize..span.end as usize);
    let sentence = turn.text.get(range.clone())?.trim().trim_start_matches(['-', '*', ' ']);
    let is_intact = super::profile::is_intact(source, request, &turn, &range);
    (is_intact && sentence.len() <= super::Page::LINE_BYTES_MAX && find_secrets(sentence).is_empty())
        .then(|| sentence.to_owned())
}

/// 1 for what was stored on purpose, and for the user's questions and dated plans, which the classifier does not know.
pub(super) fn durability(source: Source<'_>, memory: &Memory) -> f32 {
    let (rows, tuning) = (source.rows, source.tuning);
    let is_open_item = memory.kind == Kind::Question || memory.due.is_some() || memory.attributes().is(Category::Todo);
    match memory.kind {
        Kind::Entity if memory.confidence != Confidence::Explicit => return 0.0,
        _ if is_extracted(memory) && memory.evidence_count <= 1 && memory.attributes().has(Provenance::Pasted) => {
            return 0.0;
        }
        _ if is_suggestion(rows, memory) => return f32::from(is_stated(source, memory)),
        _ if !is_extracted(memory) || is_curated(memory) || (is_open_item && !is_assistants(memory)) => return 1.0,
        _ if is_fragment(&memory.content) => return 0.0,
        _ => {}
    }
    let rating = super::memo::rating(rows, memory);
    // Reading turns is the expensive part, and most memories are far from the threshold.
    if memory.evidence_count <= 1 && rating.durable_with(tuning.context_odds) < tuning.briefing_durability {
        return rating.durable;
    }
    let evidence = evidence_of(rows, memory);
    let sessions: BTreeSet<&str> = evidence.iter().map(|one| one.scope.session_id.as_str()).collect();
    let turn = evidence
        .first()
        .and_then(|newest| rows.turn_without_body(newest.turn.as_ref()?.turn));
    let by_reply = turn.map_or(0, |(turn, info)| {
        let is_report = turn.role == Role::Assistant && info.original_size > REPLY_BYTES_MAX as u64;
        let is_pasted = info.original_size > super::quotes::MESSAGE_BYTES_MAX;
        let by_work = match memory.kind {
            _ if is_report => WORK_WEIGHT,
            Kind::Decision if turn.role == Role::User && !is_pasted => 0,
            _ if is_pasted && !is_standing(&memory.content) => WORK_WEIGHT,
            _ => work_weight(source, &turn, &memory.content),
        };
        by_work + reply_weight(source, &turn, memory.kind == Kind::Fact)
    });
    rating.durable_with(
        tuning
            .context_odds
            .powi(sessions.len().saturating_sub(1) as i32 + by_reply),
    )
}

pub(super) fn evidence_of(rows: TenantRows<'_>, memory: &Memory) -> Vec<Evidence> {
    rows.evidence_of(memory, EVIDENCE_MAX)
        .into_iter()
        .map(|(_, evidence)| evidence)
        .collect()
}

/// When it was last said or edited, however late it was imported.
pub(super) fn said_at(rows: TenantRows<'_>, memory: &Memory) -> Millis {
    last_asserted(memory, &evidence_of(rows, memory))
}

/// Whether a memory was extracted from the assistant's words alone.
fn is_assistants(memory: &Memory) -> bool {
    memory.confidence != Confidence::Explicit && memory.attributes().is_only_assistants()
}

/// Whether a memory is an extracted question that the assistant answered in the same exchange, or that came up during its work.
pub(super) fn is_answered(source: Source<'_>, memory: &Memory) -> bool {
    if memory.kind != Kind::Question || memory.confidence == Confidence::Explicit {
        return false;
    }
    let evidence = source.rows.evidence_of(memory, EVIDENCE_MAX);
    let spans = evidence.iter().filter_map(|(_, evidence)| evidence.turn.as_ref());
    let mut asked = spans.filter_map(|span| source.rows.turn_row(span.turn));
    asked.any(|asked| has_answer(source, &asked) || is_during_work(source, &asked))
}

fn source_turn(rows: TenantRows<'_>, memory: &Memory) -> Option<TurnSpan> {
    evidence_of(rows, memory).into_iter().find_map(|evidence| evidence.turn)
}

/// The branch of the episode in which a memory was typed.
pub(super) fn branch_of(rows: TenantRows<'_>, memory: &Memory) -> Option<String> {
    Some(activity_of(rows, &rows.turn_row(source_turn(rows, memory)?.turn)?)?.branch)
}

/// Whether the sentence rules took a memory from a coding client's conversation, and nobody has confirmed or dismissed it.
pub fn is_suggestion(rows: TenantRows<'_>, memory: &Memory) -> bool {
    is_extracted(memory)
        && !is_curated(memory)
        && CODING_CLIENTS.contains(&memory.scope.agent_id.as_str())
        && !rows.was_dismissed(memory)
        && source_turn(rows, memory)
            .and_then(|span| rows.turn_row(span.turn))
            // A peer's turn does not say whether a hook stored it.
            .is_none_or(|turn| site_of(&turn.author).is_some() || is_of_episode(rows, &turn))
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
pub(super) fn is_stated(source: Source<'_>, memory: &Memory) -> bool {
    let rating = super::memo::rating(source.rows, memory);
    is_plainly_stated(memory.kind, &memory.tags, &memory.content, rating) && was_typed(source, memory)
}

/// Whether an extracted memory is in its user's own words, and not in what they pasted.
pub(super) fn was_typed(source: Source<'_>, memory: &Memory) -> bool {
    // The turn may have expired, or be hidden from this reader.
    let was_checked =
        memory.rules_version >= CHECKS_TYPING || !CODING_CLIENTS.contains(&memory.scope.agent_id.as_str());
    source_turn(source.rows, memory)
        .and_then(|span| super::memo::is_typed(source, &span))
        .unwrap_or(was_checked && !memory.attributes().has(Provenance::Pasted))
}
