//! The index of one tenant: words, vectors and the columns that filters look at. Derived from the replicated state and
//! equal to a rebuild of it at every search (I-24). One owner changes it; searching takes a shared reference and finds the
//! same answer on every replica.
//!
//! It must not keep text, know other tenants, or read a clock. `waggle-node` feeds and asks it.

mod authors;
mod by_time;
mod centring;
mod chains;
mod columns;
mod compact;
mod conditions;
mod conversations;
mod document;
mod encoding;
mod explain;
mod external;
mod filter;
mod interner;
mod lanes;
mod meaning;
mod metadata;
mod names;
mod nearest;
mod newest;
mod origins;
mod query;
mod ranking;
mod rows;
mod runs;
mod scoring;
mod scratch;
mod search;
mod sections;
mod segments;
mod selection;
mod slots;
mod statements;
mod terms;
mod top;
mod turns;
mod wording;

use std::collections::HashMap;
use std::hash::BuildHasher as _;

use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::{Item, TurnId};
use waggle_language::text;

use crate::lexical::{Lexicon, each_bit};
use chains::{Chains, NO_CHAIN};
use columns::{Also, Columns, Lists, NEVER, Row, flag};
use conversations::Said;
use names::{Names, Speakers};
use runs::Column as _;
pub use search::Focus;
use segments::Segments;
use slots::Slots;
use terms::Words;
use waggle_vectors::stored::StoredRows;
use waggle_vectors::{NO_ROW, Vectors};

pub use conditions::{Condition, TagFilter, tags_like_conditions};
pub use document::Document;
pub(crate) use encoding::{Body, Rows};
pub use external::{Candidates, External};
pub use metadata::metadata_tags;
pub(crate) use newest::ListedActivity;
pub(crate) use origins::Origin;
pub use query::{
    Categories, Counts, Filter, Hit, IndexAnswer, IndexQuery, Items, Preferences, QueryVector, StateFilter,
};
pub(crate) use statements::{Scored, Statement};
pub(crate) use turns::IndexedTurn;

/// Number of what the index does to a text. A change of the analysis or of what is indexed is a new version, and indexes
/// saved under another one are built again.
pub(crate) const INDEX_VERSION: u32 = 7;

/// Everything that recall knows of one tenant.
pub struct TenantIndex {
    model: String,
    dimensions: usize,
    /// Vectors are not kept here.
    external: bool,
    slots: Slots,
    columns: Columns,
    /// One bit a slot.
    alive: Vec<u64>,
    /// One bit a slot, set for a memory.
    memories: Vec<u64>,
    dead: usize,
    total_length: u64,
    awaiting: usize,
    /// Living items with an end of validity.
    ended: usize,
    /// One bit a slot, set where it has or had such an end.
    ending: Vec<u64>,
    /// The latest beginning of validity that any memory ever had here.
    latest_start: i64,
    /// Bytes of the boxed columns.
    boxed: usize,
    lexicon: Lexicon,
    vectors: Vectors,
    /// The further vectors of long texts. A slot's rows there are a linked list: its first row by slot, and the next by row.
    passages: Vectors,
    first_parts: Vec<u32>,
    next_parts: Vec<u32>,
    said: Said,
    /// Whether any of its items ever had no project.
    has_projectless: bool,
    names: Names,
    chains: Chains,
    /// Slots of the memories that came from a turn, which may itself be absent.
    memories_of: HashMap<TurnId, Vec<u32>>,
    speakers: Speakers,
    /// The rows of `vectors` and `passages` that stay in files.
    pub(crate) stored: StoredRows,
    /// The rows that were in RAM when it was opened from its files.
    pub(crate) opened_rows: usize,
    statements: parking_lot::Mutex<statements::Statements>,
    /// Set in an index that holds nothing itself, and answers from others.
    segments: Segments,
    /// Items were left out for lack of room.
    pub(crate) is_cut: bool,
}

impl TenantIndex {
    /// An empty index for the vectors of one model. Vectors of another model, or of other dimensions, are treated as
    /// absent: two models are never compared.
    pub fn new(model: &str, dimensions: usize) -> Self {
        Self {
            model: model.to_owned(),
            dimensions,
            external: false,
            slots: Slots::default(),
            columns: Columns::default(),
            alive: Vec::new(),
            memories: Vec::new(),
            dead: 0,
            total_length: 0,
            awaiting: 0,
            ended: 0,
            ending: Vec::new(),
            latest_start: i64::MIN,
            boxed: 0,
            lexicon: Lexicon::new(),
            vectors: Vectors::new(dimensions),
            passages: Vectors::new(dimensions),
            first_parts: Vec::new(),
            next_parts: Vec::new(),
            said: Said::default(),
            has_projectless: false,
            names: Names::new(),
            chains: Chains::default(),
            memories_of: HashMap::new(),
            speakers: Speakers::default(),
            stored: StoredRows::default(),
            opened_rows: 0,
            statements: parking_lot::Mutex::default(),
            segments: Segments::default(),
            is_cut: false,
        }
    }

    /// The model whose vectors it holds.
    pub fn model(&self) -> &str {
        &self.model
    }

    /// Living items.
    pub fn len(&self) -> usize {
        self.sum(|index| index.slots.len())
    }

    /// Whether nothing lives in it.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether it lacks items that did not fit into the node's budget.
    pub fn is_cut(&self) -> bool {
        self.is_cut
    }

    /// The slot of an item that lives in this segment.
    fn slot_of(&self, item: Item) -> Option<u32> {
        self.slots.find(item, &self.columns.item)
    }

    /// Whether it holds the item.
    pub fn contains(&self, item: Item) -> bool {
        self.with_slot(item, |_, _| ()).is_some()
    }

    /// The items that have this handle; more than one only by a collision.
    pub fn with_handle(&self, handle: Handle) -> Vec<Item> {
        let level = handle.0.trailing_zeros() as u8;
        self.gather(|index| {
            let slots = each_bit(&index.alive).filter(|slot| index.columns.sample_level[*slot as usize] == level);
            let items = slots.map(|slot| index.columns.item[slot as usize]);
            items.filter(|item| handle_of(*item) == handle).collect()
        })
    }

    /// Items with a vector.
    pub fn vector_count(&self) -> usize {
        self.sum(|index| index.vectors.len())
    }

    /// Items whose vector is to come.
    pub fn awaiting_count(&self) -> usize {
        self.sum(|index| index.awaiting)
    }

    /// Items that a filter leaves and that still wait for their vector.
    pub fn awaiting_in_scope(&self, filter: &Filter) -> usize {
        self.sum(|index| {
            let mut bits = Vec::new();
            if index.awaiting > 0 {
                filter::Compiled::new(filter, &index.names).mark(index, &mut bits);
            }
            index.awaiting_among(&bits)
        })
    }

    fn awaiting_among(&self, bits: &[u64]) -> usize {
        if self.awaiting == 0 {
            return 0;
        }
        each_bit(bits)
            .filter(|slot| self.columns.flags[*slot as usize] & flag::AWAITS_VECTOR != 0)
            .count()
    }

    /// Adds a document or replaces what it was before. Costs what the document costs, whatever the size of the index.
    pub fn upsert(&mut self, document: &Document) {
        self.upsert_analyzed(document, None);
    }

    /// `words` come from this index's [`Self::analyzer`].
    pub(crate) fn upsert_analyzed(&mut self, document: &Document, words: Option<&Words>) {
        let speaker = match document.speaker.as_str() {
            "" if document.kind.is_none() => text::speaker_of(&document.text).unwrap_or(""),
            given => given,
        };
        let when = document.when();
        let fingerprint = self.lexicon.hasher.hash_one((
            (
                &document.namespace,
                &document.project_key,
                &document.session,
                &document.agent_key,
                speaker,
            ),
            (&document.label, &document.text, &document.aliases, &document.tags),
            (when, document.turn_index, &document.from_turns, document.kind.is_none()),
            (&document.also_sessions, &document.also_agent_keys),
        ));
        let slot = match self.slot_of(document.item) {
            Some(slot) if self.columns.fingerprint[slot as usize] == fingerprint => slot,
            known => {
                if known.is_some() {
                    self.remove(document.item);
                }
                match words {
                    Some(words) => self.insert(document, speaker, words, fingerprint),
                    None => self.insert(document, speaker, &self.analyzer().words(document), fingerprint),
                }
            }
        };
        self.set_changeable(slot, document);
    }

    /// What changes without touching the words: validity, kind, confidence, vector.
    fn set_changeable(&mut self, slot: u32, document: &Document) {
        let at = slot as usize;
        self.set_summary(at, None);
        self.columns.kind[at] = document.kind.map_or(0, |kind| kind.number());
        self.columns.confidence[at] = document.confidence;
        self.columns.valid_from[at] = document.valid_from.0;
        self.ended -= usize::from(self.columns.valid_to[at] != NEVER);
        let end = document.valid_to.map_or(NEVER, |end| end.0);
        if self.columns.valid_to[at] != end {
            self.columns.valid_to[at] = end;
        }
        self.ended += usize::from(self.columns.valid_to[at] != NEVER);
        if document.valid_to.is_some() {
            set_bit(&mut self.ending, slot);
        }
        if document.kind.is_some() {
            self.latest_start = self.latest_start.max(document.valid_from.0);
        }
        self.columns.recorded_at[at] = document.recorded_at.0;

        let vector = document
            .vector
            .as_ref()
            .filter(|vector| vector.model == self.model && vector.has_rows_of(self.dimensions))
            .map(|vector| (&vector.components, f32::from_bits(vector.scale_bits)))
            .filter(|(_, scale)| scale.is_finite() && *scale > 0.0);
        match vector {
            Some((components, scale)) if !self.external => self.set_vectors(slot, components, scale),
            _ => self.set_vectors(slot, &[], 0.0),
        }
        let awaits = document.awaits_vector && vector.is_none();
        let awaited = self.columns.flags[at] & flag::AWAITS_VECTOR != 0;
        self.columns.flags[at] &= !flag::AWAITS_VECTOR;
        if awaits {
            self.columns.flags[at] |= flag::AWAITS_VECTOR;
        }
        self.awaiting = self.awaiting + usize::from(awaits) - usize::from(awaited);
    }

    fn insert(&mut self, document: &Document, speaker: &str, words: &Words, fingerprint: u64) -> u32 {
        let slot = self.columns.len() as u32;
        let (length, flags, when) = (words.length, words.flags, document.when().0);
        self.post_words(slot, words);
        let mut row = Row {
            item: document.item,
            flags,
            kind: document.kind.map_or(0, |kind| kind.number()),
            confidence: document.confidence,
            namespace: self.names.namespaces.number(&document.namespace),
            project: self.names.projects.number(&document.project_key),
            session: self.names.sessions.number(&document.session),
            agent: self.names.agents.number(&document.agent_key),
            author: self.names.authors.number(document.author().unwrap_or_default()),
            speaker: self.names.speakers.number(speaker),
            valid_from: document.valid_from.0,
            valid_to: NEVER,
            when,
            recorded_at: document.recorded_at.0,
            length,
            sample_level: handle_of(document.item).0.trailing_zeros() as u8,
            fingerprint,
            turn_index: document.turn_index.unwrap_or(u32::MAX),
            chain: NO_CHAIN,
            vector_row: NO_ROW,
            lists: Lists {
                tags: document
                    .memory_tags()
                    .iter()
                    .map(|tag| self.names.tags.number(&tag.to_lowercase()))
                    .collect(),
                from_turns: document.from_turns.clone().into_boxed_slice(),
                also: also(document, &mut self.names),
            }
            .boxed(),
            summary: None,
        };
        self.speakers.add(row.speaker, speaker);
        self.link(slot, &mut row);
        self.total_length += u64::from(length);
        self.columns.push(row);
        set_bit(&mut self.alive, slot);
        self.slots.insert(slot, &self.columns.item);
        slot
    }

    /// Finds its neighbours and, for a memory, its turns.
    fn link(&mut self, slot: u32, row: &mut Row) {
        row.chain = NO_CHAIN;
        self.has_projectless |= row.project == 0;
        if row.kind != 0 {
            set_bit(&mut self.memories, slot);
        }
        if row.turn_index != u32::MAX {
            row.chain = self.chains.insert((row.project, row.session), row.turn_index, slot);
        }
        self.said.add(slot, row, self.names.agents.name(row.agent));
        let Some(lists) = &row.lists else { return };
        self.boxed += lists.boxed_bytes();
        for turn in &lists.from_turns {
            self.memories_of.entry(*turn).or_default().push(slot);
        }
    }

    /// Takes an item out, at once; its slot is reclaimed by [`Self::compact_if_needed`]. Returns whether it was there.
    pub fn remove(&mut self, item: Item) -> bool {
        let Some(slot) = self.slots.remove(item, &self.columns.item) else {
            return false;
        };
        let at = slot as usize;
        if let Some(word) = self.alive.get_mut(at / 64) {
            *word &= !(1 << (slot % 64));
        }
        self.dead += 1;
        self.set_summary(at, None);
        self.statements.get_mut().remove(&self.columns.fingerprint[at]);
        self.total_length -= u64::from(self.columns.length[at]);
        self.set_vectors(slot, &[], 0.0);
        if self.columns.flags[at] & flag::AWAITS_VECTOR != 0 {
            self.awaiting -= 1;
        }
        self.ended -= usize::from(self.columns.valid_to[at] != NEVER);
        self.speakers.remove(self.columns.speaker[at]);
        self.said.remove(slot, self.columns.chain[at]);
        self.chains
            .remove(self.columns.chain[at], self.columns.turn_index[at], slot);
        let Some(lists) = self.columns.lists[at].take() else {
            return true;
        };
        self.boxed -= lists.boxed_bytes();
        for turn in lists.from_turns {
            if let Some(memories) = self.memories_of.get_mut(&turn) {
                memories.retain(|memory| *memory != slot);
                if memories.is_empty() {
                    self.memories_of.remove(&turn);
                }
            }
        }
        true
    }

    /// For an index that has been loaded, and will grow slowly from now on.
    pub(crate) fn shrink(&mut self) {
        self.lexicon.shrink();
        self.columns.shrink();
        self.vectors.shrink();
        self.passages.shrink();
        self.first_parts.shrink();
        self.next_parts.shrink();
    }

    /// Bytes held, for the budget of the node: counted, not measured, and within some 10 % of the truth.
    pub fn resident_bytes(&self) -> usize {
        size_of::<Self>()
            + self.slots.resident_bytes()
            + self.columns.resident_bytes()
            + self.boxed
            + self.statement_bytes()
            + (self.alive.capacity() + self.memories.capacity() + self.ending.capacity()) * 8
            + self.lexicon.resident_bytes()
            + self.vectors.resident_bytes()
            + self.passages.resident_bytes()
            + self.first_parts.resident_bytes()
            + self.next_parts.resident_bytes()
            + self.said.resident_bytes()
            + self.names.resident_bytes()
            + self.chains.resident_bytes()
            + self.memories_of.capacity() * 8 / 7 * 41
            + self.memories_of.len() * 16
    }
}

/// What a memory with evidence of several sessions or agents belongs to beside the first.
fn also(document: &Document, names: &mut Names) -> Option<Box<Also>> {
    if document.also_sessions.is_empty() && document.also_agent_keys.is_empty() {
        return None;
    }
    Some(Box::new(Also {
        sessions: document
            .also_sessions
            .iter()
            .map(|name| names.sessions.number(name))
            .collect(),
        agents: document
            .also_agent_keys
            .iter()
            .map(|name| names.agents.number(name))
            .collect(),
    }))
}

fn handle_of(item: Item) -> Handle {
    match item {
        Item::Memory(id) => Handle::of(&id.bytes()),
        Item::Turn(id) => Handle::of(&id.bytes()),
    }
}

fn set_bit(bits: &mut Vec<u64>, slot: u32) {
    let word = slot as usize / 64;
    if bits.len() <= word {
        bits.resize(word + 1, 0);
    }
    bits[word] |= 1 << (slot % 64);
}
