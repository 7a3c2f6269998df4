//! The records of one export as a graph: what the pages (vault, bundle, HTML) need to see at once.
//!
//! Held in bytes, so it has a bound. Links with a missing end are left out: no page ever shows one.

use std::collections::BTreeMap;

use waggle_domain::base::id::{LinkId, MemoryId, TurnId};
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::{Memory, Tombstone};
use waggle_domain::graph::record::{MemoryRecord, Record};
use waggle_domain::graph::transcript::Turn;

/// More records than a page can be made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the export contains more than {max} {what}; narrow it by project, agent or session, or use a backup")]
pub struct TooManyRecords {
    /// Of what.
    pub what: &'static str,
    /// The bound.
    pub max: usize,
}

/// The long texts of a record.
fn text_bytes(record: &Record) -> usize {
    match record {
        Record::Memory(record) => {
            let memory = &record.memory;
            let aliases: usize = memory.aliases.iter().map(|alias| alias.text.len()).sum();
            let evidence: usize = record.evidence.iter().map(|(_, evidence)| evidence.text.len()).sum();
            let versions: usize = record.versions.iter().map(|version| version.content.len()).sum();
            memory.content.len() + aliases + evidence + versions
        }
        Record::Turn(turn, _) => turn.text.len(),
        _ => 0,
    }
}

/// Memories, links and turns by id.
#[derive(Clone, Debug, Default)]
pub struct Graph {
    memories: BTreeMap<MemoryId, MemoryRecord>,
    links: BTreeMap<LinkId, Link>,
    links_of: BTreeMap<MemoryId, Vec<LinkId>>,
    turns: BTreeMap<TurnId, Turn>,
    tombstones: BTreeMap<MemoryId, Tombstone>,
    redirects: BTreeMap<MemoryId, MemoryId>,
}

impl Graph {
    /// Most memories of a page.
    pub const MEMORIES_MAX: usize = 100_000;
    /// Most links of a page.
    pub const LINKS_MAX: usize = 1_000_000;
    /// Most turns of a page.
    pub const TURNS_MAX: usize = 1_000_000;

    /// Most bytes of text of a page, all versions and evidence of its memories included.
    pub const TEXT_BYTES_MAX: usize = 512 << 20;

    /// Collects the records, in any order.
    pub fn collect(records: impl IntoIterator<Item = Record>) -> Result<Self, TooManyRecords> {
        let mut graph = Self::default();
        let mut bytes = 0_usize;
        for record in records {
            bytes = bytes.saturating_add(text_bytes(&record));
            if bytes > Self::TEXT_BYTES_MAX {
                return Err(TooManyRecords {
                    what: "bytes of text",
                    max: Self::TEXT_BYTES_MAX,
                });
            }
            match record {
                Record::Memory(record) => {
                    graph.memories.insert(record.memory.id, *record);
                }
                Record::Link(link) => {
                    graph.links.insert(link.id, *link);
                }
                Record::Turn(turn, _) => {
                    graph.turns.insert(turn.id, *turn);
                }
                Record::Tombstone(id, tombstone) => {
                    graph.tombstones.insert(id, tombstone);
                }
                Record::Redirect(redirect) => {
                    graph.redirects.insert(redirect.from, redirect.to);
                }
                Record::Session(_) => {}
            }
            graph.check_bounds()?;
        }
        graph.index_links();
        Ok(graph)
    }

    /// Adds the graph of another project.
    pub fn join(&mut self, other: Self) -> Result<(), TooManyRecords> {
        self.memories.extend(other.memories);
        self.links.extend(other.links);
        self.links_of.extend(other.links_of);
        self.redirects.extend(other.redirects);
        self.check_bounds()
    }

    fn check_bounds(&self) -> Result<(), TooManyRecords> {
        let counts = [
            ("memories", self.memories.len(), Self::MEMORIES_MAX),
            ("links", self.links.len(), Self::LINKS_MAX),
            ("turns", self.turns.len(), Self::TURNS_MAX),
            ("marks of erased memories", self.tombstones.len(), Self::LINKS_MAX),
            ("merged ids", self.redirects.len(), Self::LINKS_MAX),
        ];
        match counts.into_iter().find(|(_, count, max)| count > max) {
            Some((what, _, max)) => Err(TooManyRecords { what, max }),
            None => Ok(()),
        }
    }

    fn index_links(&mut self) {
        let memories = &self.memories;
        self.links
            .retain(|_, link| memories.contains_key(&link.source) && memories.contains_key(&link.target));
        for (id, link) in &self.links {
            self.links_of.entry(link.source).or_default().push(*id);
            if link.target != link.source {
                self.links_of.entry(link.target).or_default().push(*id);
            }
        }
    }

    /// Every memory, by id.
    pub fn memories(&self) -> impl Iterator<Item = &MemoryRecord> {
        self.memories.values()
    }

    /// How many memories there are.
    pub fn memory_count(&self) -> usize {
        self.memories.len()
    }

    /// One memory in full.
    pub fn record(&self, id: MemoryId) -> Option<&MemoryRecord> {
        self.memories.get(&id)
    }

    /// The current version of one memory.
    pub fn memory(&self, id: MemoryId) -> Option<&Memory> {
        self.memories.get(&id).map(|record| &record.memory)
    }

    /// Every link, by id.
    pub fn links(&self) -> impl Iterator<Item = &Link> {
        self.links.values()
    }

    /// The links at a memory, both directions, by id.
    pub fn links_of(&self, id: MemoryId) -> impl Iterator<Item = &Link> {
        let ids = self.links_of.get(&id).map(Vec::as_slice).unwrap_or_default();
        ids.iter().filter_map(|id| self.links.get(id))
    }

    /// The links that start at a memory, by id.
    pub fn links_from(&self, id: MemoryId) -> impl Iterator<Item = &Link> {
        self.links_of(id).filter(move |link| link.source == id)
    }

    /// One turn.
    pub fn turn(&self, id: TurnId) -> Option<&Turn> {
        self.turns.get(&id)
    }

    /// Whether the id was erased.
    pub fn is_erased(&self, id: MemoryId) -> bool {
        self.tombstones.contains_key(&id)
    }

    /// What a merged id stands for now.
    pub(crate) fn merged_into(&self, id: MemoryId) -> Option<MemoryId> {
        self.redirects.get(&id).copied()
    }
}
