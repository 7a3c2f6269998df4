//! Infers the facts of a line that has not stored them: a row from before format 7, or one that an older peer has changed. Apply
//! uses this too, so it is frozen.

use crate::base::id::Principal;
use crate::base::kind::Confidence;
use crate::base::time::Millis;
use crate::federation::site_of;
use crate::graph::attributes::Provenance;
use crate::graph::chronology::EVIDENCE_MAX;
use crate::graph::episode::CODING_CLIENTS;
use crate::graph::memory::{ChangeReason, Memory};
use crate::graph::transcript::Turn;
use crate::query::ownership::Act;
use crate::state::tables::typed::TenantRows;

/// The newest evidence in which a turn or a peer's statement is looked for.
const RECENT_EVIDENCE: usize = 8;

/// Who last changed the text, by its versions.
pub(crate) fn editor(rows: TenantRows<'_>, memory: &Memory) -> Option<Principal> {
    if memory.version == 1 {
        return None;
    }
    let versions = rows.versions(memory.id, Memory::VERSIONS_KEPT_MAX as usize);
    let edited = versions
        .iter()
        .find(|version| version.label != memory.label || version.content != memory.content);
    // Enough later changes push an edit out of the history. That does not make the words the author's again.
    let oldest = versions
        .last()
        .filter(|oldest| oldest.version > 1 && memory.text_version > 1);
    edited.or(oldest).map(|version| version.replaced_by.clone())
}

pub(super) fn stated_at(rows: TenantRows<'_>, memory: &Memory) -> Millis {
    if memory.evidence_count <= 1 && (memory.confidence == Confidence::Explicit || !memory.valid_from_stated) {
        return memory.valid_from;
    }
    let evidence = rows.evidence_of(memory, EVIDENCE_MAX);
    let direct = evidence.iter().filter(|(_, one)| one.turn.is_none());
    let confirmation = direct
        .map(|(number, _)| *number)
        .min()
        .filter(|_| memory.attributes.has(Provenance::Extracted));
    let times = evidence.iter().filter_map(|(number, one)| match one.id.act() {
        Some(Act::Annotation) if Some(*number) != confirmation => None,
        _ if *number == 1 && one.turn.is_none() => Some(memory.valid_from),
        _ => Some(one.observed_at),
    });
    times.max().unwrap_or(memory.valid_from)
}

/// An older peer repeats or edits a memory without storing when. Only its evidence tells.
pub(super) fn restated_at_peer(rows: TenantRows<'_>, memory: &Memory) -> Option<Millis> {
    let mut latest = None;
    for (number, evidence) in rows.evidence_of(memory, RECENT_EVIDENCE) {
        if number > 1 && site_of(&evidence.author).is_some() && evidence.id.act() != Some(Act::Annotation) {
            latest = latest.max(Some(evidence.observed_at));
        }
    }
    latest
}

/// An end from a peer or a file counts too.
pub(super) fn was_ended_by_hand(rows: TenantRows<'_>, memory: &Memory) -> bool {
    let mut versions = rows.versions(memory.id, Memory::VERSIONS_KEPT_MAX as usize).into_iter();
    let before_end = versions.find(|version| version.valid_to != memory.valid_to);
    before_end.is_some_and(|version| matches!(version.reason, ChangeReason::Update | ChangeReason::Import))
}

pub(super) fn is_from_episode(rows: TenantRows<'_>, memory: &Memory) -> bool {
    if !CODING_CLIENTS.contains(&memory.scope.agent_id.as_str()) {
        return false;
    }
    let mut evidence = rows.evidence_of(memory, RECENT_EVIDENCE).into_iter();
    let turn = evidence
        .find_map(|(_, one)| one.turn)
        .and_then(|span| rows.turn_row(span.turn));
    // An older peer's turn does not say whether a hook stored it.
    turn.is_none_or(|turn| site_of(&turn.author).is_some() || rows.is_of_episode(&turn))
}

pub(super) fn was_handed_off(rows: TenantRows<'_>, turn: &Turn) -> bool {
    rows.message_of(turn.id).is_some()
}
