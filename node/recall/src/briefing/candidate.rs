//! A memory that may get a line. The index keeps a summary of most, so that a briefing reads only the rows that it shows.

use std::num::NonZeroU64;
use std::sync::Arc;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::kind::{Confidence, Kind, Relationship};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Category, MemoryAttributes, Placement, Provenance};
use waggle_domain::graph::chronology::last_asserted;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::curation::{is_curated, is_extracted};
use waggle_domain::state::tables::typed::TenantRows;

use super::page::line_bytes;
use super::relevance::{evidence_of, is_stated, is_suggestion, said_at};
use crate::index::Listed;
use crate::pipeline::{Request, Source};

/// Unfinished work that nobody has mentioned for this long counts as demoted.
const UNFINISHED_AGE_MAX: i64 = 14 * Millis::DAY;
const MINUTE: i64 = 60 * Millis::SECOND;

/// What a summary can hold. Segment files have these positions, so a change needs a new `INDEX_VERSION`.
const CLASSES: [Class; 4] = [Class::Pinned, Class::Stored, Class::Note, Class::Demoted];
pub(super) const CATEGORIES: [Category; 3] = [Category::Rule, Category::Trap, Category::Todo];
const PROVENANCES: [Provenance; 5] = [
    Provenance::Curated,
    Provenance::ToolOutput,
    Provenance::ModelWorded,
    Provenance::Assistant,
    Provenance::Imported,
];
/// The bits of its class, categories, provenances, evidence count, line bytes and the minute in which it was last said.
const WIDTHS: [usize; 6] = [2, CATEGORIES.len(), PROVENANCES.len(), 12, 12, 30];

/// How a memory came to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    Pinned,
    /// A person or an application stored it on purpose.
    Stored,
    /// A curator wrote it.
    Note,
    Demoted,
    /// A user said it to an application or a chat client as a rule, a decision or a preference.
    Stated,
    /// A user typed it in a coding conversation, and nobody has confirmed it.
    Suggested,
    /// Any other statement that was extracted from a conversation.
    Said,
}

impl Class {
    /// `None` for a memory that was extracted or inferred, and has not been placed or confirmed since.
    fn from_row(memory: &Memory) -> Option<Self> {
        match memory.attributes().placement() {
            Placement::Pinned => Some(Self::Pinned),
            Placement::Demoted => Some(Self::Demoted),
            _ if is_curated(memory) => Some(Self::Note),
            _ => (memory.confidence == Confidence::Explicit).then_some(Self::Stored),
        }
    }

    fn of(source: Source<'_>, request: &Request, memory: &Memory) -> Self {
        let is_stale = || {
            memory.attributes().is(Category::Todo)
                && said_at(source.rows, memory) < request.now.plus(-UNFINISHED_AGE_MAX)
        };
        match Self::from_row(memory) {
            Some(Self::Note) if is_stale() => Self::Demoted,
            Some(class) => class,
            None if is_suggestion(source.rows, memory) => Self::Suggested,
            None if is_extracted(memory) && !source.rows.was_dismissed(memory) && is_stated(source, memory) => {
                Self::Stated
            }
            None => Self::Said,
        }
    }
}

/// What the index keeps of a memory. `None` if its rank may depend on the reader, the time, the folder or its source turn.
pub(crate) fn summary_of(rows: TenantRows<'_>, memory: &Memory) -> Option<NonZeroU64> {
    let (class, attributes) = (Class::from_row(memory)?, memory.attributes());
    let has_link = |relationship| memory.link_count > 0 && !rows.targets(memory.id, relationship, 1).is_empty();
    let needs_row = attributes.has(Provenance::Extracted)
        || attributes.has(Provenance::Pasted)
        || (memory.confidence != Confidence::Explicit && (!is_curated(memory) || attributes.is(Category::Todo)))
        || attributes.folders().next().is_some()
        || (attributes.is_binding(memory.kind) && rows.last_stated(memory) != memory.valid_from)
        || has_link(Relationship::Updates)
        || has_link(Relationship::Contradicts);
    if needs_row {
        return None;
    }
    let (evidence, project) = (evidence_of(rows, memory), memory.scope.project_key());
    // Not every reader sees another project's evidence, or that it is from a turn.
    if evidence
        .iter()
        .any(|one| one.scope.project_key() != project || (memory.valid_from_stated && one.turn.is_some()))
    {
        return None;
    }
    let bits = |set: &[bool]| set.iter().rfold(0, |bits, is_set| bits << 1 | u64::from(*is_set));
    let fields = [
        CLASSES.iter().position(|one| *one == class)? as u64,
        bits(&CATEGORIES.map(|category| attributes.is(category))),
        bits(&PROVENANCES.map(|provenance| attributes.has(provenance))),
        u64::from(memory.evidence_count),
        line_bytes(memory) as u64,
        u64::try_from(last_asserted(memory, &evidence).0.div_euclid(MINUTE)).ok()?,
    ];
    let pack = |packed: u64, (field, width): (u64, usize)| (field >> width == 0).then_some(packed << width | field);
    NonZeroU64::new(fields.into_iter().zip(WIDTHS).try_rfold(0, pack)?)
}

fn selected<T>(all: impl IntoIterator<Item = T>, bits: u64) -> impl Iterator<Item = T> {
    let numbered = all.into_iter().enumerate();
    numbered.filter_map(move |(at, one)| (bits >> at & 1 == 1).then_some(one))
}

enum Detail {
    Row(Box<Memory>),
    Summary { line_bytes: usize, said_minute: i64 },
}

pub(super) struct Candidate {
    pub(super) id: MemoryId,
    pub(super) class: Class,
    pub(super) kind: Kind,
    pub(super) confidence: Confidence,
    pub(super) valid_from: Millis,
    pub(super) author: Arc<str>,
    pub(super) evidence_count: u32,
    /// Without its row, only [`CATEGORIES`] and [`PROVENANCES`] are known.
    pub(super) attributes: MemoryAttributes,
    detail: Detail,
}

fn read_current(source: Source<'_>, request: &Request, id: MemoryId) -> Option<Memory> {
    let memory = source.rows.memory(id)?;
    (memory.state_at(request.now) == State::Current).then_some(memory)
}

impl Candidate {
    pub(super) fn of(source: Source<'_>, request: &Request, memory: Memory) -> Self {
        Self {
            id: memory.id,
            class: Class::of(source, request, &memory),
            kind: memory.kind,
            confidence: memory.confidence,
            valid_from: memory.valid_from,
            author: memory.author.0.as_str().into(),
            evidence_count: memory.evidence_count,
            attributes: memory.attributes(),
            detail: Detail::Row(Box::new(memory)),
        }
    }

    /// `None` unless it is current.
    pub(super) fn of_listed(source: Source<'_>, request: &Request, listed: Listed) -> Option<Self> {
        // Only the row says whether an end user may read a memory.
        let is_end_user = source.rows.permissions().is_some_and(|own| own.end_user().is_some());
        let Some(mut packed) = listed.summary.filter(|_| !is_end_user).map(NonZeroU64::get) else {
            return Some(Self::of(source, request, read_current(source, request, listed.id)?));
        };
        let [class, categories, provenances, evidence_count, line_bytes, said_minute] = WIDTHS.map(|width| {
            let field = packed & ((1 << width) - 1);
            packed >>= width;
            field
        });
        let attributes =
            selected(CATEGORIES, categories).fold(MemoryAttributes::default(), MemoryAttributes::in_category);
        listed.validity.contains(&request.now).then(|| Self {
            id: listed.id,
            class: CLASSES[class as usize],
            kind: listed.kind,
            confidence: listed.confidence,
            valid_from: listed.validity.start,
            author: listed.author,
            evidence_count: evidence_count as u32,
            attributes: selected(PROVENANCES, provenances).fold(attributes, MemoryAttributes::with),
            detail: Detail::Summary {
                line_bytes: line_bytes as usize,
                said_minute: said_minute as i64,
            },
        })
    }

    /// `None` for a candidate from a summary, which is explicit or curated, and neither extracted nor pasted.
    pub(super) fn row(&self) -> Option<&Memory> {
        let Detail::Row(memory) = &self.detail else { return None };
        Some(memory)
    }

    pub(super) fn row_mut(&mut self) -> Option<&mut Memory> {
        let Detail::Row(memory) = &mut self.detail else {
            return None;
        };
        Some(memory)
    }

    /// `None` if the index is ahead of the caller's rows.
    pub(super) fn read(&self, source: Source<'_>, request: &Request) -> Option<Memory> {
        self.row().cloned().or_else(|| read_current(source, request, self.id))
    }

    pub(super) fn is_binding(&self) -> bool {
        self.attributes.is_binding(self.kind)
    }

    pub(super) fn is_curated(&self) -> bool {
        self.confidence != Confidence::Explicit && self.attributes.has(Provenance::Curated)
    }

    pub(super) fn line_bytes(&self) -> usize {
        match &self.detail {
            Detail::Row(memory) => line_bytes(memory),
            Detail::Summary { line_bytes, .. } => *line_bytes,
        }
    }

    /// For a rule or a preference.
    pub(super) fn last_stated(&self, source: Source<'_>) -> Millis {
        self.row()
            .map_or(self.valid_from, |memory| source.rows.last_stated(memory))
    }

    pub(super) fn was_said_since(&self, source: Source<'_>, since: Millis) -> bool {
        let (minute, is_recent) = (since.0.div_euclid(MINUTE), |memory: &Memory| {
            said_at(source.rows, memory) >= since
        });
        match &self.detail {
            Detail::Row(memory) => is_recent(memory),
            Detail::Summary { said_minute, .. } if *said_minute != minute => *said_minute > minute,
            Detail::Summary { .. } => source.rows.memory(self.id).as_ref().is_some_and(is_recent),
        }
    }

    /// How often it was said or borne out. A note that replaces others has been needed before.
    pub(super) fn confirmations(&self, source: Source<'_>) -> u32 {
        let replaces = self.row().is_some_and(|memory| memory.link_count > 0)
            && source
                .rows
                .links_from(self.id, 4)
                .iter()
                .any(|link| link.relationship.is_conflict());
        self.evidence_count.max(1).saturating_add(replaces.into())
    }
}
