//! Reads the records of a tenant's erasures, and recognises what they named.

use crate::base::id::Principal;
use crate::base::owner::is_end_user;
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::Scope;
use crate::base::time::Millis;
use crate::federation::site_of;
use crate::governance::erasure::record::{ErasureRecord, Name, SelectorKind, digest};
use crate::graph::attributes::Provenance;
use crate::graph::memory::Evidence;
use crate::graph::record::{MemoryRecord, Record};
use crate::graph::removal::RemovalKey;
use crate::query::trash::{FIRST_ID, LAST_ID};
use crate::state::curation::TAG;
use crate::state::recovery::RemovalRow;
use crate::state::tables::typed::TenantRows;

impl ErasureRecord {
    pub const fn row_key(&self) -> RemovalKey {
        RemovalKey::Erasure(self.kind as u8, self.digest)
    }

    /// A record of something that is no secret.
    pub(crate) fn plain(kind: SelectorKind, subject: &str, at: Millis) -> Self {
        Self::new(kind, digest([0; 16], &[subject]), [0; 16], at)
    }
}

/// Every name under which something of this scope and author could have been erased.
pub(crate) fn names_of(scope: &Scope, author: &Principal) -> Vec<Name> {
    let key = scope.project_key();
    let mut names = vec![Name::Author(author.0.clone()), Name::Project(key.clone())];
    // An application's key is the author for all its end users, whose conversations are not its own.
    let own = (!is_end_user(&key)).then(|| author.0.clone());
    for project in [None, Some(key)].into_iter().filter(|_| !scope.session_id.is_empty()) {
        names.extend([None, own.clone()].map(|author| Name::Session {
            id: scope.session_id.clone(),
            project: project.clone(),
            author,
        }));
    }
    names
}

/// When evidence was stored, which its ID tells. `observed_at` is the caller's claim.
pub(crate) fn stored_at(evidence: &Evidence) -> Millis {
    Millis(i64::try_from(u128::from_be_bytes(evidence.id.bytes()) >> 80).unwrap_or_default())
}

impl TenantRows<'_> {
    fn erasures_between(&self, from: RemovalKey, last_kind: u8, limit: usize) -> Vec<ErasureRecord> {
        let record = |(_, row)| match row {
            RemovalRow::Erasure(record) => Some(record),
            _ => None,
        };
        self.removal_range(from, RemovalKey::Erasure(last_kind, LAST_ID), limit)
            .into_iter()
            .filter_map(record)
            .collect()
    }

    pub(crate) fn erasures_of(&self, kind: SelectorKind, limit: usize) -> Vec<ErasureRecord> {
        self.erasures_between(RemovalKey::Erasure(kind as u8, FIRST_ID), kind as u8, limit)
    }

    /// A page of the records, and the key at which the next one begins.
    pub fn erasure_records(&self, from: Option<RemovalKey>, limit: usize) -> (Vec<ErasureRecord>, Option<RemovalKey>) {
        let first = RemovalKey::Erasure(0, FIRST_ID);
        let mut page = self.erasures_between(
            from.unwrap_or(first)
                .clamp(first, RemovalKey::Erasure(u8::MAX, LAST_ID)),
            u8::MAX,
            limit.saturating_add(1),
        );
        let next = page.get(limit).map(ErasureRecord::row_key);
        page.truncate(limit);
        page.extend(from.is_none().then(|| self.unrecorded_search()).flatten());
        (page, next)
    }

    /// The last search, if it left no record.
    pub(crate) fn unrecorded_search(&self) -> Option<ErasureRecord> {
        let at = self.retention().unmarked_until();
        (at > self.last_erasure(SelectorKind::Text)).then(|| ErasureRecord::unknown(at))
    }

    /// The record for the erasures before format 5, until the first later one stores it.
    pub(crate) fn unnamed_erasure(&self) -> Option<ErasureRecord> {
        let record = ErasureRecord::plain(
            SelectorKind::Unnamed,
            "",
            self.retention().erased_at.unwrap_or_default(),
        );
        self.erasure_time(record.row_key()).is_none().then_some(record)
    }

    pub(crate) fn last_erasure(&self, kind: SelectorKind) -> Millis {
        self.erasures_of(kind, usize::MAX)
            .iter()
            .map(|record| record.at)
            .max()
            .unwrap_or_default()
    }

    pub(crate) fn erasure_time(&self, key: RemovalKey) -> Option<Millis> {
        match self.removal_row(key)? {
            RemovalRow::Erasure(record) => Some(record.at),
            _ => None,
        }
    }

    /// Whether these rows have been through an erasure.
    pub fn has_erasure(&self, record: &ErasureRecord) -> bool {
        self.erasure_time(record.row_key()) >= Some(record.at)
            || (*record == ErasureRecord::plain(SelectorKind::Unnamed, "", record.at)
                && record.at <= self.retention().erased_at.unwrap_or_default())
            || (*record == ErasureRecord::unknown(record.at) && record.at <= self.retention().unmarked_until())
    }

    /// The time of the last erasure by text that a peer has reported.
    pub fn peer_searched_at(&self, peer: &str) -> Millis {
        self.erasure_time(ErasureRecord::plain(SelectorKind::PeerText, peer, Millis(0)).row_key())
            .unwrap_or_default()
    }

    pub(crate) fn name_key(&self) -> Option<[u8; 16]> {
        self.erasures_of(SelectorKind::Name, 1).pop().map(|record| record.key)
    }
}

/// The names that a tenant has erased.
pub(crate) struct ErasedNames<'a> {
    rows: TenantRows<'a>,
    key: [u8; 16],
    /// What other sites put before this one's authors.
    own_prefix: String,
    /// Earlier erasures do not count.
    since: Millis,
}

impl<'a> ErasedNames<'a> {
    /// `None` if there are none.
    pub(crate) fn of(rows: TenantRows<'a>, since: Millis) -> Option<Self> {
        let key = rows.name_key()?;
        let own_prefix = format!("site:{}/", rows.feed_state().unwrap_or_default().site);
        Some(Self {
            rows,
            key,
            own_prefix,
            since,
        })
    }

    pub(crate) fn has(&self, name: &Name, written_at: Millis) -> bool {
        self.rows
            .erasure_time(RemovalKey::Erasure(SelectorKind::Name as u8, name.digest(self.key)))
            >= Some(written_at.max(self.since))
    }

    fn local(&self, author: &Principal) -> String {
        author.0.strip_prefix(&self.own_prefix).unwrap_or(&author.0).to_owned()
    }

    pub(crate) fn has_author(&self, author: &Principal, written_at: Millis) -> bool {
        self.has(&Name::Author(self.local(author)), written_at)
    }

    /// Whether an erasure has named what was written there and then.
    pub(crate) fn cover(&self, scope: &Scope, author: &Principal, written_at: Millis) -> bool {
        names_of(scope, &Principal(self.local(author)))
            .iter()
            .any(|name| self.has(name, written_at))
    }

    /// Whether any part of a memory was named.
    pub(crate) fn touch(&self, record: &MemoryRecord) -> bool {
        let (memory, is_note) = (&record.memory, record.memory.attributes.has(Provenance::Curated));
        (!is_note && self.cover(&memory.scope, &memory.author, memory.recorded_at))
            || record
                .evidence
                .iter()
                .any(|(_, one)| self.cover(&one.scope, &one.author, stored_at(one)))
            || memory
                .aliases
                .iter()
                .any(|alias| !is_note && self.has_author(&alias.author, alias.added_at))
            || record
                .versions
                .iter()
                .any(|version| !is_note && self.has_author(&version.replaced_by, version.replaced_at))
    }
}

/// Whether a record of a file has something that an erasure named, and that no tombstone would keep out. Other data may well
/// use the name of an erased project or session, so those count only for what this tenant or its peers have had.
pub fn was_named(rows: TenantRows<'_>, record: &Record) -> bool {
    let Some(names) = ErasedNames::of(rows, Millis(0)) else {
        return false;
    };
    let is_related = |scope: &Scope, author: &Principal, at| {
        names.has_author(author, at) || site_of(author).is_some() || had_eviction(rows, scope)
    };
    match record {
        Record::Memory(record) => {
            let memory = &record.memory;
            let is_known = rows.fate(memory.id).was_stored();
            (is_known || is_related(&memory.scope, &memory.author, memory.recorded_at)) && names.touch(record)
        }
        Record::Turn(turn, _) => {
            !rows.fate(turn.id).was_stored()
                && is_related(&turn.scope, &turn.author, turn.recorded_at)
                && names.cover(&turn.scope, &turn.author, turn.recorded_at)
        }
        Record::Link(link) if link.reason != TAG => {
            let noted = link.resolution.iter().filter(|resolution| !resolution.note.is_empty());
            let mut writers = noted
                .filter_map(|one| one.by.as_ref().zip(one.at))
                .chain([(&link.author, link.created_at)]);
            writers.any(|(author, at)| names.has_author(author, at))
        }
        // Its title quotes a turn. Those that are not named open it again.
        Record::Session(session) => {
            let scope = Scope {
                project: session.project.clone(),
                session_id: session.session_id.clone(),
                ..Scope::default()
            };
            had_eviction(rows, &scope) && rows.retention().erased_at >= Some(session.first_used_at)
        }
        _ => false,
    }
}

fn had_eviction(rows: TenantRows<'_>, scope: &Scope) -> bool {
    rows.has_erasure(&ErasureRecord::plain(
        SelectorKind::Eviction,
        &scope.project_key(),
        Millis(0),
    ))
}

/// Whether a record of a file may be an evicted peer's, with text that was out of the reach of an erasure by text.
pub fn is_unsearched(rows: TenantRows<'_>, record: &Record) -> bool {
    let is_older = |scope: &Scope, at: Millis| at <= rows.retention().unmarked_until() && had_eviction(rows, scope);
    match record {
        Record::Turn(turn, _) => {
            is_older(&turn.scope, turn.recorded_at)
                && rows.turn_row(turn.id).is_none()
                && !rows.has_flag(RemovalFlag::gone(turn.id))
        }
        Record::Link(link) => {
            let is_new = |text: &str| {
                !text.is_empty()
                    && rows
                        .link(link.id)
                        .is_none_or(|known| super::residue::of_link(&known).all(|searched| searched != text))
            };
            rows.memory(link.source)
                .zip(rows.memory(link.target))
                .is_some_and(|(source, _)| is_older(&source.scope, link.created_at))
                && super::residue::of_link(link).any(is_new)
        }
        Record::Memory(record) if is_older(&record.memory.scope, record.memory.recorded_at) => {
            let id = record.memory.id;
            let Some(present) = rows.memory(id) else {
                return rows.tombstone(id).is_none() && rows.redirect(id).is_none();
            };
            let (searched, brought) = (rows.versions(id, usize::MAX), &record.versions);
            !super::residue::texts(&record.memory, brought).is_subset(&super::residue::texts(&present, &searched))
        }
        _ => false,
    }
}
