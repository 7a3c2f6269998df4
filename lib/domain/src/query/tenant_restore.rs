//! Compares a backup with its tenant, one page at a time.

mod pages;
mod screen;

use std::collections::BTreeSet;

use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, EvidenceId, Item, LinkId, MemoryId, Principal, TurnId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::name_key;
use crate::base::time::Millis;
use crate::federation::{Attributes, RecordKey, Validity, site_of};
use crate::graph::link::Link;
use crate::graph::memory::{Evidence, Memory};
use crate::graph::record::{MemoryRecord, Record};
use crate::graph::removal::{Removal, RemovedKind};
use crate::graph::transcript::{Session, Turn};
use crate::query::ownership::Source;
use crate::state::recovery::{Difference, RestorePage};
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

pub use pages::pages;
pub use pages::section_pages;
pub(crate) use pages::walk;
pub(crate) use screen::keeps_in_undo;
pub use screen::{Screened, screen, screen_since};

impl Memory {
    /// This state in the place of `present`, with the fields that only count or date changes.
    pub(crate) fn with_counters_of(self, present: &Self) -> Self {
        let Self {
            updated_at,
            version,
            text_version,
            evidence_count,
            link_count,
            open_conflict_count,
            ..
        } = *present;
        Self {
            updated_at,
            version,
            text_version,
            evidence_count,
            link_count,
            open_conflict_count,
            namespace: present.namespace.clone(),
            ..self
        }
    }
}

/// The difference that puts a live item as it is now.
pub(crate) fn stored(rows: TenantRows<'_>, kind: RemovedKind, id: ErasedId) -> Option<Difference> {
    match kind {
        RemovedKind::Memory => Some(of_memory(rows, rows.memory(MemoryId::from_bytes(id.bytes()))?)),
        RemovedKind::Turn => Some(of_turn(rows, rows.turn(TurnId::from_bytes(id.bytes()))?)),
        RemovedKind::Link => Some(Difference::Put(
            Record::Link(Box::new(rows.link(LinkId::from_bytes(id.bytes()))?)),
            None,
        )),
        RemovedKind::Session | RemovedKind::Evidence => None,
    }
}

fn evidence_of(rows: TenantRows<'_>, memory: &Memory) -> Vec<(u32, Evidence)> {
    rows.evidence_of(memory, Memory::EVIDENCE_KEPT_MAX as usize + 1)
        .into_iter()
        .rev()
        .collect()
}

fn of_memory(rows: TenantRows<'_>, memory: Memory) -> Difference {
    let (evidence, usage, vector) = (
        evidence_of(rows, &memory),
        rows.usage(memory.id),
        rows.vector(Item::Memory(memory.id)),
    );
    Difference::Put(
        Record::Memory(Box::new(MemoryRecord {
            memory,
            evidence,
            versions: Vec::new(),
            usage,
        })),
        vector,
    )
}

fn of_turn(rows: TenantRows<'_>, turn: Turn) -> Difference {
    let (message, vector) = (rows.message_of(turn.id), rows.vector(Item::Turn(turn.id)));
    Difference::Put(Record::Turn(Box::new(turn), message), vector)
}

/// The removals of live items in the page's range that it lacks and that were written before `began`. Reads `limit` items
/// after `resume`, and returns where to go on.
pub fn later(
    rows: TenantRows<'_>,
    page: &RestorePage,
    resume: Option<ErasedId>,
    began: Millis,
    limit: usize,
) -> (Vec<Difference>, Option<ErasedId>) {
    let Some((kind, after, until)) = page.covers else {
        return (Vec::new(), None);
    };
    let key = |id: ErasedId| match kind {
        RemovedKind::Memory => TenantKey::Memory(MemoryId::from_bytes(id.bytes())),
        RemovedKind::Link => TenantKey::Link(LinkId::from_bytes(id.bytes())),
        _ => TenantKey::Turn(TurnId::from_bytes(id.bytes())),
    };
    let written = |(_, row)| match row {
        Row::Memory(memory) => Some((ErasedId::from(memory.id), memory.recorded_at)),
        Row::Link(link) => Some((link.id.into(), link.created_at)),
        Row::Turn(turn) => Some((turn.id.into(), turn.recorded_at)),
        _ => None,
    };
    let after = resume.unwrap_or(after);
    let live: Vec<(ErasedId, Millis)> = rows
        .range(key(after), key(until), limit + 1)
        .into_iter()
        .filter_map(written)
        .collect();
    let known: BTreeSet<ErasedId> = page.contents.iter().map(Difference::id).chain([after]).collect();
    // An import can bring a time that has not come yet.
    let during = began.plus(1)..=rows.last_stamp().wall;
    let lacking = live
        .iter()
        .filter(|(id, at)| !known.contains(id) && !during.contains(at));
    (
        lacking.map(|(id, _)| Difference::Remove(kind, *id)).collect(),
        live.get(limit).map(|(id, _)| *id),
    )
}

/// Whether the last change of a record was made at another site.
fn is_peers(rows: TenantRows<'_>, key: RecordKey) -> bool {
    let site = rows
        .record(key)
        .and_then(|record| Some(record.winner()?.id.site.clone()));
    site.is_some_and(|site| rows.feed_state().is_some_and(|state| state.site != site))
}

/// What another site wrote returns only if somebody here deleted it.
fn may_return(rows: TenantRows<'_>, id: ErasedId, key: RecordKey, author: &Principal) -> bool {
    let is_ours = |removal: Removal| removal.site.is_empty() && removal.cause.uses_trash();
    let was_deleted_here = || {
        key.memory()
            .and_then(|id| rows.tombstone(id))
            .is_some_and(|tombstone| site_of(&tombstone.author).is_none())
    };
    !rows.was_erased(id)
        && (site_of(author).is_none()
            || rows.record(key).is_none()
            || rows.removal(id).map_or_else(was_deleted_here, is_ours))
}

fn link_key(link: &Link) -> RecordKey {
    RecordKey::link(link.source, link.relationship, link.target)
}

/// What is left of a difference when the tenant's present state and other sites' work are taken into account.
pub fn effective(rows: TenantRows<'_>, mut difference: Difference, keeps_later: bool) -> Option<Difference> {
    let id = difference.id();
    let as_memory = MemoryId::from_bytes(id.bytes());
    let changes = match &mut difference {
        // The comparison comes before any memory is removed, and the switch compares again.
        Difference::Section(record) if record.is_deleted && !rows.is_switching() => {
            rows.memory(as_memory).is_some() || rows.lacks_section(record)
        }
        Difference::Remove(kind, _) => !keeps_later && is_only_ours(rows, *kind, id)?,
        Difference::Hide(passages) => {
            !rows.was_erased(id) && !rows.has_flag(RemovalFlag::HasDeletedPassage(passages.turn))
        }
        Difference::HideSpans(hidden) => {
            !rows.was_erased(id) && rows.hidden_spans(hidden.turn).as_ref() != Some(hidden)
        }
        Difference::Section(record) => rows.lacks_section(record),
        Difference::Version(memory, version) => rows.get(TenantKey::Version(*memory, version.version)).is_none(),
        Difference::Put(Record::Session(session), _) => {
            match rows.session(&name_key(&session.project), &session.session_id) {
                None => true,
                Some(present) => {
                    let curated_turns = session
                        .curated_turns
                        .max(if keeps_later { present.curated_turns } else { 0 });
                    let title = if present.title.is_empty() {
                        &session.title
                    } else {
                        &present.title
                    }
                    .clone();
                    *session = Session {
                        title,
                        curated_turns,
                        turn_count: session.turn_count.max(present.turn_count),
                        ..present.clone()
                    };
                    *session != present
                }
            }
        }
        Difference::Put(Record::Turn(turn, _), _) => {
            rows.turn_row(turn.id).is_none() && may_return(rows, id, RecordKey::Turn(turn.id), &turn.author)
        }
        Difference::Put(Record::Memory(record), vector) => match rows.memory(as_memory) {
            None => {
                may_return(rows, id, RecordKey::Memory(as_memory), &record.memory.author)
                    && !is_peers(rows, RecordKey::Merge(as_memory))
            }
            Some(present) => {
                if is_peers(rows, RecordKey::Memory(as_memory)) {
                    *vector = None;
                }
                overwrites(rows, record, &present, keeps_later)
            }
        },
        Difference::Put(Record::Link(link), _) => {
            let present = rows.link(link.id);
            let is_same = present.as_ref().is_some_and(|present| {
                *present
                    == Link {
                        version: present.version,
                        ..Link::clone(link)
                    }
            });
            link.version = present.map_or(link.version, |present| present.version.saturating_add(1));
            !is_same && !rows.was_erased(id) && !is_peers(rows, link_key(link))
        }
        Difference::Put(Record::Tombstone(..) | Record::Redirect(_), _) => {
            rows.memory(as_memory).is_none()
                && rows.tombstone(as_memory).is_none()
                && rows.redirect(as_memory).is_none()
        }
    };
    changes.then_some(difference)
}

/// Whether no other site has a part in a live item. `None` if it is not there.
fn is_only_ours(rows: TenantRows<'_>, kind: RemovedKind, id: ErasedId) -> Option<bool> {
    Some(match kind {
        RemovedKind::Memory => {
            let memory = rows.memory(MemoryId::from_bytes(id.bytes()))?;
            let evidence = evidence_of(rows, &memory)
                .into_iter()
                .map(|(_, one)| RecordKey::Evidence(one.id));
            !evidence
                .chain([RecordKey::Memory(memory.id)])
                .chain(rows.links_at(memory.id, usize::MAX).iter().map(link_key))
                .any(|key| is_peers(rows, key))
                && !is_from_peer(rows, &memory.author)
        }
        RemovedKind::Link => !is_peers(rows, link_key(&rows.link(LinkId::from_bytes(id.bytes()))?)),
        _ => {
            let turn = rows.turn_row(TurnId::from_bytes(id.bytes()))?;
            !is_peers(rows, RecordKey::Turn(turn.id)) && !is_from_peer(rows, &turn.author)
        }
    })
}

/// Changing or restoring another site's item here does not make it ours.
fn is_from_peer(rows: TenantRows<'_>, author: &Principal) -> bool {
    site_of(author).is_some() && rows.feed_state().is_some()
}

/// Adds to the backup's memory what must stay of the present one. Returns whether they still differ.
fn overwrites(rows: TenantRows<'_>, record: &mut MemoryRecord, present: &Memory, keeps_later: bool) -> bool {
    let (id, backup) = (present.id, record.memory.clone());
    let source = |key| if is_peers(rows, key) { present } else { &backup };
    let mut wanted = source(RecordKey::Memory(id)).clone().with_counters_of(present);
    Attributes::of(source(RecordKey::Attributes(id))).assign(&mut wanted);
    Validity::of(source(RecordKey::Validity(id))).assign(&mut wanted);
    wanted.scope.project.clone_from(&present.scope.project);
    record.memory = wanted;

    let mut lacking: BTreeSet<EvidenceId> = record
        .evidence
        .iter()
        .filter_map(|(_, one)| rows.evidence_lineage(one.id).last())
        .collect();
    // A peer's wording stays, and only its evidence says who wrote it.
    let keeps_wording = rows.format() >= FormatVersion::FIFTH && is_peers(rows, RecordKey::Memory(id));
    let wrote_it = |one: &Evidence| {
        keeps_wording && present.content != backup.content && Source::edit(one.clone()).quotes(&present.content)
    };
    let mut loses_evidence = false;
    for (number, one) in evidence_of(rows, present)
        .into_iter()
        .filter(|(_, one)| !lacking.remove(&one.id))
    {
        if keeps_later || is_from_peer(rows, &one.author) || wrote_it(&one) {
            record.evidence.push((number, one));
        } else {
            loses_evidence = true;
        }
    }
    record.memory != *present || loses_evidence || !lacking.is_empty()
}
