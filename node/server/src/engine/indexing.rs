//! Between the applied state and the recall indexes: tells them what each applied entry changed, and reads whole tenants
//! and single items for who asks.

mod parts;
pub(crate) mod stored;
mod upkeep;

pub(crate) use parts::PartScan;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use waggle_domain::base::id::{Item, MemoryId, TenantId, TurnId};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::unit::Unit;
use waggle_domain::graph::memory::{Evidence, Memory, Vector};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::{Command, ShardCommand};
use waggle_domain::state::outcome::Effects;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::{Home, IndexCache, Source};
use waggle_recall::index::Document;
use waggle_recall::project::Summaries;
use waggle_shard::ApplyObserver;
use waggle_store::{Database, Fault};

use super::agenda::Agenda;
use super::arrivals::Arrivals;

/// Turns that one memory is shown together with.
const TURNS_OF_A_MEMORY_MAX: usize = 32;
/// Further tenants are found by the next search of all.
const WRITTEN_MAX: usize = 4_096;

/// Documents of the tenants of one shard.
pub(crate) struct RowSource<'a> {
    database: &'a Database,
    shard: ShardId,
    /// Whether a user's message was read that lacks its sentence vectors.
    pub(crate) lacks_sentences: Cell<bool>,
}

impl<'a> RowSource<'a> {
    pub(crate) fn new(database: &'a Database, shard: ShardId) -> Self {
        Self {
            database,
            shard,
            lacks_sentences: Cell::new(false),
        }
    }

    fn note_missing_sentences(&self, turn: &Turn, document: &Document) {
        let lacks = |vector: &Vector| crate::engine::embed::passages::lacks_sentences(turn, vector);
        if !self.lacks_sentences.get() && document.vector.as_ref().is_some_and(lacks) {
            self.lacks_sentences.set(true);
        }
    }

    fn of_item(&self, rows: TenantRows<'_>, item: Item, is_load: bool) -> Option<Document> {
        let turn = match item {
            Item::Memory(id) => return Some(of_one_memory(rows, &rows.memory(id)?)),
            Item::Turn(id) => rows.turn(id)?,
        };
        let document = with_vector(rows, Document::of_turn(&turn));
        if is_load {
            self.note_missing_sentences(&turn, &document);
        }
        Some(document)
    }
}

fn of_memory(memory: &Memory, evidence: &[Evidence]) -> Document {
    let observed_at = evidence
        .first()
        .map_or(memory.recorded_at, |evidence| evidence.observed_at);
    let from_turns = evidence
        .iter()
        .filter_map(|evidence| evidence.turn.as_ref().map(|span| span.turn))
        .take(TURNS_OF_A_MEMORY_MAX)
        .collect();
    let (session, agent_key) = (&memory.scope.session_id, memory.scope.agent_key());
    let further = |other: &dyn Fn(&Evidence) -> String, own: &str| -> Vec<String> {
        let names: BTreeSet<String> = evidence.iter().map(other).collect();
        names
            .into_iter()
            .filter(|name| !name.is_empty() && name != own)
            .collect()
    };
    Document {
        also_sessions: further(&|evidence| evidence.scope.session_id.clone(), session),
        also_agent_keys: further(&|evidence| evidence.scope.agent_key(), &agent_key),
        ..Document::of_memory(memory, from_turns, observed_at)
    }
}

/// One memory, as a change of it is indexed.
fn of_one_memory(rows: TenantRows<'_>, memory: &Memory) -> Document {
    let evidence = rows.evidence_of(memory, Memory::EVIDENCE_KEPT_MAX as usize);
    let evidence: Vec<Evidence> = evidence.into_iter().map(|(_, evidence)| evidence).collect();
    with_vector(rows, of_memory(memory, &evidence))
}

fn with_vector(rows: TenantRows<'_>, document: Document) -> Document {
    let item = document.item;
    let vector = rows.vector(item);
    let awaits = vector.is_none() && rows.awaits_vector(item);
    document.with_vector(vector, awaits)
}

/// A page of documents that are neighbours in the order of their items, with their vectors.
fn with_vectors(rows: TenantRows<'_>, documents: Vec<Document>) -> Vec<Document> {
    let (Some(first), Some(last)) = (documents.first(), documents.last()) else {
        return documents;
    };
    let mut vectors = rows.vectors_between(first.item, last.item, documents.len());
    documents
        .into_iter()
        .map(|document| {
            let vector = vectors.remove(&document.item);
            let awaits = vector.is_none() && rows.awaits_vector(document.item);
            document.with_vector(vector, awaits)
        })
        .collect()
}

impl RowSource<'_> {
    /// Memories in the order of their ids, then turns in the order of theirs, which is the order of time.
    fn read_page(&self, tenant: &TenantId, last: Option<Item>, limit: usize) -> Result<Vec<Document>, Fault> {
        self.database.read(self.shard, |tables| {
            let rows = TenantRows::new(tables, tenant);
            let turns_after = |after: Option<TurnId>| {
                let turns = rows.turns_after(after, limit);
                let documents = with_vectors(rows, turns.iter().map(Document::of_turn).collect());
                for (turn, document) in turns.iter().zip(&documents) {
                    self.note_missing_sentences(turn, document);
                }
                documents
            };
            let memories_after = |after: Option<MemoryId>| {
                let memories = rows.memories_after(after, limit);
                let evidence = rows.evidence_of_neighbours(&memories, Memory::EVIDENCE_KEPT_MAX as usize);
                let documents = memories.iter().zip(&evidence);
                with_vectors(
                    rows,
                    documents
                        .map(|(memory, evidence)| of_memory(memory, evidence))
                        .collect(),
                )
            };
            if let Some(Item::Turn(turn)) = last {
                return turns_after(Some(turn));
            }
            let after = match last {
                Some(Item::Memory(memory)) => Some(memory),
                _ => None,
            };
            let memories = memories_after(after);
            if memories.is_empty() {
                turns_after(None)
            } else {
                memories
            }
        })
    }
}

impl Source for RowSource<'_> {
    type Error = Fault;

    fn page(&self, tenant: &TenantId, after: Option<&Document>, limit: usize) -> Result<Vec<Document>, Fault> {
        let last = after.map(|document| document.item);
        super::corrupt::skip_corrupt_turns(self.database, self.shard, tenant, last, limit, |last, limit| {
            self.read_page(tenant, last, limit)
        })
    }

    fn document(&self, tenant: &TenantId, item: Item) -> Result<Option<Document>, Fault> {
        self.database.read(self.shard, |tables| {
            self.of_item(TenantRows::new(tables, tenant), item, false)
        })
    }

    fn summaries(&self, tenant: &TenantId, documents: &[Document]) -> Summaries {
        let mut summaries = Summaries::default();
        let read = self.database.read(self.shard, |tables| {
            summaries = Summaries::of_documents(TenantRows::new(tables, tenant), documents);
        });
        match read {
            // A corrupt turn counts as absent, as in the rest of the index.
            Ok(()) | Err(Fault::MalformedRow { .. }) => summaries,
            // Each list then reads these rows itself, and reports the fault if it lasts.
            Err(_) => Summaries::default(),
        }
    }
}

/// Tells loaded indexes what changed. Called on the apply thread of the shard before anybody is answered, so a caller's next
/// read finds what it wrote.
pub(crate) struct IndexObserver {
    indexes: Arc<IndexCache>,
    database: Arc<Database>,
    /// Tenants whose items wait for vectors, told to the background task.
    late: OnceLock<tokio::sync::mpsc::Sender<(ShardId, TenantId)>>,
    /// Shards where tenants may wait that were not announced one by one.
    unheard: Mutex<BTreeSet<ShardId>>,
    /// The tenants that have been written to, for the job that stores indexes.
    pub(crate) written: Mutex<BTreeSet<Home>>,
    pub(crate) agenda: Arc<Agenda>,
    pub(crate) arrivals: Arc<Arrivals>,
}

impl IndexObserver {
    pub(crate) fn new(indexes: Arc<IndexCache>, database: Arc<Database>) -> Self {
        Self {
            indexes,
            database,
            late: OnceLock::new(),
            unheard: Mutex::default(),
            written: Mutex::default(),
            agenda: Arc::default(),
            arrivals: Arc::default(),
        }
    }

    /// Shards to be looked through for tenants that wait. Whoever takes them puts those back that could not be read.
    pub(crate) fn take_unheard(&self) -> BTreeSet<ShardId> {
        std::mem::take(&mut *self.unheard.lock())
    }

    /// A shard whose rows came by another way than its log.
    pub(crate) fn look_through(&self, shard: ShardId) {
        self.unheard.lock().insert(shard);
    }

    fn announce(&self, shard: ShardId, tenant: TenantId) {
        if let Some(late) = self.late.get()
            && late.try_send((shard, tenant)).is_err()
        {
            self.look_through(shard);
        }
    }

    /// Where to announce tenants with items that wait for vectors.
    pub(crate) fn announce_late_vectors(&self, to: tokio::sync::mpsc::Sender<(ShardId, TenantId)>) {
        // Set once at start; a second call would be a mistake of ours and changes nothing.
        let _ = self.late.set(to);
    }
}

impl IndexObserver {
    /// Rows came or went as a whole: indexes that were not preloaded are built again on their next use, and what waits for
    /// vectors goes on waiting here.
    fn moved(&self, shard: ShardId, unit: &Unit) {
        let preloaded = self.arrivals.finish(shard, unit);
        self.indexes
            .forget_where(|home| home.shard == shard && unit.contains(&home.tenant) && !preloaded.contains_key(home));
        for (home, changed) in &preloaded {
            self.indexes.changed_in(home, changed, |_| None);
        }
        match self.database.view(shard).tenants_of(unit) {
            Ok(tenants) => tenants.into_iter().for_each(|tenant| self.announce(shard, tenant)),
            Err(fault) => tracing::error!(%fault, "look for tenants that arrived"),
        }
    }
}

impl ApplyObserver for IndexObserver {
    fn committed(&self, shard: ShardId, commands: &[Command]) {
        self.agenda.committed(shard, commands);
        for command in commands {
            if let Command::Shard(ShardCommand::MoveStep(step)) = command {
                self.arrivals.committed(shard, step);
            }
        }
    }

    fn applied(&self, shard: ShardId, _log_index: u64, effects: &[Effects]) {
        for effects in effects {
            if let Some(unit) = &effects.moved {
                self.moved(shard, unit);
            }
            let Some(tenant) = &effects.tenant else { continue };
            if !effects.changed.is_empty() {
                let home = Home {
                    shard,
                    tenant: tenant.clone(),
                };
                let mut written = self.written.lock();
                if written.len() < WRITTEN_MAX && !written.contains(&home) {
                    written.insert(home.clone());
                }
                drop(written);
                self.indexes.changed_in(&home, &effects.changed, |item| {
                    self.database
                        .read(shard, |tables| parts::parts_of(TenantRows::new(tables, tenant), item))
                        .ok()?
                });
            }
            if effects.awaiting_vectors {
                self.announce(shard, tenant.clone());
            }
        }
    }

    fn replaced(&self, shard: ShardId) {
        self.agenda.replaced(shard);
        self.arrivals.replaced(shard);
        self.indexes.forget_where(|home| home.shard == shard);
        self.look_through(shard);
    }
}
