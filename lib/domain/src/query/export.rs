//! Reading a graph out, record by record, from tables that stand still: sessions, turns, memories, links, redirects,
//! tombstones, each by id. The same rows give the same records in the same order.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Bound;

use crate::base::id::{LinkId, MemoryId, TurnId};
use crate::base::order::Order as _;
use crate::base::scope::name_key;
use crate::graph::link::Link;
use crate::graph::memory::Memory;
use crate::graph::record::{MemoryRecord, Record, Redirect};
use crate::graph::transcript::{Session, Turn};
use crate::state::tables::typed::TenantRows;

/// Rows read at once.
const ROWS_AT_ONCE: usize = 128;

/// Which part of a tenant: empty fields choose nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExportScope {
    /// Only this project.
    pub project: String,
    /// Only what this agent gave evidence for or spoke in.
    pub agent_id: String,
    /// Only what rests on this session.
    pub session_id: String,
}

impl ExportScope {
    fn is_everything(&self) -> bool {
        self.project_key().is_none() && self.agent_key().is_none() && self.session_id.is_empty()
    }

    fn project_key(&self) -> Option<String> {
        Some(name_key(&self.project)).filter(|key| !key.is_empty())
    }

    fn agent_key(&self) -> Option<String> {
        Some(name_key(&self.agent_id)).filter(|key| !key.is_empty())
    }
}

/// Which sorts of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExportKinds {
    /// Sessions and turns.
    pub transcripts: bool,
    /// Memories and links.
    pub graph: bool,
    /// Tombstones; only without a scope, because an erased memory has none.
    pub tombstones: bool,
}

impl ExportKinds {
    /// Everything.
    pub const ALL: Self = Self {
        transcripts: true,
        graph: true,
        tombstones: true,
    };
}

/// A walk over the records of a tenant.
pub struct Export<'a> {
    rows: TenantRows<'a>,
    scope: ExportScope,
    /// Of all names of the project, because two that were joined keep their rows.
    project_keys: Option<Vec<String>>,
    /// With a project, from the first record on. The walk then reads no row of another project.
    own: Option<OwnIds>,
    agent_key: Option<String>,
    kinds: ExportKinds,
    stage: Stage,
    ready: VecDeque<Record>,
}

#[derive(Default)]
struct OwnIds {
    turns: BTreeSet<TurnId>,
    memories: BTreeSet<MemoryId>,
    links: BTreeSet<LinkId>,
}

impl OwnIds {
    fn of(rows: TenantRows<'_>, project_keys: &[String]) -> Self {
        let mut own = Self::default();
        for key in project_keys {
            own.turns.extend(rows.turns_of_project(key));
            for (_, id) in rows.memories_of_project(key, None, usize::MAX) {
                own.memories.insert(id);
                own.links
                    .extend(rows.links_from(id, usize::MAX).iter().map(|link| link.id));
            }
        }
        own
    }
}

/// The next rows of these IDs.
fn page_of<Id: Ord + Copy, T>(ids: &BTreeSet<Id>, after: Option<Id>, read: impl Fn(Id) -> Option<T>) -> Vec<T> {
    let later = ids.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
    later.filter_map(|id| read(*id)).take(ROWS_AT_ONCE).collect()
}

enum Stage {
    Start,
    Sessions(Option<(String, String)>),
    Turns(Option<TurnId>),
    Memories(Option<MemoryId>),
    Links(Option<LinkId>),
    Redirects(Option<MemoryId>),
    Tombstones(Option<MemoryId>),
    Done,
}

impl<'a> Export<'a> {
    /// Before the first record.
    pub fn new(rows: TenantRows<'a>, scope: ExportScope, kinds: ExportKinds) -> Self {
        Self {
            rows,
            project_keys: scope
                .project_key()
                .map(|key| [rows.other_names(&key), vec![key]].concat()),
            own: None,
            agent_key: scope.agent_key(),
            scope,
            kinds,
            stage: Stage::Start,
            ready: VecDeque::new(),
        }
    }

    /// Only these turns and memories of the scope, and the links among those memories. It reads no other rows of their kind.
    #[must_use]
    pub fn select(mut self, memories: &BTreeSet<MemoryId>, turns: &BTreeSet<TurnId>) -> Self {
        let rows = self.rows;
        turns
            .iter()
            .filter_map(|id| rows.turn(*id))
            .for_each(|turn| self.add_turn(turn));
        let found = memories.iter().filter_map(|id| rows.memory(*id));
        let found: Vec<Memory> = found.filter(|memory| self.contains(memory)).collect();
        let inside: BTreeSet<MemoryId> = found.iter().map(|memory| memory.id).collect();
        let mut links: Vec<Link> = inside.iter().flat_map(|id| rows.links_from(*id, usize::MAX)).collect();
        links.retain(|link| inside.contains(&link.target));
        links.order_by_key(|link| link.id);
        let records = found
            .into_iter()
            .map(|memory| Record::Memory(Box::new(memory_record(rows, memory))));
        self.ready.extend(records);
        self.ready
            .extend(links.into_iter().map(|link| Record::Link(Box::new(link))));
        self.stage = Stage::Done;
        self
    }

    fn add_turn(&mut self, turn: Turn) {
        if self.has(&turn.scope) {
            let message = self.rows.message_of(turn.id);
            self.ready.push_back(Record::Turn(Box::new(turn), message));
        }
    }

    /// Reads on until something is ready or nothing is left.
    fn fill(&mut self) {
        while self.ready.is_empty() {
            let stage = std::mem::replace(&mut self.stage, Stage::Done);
            self.stage = match stage {
                Stage::Start => self.start(),
                Stage::Sessions(after) if self.kinds.transcripts => self.read_sessions(after),
                Stage::Sessions(_) => Stage::Turns(None),
                Stage::Turns(after) if self.kinds.transcripts => self.read_turns(after),
                Stage::Turns(_) => Stage::Memories(None),
                Stage::Memories(after) if self.kinds.graph => self.read_memories(after),
                Stage::Memories(_) => Stage::Links(None),
                Stage::Links(after) if self.kinds.graph => self.read_links(after),
                Stage::Links(_) => Stage::Redirects(None),
                Stage::Redirects(after) if self.kinds.graph => self.read_redirects(after),
                Stage::Redirects(_) => Stage::Tombstones(None),
                Stage::Tombstones(after) if self.kinds.tombstones && self.scope.is_everything() => {
                    self.read_tombstones(after)
                }
                Stage::Tombstones(_) | Stage::Done => return,
            };
        }
    }

    fn start(&mut self) -> Stage {
        let Some(mut keys) = self.project_keys.clone() else {
            return Stage::Sessions(None);
        };
        keys.sort();
        keys.dedup();
        self.own = Some(OwnIds::of(self.rows, &keys));
        if self.kinds.transcripts {
            for key in &keys {
                for session in self.rows.sessions(Some(key), usize::MAX) {
                    self.add_session(session);
                }
            }
        }
        Stage::Turns(None)
    }

    fn add_session(&mut self, session: Session) {
        let has_agent = |agent: &String| session.agents.iter().any(|name| name_key(name) == *agent);
        let is_named = self.scope.session_id.is_empty() || self.scope.session_id == session.session_id;
        if is_named && self.agent_key.as_ref().is_none_or(has_agent) {
            self.ready.push_back(Record::Session(session));
        }
    }

    fn read_sessions(&mut self, after: Option<(String, String)>) -> Stage {
        let page = self.rows.sessions_after(after.as_ref(), ROWS_AT_ONCE);
        let Some((project, last)) = page.last() else {
            return Stage::Turns(None);
        };
        let next = Stage::Sessions(Some((project.clone(), last.session_id.clone())));
        for (_, session) in page {
            self.add_session(session);
        }
        next
    }

    fn read_turns(&mut self, after: Option<TurnId>) -> Stage {
        let page = match &self.own {
            Some(own) => page_of(&own.turns, after, |id| self.rows.turn(id)),
            None => self.rows.turns_after(after, ROWS_AT_ONCE),
        };
        let Some(last) = page.last() else {
            return Stage::Memories(None);
        };
        let next = Stage::Turns(Some(last.id));
        page.into_iter().for_each(|turn| self.add_turn(turn));
        next
    }

    fn read_memories(&mut self, after: Option<MemoryId>) -> Stage {
        let page = match &self.own {
            Some(own) => page_of(&own.memories, after, |id| self.rows.memory(id)),
            None => self.rows.memories_after(after, ROWS_AT_ONCE),
        };
        let Some(last) = page.last() else {
            return Stage::Links(None);
        };
        let next = Stage::Memories(Some(last.id));
        for memory in page {
            if self.contains(&memory) {
                let record = memory_record(self.rows, memory);
                self.ready.push_back(Record::Memory(Box::new(record)));
            }
        }
        next
    }

    fn read_links(&mut self, after: Option<LinkId>) -> Stage {
        let page = match &self.own {
            Some(own) => page_of(&own.links, after, |id| self.rows.link(id)),
            None => self.rows.links_after(after, ROWS_AT_ONCE),
        };
        let Some(last) = page.last() else {
            return Stage::Redirects(None);
        };
        let next = Stage::Links(Some(last.id));
        for link in page {
            let inside = |end| self.rows.memory(end).is_some_and(|memory| self.contains(&memory));
            if inside(link.source) && inside(link.target) {
                self.ready.push_back(Record::Link(Box::new(link)));
            }
        }
        next
    }

    /// A merged id belongs where the memory is that it leads to.
    fn read_redirects(&mut self, after: Option<MemoryId>) -> Stage {
        let page = self.rows.redirects_after(after, ROWS_AT_ONCE);
        let Some((last, _)) = page.last() else {
            return Stage::Tombstones(None);
        };
        let next = Stage::Redirects(Some(*last));
        for (from, to) in page {
            let memory = || self.rows.resolved(to).is_some_and(|memory| self.contains(&memory));
            if self.scope.is_everything() || memory() {
                self.ready.push_back(Record::Redirect(Redirect { from, to }));
            }
        }
        next
    }

    fn read_tombstones(&mut self, after: Option<MemoryId>) -> Stage {
        let page = self.rows.tombstones_after(after, ROWS_AT_ONCE);
        let Some((last, _)) = page.last() else {
            return Stage::Done;
        };
        let next = Stage::Tombstones(Some(*last));
        self.ready
            .extend(page.into_iter().map(|(id, tombstone)| Record::Tombstone(id, tombstone)));
        next
    }

    fn has_project(&self, key: &String) -> bool {
        self.project_keys.as_ref().is_none_or(|keys| keys.contains(key))
    }

    fn has(&self, scope: &crate::base::scope::Scope) -> bool {
        self.has_project(&scope.project_key())
            && (self.scope.session_id.is_empty() || self.scope.session_id == scope.session_id)
            && self.agent_key.as_ref().is_none_or(|key| *key == scope.agent_key())
    }

    /// A memory belongs to its project, and to every agent and session that gave evidence for it.
    fn contains(&self, memory: &Memory) -> bool {
        if self.has(&memory.scope) {
            return true;
        }
        let in_project = self.has_project(&memory.scope.project_key());
        if !in_project || (self.scope.session_id.is_empty() && self.agent_key.is_none()) {
            return false;
        }
        let evidence = self.rows.evidence(memory.id, evidence_max());
        evidence.iter().any(|(_, evidence)| self.has(&evidence.scope))
    }
}

impl Iterator for Export<'_> {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        self.fill();
        self.ready.pop_front()
    }
}

/// A memory with all that belongs to it alone.
pub fn memory_record(rows: TenantRows<'_>, memory: Memory) -> MemoryRecord {
    let mut evidence = rows.evidence(memory.id, evidence_max());
    evidence.reverse();
    let most = usize::try_from(Memory::VERSIONS_KEPT_MAX).unwrap_or(usize::MAX);
    let mut versions = rows.versions(memory.id, most);
    versions.reverse();
    let usage = rows.usage(memory.id);
    MemoryRecord {
        memory,
        evidence,
        versions,
        usage,
    }
}

fn evidence_max() -> usize {
    usize::try_from(Memory::EVIDENCE_KEPT_MAX).unwrap_or(usize::MAX)
}
