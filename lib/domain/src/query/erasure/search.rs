//! Finds what an erasure removes, one page of a tenant's rows at a time.

mod memories;
mod ranges;

use std::collections::BTreeSet;

use super::records::names_of;
use super::select::{Cursor, Matcher};
use super::{contribution, derived, edits, episode, residue};
use crate::base::id::{ErasedId, MemoryId, Principal};
use crate::base::kind::Confidence;
use crate::base::scope::Scope;
use crate::base::statement::Statement;
use crate::base::time::Millis;
use crate::governance::approval::Approval;
use crate::governance::erasure::Target;
use crate::governance::erasure::literal::Literal;
use crate::governance::erasure::record::{ErasureRecord, Name, SelectorKind};
use crate::graph::link::Link;
use crate::graph::memory::{Evidence, Memory};
use crate::graph::removal::RemovalKey;
use crate::graph::transcript::{Session, Turn};
use crate::query::approvals::contents;
use crate::query::ownership::{Sources, conflict_copy};
use crate::query::trash::{FIRST_ID, LAST_ID};
use crate::state::curation::{TAG, is_by_curator};
use crate::state::recovery::TrashEntry;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

pub(super) const PAGE: usize = 64;

/// What to erase.
pub enum Search<'a> {
    Names(BTreeSet<Name>),
    Pattern(Matcher<'a>),
    /// What contains a text, and what was derived from it.
    Literal(&'a Literal),
}

#[derive(Debug, Default)]
pub struct Found {
    pub targets: Vec<Target>,
    /// Memories that stay, and may have some of what is erased.
    pub review: BTreeSet<MemoryId>,
    /// Memories that go, and may have somebody else's work.
    pub removed: BTreeSet<MemoryId>,
}

impl Found {
    /// A note can be reached from several of its sources.
    fn add(&mut self, targets: impl IntoIterator<Item = Target>) {
        for target in targets {
            if !self.targets.contains(&target) {
                self.targets.push(target);
            }
        }
    }

    /// Has the language rules, which apply cannot call, read the text that remains of each memory.
    pub fn read_remainders(&mut self, rows: TenantRows<'_>, read: &dyn Fn(&Memory) -> Statement) {
        for target in &mut self.targets {
            let (left, edits) = match target {
                Target::Edits(edits) => {
                    let left = |rows: TenantRows<'_>| {
                        Some(edits::without(rows, &rows.memory(edits.memory)?, &edits.authors).memory)
                    };
                    (rows.live_or_trashed(left), &mut **edits)
                }
                Target::Contribution(erased) => {
                    let sources = Sources::read(rows, erased.edits.memory);
                    (
                        sources.map(|sources| contribution::without(rows, &sources, erased).memory),
                        &mut erased.edits,
                    )
                }
                _ => continue,
            };
            if let Some(left) = left {
                edits.statement = read(&left);
            }
        }
    }
}

impl Search<'_> {
    /// Adds what the page after `cursor` has. Returns where to continue, or `None` at the end.
    pub fn scan_page(&self, rows: TenantRows<'_>, cursor: Cursor, found: &mut Found) -> Option<Cursor> {
        let first = found.targets.len();
        let next = self.select_page(rows, cursor, found);
        self.list_targets(rows, first, found);
        next
    }

    fn select_page(&self, rows: TenantRows<'_>, cursor: Cursor, found: &mut Found) -> Option<Cursor> {
        if cursor == Cursor::Links(None) && !self.is_textual() {
            self.list_merges(rows, found);
            for name in self.names() {
                if let Name::Memory(id) = name {
                    found.add(episode::targets(rows, *id).unwrap_or_default());
                    for related in super::copies::family(rows, *id).into_iter().skip(1) {
                        found.add(episode::targets(rows, related).unwrap_or_default());
                    }
                }
            }
            if self.names().all(|name| matches!(name, Name::Memory(_))) {
                return None;
            }
            let copies = conflict_copy::deleted_of(rows, &|author| self.is_author(author));
            found.add(copies.into_iter().map(Target::Memory));
        }
        match cursor {
            Cursor::Links(after) => {
                if after.is_none() {
                    let approvals = rows.approvals();
                    let selected = approvals.all.iter().filter(|approval| self.approval(rows, approval));
                    found
                        .targets
                        .extend(selected.map(|approval| Target::Approval(approval.id)));
                }
                let page = rows.links_after(after, PAGE);
                for link in &page {
                    found
                        .targets
                        .extend(self.takes_closure(rows, link).then_some(Target::Closure(link.id)));
                    found
                        .targets
                        .extend(self.link(rows, link).then_some(Target::Link(link.id)));
                }
                Some(
                    page.last()
                        .map_or(Cursor::Memories(None), |last| Cursor::Links(Some(last.id))),
                )
            }
            Cursor::Memories(after) => {
                let page = rows.memories_after(after, PAGE);
                let ids = Vec::from_iter(page.iter().map(|memory| memory.id));
                Sources::reading_ahead(rows, &ids, |rows| {
                    ids.iter().for_each(|id| self.memory(rows, *id, found))
                });
                Some(
                    page.last()
                        .map_or(Cursor::Turns(None), |last| Cursor::Memories(Some(last.id))),
                )
            }
            Cursor::Turns(after) => {
                if let Some(named) = self.named_turns(rows) {
                    let page = Vec::from_iter(named.into_iter().filter(|id| Some(*id) > after).take(ranges::PAGE));
                    let turns = page.iter().filter_map(|id| rows.turn_row(*id));
                    turns.for_each(|turn| self.take_turn(rows, &turn, found));
                    return Some(
                        page.last()
                            .map_or(Cursor::Sessions(None), |last| Cursor::Turns(Some(*last))),
                    );
                }
                let page: Vec<Turn> = if self.is_textual() {
                    rows.turns_after(after, PAGE)
                } else {
                    let page = rows.turns_without_body(after, PAGE);
                    page.into_iter().map(|(turn, _)| turn).collect()
                };
                page.iter().for_each(|turn| self.take_turn(rows, turn, found));
                Some(
                    page.last()
                        .map_or(Cursor::Sessions(None), |last| Cursor::Turns(Some(last.id))),
                )
            }
            Cursor::Sessions(after) => {
                let named = self.named_sessions(rows).filter(|_| after.is_none());
                let is_last = named.is_some();
                let mut page = named.unwrap_or_else(|| rows.sessions_after(after.as_ref(), PAGE));
                found.targets.extend(
                    page.iter()
                        .filter_map(|(key, session)| self.session_target(rows, key, session)),
                );
                Some(
                    page.pop()
                        .filter(|_| !is_last)
                        .map_or(Cursor::Trash(None), |(project, last)| {
                            Cursor::Sessions(Some((project, last.session_id)))
                        }),
                )
            }
            // Last, so that it has what was deleted during the scan.
            Cursor::Trash(after) => {
                let mut page = rows.indexed(
                    RemovalKey::Entry(after.unwrap_or(FIRST_ID)),
                    RemovalKey::Entry(LAST_ID),
                    PAGE,
                );
                page.retain(|id| Some(*id) != after);
                for entry in page.iter().filter_map(|id| rows.trash_entry(*id)) {
                    self.trashed(rows, &entry, found);
                }
                Some(Cursor::Trash(Some(page.pop()?)))
            }
        }
    }

    /// The targets that end the erasure. `keyed` is the digest of a text, or the key for names if the tenant has none yet.
    pub fn records(&self, rows: TenantRows<'_>, keyed: [u8; 16]) -> Vec<Target> {
        if self.is_textual() {
            return vec![Target::Record(ErasureRecord::new(
                SelectorKind::Text,
                ErasedId::from_bytes(keyed),
                [0; 16],
                Millis(0),
            ))];
        }
        let key = rows.name_key().unwrap_or(keyed);
        let named = self
            .names()
            .map(|name| ErasureRecord::new(SelectorKind::Name, name.digest(key), key, Millis(0)));
        // A backup may have a memory under other IDs, from before a merge, or only the turns that it was made from.
        let unnamed = self
            .names()
            .any(|name| matches!(name, Name::Memory(_)))
            .then(|| ErasureRecord::plain(SelectorKind::Unnamed, "/memory", Millis(0)));
        named.chain(unnamed).map(Target::Record).collect()
    }

    pub(super) fn trashed(&self, rows: TenantRows<'_>, entry: &TrashEntry, found: &mut Found) {
        let target = match (&entry.key, rows.trashed(&entry.key)) {
            (TenantKey::Memory(id), _) => return self.memory(rows, *id, found),
            // Otherwise it is judged with its memory.
            (TenantKey::Evidence(memory, _), Some(Row::Evidence(evidence)))
                if self.evidence(rows, &evidence) && (self.is_textual() || Sources::read(rows, *memory).is_none()) =>
            {
                Some(Target::Evidence(*memory, vec![evidence.id]))
            }
            (_, Some(Row::Turn(turn))) => {
                let turn = if self.is_textual() {
                    rows.in_trash(|trash| trash.turn(turn.id))
                } else {
                    Some(*turn)
                };
                return turn.iter().for_each(|turn| self.take_turn(rows, turn, found));
            }
            (_, Some(Row::Link(link))) => self.link(rows, &link).then_some(Target::Link(link.id)),
            (_, Some(Row::Session(session))) => self.session_target(rows, &entry.project, &session),
            _ => None,
        };
        found.targets.extend(target);
    }

    /// A turn takes its evidence out of the trash, so the memories there are judged while they still have it.
    fn take_turn(&self, rows: TenantRows<'_>, turn: &Turn, found: &mut Found) {
        if self.turn(turn) {
            let resting = episode::resting_on(rows, turn).into_iter();
            resting
                .filter(|id| rows.trash_entry(*id).is_some())
                .for_each(|id| self.memory(rows, id, found));
            found.targets.push(Target::Turn(turn.id));
        }
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &Name> {
        let names = match self {
            Self::Names(names) => Some(names),
            Self::Pattern(_) | Self::Literal(_) => None,
        };
        names.into_iter().flatten()
    }

    fn has(&self, name: &Name) -> bool {
        matches!(self, Self::Names(names) if names.contains(name))
    }

    pub(super) const fn is_textual(&self) -> bool {
        !matches!(self, Self::Names(_))
    }

    pub(super) fn matches(&self, text: &str) -> bool {
        match self {
            Self::Pattern(matcher) => matcher(text),
            Self::Literal(literal) => literal.is_in(text),
            Self::Names(_) => false,
        }
    }

    pub(crate) fn is_author(&self, author: &Principal) -> bool {
        self.has(&Name::Author(author.0.clone()))
    }

    /// Whether something written in this scope by this author is selected.
    pub(crate) fn origin(&self, scope: &Scope, author: &Principal) -> bool {
        !self.is_textual() && names_of(scope, author).iter().any(|name| self.has(name))
    }

    fn approval(&self, rows: TenantRows<'_>, approval: &Approval) -> bool {
        let is_in_project = approval
            .projects
            .iter()
            .any(|key| self.has(&Name::Project(key.clone())));
        let by_note =
            is_in_project || self.has(&Name::Author(approval.decided_by.clone())) || self.matches(&approval.note);
        let by_write = rows.held(approval.id).is_some_and(|held| {
            is_in_project
                || self.is_author(&held.principal)
                || held
                    .command
                    .scope()
                    .is_some_and(|scope| self.origin(scope, &held.principal))
                || contents(&held.command).iter().any(|(_, text)| self.matches(text))
        });
        by_write || (by_note && !approval.note.is_empty())
    }

    fn evidence(&self, rows: TenantRows<'_>, evidence: &Evidence) -> bool {
        match self {
            Self::Literal(literal) => derived::quotes(rows, literal, evidence),
            _ => self.matches(&evidence.text) || self.origin(&evidence.scope, &evidence.author),
        }
    }

    fn turn(&self, turn: &Turn) -> bool {
        self.matches(&turn.text) || self.origin(&turn.scope, &turn.author)
    }

    pub(super) fn link(&self, rows: TenantRows<'_>, link: &Link) -> bool {
        let has_their_note = link.resolution.as_ref().is_some_and(|resolved| {
            resolved.by.as_ref().is_some_and(|by| self.is_author(by))
                && !(resolved.note.is_empty() || is_by_curator(&resolved.note))
        });
        // What the rules or a curator drew belongs to its source, and not to the credential that they ran under.
        let follows_source =
            || link.confidence != Confidence::Explicit && (link.reason == TAG || self.is_inherited(rows, link.source));
        residue::of_link(link).any(|text| self.matches(text))
            || has_their_note
            || (self.is_author(&link.author) && !follows_source())
    }

    fn session_target(&self, rows: TenantRows<'_>, key: &str, session: &Session) -> Option<Target> {
        let name = &session.session_id;
        let named = |project| Name::Session {
            id: name.clone(),
            project,
            author: None,
        };
        let is_named = [Name::Project(key.to_owned()), named(None), named(Some(key.to_owned()))]
            .iter()
            .any(|name| self.has(name));
        // An author's own erasure takes the session only if nobody else has written in it.
        let is_theirs = |other: &Name| {
            matches!(other, Name::Session { id, project, .. } if id == name && project.as_deref().is_none_or(|project| project == key))
                && session.turn_count > 0
                && rows.trash_entry(session.removal_id()).is_none()
                && rows
                    .turns_of_session(key, name, usize::MAX)
                    .iter()
                    .all(|(_, id)| rows.turn_row(*id).is_some_and(|turn| self.turn(&turn)))
        };
        if is_named || self.names().any(is_theirs) {
            return Some(Target::Session(key.to_owned(), name.clone()));
        }
        self.matches(&session.title)
            .then(|| Target::Title(key.to_owned(), name.clone()))
    }
}
