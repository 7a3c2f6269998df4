//! Contradictions, updates and more specific forms: what a statement does to other memories of its project. Decided
//! here, from the claims that the command carries, so that nothing a second leader or a concurrent call did is missed.

use super::transaction::{Transaction, is_open};
use crate::base::format::FormatVersion;
use crate::base::id::{LinkId, MemoryId};
use crate::base::kind::{Confidence, Modality, Origin, Relationship};
use crate::base::statement::{Claim, StatedEnd, ends_only_part};
use crate::base::time::Millis;
use crate::graph::attributes::Provenance;
use crate::graph::link::{Link, Resolution};
use crate::graph::memory::{ChangeReason, Memory};
use crate::graph::metadata::CallerMetadata;
use crate::graph::{chronology, speaker};
use crate::state::curation::is_from_chat;
use crate::state::tables::Form;

/// Most memories of one slot that are compared with a new claim.
const SLOT_CANDIDATES_MAX: usize = 64;
/// From format 4, the most conflicts that one statement opens.
const OPENED_MAX: usize = 4;
/// Most more general or more specific memories that get a link.
const GENERAL_LINKS_MAX: usize = 8;

/// Finds the conflicts of a memory that was just stored, merged into or changed, and makes their links. Gives the ids
/// of new (or reopened) conflict links.
pub(super) fn detect(tx: &mut Transaction<'_>, id: MemoryId) -> Vec<LinkId> {
    let Some(memory) = tx.rows().memory(id) else {
        return Vec::new();
    };
    if !is_open(&memory, tx.now) {
        return Vec::new();
    }
    let mut made = Vec::new();
    for end in memory.statement.ends.clone() {
        made.extend(apply_stated_end(tx, &memory, &end));
    }
    if tx.format >= FormatVersion::THIRD {
        made.extend(apply_later_end(tx, &memory));
        if tx.rows().memory(id).is_some_and(|memory| !is_open(&memory, tx.now)) {
            return made;
        }
    }
    for claim in memory.statement.claims.clone() {
        made.extend(compare_claim(tx, &memory, &claim));
    }
    link_general_forms(tx, &memory);
    made
}

/// "From X to Y", "no longer X": closes the memories that claim X.
fn apply_stated_end(tx: &mut Transaction<'_>, memory: &Memory, end: &StatedEnd) -> Vec<LinkId> {
    let mut made = Vec::new();
    for other in in_slot(tx, memory, end.slot) {
        if is_ended_by(&other, end) && !has_conflict(tx, memory.id, other.id) && is_open(&other, tx.now) {
            if (is_full(tx, memory) || !may_conflict(tx, memory, &other)) && !closes(tx, memory, &other) {
                continue;
            }
            made.push(close(tx, memory, end, &other));
        }
    }
    made
}

/// Closes a statement that arrives after the later one which ends it.
fn apply_later_end(tx: &mut Transaction<'_>, memory: &Memory) -> Option<LinkId> {
    let said = last_asserted(tx, memory);
    if !chronology::precedes(said, tx.now, tx.now) {
        return None;
    }
    // The end still happened if what began then has been replaced since.
    let is_other =
        |other: &Memory| is_comparable(tx, memory, other) && (is_open(other, tx.now) || other.superseded_by.is_some());
    let (rows, project) = (tx.rows(), memory.scope.project_key());
    let slots = memory.statement.claims.iter().map(|claim| claim.slot);
    let (_, later, end) = slots
        .flat_map(|slot| rows.newest_with_fingerprint(&project, Form::Slot, slot, SLOT_CANDIDATES_MAX, is_other))
        .filter_map(|other| {
            let end = other
                .statement
                .ends
                .iter()
                .find(|end| is_ended_by(memory, end))?
                .clone();
            let at = last_asserted(tx, &other);
            let has_effect = may_conflict(tx, memory, &other) || closes(tx, &other, memory);
            (at > said && has_effect && !has_conflict(tx, memory.id, other.id)).then_some((at, other, end))
        })
        .min_by_key(|(at, other, _)| (*at, other.id))?;
    Some(close(tx, &later, &end, memory))
}

pub(super) fn is_ended_by(memory: &Memory, end: &StatedEnd) -> bool {
    let claims = &memory.statement.claims;
    claims
        .iter()
        .any(|c| c.slot == end.slot && c.value == end.value && !c.negated)
}

/// Closes `other`, whose end `memory` states. It only opens a conflict if that was said by the assistant or not plainly
/// asserted; from format 2, if it ends one of several things that `other` names; from format 3, if `other` was said later;
/// from format 7, if it is another speaker's.
fn close(tx: &mut Transaction<'_>, memory: &Memory, end: &StatedEnd, other: &Memory) -> LinkId {
    let stated = closes(tx, memory, other);
    let reason = format!("'{}' is stated to have ended", end.value_text);
    let relationship = replacing(tx, memory, other);
    let mut link = conflict_link(tx, relationship, memory.id, other.id, reason);
    if stated {
        let said = (tx.format >= FormatVersion::THIRD).then(|| last_asserted(tx, memory));
        let said = said.filter(|said| chronology::precedes(*said, tx.now, tx.now));
        let ended = end.at.filter(|at| *at > other.valid_from).or(said);
        let closed_at = end_of_validity(other, ended, tx.now);
        link.resolution = Some(Resolution {
            resolved: true,
            winner: Some(memory.id),
            note: String::new(),
            stated: true,
            by: Some(tx.principal.clone()),
            at: Some(tx.now),
            loser_valid_to_before: Some(other.valid_to),
        });
        let mut closed = other.clone();
        closed.valid_to = Some(other.valid_to.map_or(closed_at, |earlier| earlier.min(closed_at)));
        closed.superseded_by = Some(memory.id);
        tx.change_memory(other, closed, ChangeReason::Ended);
    }
    let id = link.id;
    tx.insert_link(link);
    id
}

fn closes(tx: &Transaction<'_>, memory: &Memory, other: &Memory) -> bool {
    if tx.format >= FormatVersion::SEVENTH && speaker::of(&memory.content) != speaker::of(&other.content) {
        return false;
    }
    // What the assistant said never closes anything.
    let by_the_user = !memory.attributes.has(Provenance::Assistant);
    let partial = tx.format >= FormatVersion::SECOND && ends_only_part(&other.statement, &memory.statement);

    by_the_user && !partial && memory.statement.modality == Modality::Asserted && !is_earlier(tx, memory, other)
}

/// Whether a statement may open no further conflict.
fn is_full(tx: &Transaction<'_>, memory: &Memory) -> bool {
    tx.format >= FormatVersion::FOURTH
        && tx
            .rows()
            .memory(memory.id)
            .is_some_and(|now| now.open_conflict_count as usize >= OPENED_MAX)
}

pub(super) fn last_asserted(tx: &Transaction<'_>, memory: &Memory) -> Millis {
    let evidence = tx.rows().evidence_of(memory, chronology::EVIDENCE_MAX);
    chronology::last_asserted(memory, evidence.iter().map(|(_, evidence)| evidence))
}

/// Whether `memory` was said before `other`. Formats before 3 go by arrival.
fn is_earlier(tx: &Transaction<'_>, memory: &Memory, other: &Memory) -> bool {
    tx.format >= FormatVersion::THIRD
        && chronology::precedes(last_asserted(tx, memory), tx.now, last_asserted(tx, other))
}

/// When something stated to have ended did end: the stated moment if it lies after the start, else now; always after
/// the start (I-23).
pub(super) fn end_of_validity(memory: &Memory, stated: Option<Millis>, now: Millis) -> Millis {
    let at = stated.filter(|at| *at > memory.valid_from).unwrap_or(now);
    at.max(memory.valid_from.plus(1))
}

fn compare_claim(tx: &mut Transaction<'_>, memory: &Memory, claim: &Claim) -> Vec<LinkId> {
    let others: Vec<(Memory, Claim)> = in_slot(tx, memory, claim.slot)
        .into_iter()
        .filter_map(|other| {
            let against = other.statement.claims.iter().find(|c| claim.opposes(c)).cloned()?;
            Some((other, against))
        })
        .collect();
    let replaced: Vec<&(Memory, Claim)> = others
        .iter()
        .filter(|(other, against)| {
            !against.negated && matches!(other.statement.modality, Modality::Asserted | Modality::Planned)
        })
        .collect();
    let is_change = claim.change && memory.statement.modality == Modality::Asserted && replaced.len() == 1;
    let mut made = Vec::new();
    for (other, against) in &others {
        let both_meant = memory.statement.modality == other.statement.modality
            && matches!(memory.statement.modality, Modality::Asserted | Modality::Planned);
        let relationship = if is_change && !against.negated {
            replacing(tx, memory, other)
        } else if both_meant {
            Relationship::Contradicts
        } else {
            continue;
        };
        if is_full(tx, memory)
            || !may_conflict(tx, memory, other)
            || !periods_overlap(memory, other)
            || reopened(tx, memory, other, &mut made)
            || has_conflict(tx, memory.id, other.id)
        {
            continue;
        }
        let reason = reason_of(claim, against);
        let link = conflict_link(tx, relationship, memory.id, other.id, reason);
        made.push(link.id);
        tx.insert_link(link);
    }
    made
}

/// A conflict says why in words of both sides: after one of them changed its text, the words are made again.
pub(super) fn refresh_reasons(tx: &mut Transaction<'_>, id: MemoryId) {
    let Some(memory) = tx.rows().memory(id).filter(|memory| memory.open_conflict_count > 0) else {
        return;
    };
    let most = usize::try_from(Memory::LINKS_MAX).unwrap_or(usize::MAX);
    for link in tx.rows().links_at(id, most) {
        if link.origin != Origin::Conflict || !link.is_open_conflict() {
            continue;
        }
        let Some(other) = tx.rows().memory(link.other_end(id)) else {
            continue;
        };
        let (source, target) = if link.source == id {
            (&memory, &other)
        } else {
            (&other, &memory)
        };
        let reason = reason_between(source, target);
        if reason != link.reason {
            let mut said = link.clone();
            said.reason = reason;
            tx.change_link(&link, said);
        }
    }
}

fn reason_between(source: &Memory, target: &Memory) -> String {
    let pairs = source.statement.claims.iter().filter_map(|claim| {
        let against = target.statement.claims.iter();
        let mut opposed = against.filter(|c| claim.opposes(c));
        opposed.next().map(|against| reason_of(claim, against))
    });
    let mut pairs = pairs;
    pairs
        .next()
        .unwrap_or_else(|| "one side was changed since; compare the two again".to_owned())
}

pub(super) fn reason_of(claim: &Claim, against: &Claim) -> String {
    if claim.value == against.value {
        return format!("said and denied: {}", claim.slot_text);
    }
    format!("{}: {} against {}", claim.slot_text, shown(claim), shown(against))
}

fn shown(claim: &Claim) -> String {
    if claim.negated {
        format!("not {}", claim.value_text)
    } else {
        claim.value_text.clone()
    }
}

/// From format 10, a remark in a chat opens no conflict with a note, whichever came first. It can still state the note's end.
pub(super) fn may_conflict(tx: &Transaction<'_>, one: &Memory, other: &Memory) -> bool {
    tx.format < FormatVersion::TENTH || is_from_chat(one) == is_from_chat(other)
}

/// Two stated periods that do not touch are two truths, not a contradiction.
pub(super) fn periods_overlap(a: &Memory, b: &Memory) -> bool {
    let ends_before = |x: &Memory, y: &Memory| x.valid_to.is_some_and(|end| end <= y.valid_from);
    !(ends_before(a, b) || ends_before(b, a))
}

/// A pair that somebody declared to be no conflict is reported again only when a text changes: then the same link is
/// open again.
fn reopened(tx: &mut Transaction<'_>, memory: &Memory, other: &Memory, made: &mut Vec<LinkId>) -> bool {
    let between = conflict_between(tx, memory.id, other.id);
    let Some(link) = between.filter(|link| {
        link.resolution
            .as_ref()
            .is_some_and(|r| r.resolved && r.winner.is_none())
    }) else {
        return false;
    };
    let settled_at = link.resolution.as_ref().and_then(|r| r.at).unwrap_or_default();
    if memory.text_version > 1 && memory.updated_at > settled_at {
        let mut open = link.clone();
        open.resolution = Some(Resolution::open());
        made.push(open.id);
        tx.change_link(&link, open);
    }
    true
}

fn conflict_between(tx: &Transaction<'_>, a: MemoryId, b: MemoryId) -> Option<Link> {
    let rows = tx.rows();
    rows.link_of(a, Relationship::Contradicts, b)
        .or_else(|| rows.link_of(a, Relationship::Updates, b))
        .or_else(|| rows.link_of(b, Relationship::Updates, a))
}

/// What links a memory that says that another is over. An old memory whose text was changed may say it of one that
/// replaced it: which of them holds is then open, and updates make no cycles. Nor does a statement update a later one.
fn replacing(tx: &Transaction<'_>, new: &Memory, old: &Memory) -> Relationship {
    if leads_to(tx, old.id, new.id) || is_earlier(tx, new, old) {
        Relationship::Contradicts
    } else {
        Relationship::Updates
    }
}

/// One pair has one conflict link.
pub(super) fn has_conflict(tx: &Transaction<'_>, a: MemoryId, b: MemoryId) -> bool {
    conflict_between(tx, a, b).is_some()
}

/// From format 7, records whose metadata differ say nothing about each other.
fn is_comparable(tx: &Transaction<'_>, memory: &Memory, other: &Memory) -> bool {
    other.id != memory.id
        && (tx.format < FormatVersion::SEVENTH || !CallerMetadata::of(memory).differs_from(&CallerMetadata::of(other)))
}

pub(super) fn in_slot(tx: &Transaction<'_>, memory: &Memory, slot: crate::base::statement::Fingerprint) -> Vec<Memory> {
    let project_key = memory.scope.project_key();
    let is_other = |other: &Memory| is_comparable(tx, memory, other) && is_open(other, tx.now);
    tx.rows()
        .newest_with_fingerprint(&project_key, Form::Slot, slot, SLOT_CANDIDATES_MAX, is_other)
}

pub(super) fn conflict_link(
    tx: &Transaction<'_>,
    relationship: Relationship,
    source: MemoryId,
    target: MemoryId,
    reason: String,
) -> Link {
    Link {
        id: tx.link_id(source, relationship.word(), target),
        source,
        target,
        relationship,
        weight_thousandths: 1_000,
        confidence: Confidence::Inferred,
        origin: Origin::Conflict,
        reason,
        shared_terms: Vec::new(),
        author: tx.principal.clone(),
        created_at: tx.now,
        version: 1,
        resolution: Some(Resolution::open()),
    }
}

/// The same statement with more qualifiers is derived from the one with fewer.
fn link_general_forms(tx: &mut Transaction<'_>, memory: &Memory) {
    let project_key = memory.scope.project_key();
    let mut pairs: Vec<(MemoryId, MemoryId)> = Vec::new();
    for general in &memory.statement.general {
        let ids = tx
            .rows()
            .with_fingerprint(&project_key, Form::Canonical, *general, GENERAL_LINKS_MAX);
        pairs.extend(ids.into_iter().map(|id| (memory.id, id)));
    }
    if let Some(canonical) = memory.statement.canonical {
        let ids = tx
            .rows()
            .with_fingerprint(&project_key, Form::General, canonical, GENERAL_LINKS_MAX);
        pairs.extend(ids.into_iter().map(|id| (id, memory.id)));
    }
    for (specific, general) in pairs.into_iter().take(GENERAL_LINKS_MAX) {
        let other = if specific == memory.id { general } else { specific };
        let related = tx
            .rows()
            .memory(other)
            .is_some_and(|other| other.statement.modality == memory.statement.modality && is_open(&other, tx.now));
        let linked = tx
            .rows()
            .link_of(specific, Relationship::DerivedFrom, general)
            .is_some();
        if specific == general || !related || linked {
            continue;
        }
        let mut link = conflict_link(
            tx,
            Relationship::DerivedFrom,
            specific,
            general,
            "the same statement with more qualifiers".to_owned(),
        );
        link.resolution = None;
        tx.insert_link(link);
    }
}

/// Most memories visited in search of a cycle of updates.
const CYCLE_VISITS_MAX: usize = 10_000;

/// Whether `to` is reached from `from` along updates links.
pub(super) fn leads_to(tx: &Transaction<'_>, from: MemoryId, to: MemoryId) -> bool {
    let mut seen = std::collections::BTreeSet::from([from]);
    let mut waiting = vec![from];
    while let Some(memory) = waiting.pop() {
        if memory == to {
            return true;
        }
        for link in tx.rows().links_from(memory, CYCLE_VISITS_MAX) {
            if link.relationship == Relationship::Updates && seen.len() < CYCLE_VISITS_MAX && seen.insert(link.target) {
                waiting.push(link.target);
            }
        }
    }
    false
}
