//! Which extracted memories deserve a line of a briefing.

use waggle_memory::kind::{Confidence, Kind, Role};
use waggle_memory::memory::Memory;
use waggle_memory::rank::durability::durability;
use waggle_memory::tables::Item;
use waggle_memory::tables::typed::TenantRows;

/// Evidence records examined per question.
const EVIDENCE_MAX: usize = 8;

/// The user's memories in their order, then the assistant's by durability, without its narration.
pub(super) fn ranked(rows: TenantRows<'_>, memories: Vec<Memory>, durable: f32) -> Vec<Memory> {
    let (assistants, mut ranked): (Vec<Memory>, Vec<Memory>) = memories.into_iter().partition(is_assistants);
    let mut rated: Vec<(f32, Memory)> = Vec::new();
    for memory in assistants {
        let vector = rows.vector(Item::Memory(memory.id));
        let rating = vector.as_ref().and_then(durability).unwrap_or(durable);
        if rating >= durable || memory.kind != Kind::Fact {
            rated.push((rating, memory));
        }
    }
    rated.sort_by(|a, b| b.0.total_cmp(&a.0));
    ranked.extend(rated.into_iter().map(|(_, memory)| memory));
    ranked
}

/// Whether a memory was extracted from the assistant's words alone.
fn is_assistants(memory: &Memory) -> bool {
    let has = |tag: &str| memory.tags.iter().any(|own| own == tag);
    memory.confidence != Confidence::Explicit && has("speaker:assistant") && !has("speaker:user")
}

/// Whether a memory is an extracted question that the assistant answered in the same exchange.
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
