//! The one rule of ownership: a memory lives while somebody's evidence or edit supports it. Clearing a session, evicting a peer
//! and erasing an author or a session all ask `Sources::outlives`. Apply uses it from format 5, so a change needs a new format.

pub(crate) mod conflict_copy;

use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, EvidenceId, MemoryId, Principal};
use crate::base::order::Order as _;
use crate::base::scope::Scope;
use crate::federation::{Record, RecordKey, Value, site_of};
use crate::graph::attributes::Provenance;
use crate::graph::memory::{ChangeReason, Evidence, Memory, Version};
use crate::graph::removal::RemovalKey;
use crate::query::trash::{FIRST_ID, LAST_ID};
use crate::state::curation::is_curated;
use crate::state::recovery::RemovalRow;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

/// Whether what an author wrote in a scope is being removed.
pub(crate) type Leaves<'a> = &'a dyn Fn(&Scope, &Principal) -> bool;

/// What a piece of evidence did to its memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Act {
    /// Somebody said or stored it.
    Statement,
    /// Somebody changed its content.
    Edit,
    /// Somebody changed another field, as a pin does. The words that it quotes are not theirs.
    Annotation,
}

impl EvidenceId {
    /// From format 5, the ID of an update's evidence ends in a checksum that tells its act. Unlike a version, that reaches peers
    /// and survives a merge.
    pub(crate) fn with_act(self, act: Act) -> Self {
        let head = u128::from_be_bytes(self.bytes()) >> 48;
        let checksum = xxhash_rust::xxh3::xxh3_64_with_seed(&head.to_be_bytes(), u64::from(act == Act::Edit));
        Self::from_bytes(((head << 48) | u128::from(checksum >> 16)).to_be_bytes())
    }

    /// The ID with which a link from a turn says that the turn caused its memory. It is no support, and needs format 7.
    #[must_use]
    pub fn for_prompt_link(self) -> Self {
        self.with_act(Act::Annotation)
    }

    pub(crate) fn act(self) -> Option<Act> {
        [Act::Edit, Act::Annotation]
            .into_iter()
            .find(|act| self == self.with_act(*act))
    }
}

impl TenantRows<'_> {
    /// The evidence that a memory has lost other than by erasure, without its text and project.
    pub(crate) fn former_evidence(&self, memory: ErasedId) -> Vec<(u32, Evidence)> {
        let numbered = |row| match row {
            (RemovalKey::Former(_, number, _), RemovalRow::Trashed(row)) => match *row {
                Row::Evidence(evidence) => Some((number, *evidence)),
                _ => None,
            },
            _ => None,
        };
        let all = self.removal_range(
            RemovalKey::Former(memory, 0, FIRST_ID),
            RemovalKey::Former(memory, u32::MAX, LAST_ID),
            usize::MAX,
        );
        all.into_iter().filter_map(numbered).collect()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Source {
    /// Zero for the edit that a conflict copy keeps, whose evidence is stored with the original.
    pub(crate) number: u32,
    /// That of an edit has no session here, although its row names the memory's.
    pub(crate) evidence: Evidence,
    pub(crate) act: Act,
    /// It was removed while its memory stayed. Once it has left the trash, it has no text.
    pub(crate) is_withdrawn: bool,
}

impl Source {
    /// An edit whose evidence is not stored with the memory.
    pub(crate) const fn edit(evidence: Evidence) -> Self {
        Self {
            number: 0,
            evidence,
            act: Act::Edit,
            is_withdrawn: false,
        }
    }

    pub(crate) fn supports(&self) -> bool {
        self.act != Act::Annotation && !self.is_withdrawn
    }

    /// Whether it would support its memory again if it were restored from the trash.
    pub(crate) fn may_return(&self) -> bool {
        self.act != Act::Annotation && self.is_withdrawn && !self.evidence.text.is_empty()
    }

    /// Whether it is no conversation's, and has this text.
    pub(crate) fn quotes(&self, text: &str) -> bool {
        self.evidence.turn.is_none()
            && text.get(..text.floor_char_boundary(Evidence::TEXT_BYTES_MAX)) == Some(&self.evidence.text)
    }

    pub(crate) fn leaves(&self, leaves: Leaves<'_>) -> bool {
        leaves(&self.evidence.scope, &self.evidence.author)
    }
}

/// A memory, live or in the trash, with all that it rests on. Both lists are oldest first.
pub(crate) struct Sources {
    pub(crate) memory: Memory,
    pub(crate) is_trashed: bool,
    pub(crate) all: Vec<Source>,
    pub(crate) versions: Vec<Version>,
    /// From format 7, the facts of a line are no tags that somebody gave.
    pub(crate) has_facts: bool,
}

impl Sources {
    pub(crate) fn read(rows: TenantRows<'_>, id: MemoryId) -> Option<Self> {
        let mut sources = Self::read_own(rows, id)?;
        // Once the original is deleted, the copy has that edit as former evidence.
        let inherited = sources.lost_edit().is_some().then(|| sources.all.remove(0));
        if let Some(mut edit) = inherited.or_else(|| conflict_copy::lost_edit(rows, &sources)) {
            let text = sources.first_wording();
            // If the oldest text that is left is a later edit's, nothing of the lost one remains.
            if !sources.all.iter().any(|own| own.act == Act::Edit && own.quotes(text)) {
                text[..text.floor_char_boundary(Evidence::TEXT_BYTES_MAX)].clone_into(&mut edit.evidence.text);
                edit.is_withdrawn = false;
            }
            (edit.number, edit.act) = (0, Act::Edit);
            sources.all.insert(0, edit);
        }
        Some(sources)
    }

    /// Runs `read` on rows in which [`Self::read`] needs no seek for these memories, which are neighbours in the order of IDs.
    pub(crate) fn reading_ahead<T>(
        rows: TenantRows<'_>,
        ids: &[MemoryId],
        read: impl FnOnce(TenantRows<'_>) -> T,
    ) -> T {
        let (Some(&first), Some(&last)) = (ids.iter().min(), ids.iter().max()) else {
            return read(rows);
        };
        let (from, to) = (TenantKey::Evidence(first, 0), TenantKey::Evidence(last, u32::MAX));
        let former =
            |id: MemoryId, number, evidence| TenantKey::Removal(RemovalKey::Former(id.into(), number, evidence));
        let ranges = [
            TenantKey::Memory(first)..=TenantKey::Memory(last),
            from.clone()..=to.clone(),
            former(first, 0, FIRST_ID)..=former(last, u32::MAX, LAST_ID),
            TenantKey::Trash(Box::new(from))..=TenantKey::Trash(Box::new(to)),
        ];
        rows.reading_ahead(ranges, read)
    }

    /// The edit that a conflict copy keeps. The copy's `author` is then only who wrote its original.
    pub(crate) fn lost_edit(&self) -> Option<&Source> {
        self.all.first().filter(|source| source.number == 0)
    }

    pub(crate) fn first_wording(&self) -> &str {
        self.versions
            .first()
            .map_or(&self.memory.content, |first| &first.content)
    }

    fn read_own(rows: TenantRows<'_>, id: MemoryId) -> Option<Self> {
        let live = rows.memory(id);
        let is_trashed = live.is_none();
        let memory = live.or_else(|| rows.in_trash(|trash| trash.memory(id)))?;
        let mut versions = match (memory.version, is_trashed) {
            (1, _) => Vec::new(),
            (_, true) => rows.in_trash(|trash| trash.versions(id, usize::MAX)),
            (_, false) => rows.versions(id, usize::MAX),
        };
        versions.reverse();
        let trashed = rows.in_trash(|trash| trash.evidence(id, usize::MAX));
        let mut former = rows.former_evidence(id.into());
        former
            .iter_mut()
            .for_each(|(_, one)| one.scope.project.clone_from(&memory.scope.project));
        let mut all = Vec::new();
        for (list, is_withdrawn) in [
            (former, true),
            (trashed, !is_trashed),
            (rows.evidence(id, usize::MAX), false),
        ] {
            for (number, mut evidence) in list {
                let act = evidence
                    .id
                    .act()
                    .unwrap_or_else(|| act_of(&memory, &versions, &evidence));
                if act == Act::Edit {
                    evidence.scope.session_id.clear();
                }
                all.push(Source {
                    number,
                    evidence,
                    act,
                    is_withdrawn,
                });
            }
        }
        all.order_by_key(|source| source.number);
        Some(Self {
            has_facts: !memory.facts.is_empty() && rows.format() >= FormatVersion::SEVENTH,
            memory,
            is_trashed,
            all,
            versions,
        })
    }

    /// The words from which a curator wrote the memory. Its `author` is then only who submitted it.
    pub(crate) fn quotation(&self) -> Option<&Source> {
        self.all
            .iter()
            .find(|source| source.evidence.turn.is_some())
            .filter(|_| self.memory.attributes.has(Provenance::Curated))
    }

    /// An edit makes a note explicit, and keeps its quotation from peers. Its own site still knows whose it is.
    fn is_peers_edited_note(&self) -> bool {
        let author = &self.memory.author;
        let is_own_statement = |source: &Source| source.act == Act::Statement && source.evidence.author == *author;
        self.memory.attributes.has(Provenance::Curated)
            && site_of(author).is_some()
            && !self.all.iter().any(is_own_statement)
    }

    /// Whether its words are still a model's, which nobody has edited or said themselves.
    pub(crate) fn is_rewording(&self) -> bool {
        let is_typed = |source: &Source| source.supports() && source.evidence.turn.is_none();
        self.quotation().is_some()
            && !self.memory.attributes.has(Provenance::Extracted)
            && !self.all.iter().any(is_typed)
    }

    /// Whether the first wording comes from what is being removed.
    pub(crate) fn origin_leaves(&self, leaves: Leaves<'_>) -> bool {
        let is_first = |source: &&Source| {
            source.number == 1 && source.act == Act::Statement && source.evidence.author == self.memory.author
        };
        if self.lost_edit().is_some_and(|edit| edit.leaves(leaves)) {
            return true;
        }
        match self.quotation() {
            Some(quotation) => quotation.leaves(leaves),
            // The quotation never reached this site. The note is still not its curator's, only that site's.
            None if is_curated(&self.memory) || self.is_peers_edited_note() => {
                let site = site_of(&self.memory.author).map(|site| format!("site:{site}"));
                leaves(&self.memory.scope, &Principal(site.unwrap_or_default()))
            }
            // A clear may have moved the memory to another session.
            None => {
                leaves(&self.memory.scope, &self.memory.author)
                    || self.all.iter().find(is_first).is_some_and(|first| first.leaves(leaves))
            }
        }
    }

    /// The oldest support that stays.
    pub(crate) fn heir(&self, leaves: Leaves<'_>) -> Option<&Source> {
        self.all
            .iter()
            .find(|source| source.supports() && !source.leaves(leaves))
    }

    /// Without evidence, as after an import or when its turns have aged, a memory rests on its author's word.
    pub(crate) fn outlives(&self, leaves: Leaves<'_>) -> bool {
        let loses_support = self.all.iter().any(|source| source.supports() && source.leaves(leaves));
        let has_authors_word = self.quotation().is_none() || !loses_support;
        self.heir(leaves).is_some() || (has_authors_word && !self.origin_leaves(leaves))
    }
}

/// An update leaves evidence and a version with one author and time.
fn act_of(memory: &Memory, versions: &[Version], evidence: &Evidence) -> Act {
    let later = versions
        .iter()
        .skip(1)
        .map(|version| &version.content)
        .chain([&memory.content]);
    let is_its = |version: &Version| {
        version.reason == ChangeReason::Update
            && version.replaced_at == evidence.observed_at
            && version.replaced_by == evidence.author
    };
    let updates = versions
        .iter()
        .zip(later)
        .filter(|(version, _)| evidence.turn.is_none() && is_its(version));
    match updates.map(|(version, content)| version.content != *content).max() {
        Some(true) => Act::Edit,
        Some(false) => Act::Annotation,
        None => Act::Statement,
    }
}

/// Whether a memory stays when a session is cleared.
pub fn outlives_session(rows: TenantRows<'_>, id: MemoryId, session: &str) -> bool {
    Sources::read(rows, id).is_some_and(|sources| sources.outlives(&|scope, _| scope.session_id == session))
}

/// Whether evicting a peer removes a record's item from this site, or from format 5 from its trash.
pub fn is_evicted(rows: TenantRows<'_>, record: &Record, peer: &str) -> bool {
    let is_theirs = |author: &Principal| site_of(author) == Some(peer);
    let has_rule = rows.format() >= FormatVersion::FIFTH;
    let is_written_there = record.value().and_then(Value::author_site) == Some(peer);
    if let RecordKey::Memory(id) = record.key
        && let Some(sources) = Sources::read(rows, id)
    {
        return (has_rule || is_written_there) && !sources.outlives(&|_, author| is_theirs(author));
    }
    let entry = record
        .key
        .item()
        .filter(|_| has_rule && record.is_deleted())
        .and_then(|id| rows.trash_entry(id));
    match entry.and_then(|entry| rows.trashed(&entry.key)) {
        Some(Row::Turn(turn)) => is_theirs(&turn.author),
        Some(Row::Evidence(evidence)) => is_theirs(&evidence.author),
        _ => is_written_there,
    }
}
