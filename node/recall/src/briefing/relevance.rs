//! Which extracted memories deserve a line of a briefing.

use std::collections::BTreeSet;

use waggle_memory::chronology::last_asserted;
use waggle_memory::curation::{is_curated, is_extracted};
use waggle_memory::kind::{Confidence, Kind, Role};
use waggle_memory::memory::{Evidence, Memory};
use waggle_memory::rank::Tuning;
use waggle_memory::tables::typed::TenantRows;
use waggle_memory::time::Millis;
use waggle_memory::transcript::Turn;

use crate::durability::is_fragment;

/// Evidence records examined per memory.
const EVIDENCE_MAX: usize = 8;
/// Turns after a statement in which its fix may be reported.
const FOLLOWING_MAX: u32 = 3;
/// A longer message says too many things to be about one statement.
const REPLY_BYTES_MAX: usize = 600;
/// By which a reply promises to keep to a rule, and reports a repair.
const PROMISES: [&str; 5] = ["from now on", "going forward", "in future", "in the future", "remember"];
const REPAIRS: [&str; 4] = ["fixed", "the fix", "root cause", "the bug"];
/// By which a sentence claims to hold beyond the task at hand.
const STANDING: [&str; 12] = [
    "always",
    "never",
    "must",
    "unless",
    "whenever",
    "every",
    "prefer",
    "we",
    "our",
    "do not",
    "from now on",
    "by default",
];
/// Without such a word, what is said while an agent works is nearly always about that work.
const WORK_WEIGHT: i32 = -4;
const WORK_DISTANCE_MAX: u32 = 6;

/// Curated memories, then the user's in their order, then the assistant's by durability.
pub(super) fn ranked(rows: TenantRows<'_>, memories: Vec<Memory>, tuning: &Tuning) -> Vec<Memory> {
    let rated = memories.into_iter().filter_map(|memory| {
        let durability = durability(rows, &memory, tuning);
        let rank = match is_assistants(&memory) {
            _ if is_curated(&memory) => Some(3.0),
            true => Some(durability).filter(|p| *p >= tuning.assistant_briefing_durability),
            false => (durability >= tuning.briefing_durability).then_some(2.0),
        };
        Some((rank?, memory))
    });
    let mut rated: Vec<(f32, Memory)> = rated.collect();
    rated.sort_by(|a, b| b.0.total_cmp(&a.0));
    rated.into_iter().map(|(_, memory)| memory).collect()
}

/// 1 for what was stored on purpose, and for the user's questions and dated plans, which the classifier does not know.
pub(super) fn durability(rows: TenantRows<'_>, memory: &Memory, tuning: &Tuning) -> f32 {
    let is_open_item = memory.kind == Kind::Question || memory.due.is_some() || super::has(memory, "todo");
    match memory.kind {
        Kind::Entity if memory.confidence != Confidence::Explicit => return 0.0,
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
            _ => work_weight(rows, &turn, &memory.content),
        };
        by_work + reply_weight(rows, &turn, memory.kind == Kind::Fact)
    });
    rating.durable_with(
        tuning
            .context_odds
            .powi(sessions.len().saturating_sub(1) as i32 + by_reply),
    )
}

/// Whether the agent used a tool shortly before or after this turn.
fn is_during_work(rows: TenantRows<'_>, turn: &Turn) -> bool {
    let (project, session) = (turn.scope.project_key(), &turn.scope.session_id);
    let first = turn.turn_index.saturating_sub(WORK_DISTANCE_MAX);
    let last = turn.turn_index.saturating_add(WORK_DISTANCE_MAX);
    rows.turns_from(&project, session, first, (last - first + 1) as usize)
        .into_iter()
        .any(|(index, id)| index <= last && super::memo::role(rows, id) == Some(Role::Tool))
}

fn is_standing(text: &str) -> bool {
    let words = format!(" {} ", text.to_lowercase().replace(|c: char| !c.is_alphanumeric(), " "));
    STANDING.iter().any(|cue| words.contains(&format!(" {cue} ")))
}

pub(super) fn work_weight(rows: TenantRows<'_>, turn: &Turn, text: &str) -> i32 {
    let is_rule = turn.role == Role::User && is_standing(text);
    if !is_rule && is_during_work(rows, turn) {
        WORK_WEIGHT
    } else {
        0
    }
}

/// 1 if the reply promises to keep to what the user said, -1 if a statement that may describe a fault is followed by a fix.
pub(super) fn reply_weight(rows: TenantRows<'_>, turn: &Turn, may_be_fault: bool) -> i32 {
    let (project, session) = (turn.scope.project_key(), &turn.scope.session_id);
    for distance in 1..=if may_be_fault { FOLLOWING_MAX } else { 1 } {
        let id = rows.turn_at(&project, session, turn.turn_index.saturating_add(distance));
        let Some(reply) = id
            .and_then(|id| rows.turn(id))
            .filter(|reply| reply.role == Role::Assistant)
        else {
            continue;
        };
        let start = reply
            .text
            .split_at(reply.text.floor_char_boundary(REPLY_BYTES_MAX))
            .0
            .to_lowercase();
        if distance == 1 && turn.role == Role::User && PROMISES.iter().any(|cue| start.contains(cue)) {
            return 1;
        }
        if may_be_fault && REPAIRS.iter().any(|cue| start.contains(cue)) {
            return -1;
        }
    }
    0
}

fn evidence_of(rows: TenantRows<'_>, memory: &Memory) -> Vec<Evidence> {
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
    let has = |tag: &str| memory.tags.iter().any(|own| own == tag);
    memory.confidence != Confidence::Explicit && has("speaker:assistant") && !has("speaker:user")
}

/// Whether a memory is an extracted question that the assistant answered in the same exchange, or that came up during its work.
pub(super) fn is_answered(rows: TenantRows<'_>, memory: &Memory) -> bool {
    if memory.kind != Kind::Question || memory.confidence == Confidence::Explicit {
        return false;
    }
    let evidence = rows.evidence_of(memory, EVIDENCE_MAX);
    let spans = evidence.iter().filter_map(|(_, evidence)| evidence.turn.as_ref());
    spans.filter_map(|span| rows.turn(span.turn)).any(|asked| {
        let next = asked.turn_index.saturating_add(1);
        rows.turn_at(&asked.scope.project_key(), &asked.scope.session_id, next)
            .and_then(|id| rows.turn(id))
            .is_some_and(|reply| reply.pair == asked.pair && reply.role == Role::Assistant && is_answer(&reply.text))
            || is_during_work(rows, &asked)
    })
}

/// A bare acknowledgement is no answer, and neither is a question in return.
fn is_answer(reply: &str) -> bool {
    let reply = reply.trim().to_lowercase();
    let first_word = reply.split(|c: char| !c.is_alphabetic()).next().unwrap_or_default();
    let asks_back = reply.matches(['.', '!', '?']).next() == Some("?");
    matches!(first_word, "yes" | "no") || (!asks_back && reply.split_whitespace().nth(2).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_told_from_other_replies() {
        for (reply, expected) in [
            ("No.", true),
            ("It is in the vault. Need more?", true),
            ("Noted.", false),
            ("Which region do you mean?", false),
        ] {
            assert_eq!(is_answer(reply), expected, "{reply}");
        }
    }
}
