//! Answers "What is new?" from the change feed: what was added, changed and replaced in a period, with an import as one line.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::id::{Item, MemoryId, Principal};
use waggle_domain::base::kind::Role;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::change::{Change, ChangeKind};
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::curation::is_extracted;
use waggle_language::text::cues::subject_terms;
use waggle_language::text::word_terms;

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
/// What one memory has replaced is shown up to this many.
const REPLACED_MAX: usize = 3;
/// The links of one memory that are read to find those.
const LINKS_MAX: usize = 64;

/// A list in place of a search's hits.
#[derive(Debug)]
pub struct News {
    pub recall: Recall,
    /// The entries that stand for a whole import, with the number of its memories.
    pub imports: BTreeMap<MemoryId, u32>,
    pub since: Millis,
    /// Earlier changes of the period were not read.
    pub is_cut: bool,
}

/// `None` if the search has answered the question, or nothing happened in its period.
pub fn instead_of(source: Source<'_>, request: &Request, found: &Recall) -> Option<News> {
    let is_filtered = !request.kinds.is_empty() || !request.tags.is_empty() || request.strict_scope;
    if is_filtered || request.items != Items::Both || request.recorded_by().is_some() {
        return None;
    }
    let cx = Context::new(source, request);
    let question = candidates::without_time_words(&cx);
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
    if subject.is_empty() || (is_unanswered && cx.filter.period.is_some()) {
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
        entries: Vec::new(),
        seen: BTreeSet::new(),
        imports: BTreeMap::new(),
        is_cut: false,
    };
    list.add_changes();
    list.add_dated();
    list.finish(found.total_in_scope)
}

/// What one writer has imported into one project: sections, or else memories from before the period.
type Import = (String, Principal, bool);

struct List<'l, 'a> {
    cx: &'l Context<'a>,
    period: (Millis, Millis),
    /// The newest first.
    entries: Vec<Entry>,
    seen: BTreeSet<MemoryId>,
    /// One of its memories, and their number.
    imports: BTreeMap<Import, (MemoryId, u32)>,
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

    /// Returns whether it read the memory. What was deleted is no news, because it is to be forgotten.
    fn add_change(&mut self, change: &Change) -> bool {
        let cx = self.cx;
        let project = change.scope.project_key();
        let is_news = matches!(
            change.kind,
            ChangeKind::Created | ChangeKind::Updated | ChangeKind::Closed
        );
        if !is_news || !cx.projects.have(&project) || !self.seen.insert(change.memory) {
            return false;
        }
        if cx.source.index.read().is_section(Item::Memory(change.memory)) {
            self.count((project, change.author.clone(), true), change.memory);
            return false;
        }
        let Some(memory) = cx.memory(change.memory).filter(|memory| cx.is_in_scope(memory)) else {
            return true;
        };
        let is_older = cx.rows.last_stated(&memory) < self.period.0;
        match change.kind {
            ChangeKind::Created if is_older => self.count((project, change.author.clone(), false), memory.id),
            // A pin or a tag says nothing new. Its creation may still follow.
            ChangeKind::Updated if is_older => _ = self.seen.remove(&memory.id),
            // Its successor shows it, and its conversation shows what was extracted from that.
            _ if memory.superseded_by.is_some() => {}
            _ if is_extracted(&memory) && memory.text_version == 1 && self.replaced_by(&memory).is_empty() => {}
            _ => self.add(memory),
        }
        true
    }

    fn count(&mut self, import: Import, id: MemoryId) {
        self.imports.entry(import).or_insert((id, 0)).1 += 1;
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

    fn add(&mut self, memory: Memory) {
        let replaced = self.replaced_by(&memory);
        for memory in std::iter::once(memory).chain(replaced) {
            self.entries.push(entry_of(self.cx, memory));
        }
    }

    /// The feed knows when something was stored. This adds the notes that say they are of the period.
    fn add_dated(&mut self) {
        let cx = self.cx;
        for item in self.newest(Items::Memories, MEMORIES_MAX) {
            let is_section = cx.source.index.read().is_section(item);
            if let Item::Memory(id) = item
                && self.entries.len() <= cx.request.limit
                && !is_section
                && !self.seen.contains(&id)
                && let Some(memory) = cx.memory(id).filter(|memory| !is_extracted(memory))
            {
                self.entries.push(entry_of(cx, memory));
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
        index.newest(&filter, self.cx.rows.permissions(), limit)
    }

    /// Imports come first, because they are few, and conversations last, because they are long.
    fn finish(mut self, total_in_scope: u64) -> Option<News> {
        let cx = self.cx;
        let mut imports = BTreeMap::new();
        let mut entries = Vec::new();
        for (id, count) in self.imports.values() {
            if let Some(memory) = cx.memory(*id).filter(|memory| cx.is_in_scope(memory)) {
                imports.insert(*id, *count);
                entries.push(entry_of(cx, memory));
            }
        }
        let has_more_notes = self.entries.len() > cx.request.limit;
        self.entries.truncate(cx.request.limit);
        entries.append(&mut self.entries);

        let turns = self.newest(Items::Turns, cx.request.limit + 1).into_iter();
        let (mut said, has_more_turns) = select::page(cx, turns.map(|item| Hit::implied(item, 1.0)).collect(), &[]);
        said.retain(|entry| !answers_outdated(cx, entry));
        entries.append(&mut said);
        excerpt::cut(cx, &mut entries, usize::MAX);
        if entries.is_empty() {
            return None;
        }
        let recall = Recall {
            entries,
            closest: Vec::new(),
            more: has_more_notes || has_more_turns,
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
