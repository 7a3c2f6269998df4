//! Answers "What is new?" from the change feed: what was added, changed and replaced in a period, with many changes of one writer as one line.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{Item, MemoryId, Principal};
use waggle_domain::base::kind::Role;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::change::{Change, ChangeKind};
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::curation::is_extracted;
use waggle_language::text::cues::subject_terms;
use waggle_language::text::word_terms;

use super::narrowing::Writer;
use super::request::{Context, Request};
use super::result::{Body, Entry, Recall};
use super::{Source, candidates, excerpt, select};
use crate::index::{Filter, Hit, IndexAnswer, Items};

/// The period of a question that names neither one nor a subject.
const USUAL_PERIOD: i64 = 7 * Millis::DAY;
/// The changes that are looked at, and those that are read at once.
const CHANGES_MAX: usize = 50_000;
const PAGE: usize = 256;
/// The memories that are read.
const MEMORIES_MAX: usize = 2_000;
/// So many changes by one writer in one project are one line, and so are any changes of documents.
pub const FOLDED_MIN: usize = 10;
/// Further changes of such a line are counted without being read.
const FOLDED_READ_MAX: usize = 200;
/// What one memory has replaced is shown up to this many.
const REPLACED_MAX: usize = 3;
/// The links of one memory that are read to find those.
const LINKS_MAX: usize = 64;

/// A list in place of a search's hits.
#[derive(Debug)]
pub struct News {
    pub recall: Recall,
    /// The entries that stand for many changes, with their number.
    pub imports: BTreeMap<MemoryId, u32>,
    /// Who made those.
    pub writers: BTreeMap<MemoryId, Principal>,
    pub since: Millis,
    /// Earlier changes of the period were not read.
    pub is_cut: bool,
}

/// `None` if the search has answered the question, or nothing happened in its period.
pub fn instead_of(source: Source<'_>, request: &Request, found: &Recall) -> Option<News> {
    let is_filtered = request.leaves_out_turns() || request.strict_scope;
    let has_place = request
        .narrowing
        .as_ref()
        .is_some_and(|narrowing| narrowing.has_place || narrowing.is_exact);
    if is_filtered || has_place || request.items != Items::Both || request.known_at.is_some() {
        return None;
    }
    let cx = Context::new(source, request);
    let question = candidates::without_time_words(request);
    let subject = subject_terms(&question);
    let is_unanswered = found.weak || found.period_only || found.entries.is_empty();
    let asks_what_went_on = word_terms(&question).len() > subject.len();
    // A handbook has any such word somewhere, and does not say what went on.
    let best = found.entries.first().map(|entry| entry.hit.item);
    let is_diverted = question.trim().contains(' ') && best.is_some_and(|item| source.index.read().is_section(item));
    let period = match cx.filter.period {
        Some(period) => period,
        None if asks_what_went_on && (is_unanswered || is_diverted) => {
            (request.now.plus(-USUAL_PERIOD), Millis(i64::MAX))
        }
        None => return None,
    };
    if let Some(project) = named_project(&cx, &question) {
        let mut narrowed = request.clone();
        narrowed.scope.project = project;
        let cx = Context::new(source, &narrowed);
        // Without a period, the project's own page may well be what was asked for.
        let is_own_page =
            matches!(best, Some(Item::Memory(id)) if cx.memory(id).is_some_and(|memory| cx.is_in_scope(&memory)));
        if is_own_page && !is_unanswered && cx.filter.period.is_none() {
            return None;
        }
        return list(&cx, period, found);
    }
    // That the subject's memory has been retired is an answer too.
    let is_retired = found
        .empty
        .as_ref()
        .is_some_and(|empty| empty.reason == super::Empty::ALL_CLOSED);
    if subject.is_empty() || (is_unanswered && !is_retired && cx.filter.period.is_some()) {
        return list(&cx, period, found);
    }
    None
}

/// The searched project whose name is the question's whole subject.
fn named_project(cx: &Context<'_>, question: &str) -> Option<String> {
    let words = question
        .split_whitespace()
        .map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()));
    let subject = Vec::from_iter(words.filter(|word| !subject_terms(word).is_empty()));
    let key = cx.rows.project_settings().list().key_of(&subject.join(" "));
    if key.is_empty() || !cx.projects.have(&key) {
        return None;
    }
    let filter = Filter {
        projects: Some(vec![key.clone()]),
        tenant_wide: false,
        period: None,
        ..cx.filter.clone()
    };
    let any = cx.source.index.read().newest(&filter, cx.rows.permissions(), 1);
    (!any.is_empty()).then_some(key)
}

fn list(cx: &Context<'_>, period: (Millis, Millis), found: &Recall) -> Option<News> {
    let mut list = List {
        cx,
        period,
        writer: cx
            .request
            .narrowing
            .as_ref()
            .and_then(|narrowing| narrowing.writer.as_ref()),
        notes: Vec::new(),
        seen: BTreeSet::new(),
        groups: BTreeMap::new(),
        is_cut: false,
    };
    list.add_changes();
    list.finish(found.total_in_scope)
}

/// What one writer has changed in one project: sections, or else notes.
type Group = (String, Principal, bool);

struct List<'l, 'a> {
    cx: &'l Context<'a>,
    period: (Millis, Millis),
    /// Set if only their changes are wanted, of which none is folded.
    writer: Option<&'l Writer>,
    /// The newest first.
    notes: Vec<(Group, Memory)>,
    seen: BTreeSet<MemoryId>,
    /// The latest of its memories, and their number.
    groups: BTreeMap<Group, (MemoryId, usize)>,
    is_cut: bool,
}

impl List<'_, '_> {
    fn add_changes(&mut self) {
        let rows = self.cx.rows;
        let (from, to) = self.period;
        let mut next = rows.last_change_by(to.plus(-1));
        let mut read = 0;
        for _ in 0..CHANGES_MAX / PAGE {
            let page = rows.changes_back(next, PAGE);
            for (_, change) in &page {
                if change.at < from {
                    return;
                }
                read += usize::from(self.add_change(change));
            }
            next = page.last().map_or(0, |(number, _)| number - 1);
            if next == 0 {
                return;
            }
            if read >= MEMORIES_MAX {
                break;
            }
        }
        self.is_cut = true;
    }

    /// Only lines of text stand for many changes. A program gets each.
    fn folds(&self) -> bool {
        self.writer.is_none() && self.cx.request.compact
    }

    /// Returns whether it read the memory. What was deleted is no news, because it is to be forgotten.
    fn add_change(&mut self, change: &Change) -> bool {
        let cx = self.cx;
        let project = change.scope.project_key();
        let is_news = matches!(
            change.kind,
            ChangeKind::Created | ChangeKind::Updated | ChangeKind::Closed
        );
        if !is_news || !cx.projects.have(&project) || !self.is_wanted(change) || !self.seen.insert(change.memory) {
            return false;
        }
        let is_section = cx.source.index.read().is_section(Item::Memory(change.memory));
        let group = (project, change.author.clone(), is_section);
        let is_large = self
            .groups
            .get(&group)
            .is_some_and(|(_, count)| *count >= FOLDED_READ_MAX);
        if self.folds() && (is_section || is_large) {
            self.count(group, change.memory);
            return false;
        }
        let Some(memory) = cx.memory(change.memory).filter(|memory| cx.is_in_scope(memory)) else {
            return true;
        };
        let is_older = cx.rows.last_stated(&memory) < self.period.0;
        match change.kind {
            // A pin or a tag says nothing new. Its creation may still follow.
            ChangeKind::Updated if is_older && !is_section => _ = self.seen.remove(&memory.id),
            // Its successor shows it, unless another writer has made that. Its conversation shows what was extracted from that.
            _ if memory.superseded_by.is_some() && self.is_successor_listed(&memory, change) => {}
            _ if is_extracted(&memory) && memory.text_version == 1 && self.replaced_by(&memory).is_empty() => {}
            _ => {
                self.count(group.clone(), memory.id);
                self.notes.push((group, memory));
            }
        }
        true
    }

    /// An agent or a speaker has no credential, so its changes are the creations of its memories.
    fn is_wanted(&self, change: &Change) -> bool {
        let is_own = || change.kind == ChangeKind::Created && self.cx.request.covers(Item::Memory(change.memory));
        self.writer
            .is_none_or(|writer| writer.authors.contains(&change.author) || is_own())
    }

    /// A list of one writer's changes lacks a colleague's correction of their note.
    fn is_successor_listed(&self, replaced: &Memory, change: &Change) -> bool {
        let successor = replaced.superseded_by.and_then(|id| self.cx.memory(id));
        let is_theirs = |writer: &Writer| successor.is_some_and(|new| writer.authors.contains(&new.author));
        change.kind != ChangeKind::Created || self.writer.is_none_or(is_theirs)
    }

    fn count(&mut self, group: Group, id: MemoryId) {
        self.groups.entry(group).or_insert((id, 0)).1 += 1;
    }

    fn replaced_by(&self, memory: &Memory) -> Vec<Memory> {
        let cx = self.cx;
        // The link is a contradiction where the rules had found one before the replacement.
        let links = cx.rows.links_at(memory.id, LINKS_MAX).into_iter();
        let settled = links.filter(|link| link.resolution.is_some());
        let mut all = Vec::from_iter(settled.filter_map(|link| cx.memory(link.other_end(memory.id))));
        all.retain(|old| old.superseded_by == Some(memory.id) && cx.is_in_scope(old));
        all.truncate(REPLACED_MAX);
        all
    }

    /// The feed knows when something was stored. This adds the notes that say they are of the period.
    fn add_dated(&self, notes: &mut Vec<Entry>) {
        let cx = self.cx;
        for item in self.newest(Items::Memories, MEMORIES_MAX) {
            let is_section = cx.source.index.read().is_section(item);
            if let Item::Memory(id) = item
                && notes.len() <= cx.request.limit
                && !is_section
                && !self.seen.contains(&id)
                && let Some(memory) = cx.memory(id).filter(|memory| !is_extracted(memory))
            {
                notes.push(entry_of(cx, memory));
            }
        }
    }

    fn newest(&self, items: Items, limit: usize) -> Vec<Item> {
        let filter = Filter {
            items,
            period: Some(self.period),
            ..self.cx.filter.clone()
        };
        let index = self.cx.source.index.read();
        let read = if self.writer.is_some() { CHANGES_MAX } else { limit };
        let mut newest = index.newest(&filter, self.cx.rows.permissions(), read);
        newest.retain(|item| self.cx.request.covers(*item));
        newest.truncate(limit);
        newest
    }

    /// Folded lines come first, because they are few, and conversations last, because they are long.
    fn finish(mut self, total_in_scope: u64) -> Option<News> {
        let cx = self.cx;
        let folds = self.folds();
        self.groups
            .retain(|(_, _, is_section), (_, count)| folds && (*is_section || *count >= FOLDED_MIN));
        let mut imports = BTreeMap::new();
        let mut writers = BTreeMap::new();
        let mut entries = Vec::new();
        for ((_, writer, _), (id, count)) in &self.groups {
            if let Some(memory) = cx.memory(*id).filter(|memory| cx.is_in_scope(memory)) {
                imports.insert(*id, u32::try_from(*count).unwrap_or(u32::MAX));
                writers.insert(*id, writer.clone());
                entries.push(entry_of(cx, memory));
            }
        }
        let mut notes = Vec::new();
        for (group, memory) in std::mem::take(&mut self.notes) {
            if !self.groups.contains_key(&group) && notes.len() <= cx.request.limit {
                let replaced = self.replaced_by(&memory);
                notes.extend(
                    std::iter::once(memory)
                        .chain(replaced)
                        .map(|memory| entry_of(cx, memory)),
                );
            }
        }
        self.add_dated(&mut notes);
        let has_more_notes = notes.len() > cx.request.limit;
        notes.truncate(cx.request.limit);
        entries.append(&mut notes);

        let turns = self.newest(Items::Turns, cx.request.limit + 1).into_iter();
        let only = std::slice::from_ref(cx);
        let page = select::page(
            only,
            turns.map(|item| Hit::implied(item, 1.0)).collect(),
            &[],
            usize::MAX,
        );
        let mut said = page.entries;
        said.retain(|entry| !answers_outdated(cx, entry));
        entries.append(&mut said);
        excerpt::cut(only, &mut entries, usize::MAX);
        if entries.is_empty() {
            return None;
        }
        let recall = Recall {
            entries,
            closest: Vec::new(),
            more: has_more_notes || page.more,
            unread: super::Unread::default(),
            weak: false,
            empty: None,
            period_empty: false,
            period_only: false,
            total_in_scope,
            search: IndexAnswer::default(),
        };
        Some(News {
            recall,
            imports,
            writers,
            since: self.period.0,
            is_cut: self.is_cut,
        })
    }
}

fn entry_of(cx: &Context<'_>, memory: Memory) -> Entry {
    let hit = Hit::implied(Item::Memory(memory.id), 1.0);
    Entry::new(hit, Body::Memory(select::memory_hit(cx, memory, false)))
}

/// An assistant repeats what it was told, and nothing would mark that when it has been replaced.
fn answers_outdated(cx: &Context<'_>, entry: &Entry) -> bool {
    let Body::Turn(hit, other) = &entry.body else {
        return false;
    };
    let mut sides = std::iter::once(hit).chain(other);
    let reply = sides.find(|side| side.turn.role == Role::Assistant);
    let told = reply.and_then(|reply| cx.turn(super::exchange::other_side(cx, &reply.turn)?));
    let memories = told
        .map(|turn| super::exchange::memories(cx, &turn))
        .unwrap_or_default();
    memories
        .iter()
        .any(|memory| memory.state_at(cx.request.now) == State::Closed)
}
