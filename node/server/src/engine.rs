//! What every call uses: the replicas, the database, the placement, the indexes, the encoder, the clock.

pub(crate) mod agenda;
mod arrivals;
mod corrupt;
pub(crate) mod disks;
pub(crate) mod embed;
pub(crate) mod in_place;
pub(crate) mod indexes;
pub(crate) mod indexing;
pub(crate) mod kept_files;
pub(crate) mod leader_eligibility;
pub(crate) mod load;
pub(crate) mod move_board;
pub(crate) mod peers;
pub(crate) mod permits;
pub(crate) mod placement_cache;
mod propose;
pub(crate) mod qdrant;
pub(crate) mod reads;
pub(crate) mod repair;
pub(crate) mod reranker;
pub(crate) mod stalls;
mod thread_safety;
pub(crate) mod verifier;
pub(crate) mod watches;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use waggle_config::checked::embedding::EmbeddingConfig;
use waggle_config::format;
use waggle_config::limits::TENANTS_MAX;
use waggle_config::runtime::clock::Clock;
use waggle_config::runtime::places::Places;
use waggle_domain::base::format::{FormatRange, FormatVersion};
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{NodeId, Placement, ShardId, Slot};
use waggle_domain::cluster::placement::moves::MoveState;
use waggle_domain::cluster::unit::MoveId;
use waggle_domain::state::moving::Access;
use waggle_domain::state::outcome::Rejection;
use waggle_domain::state::tables::ReadTables;
use waggle_domain::state::tables::typed::{self, TenantRows};
use waggle_recall::cache::IndexCache;
use waggle_recall::rank::Tuning;
use waggle_shard::{Position, ShardHandle, Shards};
use waggle_store::{Database, RaftStore};

use crate::error::CallError;
use disks::Disks;
use embed::Embedder;
use move_board::MoveBoard;
use peers::Peers;
use permits::Permits;
use placement_cache::PlacementCache;

/// The author of a node's own commands.
pub(crate) const SYSTEM: &str = "system";
/// Above this a text takes more than some ten milliseconds of a processor.
const LONG_TEXT_BYTES: usize = 16 * 1024;

/// Sizes and times of a node's work.
#[derive(Clone, Debug)]
pub struct EngineOptions {
    /// Bytes that recall indexes may take, all tenants together.
    pub index_bytes_max: usize,
    /// Vectors in scope up to which a search compares all of them.
    pub exact_scan_max: usize,
    /// Threads that embed.
    pub encoder_threads: usize,
    /// Longest time that a write waits for its vectors; past it the text is committed first.
    pub embed_wait_max: Duration,
    /// Longest time of one call.
    pub call_time_max: Duration,
    /// Reads that may run at once; more wait.
    pub reads_max: usize,
    /// Tenants of the cluster.
    pub tenants_max: usize,
    /// The embedding model and the stemmed languages.
    pub embedding: EmbeddingConfig,
}

impl Default for EngineOptions {
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            index_bytes_max: 512 * 1024 * 1024,
            exact_scan_max: Tuning::default().exact_scan_max,
            encoder_threads: cores,
            embed_wait_max: Duration::from_millis(50),
            call_time_max: Duration::from_secs(30),
            // Reads block a thread each on RocksDB and the index, and are short; more threads than this only switch.
            reads_max: cores.saturating_mul(4),
            tenants_max: TENANTS_MAX,
            embedding: EmbeddingConfig::default(),
        }
    }
}

/// Shared by all calls.
pub(crate) struct Engine {
    pub(crate) node: NodeId,
    /// What this node advertises.
    pub(crate) address: String,
    pub(crate) last_backup: crate::backup::LastBackup,
    pub(crate) backup_reports: crate::backup::Reports,
    pub(crate) shards: Shards,
    pub(crate) storage: Arc<RaftStore>,
    pub(crate) database: Arc<Database>,
    pub(crate) placement: Arc<PlacementCache>,
    pub(crate) peers: Arc<Peers>,
    /// What the moves are doing that this node drives.
    pub(crate) moves: MoveBoard,
    pub(crate) agenda: Arc<agenda::Agenda>,
    pub(crate) arrivals: Arc<arrivals::Arrivals>,
    /// Shared from reading turns until their frames are in the log; exclusive for a removal. Otherwise the frame of an erased
    /// turn could enter the log after the index that a scrub purges.
    pub(crate) compressing: tokio::sync::RwLock<()>,
    pub(crate) qdrant: Arc<qdrant::Qdrant>,
    pub(crate) indexes: Arc<IndexCache>,
    pub(crate) stored: indexing::stored::StoredIndexes,
    pub(crate) embedder: Embedder,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) tuning: Tuning,
    pub(crate) reranker: std::sync::OnceLock<crate::Reranker>,
    pub(crate) options: EngineOptions,
    pub(crate) reads: Arc<Permits>,
    /// Long texts that are taken apart at the same time, one for each processor: more would only keep short calls waiting.
    pub(crate) long_texts: Arc<Permits>,
    /// Recall indexes that are loaded at the same time.
    pub(crate) loads: Arc<Semaphore>,
    /// Tenants whose projects are being loaded for a search that has stopped waiting.
    pub(crate) warming: Mutex<BTreeSet<waggle_recall::cache::Home>>,
    /// Exports in progress: each holds a view of the tables, which keeps old rows on disk.
    pub(crate) exports: Places,
    /// Ends the streams that last as long as a connection, so that the server in front can end.
    pub(crate) ending: CancellationToken,
    /// How the disks of the other nodes are, as last heard.
    pub(crate) disks: RwLock<Disks>,
    pub(crate) repair: repair::Repair,
    pub(crate) verifier: Arc<verifier::Verifier>,
    pub(crate) load: load::Load,
    /// When the disk was last full or stood still.
    pub(crate) unfit_at: Mutex<Option<Instant>>,
    /// When a shard was last refused because this node has no room for it.
    pub(crate) too_small_at: Mutex<Option<Instant>>,
    /// How far the clock is ahead of those of most nodes, if that is too much; else 0.
    pub(crate) clock_ahead_ms: AtomicI64,
    /// This node hands over all that it leads, because it ends.
    pub(crate) leaving: AtomicBool,
    /// What this release supports.
    pub(crate) formats: FormatRange,
    pub(crate) watches: watches::RecentWatches,
    pub(crate) section_guards: crate::rpc::documents::RecentGuards,
    pub(crate) erased_texts: crate::guards::erased_texts::RecentMatchers,
    /// The format that each shard's log is known to have activated.
    pub(crate) activated: Mutex<BTreeMap<ShardId, FormatVersion>>,
    /// The term in which this node, as each shard's leader, is known to have applied all earlier entries.
    pub(crate) caught_up_terms: Mutex<BTreeMap<ShardId, u64>>,
    pub(crate) in_place: in_place::InPlace,
    /// The cluster uses a format that this release does not support.
    pub(crate) outgrown: CancellationToken,
    /// A call has met a tenant whose restore is half applied.
    pub(crate) switch_waited_for: tokio::sync::Notify,
}

impl Engine {
    /// Whether a shard takes nothing but deletions: the disks of so many voters have reached their reserve that the rest is no
    /// majority. Else they would run full, and then not even a deletion could be committed. While the others have room, a leader
    /// without any goes on until they have taken its office.
    pub(crate) fn has_no_room(&self, shard: ShardId) -> bool {
        let is_full = self.database.is_below_reserve().unwrap_or(true);
        if is_full && !self.database.has_room_for_entries().unwrap_or(false) {
            return true;
        }
        let placement = self.placement.load();
        let Some(known) = placement.shard(shard) else {
            return is_full;
        };
        !self
            .disks
            .read()
            .have_room_for(&known.replicas, is_full.then_some(self.node))
    }

    /// Other nodes that did not answer when they were last asked.
    pub(crate) fn silent_nodes(&self) -> BTreeSet<NodeId> {
        self.disks.read().silent.keys().copied().collect()
    }

    /// Takes a placement if it is newer than the one that is known. Blocks on a file.
    pub(crate) fn learn(&self, placement: &Placement) {
        match self.placement.learn(placement) {
            Ok(true) => tracing::debug!(version = placement.version, "learned a placement"),
            Ok(false) => {}
            // What is known counts; the file only saves the next start from asking.
            Err(error) => tracing::warn!(%error, "the placement was not saved"),
        }
        crate::status::warn_if_gone(self);
        if let Err(unsupported) = format::check(self.placement.load().format, self.formats)
            && !self.outgrown.is_cancelled()
        {
            tracing::error!(%unsupported, "this node must exit");
            self.outgrown.cancel();
        }
    }

    /// The replica of a shard, for reading or writing its rows. A damaged one sends the caller to the leader.
    pub(crate) fn shard(&self, shard: ShardId) -> Result<ShardHandle, CallError> {
        let handle = self.replica(shard)?;
        if !self.stands_aside(&handle) {
            return Ok(handle);
        }
        let leader = handle.status().leader.map(|(_, member)| member.node);
        Err(CallError::not_leader(
            leader.filter(|node| *node != self.node.0).unwrap_or(0),
        ))
    }

    /// The replica of a shard in any condition, for work on the replica itself.
    pub(crate) fn replica(&self, shard: ShardId) -> Result<ShardHandle, CallError> {
        self.shards.get(shard).ok_or_else(|| {
            let placement = self.placement.load();
            CallError::wrong_shard(shard.0, placement.version)
        })
    }

    /// The moment of a read: what is stored is never in its future. A leader whose clock was ahead has left stamps that
    /// another leader's clock reaches later (I-08), and a memory that was acknowledged holds from its stamp on.
    pub(crate) fn now(&self, rows: TenantRows<'_>) -> Millis {
        self.clock.wall().max(rows.last_stamp().wall)
    }

    /// An entry of the shard's log that everything read here so far is the result of: an answer that names it is never
    /// newer than it says. Blocks.
    pub(crate) fn applied_index(&self, shard: ShardId) -> Result<u64, CallError> {
        let failed = |fault: &dyn std::fmt::Display| CallError::halted("read the applied state", fault);
        let Some(bytes) = self.database.applied_state(shard).map_err(|fault| failed(&fault))? else {
            return Ok(0);
        };
        let position = Position::decode(&bytes).map_err(|malformed| failed(&malformed))?;
        Ok(position.applied.map_or(0, |entry| entry.index))
    }

    /// The rows of a tenant as they are now.
    pub(crate) fn with_rows<T>(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        read: impl FnOnce(TenantRows<'_>) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        let read = |tables: &dyn ReadTables| self.gated(shard, tenant, tables, read);
        match self.database.read(shard, read) {
            Ok(result) => self.still_here(shard, result)?,
            Err(fault) => Err(CallError::unreadable("read a tenant's rows", &fault)),
        }
    }

    /// What was read of a shard, if its replica has not left this node meanwhile: its rows go then, and whoever reads them would
    /// find nothing and believe it.
    fn still_here<T>(&self, shard: ShardId, read: T) -> Result<T, CallError> {
        self.shard(shard).map(|_| read)
    }

    /// Reads a tenant's rows in a view unless a move has closed them. The gate is looked at in the same view as the rows:
    /// whoever reads after the fence of a move sees the fence (I-12).
    pub(crate) fn gated<T>(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        tables: &dyn ReadTables,
        read: impl FnOnce(TenantRows<'_>) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        match access(tables, tenant, self.last_arrival(shard, tenant)) {
            Access::Open | Access::Noted(_) | Access::ReadOnly if TenantRows::new(tables, tenant).is_switching() => {
                self.switch_waited_for.notify_one();
                Err(Rejection::ShardMoving.into())
            }
            Access::Open | Access::Noted(_) | Access::ReadOnly => {
                read(TenantRows::new(&self.for_planning(tables), tenant))
            }
            Access::Closed => Err(Rejection::ShardMoving.into()),
            Access::Elsewhere(owner) => Err(Rejection::WrongShard { owner }.into()),
        }
    }

    /// The last move that brought a tenant to a shard, as far as the placement tells of it.
    fn last_arrival(&self, shard: ShardId, tenant: &TenantId) -> MoveId {
        let placement = self.placement.load();
        let arrivals = placement.moves.iter().filter(|known| {
            known.target == shard
                && known.unit.contains(tenant)
                && matches!(known.state, MoveState::Committed | MoveState::Done)
        });
        arrivals.map(|known| known.id).max().unwrap_or_default()
    }
}

/// What may be done with a tenant's rows. A replica that lags so much that it has not heard of the move which brought the
/// tenant here has none of them yet: a bounded read must not take that for an empty tenant.
fn access(tables: &dyn ReadTables, tenant: &TenantId, arrived: MoveId) -> Access {
    let gate = typed::gate(tables, Slot::of(tenant)).unwrap_or_default();
    if gate.last < arrived {
        return Access::Closed;
    }
    gate.access(tenant)
}

/// Tenants of a shard whose rows pass a filter. Blocks.
pub(crate) fn tenants_with(
    engine: &Engine,
    shard: ShardId,
    wanted: &dyn Fn(TenantRows<'_>) -> bool,
) -> Result<Vec<TenantId>, CallError> {
    let failed = |fault: waggle_store::Fault| CallError::unreadable("list the tenants of a shard", &fault);
    let placement = engine.placement.load();
    let view = engine.database.view(shard);
    let mut waiting = view.tenants().map_err(failed)?;
    waiting.retain(|tenant| placement.shard_of(tenant) == Some(shard) && wanted(TenantRows::new(&view, tenant)));
    view.check().map_err(failed)?;
    Ok(waiting)
}
