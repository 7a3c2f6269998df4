//! Selects one page: one hit for each exchange, the sides of a conflict together, then what links lead to.

use std::collections::{BTreeSet, VecDeque};

use waggle_domain::base::id::{Item, MemoryId, TurnId};
use waggle_domain::base::kind::Relationship;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::curation::is_extracted;

use super::exchange;
use super::request::Context;
use super::result::{Body, Entry, MemoryHit, Unread};
use super::statement::is_statement;
use crate::graph::{Walk, conflicts_at, conflicts_known_by};
use crate::index::{Hit, Items};

/// Best hits from which links are followed.
const SEEDS_MAX: usize = 10;
/// Source turns examined for each memory, best first.
const SOURCES_MAX: usize = 16;
/// Source turns ranked beside their memory. Further ones are deferred, so that one memory cannot fill a result.
const ADJACENT_MAX: usize = 2;
/// Bytes of text after which the rest comes with the next page. A message between node and gateway holds 32 MiB.
const TEXT_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Items of an empty result's `closest`.
const CLOSEST_MAX: usize = 3;
/// The lowest score that a result shows.
const SCORE_MIN: f32 = 0.001;

pub(super) struct Selected {
    pub(super) entries: Vec<Entry>,
    /// Whether further hits exist.
    pub(super) more: bool,
    pub(super) unread: Unread,
}

/// Each hit is judged by the context of the query that ranked it best. The page ends when its lines exceed `line_bytes_max`.
pub(super) fn page(contexts: &[Context<'_>], hits: Vec<Hit>, outdated: &[Item], line_bytes_max: usize) -> Selected {
    let mut page = Page::new(contexts, &hits, line_bytes_max);
    let mut hits = hits.into_iter();
    while !page.is_full()
        && let Some(hit) = hits.next()
    {
        page.take_deferred(if hit.superseded { f32::MIN } else { hit.score });
        page.take(hit);
    }
    let unread = hits.as_slice();
    page.take_deferred(f32::MIN);
    for entry in std::mem::take(&mut page.demoted) {
        page.push(entry);
    }
    page.follow_links();
    let mut ceiling = f32::MAX;
    for entry in &mut page.entries {
        let cx = &contexts[entry.hit.wording];
        ceiling = ceiling.min(entry.hit.score.max(SCORE_MIN));
        entry.hit.score = ceiling;
        entry.outside_period = cx.is_outside_period(entry.hit.item);
        entry.possibly_outdated = outdated.contains(&entry.hit.item)
            || matches!(&entry.body, Body::Turn(hit, _) if exchange::was_corrected(cx.rows, cx.request, &hit.turn))
            || matches!(&entry.body, Body::Turn(_, Some(other)) if outdated.contains(&Item::Turn(other.turn.id)));
    }
    super::replaced::mark(page.cx, &mut page.entries, unread);
    Selected {
        more: page.more || !unread.is_empty(),
        unread: page.count(unread),
        entries: page.entries,
    }
}

/// The weak hits of a query that matches nothing.
pub(super) fn closest(cx: &Context<'_>, hits: Vec<Hit>) -> Vec<Entry> {
    let entry = |mut hit: Hit| {
        let body = match hit.item {
            Item::Memory(id) => {
                let memory = cx.as_known(cx.memory(id)?);
                cx.holds(&memory).then(|| Body::Memory(memory_hit(cx, memory, true)))?
            }
            Item::Turn(id) => {
                let turn = exchange::read(cx, id)?;
                let is_useful = !hit.superseded && !exchange::is_filler(&turn) && !exchange::is_echo(cx, &turn);
                is_useful.then(|| Body::Turn(Box::new(exchange::hit(cx, turn, false)), None))?
            }
        };
        hit.score = hit.score.max(SCORE_MIN);
        Some(Entry::new(hit, body))
    };
    hits.into_iter().filter_map(entry).take(CLOSEST_MAX).collect()
}

/// Earlier pages are selected again without being kept, so that every page groups the hits alike.
struct Page<'a> {
    contexts: &'a [Context<'a>],
    /// That of the hit at hand.
    cx: &'a Context<'a>,
    entries: Vec<Entry>,
    more: bool,
    /// Room that is left.
    memories_left: usize,
    turns_left: usize,
    text_bytes: usize,
    /// The least that the entries' lines take, and the most that the reply has for them.
    line_bytes: usize,
    line_bytes_max: usize,
    /// The memories among the hits.
    found: BTreeSet<MemoryId>,
    /// Memories and turns that are shown, on this page or an earlier one.
    placed: BTreeSet<Item>,
    /// What the sections among them say, so that equal copies of a page count once.
    sections: BTreeSet<[String; 4]>,
    /// Turns that are not shown, but whose memory or other side is.
    represented: BTreeSet<TurnId>,
    /// Memories and exchanges so far, without repeats.
    rank: usize,
    /// What repeats a better hit, best first.
    deferred: VecDeque<Hit>,
    /// Superseded turns and echoes of our own output, which rank last.
    demoted: Vec<Entry>,
    seeds: Vec<MemoryId>,
}

impl<'a> Page<'a> {
    fn new(contexts: &'a [Context<'a>], hits: &[Hit], line_bytes_max: usize) -> Self {
        let cx = &contexts[0];
        let (items, limit) = (cx.request.items, cx.request.limit);
        let memories = hits.iter().filter_map(|hit| match hit.item {
            Item::Memory(id) => Some(id),
            Item::Turn(_) => None,
        });
        Self {
            contexts,
            cx,
            line_bytes: 0,
            line_bytes_max,
            entries: Vec::new(),
            more: false,
            memories_left: if items == Items::Turns { 0 } else { limit },
            turns_left: if items == Items::Memories { 0 } else { limit },
            text_bytes: 0,
            seeds: memories.clone().take(SEEDS_MAX).collect(),
            found: memories.take(limit).collect(),
            placed: BTreeSet::new(),
            sections: BTreeSet::new(),
            represented: BTreeSet::new(),
            rank: 0,
            deferred: VecDeque::new(),
            demoted: Vec::new(),
        }
    }

    const fn is_full(&self) -> bool {
        self.line_bytes > self.line_bytes_max
    }

    /// Those of the hits that further pages have room for.
    fn count(&self, hits: &[Hit]) -> Unread {
        let mut unread = Unread::default();
        for hit in hits.iter().filter(|hit| !self.placed.contains(&hit.item)) {
            // In lines, a turn stands for the memories that were extracted from it.
            if matches!(hit.item, Item::Memory(_)) && hit.turns.is_empty() {
                unread.memories = self.memories_left.min(unread.memories + 1);
            } else {
                unread.turns = self.turns_left.min(unread.turns + 1);
            }
        }
        unread
    }

    fn take(&mut self, hit: Hit) {
        self.cx = &self.contexts[hit.wording];
        let is_of_episode = |turn: &TurnId| super::episodes::episode(self.cx, Item::Turn(*turn)).is_some();
        let is_for_prompt = self.cx.is_for_prompt() && hit.turns.first().is_some_and(is_of_episode);
        if (self.cx.request.compact || is_for_prompt) && self.take_sources(&hit) {
            return;
        }
        match hit.item {
            _ if self.placed.contains(&hit.item) => {}
            Item::Turn(id) if self.represented.contains(&id) => self.defer(hit),
            Item::Turn(_) => self.place(hit),
            Item::Memory(_) if hit.turns.iter().any(|turn| self.placed.contains(&Item::Turn(*turn))) => self.defer(hit),
            Item::Memory(id) => self.take_memory(id, hit),
        }
    }

    /// Shows the turns in place of a memory that adds nothing to them. One statement comes along, for its handle.
    fn take_sources(&mut self, hit: &Hit) -> bool {
        let (cx, Item::Memory(id)) = (self.cx, hit.item) else {
            return false;
        };
        let wants_turns = cx.request.items == Items::Both && !cx.request.leaves_out_turns();
        let is_plain = |memory: &Memory| {
            is_extracted(memory)
                && memory.open_conflict_count == 0
                && memory.state_at(cx.request.at()) == State::Current
        };
        let Some(memory) = cx.memory(id).filter(|memory| wants_turns && is_plain(memory)) else {
            return false;
        };
        let (mut is_shown, mut is_new) = (false, false);
        for (number, turn) in hit.turns.iter().take(SOURCES_MAX).enumerate() {
            let source = Hit {
                item: Item::Turn(*turn),
                turns: Vec::new(),
                ..hit.clone()
            };
            is_new |= number == 0 && !self.placed.contains(&source.item);
            if number < ADJACENT_MAX && !self.represented.contains(turn) {
                self.place(source);
                is_shown |= self.placed.contains(&Item::Turn(*turn));
            } else {
                self.defer(source);
                is_shown = true;
            }
        }
        if is_statement(&memory)
            && (is_new || !is_shown)
            && self.is_within_limits(hit.item)
            && !self.placed.contains(&hit.item)
        {
            self.place_memory(id, hit.clone());
        }
        true
    }

    /// The index folds a turn into its memories. This restores the turns that say more. Below the best hits such a turn
    /// stands for its memory, unless the memory was edited or is in a conflict.
    fn take_memory(&mut self, id: MemoryId, hit: Hit) {
        let mut sources: Vec<Hit> = Vec::new();
        for turn in hit.turns.iter().take(SOURCES_MAX) {
            let item = Item::Turn(*turn);
            if self.has_room_for(item) && self.represented.insert(*turn) && self.says_more(*turn) {
                sources.push(Hit {
                    item,
                    turns: Vec::new(),
                    ..hit.clone()
                });
            }
        }
        let is_plain = |memory: Memory| memory.text_version == 1 && memory.open_conflict_count == 0;
        let is_detailed = self.rank < self.cx.tuning.memory_hits;
        let rank = self.rank;
        if sources.is_empty() || is_detailed || !self.cx.memory(id).is_some_and(is_plain) {
            self.place(hit);
        } else {
            self.defer(hit);
        }
        for (number, source) in sources.into_iter().enumerate() {
            if number < ADJACENT_MAX {
                self.rank = rank + number;
                self.place(source);
            } else {
                self.defer(source);
            }
        }
    }

    fn says_more(&self, id: TurnId) -> bool {
        let is_hit = |memory: &Memory| self.found.contains(&memory.id);
        exchange::read(self.cx, id).is_some_and(|turn| exchange::says_more(self.cx, &turn, is_hit))
    }

    fn defer(&mut self, mut hit: Hit) {
        hit.score -= self.cx.tuning.repeat_penalty;
        self.deferred.push_back(hit);
    }

    fn take_deferred(&mut self, above: f32) {
        let rank = self.rank;
        while let Some(hit) = self.deferred.pop_front_if(|hit| hit.score > above) {
            self.place(hit);
        }
        self.rank = rank;
    }

    fn has_room_for(&self, item: Item) -> bool {
        !self.is_full() && self.is_within_limits(item)
    }

    fn is_within_limits(&self, item: Item) -> bool {
        let left = match item {
            Item::Memory(_) => self.memories_left,
            Item::Turn(_) => self.turns_left,
        };
        left > 0 && self.text_bytes < TEXT_BYTES_MAX || self.cx.request.was_shown(item)
    }

    fn place(&mut self, hit: Hit) {
        if self.placed.contains(&hit.item) {
            return;
        }
        if !self.has_room_for(hit.item) {
            self.more = true;
            return;
        }
        self.cx = &self.contexts[hit.wording];
        match hit.item {
            Item::Memory(id) => self.place_memory(id, hit),
            Item::Turn(id) => self.place_turn(id, hit),
        }
        self.rank += 1;
    }

    /// Beside a memory go the other sides of its open conflicts: a newer state before it, the rest behind.
    fn place_memory(&mut self, id: MemoryId, hit: Hit) {
        let cx = self.cx;
        let memory = cx.memory(id).map(|memory| cx.as_known(memory));
        let Some(memory) = memory.filter(|memory| cx.holds(memory) && cx.request.admits_type(memory)) else {
            return;
        };
        self.placed.insert(hit.item);
        if copy_key(&memory).is_some_and(|key| !self.sections.insert(key)) {
            return;
        }
        // A line and its copy for every repository are one hit.
        if let Some(copy) = cx.rows.line(&memory).continuation()
            && cx.request.recorded_by().is_none()
            && cx.is_in_scope(&copy)
            && cx.has_type(&copy)
        {
            let item = Item::Memory(copy.id);
            if !self.placed.contains(&item) {
                self.place_memory(copy.id, Hit { item, ..hit });
            }
            return;
        }
        let own = memory_hit(cx, memory, true);
        let (mut newer, mut others) = (Vec::new(), Vec::new());
        for link in &own.conflicts {
            let other = cx.memory(link.other_end(id)).map(|other| cx.as_known(other));
            let Some(other) = other.filter(|other| cx.is_in_scope(other) && cx.may_name(other)) else {
                continue;
            };
            let item = Item::Memory(other.id);
            if newer.len() + others.len() + 1 < self.memories_left && self.placed.insert(item) {
                let is_newer = link.relationship == Relationship::Updates && link.target == id;
                let body = Body::Memory(memory_hit(cx, other, false));
                let side = if is_newer { &mut newer } else { &mut others };
                let implied = Hit {
                    wording: hit.wording,
                    ..Hit::implied(item, hit.score)
                };
                side.push(Entry::new(implied, body));
            }
        }
        let own = Entry::new(hit, Body::Memory(own));
        for entry in newer.into_iter().chain([own]).chain(others) {
            self.push(entry);
        }
    }

    fn place_turn(&mut self, id: TurnId, hit: Hit) {
        let cx = self.cx;
        let Some(turn) = exchange::read(cx, id).filter(|turn| !exchange::is_idle(turn)) else {
            return;
        };
        self.placed.insert(hit.item);
        let other = exchange::other_side(cx, &turn).and_then(|other| self.other_side(other));
        let other = other.map(|other| Box::new(exchange::context(cx, other)));
        let is_echo = exchange::is_echo(cx, &turn);
        let turn = exchange::hit(cx, turn, hit.superseded);
        let is_demoted = is_echo || turn.superseded && !cx.request.looks_back();
        let entry = Entry::new(hit, Body::Turn(Box::new(turn), other));
        if !is_demoted {
            self.push(entry);
        } else if self.demoted.len() <= cx.request.limit {
            self.demoted.push(entry);
        }
    }

    /// The other side of a placed turn, if it is shown with it.
    fn other_side(&mut self, id: TurnId) -> Option<Turn> {
        // A gateway that asks for no excerpts predates other sides, and would show them as unranked hits.
        self.cx.request.excerpt_bytes?;
        let item = Item::Turn(id);
        let is_free = !self.placed.contains(&item) && self.represented.insert(id);
        // An order to a coding agent misleads without its outcome.
        let is_outcome = super::episodes::episode(self.cx, item).is_some_and(|episode| episode.answer == Some(id));
        let is_detailed = self.rank < self.cx.tuning.two_sided_hits.min(self.cx.request.limit / 2);
        if !is_free || !(is_detailed || is_outcome || self.cx.is_for_prompt()) {
            return None;
        }
        let turn = exchange::read(self.cx, id)?;
        let is_useful = !exchange::is_filler(&turn) && !exchange::is_echo(self.cx, &turn);
        (is_useful && self.placed.insert(item)).then_some(turn)
    }

    fn push(&mut self, mut entry: Entry) {
        if self.cx.request.was_shown(entry.hit.item) {
            return;
        }
        match &mut entry.body {
            Body::Memory(hit) => {
                self.memories_left = self.memories_left.saturating_sub(1);
                self.text_bytes += hit.memory.content.len();
            }
            Body::Turn(..) if self.turns_left == 0 => return self.more = true,
            Body::Turn(hit, other) => {
                other.take_if(|_| self.turns_left < 2);
                self.turns_left -= 1 + usize::from(other.is_some());
                self.text_bytes += hit.turn.text.len() + other.as_ref().map_or(0, |other| other.turn.text.len());
            }
        }
        if self.cx.admits(entry.hit.item) {
            self.line_bytes += super::budget::least_line_bytes(&entry, self.cx.request.excerpt_bytes);
        }
        self.entries.push(entry);
    }

    /// What matched neither word nor meaning never ranks above what did.
    fn follow_links(&mut self) {
        let cx = &self.contexts[0];
        let request = cx.request;
        let depth_max = request.depth.max(request.expand_depth);
        let mut room = self.memories_left + request.expand_depth as usize * request.limit;
        if depth_max == 0 || room == 0 || self.is_full() {
            return;
        }
        let walk = Walk {
            depth_max,
            closed_too: request.closed_too() || request.known_at.is_some(),
            scheduled_too: request.scheduled_too() || request.known_at.is_some(),
            now: request.at(),
            projects: cx.projects.clone(),
            may_cross: false,
        };
        let best = self.entries.first().map_or(0.0, |entry| entry.hit.score);
        for reached in walk.from(cx.rows, &self.seeds) {
            let item = Item::Memory(reached.memory.id);
            let memory = cx.as_known(reached.memory);
            let is_wanted = cx.holds(&memory) && cx.has_type(&memory) && cx.is_in_scope(&memory);
            let is_bare = request.compact && is_extracted(&memory);
            if !is_wanted || is_bare || request.was_shown(item) || !self.placed.insert(item) {
                continue;
            }
            let mut supporting = memory_hit(cx, memory, false);
            supporting.path = Some(reached.path);
            let hit = Hit::implied(item, best * reached.strength_millionths as f32 / 1e6);
            self.entries.push(Entry::new(hit, Body::Memory(supporting)));
            room -= 1;
            if room == 0 {
                break;
            }
        }
    }
}

/// All that a section says except its path. One that has ended or is in a conflict is shown for itself.
fn copy_key(memory: &Memory) -> Option<[String; 4]> {
    let attributes = &memory.attributes;
    let path = attributes.document()?;
    let text = memory.content.strip_prefix(path)?;
    let status = attributes.page_status().unwrap_or_default();
    // Without a heading, only its path tells what a section is about.
    let name = if text.starts_with('\n') {
        path.rsplit('/').next()?
    } else {
        ""
    };
    let key = [&memory.scope.project_key(), status, name, text].map(str::to_owned);
    Some(key).filter(|_| memory.valid_to.is_none() && memory.open_conflict_count == 0)
}

pub(super) fn memory_hit(cx: &Context<'_>, mut memory: Memory, matches: bool) -> Box<MemoryHit> {
    let conflicts: Vec<Link> = match cx.request.known_at {
        Some(by) => conflicts_known_by(cx.rows, &memory, by),
        None => conflicts_at(cx.rows, &memory, false),
    };
    let recorded_by = cx.request.recorded_by().filter(|by| memory.updated_at > *by);
    if let Some(by) = recorded_by {
        let mut versions = cx.rows.versions(memory.id, Memory::VERSIONS_KEPT_MAX as usize);
        let known = versions.iter().position(|version| version.recorded_at <= by);
        versions.truncate(known.map_or(usize::MAX, |at| at + 1));
        if let Some(version) = versions.pop() {
            (memory.label, memory.content) = (version.label, version.content);
            (memory.tags, memory.attributes, memory.facts) = (version.tags, version.attributes, version.facts);
            (memory.kind, memory.version) = (version.kind, version.version);
        }
    }
    Box::new(MemoryHit {
        learned_later: recorded_by.is_some_and(|by| memory.recorded_at > by),
        memory,
        conflicts,
        matches,
        path: None,
        passage_start: None,
        replaces: None,
    })
}
