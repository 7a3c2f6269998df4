//! What lists select and rank a memory by. The index keeps it, so that they read only the rows that they show.

use prost::{Enumeration, Message};
use waggle_domain::base::id::{LinkId, MemoryId, TurnId};
use waggle_domain::base::kind::{Confidence, Kind, Relationship};
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::repositories::{ALL, THIS_SITE};
use waggle_domain::graph::attributes::{Category, Placement, Provenance};
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::curation::{is_curated, is_extracted};
use waggle_domain::state::tables::typed::TenantRows;

use super::page::{heading_of, line_bytes, weight_of};
use super::relevance::{Durability, evidence_of, is_assistants, is_stated, is_suggestion, questions};
use super::statements::words;
use super::surroundings::answer_to;

/// Unfinished work that nobody has mentioned for this long counts as demoted.
const UNFINISHED_AGE_MAX: i64 = 14 * Millis::DAY;

/// How a memory came to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
pub(crate) enum Class {
    Pinned = 0,
    /// A person or an application stored it on purpose.
    Stored = 1,
    /// A curator wrote it.
    Note = 2,
    Demoted = 3,
    /// A user said it to an application or a chat client as a rule, a decision or a preference.
    Stated = 4,
    /// A user typed it in a coding conversation, and nobody has confirmed it.
    Suggested = 5,
    /// Any other statement that was extracted from a conversation.
    Said = 6,
    /// A section of an imported document.
    Document = 7,
}

impl Class {
    fn of(rows: TenantRows<'_>, memory: &Memory) -> Self {
        match memory.attributes.placement() {
            Placement::Pinned => Self::Pinned,
            _ if memory.attributes.is_document() => Self::Document,
            Placement::Demoted => Self::Demoted,
            _ if is_curated(memory) => Self::Note,
            _ if memory.confidence == Confidence::Explicit => Self::Stored,
            _ if is_suggestion(rows, memory) => Self::Suggested,
            _ if is_extracted(memory) && !rows.was_dismissed(memory) && is_stated(rows, memory) => Self::Stated,
            _ => Self::Said,
        }
    }
}

/// Segment files hold this message, so a change of its meaning needs a new `INDEX_VERSION`.
#[derive(Clone, Message)]
pub(crate) struct Summary {
    #[prost(enumeration = "Class", tag = 1)]
    class: i32,
    #[prost(uint32, tag = 2)]
    kind: u32,
    #[prost(sint64, tag = 3)]
    pub(crate) valid_from: i64,
    #[prost(sint64, optional, tag = 4)]
    pub(super) valid_to: Option<i64>,
    #[prost(sint64, tag = 5)]
    pub(crate) updated_at: i64,
    /// When it was last stated.
    #[prost(sint64, tag = 6)]
    pub(crate) said_at: i64,
    /// Hashes of its author, of its heading on the page, and of a rule's words.
    #[prost(fixed64, tag = 7)]
    pub(crate) author: u64,
    #[prost(fixed64, tag = 8)]
    pub(super) heading: u64,
    #[prost(fixed64, tag = 9)]
    pub(super) wording: u64,
    /// Its weight on the page, or 0 if it never is a line there.
    #[prost(uint32, tag = 10)]
    pub(super) weight: u32,
    #[prost(uint32, tag = 11)]
    pub(super) line_bytes: u32,
    #[prost(uint32, tag = 12)]
    pub(crate) link_count: u32,
    #[prost(message, required, tag = 13)]
    pub(super) durability: Durability,
    #[prost(string, repeated, tag = 14)]
    pub(super) folders: Vec<String>,
    #[prost(message, repeated, tag = 15)]
    conflicts: Vec<Conflict>,
    #[prost(bool, tag = 16)]
    pub(crate) is_rule: bool,
    #[prost(bool, tag = 17)]
    pub(crate) is_trap: bool,
    #[prost(bool, tag = 18)]
    pub(super) is_todo: bool,
    #[prost(bool, tag = 19)]
    pub(super) is_weak: bool,
    #[prost(bool, tag = 20)]
    pub(crate) is_curated: bool,
    #[prost(bool, tag = 21)]
    pub(super) is_extracted: bool,
    #[prost(bool, tag = 22)]
    pub(super) is_imported: bool,
    #[prost(bool, tag = 23)]
    pub(super) is_assistants: bool,
    #[prost(bool, tag = 24)]
    pub(super) has_recurred: bool,
    /// It belongs to every project.
    #[prost(bool, tag = 25)]
    pub(super) is_everywhere: bool,
    #[prost(bool, tag = 26)]
    pub(crate) reaches_end_users: bool,
    /// It has evidence or a conflict in another project, which not every reader sees, so each makes a summary of their own.
    #[prost(bool, tag = 27)]
    pub(crate) depends_on_reader: bool,
    /// The turn that answered an extracted question. It may have been deleted since.
    #[prost(bytes = "vec", tag = 28)]
    answer: Vec<u8>,
    /// Another memory stands for it, for those who can read that one.
    #[prost(bool, tag = 29)]
    pub(super) is_continued: bool,
    /// A hash of its project's key.
    #[prost(fixed64, tag = 30)]
    pub(crate) project: u64,
    /// The memory that has replaced it, which may be gone or hidden.
    #[prost(bytes = "vec", tag = 31)]
    successor: Vec<u8>,
}

#[derive(Clone, Message)]
struct Conflict {
    #[prost(bytes = "vec", tag = 1)]
    link: Vec<u8>,
    #[prost(bool, tag = 2)]
    is_open: bool,
}

impl Summary {
    pub(crate) fn of(rows: TenantRows<'_>, memory: &Memory) -> Self {
        let class = Class::of(rows, memory);
        let line = rows.line(memory);
        let attributes = &memory.attributes;
        let project = memory.scope.project_key();
        let evidence = evidence_of(rows, memory);
        let mut conflicts = Vec::new();
        let mut replaces_others = false;
        let mut depends_on_reader = evidence
            .iter()
            .any(|one| !one.is_prompt_link() && one.scope.project_key() != project);
        if memory.link_count > 0 {
            for relationship in [Relationship::Contradicts, Relationship::Updates] {
                for link in rows.links_of_kind(memory.id, relationship, memory.link_count as usize) {
                    if link.source == memory.id {
                        replaces_others = true;
                        depends_on_reader |= rows
                            .memory(link.target)
                            .is_some_and(|other| other.scope.project_key() != project);
                    }
                    conflicts.push(Conflict {
                        link: link.id.bytes().to_vec(),
                        is_open: link.is_open_conflict(),
                    });
                }
            }
        }
        let mut summary = Self {
            class: class.into(),
            kind: memory.kind.number().into(),
            valid_from: memory.valid_from.0,
            valid_to: memory.valid_to.map(|end| end.0),
            updated_at: memory.updated_at.0,
            said_at: line.stated_at().0,
            author: Fingerprint::of("author", &memory.author.0).0,
            heading: heading_of(memory),
            wording: 0,
            answer: Vec::new(),
            weight: weight_of(memory, class, replaces_others),
            line_bytes: line_bytes(memory) as u32,
            link_count: memory.link_count,
            durability: Durability::default(),
            folders: attributes.folders().map(str::to_owned).collect(),
            conflicts,
            is_rule: attributes.is(Category::Rule),
            is_trap: attributes.is(Category::Trap),
            is_todo: attributes.is(Category::Todo),
            is_weak: memory.confidence == Confidence::Weak,
            is_curated: is_curated(memory),
            is_extracted: is_extracted(memory),
            is_imported: attributes.has(Provenance::Imported),
            is_assistants: is_assistants(memory),
            has_recurred: memory.evidence_count > 1,
            is_everywhere: project.is_empty() || project == ALL || project == THIS_SITE,
            reaches_end_users: attributes.reaches_end_users(&project),
            depends_on_reader,
            is_continued: line.continued_in().is_some(),
            project: Fingerprint::of("project", &project).0,
            successor: memory.superseded_by.map(|id| id.bytes().to_vec()).unwrap_or_default(),
        };
        // Most memories of a coding team are suggestions, which are only listed by age.
        if !matches!(class, Class::Suggested | Class::Document) {
            summary.durability = Durability::at_most(rows, memory);
            if let Some(answer) = questions(rows, memory).iter().find_map(|asked| answer_to(rows, asked)) {
                summary.answer = answer.bytes().to_vec();
            }
        }
        if summary.is_binding() {
            summary.wording = Fingerprint::of("wording", &words(&memory.content)).0;
        }
        summary
    }

    pub(super) fn class_at(&self, now: Millis) -> Class {
        match self.class() {
            Class::Note if self.is_todo && self.said_at < now.0 - UNFINISHED_AGE_MAX => Class::Demoted,
            class => class,
        }
    }

    pub(crate) fn is(&self, kind: Kind) -> bool {
        self.kind == u32::from(kind.number())
    }

    pub(super) fn is_binding(&self) -> bool {
        self.is_rule || self.is(Kind::Preference)
    }

    /// Whether a preference may be shown to its author in other projects. Its rows decide.
    pub(crate) fn may_follow_author(&self) -> bool {
        !matches!(
            self.class(),
            Class::Demoted | Class::Suggested | Class::Said | Class::Document
        )
    }

    pub(super) fn answer(&self) -> Option<TurnId> {
        self.answer.as_slice().try_into().ok().map(TurnId::from_bytes)
    }

    pub(crate) fn successor(&self) -> Option<MemoryId> {
        self.successor.as_slice().try_into().ok().map(MemoryId::from_bytes)
    }

    /// As [`waggle_domain::state::curation::is_from_chat`].
    pub(crate) const fn is_from_chat(&self) -> bool {
        self.is_extracted && !self.is_curated
    }

    pub(crate) fn is_section(&self) -> bool {
        self.class() == Class::Document
    }

    /// The day of its line. What starts in the future was stated when it was stored, and a section when it was imported.
    pub(crate) fn dated_at(&self) -> Millis {
        if self.is_section() {
            return Millis(self.updated_at);
        }
        Millis(self.said_at.min(self.updated_at))
    }

    /// The last time in a period at which it began, was stated or ended.
    pub(crate) fn last_event_within(&self, (from, to): (Millis, Millis), now: Millis) -> Option<Millis> {
        let end = self.valid_to.map(Millis).filter(|end| *end <= now);
        let events = [Some(Millis(self.valid_from)), Some(self.dated_at()), end];
        events.into_iter().flatten().filter(|at| (from..to).contains(at)).max()
    }

    pub(super) fn has_ended(&self, now: Millis) -> bool {
        self.valid_to.is_some_and(|end| end <= now.0)
    }

    pub(crate) fn conflicts(&self, are_open: bool) -> impl Iterator<Item = LinkId> {
        let wanted = self.conflicts.iter().filter(move |one| one.is_open == are_open);
        wanted.filter_map(|one| one.link.as_slice().try_into().ok().map(LinkId::from_bytes))
    }

    pub(crate) fn resident_bytes(&self) -> usize {
        let folders: usize = self.folders.iter().map(|one| size_of::<String>() + one.len()).sum();
        size_of::<Self>()
            + folders
            + self.successor.len()
            + self.conflicts.len() * (size_of::<Conflict>() + size_of::<LinkId>())
    }
}
