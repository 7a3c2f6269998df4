//! Finding what an erasure removes, one page of a tenant's rows at a time.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use crate::base::format::FormatVersion;
use crate::base::id::{ErasedId, EvidenceId, LinkId, MemoryId, Principal, TurnId};
use crate::base::scope::Scope;
use crate::federation::RecordKey;
use crate::governance::approval::Approval;
use crate::governance::erasure::literal::Literal;
use crate::governance::erasure::{ErasedEdits, Target};
use crate::graph::link::Link;
use crate::graph::memory::{ChangeReason, Evidence, Memory};
use crate::graph::removal::RemovalKey;
use crate::graph::transcript::{Session, Turn};
use crate::query::approvals::contents;
use crate::query::erasure::derived;
use crate::query::trash::{FIRST_ID, LAST_ID};
use crate::state::recovery::TrashEntry;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

const PAGE: usize = 64;
/// More than the versions, or the evidence, that one memory keeps.
pub(super) const HISTORY_MAX: usize = (Memory::VERSIONS_KEPT_MAX + Memory::EVIDENCE_KEPT_MAX) as usize;

/// Whether a text contains what is to be erased.
pub type Matcher<'a> = &'a dyn Fn(&str) -> bool;

/// What to erase.
#[derive(Clone, Copy)]
pub enum Selector<'a> {
    /// A session of one project, given by its key, or of any.
    Session {
        project: Option<&'a str>,
        id: &'a str,
    },
    Author(&'a Principal),
    Text(Matcher<'a>),
    /// What contains a text, and what was derived from it.
    Literal(&'a Literal),
    /// Every credential of a person.
    Authors(&'a [Principal]),
    /// A project by its key.
    Project(&'a str),
}

/// The position of a scan: the kind of rows, in scan order, and the last one that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cursor {
    Links(Option<LinkId>),
    Memories(Option<MemoryId>),
    Turns(Option<TurnId>),
    Sessions(Option<(String, String)>),
    Trash(Option<ErasedId>),
}

/// A memory and the turns that it is derived from. Empty if it was erased before; `None` if it never existed.
pub fn memory_with_turns(rows: TenantRows<'_>, id: MemoryId) -> Option<Vec<Target>> {
    let Some(memory) = rows.resolved(id).or_else(|| crate::query::undelete::returned(rows, id)) else {
        let evidence = rows
            .in_trash(|trash| trash.evidence(rows.follow(id), HISTORY_MAX))
            .into_iter();
        let turns: BTreeSet<TurnId> = evidence.filter_map(|(_, evidence)| Some(evidence.turn?.turn)).collect();
        let trashed = rows.trash_entry(rows.follow(id)).map(|_| Target::Memory(id));
        return rows
            .tombstone(rows.follow(id))
            .map(|_| trashed.into_iter().chain(turns.into_iter().map(Target::Turn)).collect());
    };
    let evidence = rows
        .evidence(memory.id, HISTORY_MAX)
        .into_iter()
        .chain(rows.in_trash(|trash| trash.evidence(memory.id, HISTORY_MAX)));
    let mut turns: Vec<TurnId> = evidence.filter_map(|(_, evidence)| Some(evidence.turn?.turn)).collect();
    turns.sort_unstable();
    turns.dedup();
    turns.retain(|turn| rows.turn_without_body(*turn).is_some() || rows.trash_entry(*turn).is_some());
    let turns = turns.into_iter().map(Target::Turn);
    Some(std::iter::once(Target::Memory(memory.id)).chain(turns).collect())
}

impl Selector<'_> {
    /// Adds the targets in the page after `cursor`. Returns where to continue, or `None` at the end.
    pub fn scan_page(self, rows: TenantRows<'_>, cursor: Cursor, targets: &mut Vec<Target>) -> Option<Cursor> {
        match cursor {
            Cursor::Links(after) => {
                if after.is_none() {
                    let approvals = rows.approvals();
                    let selected = approvals.all.iter().filter(|approval| self.approval(rows, approval));
                    targets.extend(selected.map(|approval| Target::Approval(approval.id)));
                }
                let page = rows.links_after(after, PAGE);
                for link in page.iter().filter(|link| self.link(link)) {
                    targets.extend(self.takes_closure(rows, link).then_some(Target::Closure(link.id)));
                    targets.push(Target::Link(link.id));
                }
                Some(
                    page.last()
                        .map_or(Cursor::Memories(None), |last| Cursor::Links(Some(last.id))),
                )
            }
            Cursor::Memories(after) => {
                let page = rows.memories_after(after, PAGE);
                for (memory, evidence) in page.iter().zip(rows.evidence_of_neighbours(&page, HISTORY_MAX)) {
                    targets.extend(self.memory_targets(rows, memory, &evidence));
                }
                Some(
                    page.last()
                        .map_or(Cursor::Turns(None), |last| Cursor::Memories(Some(last.id))),
                )
            }
            Cursor::Turns(after) => {
                let page: Vec<Turn> = if self.is_textual() {
                    rows.turns_after(after, PAGE)
                } else {
                    let page = rows.turns_without_body(after, PAGE);
                    page.into_iter().map(|(turn, _)| turn).collect()
                };
                let selected = page.iter().filter(|turn| self.turn(turn));
                targets.extend(selected.map(|turn| Target::Turn(turn.id)));
                Some(
                    page.last()
                        .map_or(Cursor::Sessions(None), |last| Cursor::Turns(Some(last.id))),
                )
            }
            Cursor::Sessions(after) => {
                let mut page = rows.sessions_after(after.as_ref(), PAGE);
                targets.extend(
                    page.iter()
                        .filter_map(|(key, session)| self.session_target(key, session)),
                );
                Some(page.pop().map_or(Cursor::Trash(None), |(project, last)| {
                    Cursor::Sessions(Some((project, last.session_id)))
                }))
            }
            // Last, so that it has what was deleted during the scan.
            Cursor::Trash(after) => {
                let mut page = rows.indexed(
                    RemovalKey::Entry(after.unwrap_or(FIRST_ID)),
                    RemovalKey::Entry(LAST_ID),
                    PAGE,
                );
                page.retain(|id| Some(*id) != after);
                targets.extend(
                    page.iter()
                        .filter_map(|id| self.trashed_target(rows, &rows.trash_entry(*id)?)),
                );
                Some(Cursor::Trash(Some(page.pop()?)))
            }
        }
    }

    /// Whether the reason for which this link closed a memory is erased with it.
    fn takes_closure(self, rows: TenantRows<'_>, link: &Link) -> bool {
        let Some(resolution) = link
            .resolution
            .as_ref()
            .filter(|_| rows.format() >= FormatVersion::FOURTH)
        else {
            return false;
        };
        resolution.winner.and_then(|id| rows.memory(id)).is_some_and(|winner| {
            let is_erased = |memory: &Memory| {
                self.memory_targets(rows, memory, &[])
                    .contains(&Target::Memory(memory.id))
            };
            let is_current = winner
                .superseded_by
                .and_then(|id| rows.memory(id))
                .is_none_or(|next| is_erased(&next));
            is_current && (is_erased(&winner) || resolution.by.as_ref().is_some_and(|by| self.is_author(&by.0)))
        })
    }

    pub(super) fn trashed_target(self, rows: TenantRows<'_>, entry: &TrashEntry) -> Option<Target> {
        rows.in_trash(|trash| match (&entry.key, rows.trashed(&entry.key)?) {
            (_, Row::Memory(memory)) => {
                let evidence: Vec<Evidence> = trash
                    .evidence(memory.id, HISTORY_MAX)
                    .into_iter()
                    .map(|(_, one)| one)
                    .collect();
                let found = [trash, rows]
                    .map(|rows| self.memory_targets(rows, &memory, &evidence))
                    .concat();
                let mut found: Vec<Target> = found
                    .into_iter()
                    .filter(|target| !matches!(target, Target::Evidence(..)))
                    .collect();
                // Only the erasure of a whole memory reaches a peer's trash.
                let is_shared = rows.record(RecordKey::Memory(memory.id)).is_some();
                if found
                    .iter()
                    .any(|target| is_shared || !matches!(target, Target::Edits(_)))
                {
                    return Some(Target::Memory(memory.id));
                }
                found.pop()
            }
            (TenantKey::Evidence(memory, _), Row::Evidence(evidence)) => self
                .evidence(trash, &evidence)
                .then(|| Target::Evidence(*memory, vec![evidence.id])),
            (_, Row::Turn(turn)) => {
                let turn = if self.is_textual() { trash.turn(turn.id)? } else { *turn };
                self.turn(&turn).then_some(Target::Turn(turn.id))
            }
            (_, Row::Link(link)) => self.link(&link).then_some(Target::Link(link.id)),
            (_, Row::Session(session)) => self.session_target(&entry.project, &session),
            _ => None,
        })
    }

    pub(super) const fn is_textual(self) -> bool {
        matches!(self, Self::Text(_) | Self::Literal(_))
    }

    pub(super) fn matches(self, text: &str) -> bool {
        match self {
            Self::Text(matcher) => matcher(text),
            Self::Literal(literal) => literal.is_in(text),
            Self::Session { .. } | Self::Author(_) | Self::Authors(_) | Self::Project(_) => false,
        }
    }

    fn is_author(self, author: &str) -> bool {
        match self {
            Self::Author(selected) => selected.0 == author,
            Self::Authors(selected) => selected.iter().any(|one| one.0 == author),
            _ => false,
        }
    }

    /// Whether something written in this scope by this author is selected.
    pub(super) fn origin(self, scope: &Scope, author: &Principal) -> bool {
        match self {
            Self::Session { project, id } => {
                scope.session_id == id && project.is_none_or(|project| scope.project_key() == project)
            }
            Self::Author(_) | Self::Authors(_) => self.is_author(&author.0),
            Self::Project(key) => scope.project_key() == key,
            Self::Text(_) | Self::Literal(_) => false,
        }
    }

    /// A memory goes if its own text is selected, and otherwise loses the evidence and the merges that are.
    pub(super) fn memory_targets(self, rows: TenantRows<'_>, memory: &Memory, evidence: &[Evidence]) -> Vec<Target> {
        let selected: Vec<&Evidence> = evidence.iter().filter(|one| self.evidence(rows, one)).collect();
        let versions = || (memory.version > 1).then(|| rows.versions(memory.id, HISTORY_MAX));
        let matcher = &|text: &str| self.matches(text);
        let has_selected_text = match self {
            Self::Project(_) => false,
            // An alias does not record its session, so any from an author who spoke there counts.
            Self::Session { .. } => {
                let spoke = |author: &Principal| selected.iter().any(|evidence| evidence.author == *author);
                memory.aliases.iter().any(|alias| spoke(&alias.author))
            }
            Self::Author(_) | Self::Authors(_) => {
                memory.aliases.iter().any(|alias| self.is_author(&alias.author.0))
                    || versions().iter().flatten().any(|version| {
                        self.is_author(&version.replaced_by.0)
                            && version.reason != ChangeReason::Merge
                            && (version.reason == ChangeReason::Update || !version.note.is_empty())
                    })
            }
            Self::Literal(literal) if derived::is_made_from(literal, memory, evidence, &selected) => true,
            Self::Text(_) | Self::Literal(_) => {
                memory_matches(matcher, memory)
                    || revision_matches(matcher, rows, memory.id)
                    || versions()
                        .iter()
                        .flatten()
                        .any(|version| crate::query::erasure::residue::of_version(version).any(matcher))
            }
        };
        let authors = match self {
            Self::Author(author) => std::slice::from_ref(author),
            Self::Authors(authors) => authors,
            _ => &[],
        };
        let edits = (has_selected_text && !authors.is_empty() && rows.format() >= FormatVersion::FOURTH).then(|| {
            Target::Edits(Box::new(ErasedEdits {
                memory: memory.id,
                version: memory.version,
                authors: authors.to_vec(),
                statement: memory.statement.clone(),
            }))
        });
        if (has_selected_text && edits.is_none()) || self.origin(&memory.scope, &memory.author) {
            return vec![Target::Memory(memory.id)];
        }
        if selected.is_empty() {
            return Vec::from_iter(edits);
        }
        let ids: Vec<EvidenceId> = selected.iter().map(|evidence| evidence.id).collect();
        let merges = match versions().filter(|_| !self.is_textual()) {
            Some(versions) => derived::merges(memory, &versions, evidence, &selected),
            None => Vec::new(),
        };
        let merges = (!merges.is_empty()).then_some(Target::Merges(memory.id, merges));
        merges
            .into_iter()
            .chain(edits)
            .chain([Target::Evidence(memory.id, ids)])
            .collect()
    }

    fn approval(self, rows: TenantRows<'_>, approval: &Approval) -> bool {
        let held = rows.held(approval.id);
        let (by_note, by_write) = match self {
            Self::Project(key) => {
                let is_there = approval.projects.iter().any(|project| project == key);
                (is_there, is_there && held.is_some())
            }
            Self::Session { .. } => {
                let by_write = held.is_some_and(|held| {
                    held.command
                        .scope()
                        .is_some_and(|scope| self.origin(scope, &held.principal))
                });
                (false, by_write)
            }
            Self::Author(_) | Self::Authors(_) => (
                self.is_author(&approval.decided_by),
                held.is_some_and(|held| self.is_author(&held.principal.0)),
            ),
            Self::Text(_) | Self::Literal(_) => (
                self.matches(&approval.note),
                held.is_some_and(|held| contents(&held.command).iter().any(|(_, text)| self.matches(text))),
            ),
        };
        by_write || (by_note && !approval.note.is_empty())
    }

    fn evidence(self, rows: TenantRows<'_>, evidence: &Evidence) -> bool {
        match self {
            Self::Literal(literal) => derived::quotes(rows, literal, evidence),
            Self::Text(matcher) => matcher(&evidence.text),
            Self::Session { .. } | Self::Author(_) | Self::Authors(_) | Self::Project(_) => {
                self.origin(&evidence.scope, &evidence.author)
            }
        }
    }

    fn turn(self, turn: &Turn) -> bool {
        self.matches(&turn.text) || self.origin(&turn.scope, &turn.author)
    }

    pub(super) fn link(self, link: &Link) -> bool {
        let resolution = link.resolution.as_ref();
        match self {
            Self::Session { .. } | Self::Project(_) => false,
            Self::Author(_) | Self::Authors(_) => {
                self.is_author(&link.author.0)
                    || resolution.is_some_and(|resolved| {
                        resolved.by.as_ref().is_some_and(|by| self.is_author(&by.0)) && !resolved.note.is_empty()
                    })
            }
            Self::Text(_) | Self::Literal(_) => {
                let note = resolution.map(|resolved| &resolved.note);
                let mut texts = link.shared_terms.iter().chain([&link.reason]).chain(note);
                texts.any(|text| self.matches(text))
            }
        }
    }

    fn session_target(self, key: &str, session: &Session) -> Option<Target> {
        let name = &session.session_id;
        match self {
            Self::Session { project, id } if name == id && project.is_none_or(|project| project == key) => {
                Some(Target::Session(key.to_owned(), name.clone()))
            }
            Self::Project(project) if project == key => Some(Target::Session(key.to_owned(), name.clone())),
            _ if self.matches(&session.title) => Some(Target::Title(key.to_owned(), name.clone())),
            _ => None,
        }
    }
}

fn memory_matches(matcher: Matcher<'_>, memory: &Memory) -> bool {
    crate::query::erasure::residue::of_memory(memory).any(matcher)
}

/// The federation records of a memory also keep the texts that lost to a concurrent edit.
fn revision_matches(matcher: Matcher<'_>, rows: TenantRows<'_>, id: MemoryId) -> bool {
    let mut records = [RecordKey::Memory(id), RecordKey::Attributes(id)]
        .into_iter()
        .filter_map(|key| rows.record(key));
    records.any(|record| {
        crate::query::erasure::residue::of_record(&record)
            .into_iter()
            .any(matcher)
    })
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, after) = match self {
            Self::Links(id) => ("links", id.map(|id| id.to_string())),
            Self::Memories(id) => ("memories", id.map(|id| id.to_string())),
            Self::Trash(id) => ("trash", id.map(|id| id.to_string())),
            Self::Turns(id) => ("turns", id.map(|id| id.to_string())),
            Self::Sessions(key) => (
                "sessions",
                key.as_ref()
                    .map(|(project, id)| format!("{}:{project}{id}", project.len())),
            ),
        };
        write!(f, "{kind}:{}", after.unwrap_or_default())
    }
}

impl Cursor {
    /// Reads the displayed form. The empty string is the start of a scan.
    pub fn parse(text: &str) -> Option<Self> {
        fn id<T: FromStr>(text: &str) -> Option<Option<T>> {
            if text.is_empty() {
                Some(None)
            } else {
                text.parse().ok().map(Some)
            }
        }
        if text.is_empty() {
            return Some(Self::Links(None));
        }
        match text.split_once(':')? {
            ("links", after) => id(after).map(Self::Links),
            ("memories", after) => id(after).map(Self::Memories),
            ("trash", after) => id(after).map(Self::Trash),
            ("turns", after) => id(after).map(Self::Turns),
            ("sessions", "") => Some(Self::Sessions(None)),
            ("sessions", after) => {
                let (length, names) = after.split_once(':')?;
                let (project, session) = names.split_at_checked(length.parse().ok()?)?;
                Some(Self::Sessions(Some((project.to_owned(), session.to_owned()))))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_round_trip_and_malformed_ones_are_refused() {
        for cursor in [
            Cursor::Links(Some(LinkId::from_bytes([1; 16]))),
            Cursor::Memories(None),
            Cursor::Turns(Some(TurnId::from_bytes([2; 16]))),
            Cursor::Sessions(None),
            Cursor::Sessions(Some((String::new(), String::new()))),
            Cursor::Sessions(Some(("a:é".to_owned(), "1:b".to_owned()))),
        ] {
            assert_eq!(Cursor::parse(&cursor.to_string()), Some(cursor));
        }
        for text in ["links", "rows:", "turns:7", "sessions:9:ab", "sessions:1:é"] {
            assert_eq!(Cursor::parse(text), None, "{text}");
        }
    }
}
