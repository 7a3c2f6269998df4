//! This node's cached copy of the placement.
//!
//! Its version only increases. Readers get an immutable snapshot without locking (read-copy-update), and jobs can watch for new
//! versions. The placement is also written to a file, so that a restarted node can serve while the meta shard is unreachable.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use arc_swap::{ArcSwap, Guard};
use tokio::sync::watch;
use waggle_config::identity::{self, Access, IdentityError};
use waggle_domain::cluster::meta::{ClusterId, Placement};
use waggle_domain::state::tables::Row;
use waggle_proto::log::{RowKind, decode_row, encode_row};

/// The newest placement that this node has learned.
pub(crate) struct PlacementCache {
    current: ArcSwap<Placement>,
    version: watch::Sender<u64>,
    file: PathBuf,
    /// Serialises `learn`, so that the version check, the swap and the file write of two updates do not interleave.
    write_lock: Mutex<()>,
}

impl PlacementCache {
    pub(crate) fn new(placement: Placement, file: PathBuf) -> Self {
        let (version, _) = watch::channel(placement.version);
        Self {
            current: ArcSwap::from_pointee(placement),
            version,
            file,
            write_lock: Mutex::new(()),
        }
    }

    /// Reads the placement that an earlier process saved. Returns `None` if the file is missing, unreadable or from another
    /// cluster.
    pub(crate) fn read(file: &PathBuf, cluster: ClusterId) -> Option<Placement> {
        let bytes = std::fs::read(file).ok()?;
        match decode_row(RowKind::Placement, &bytes) {
            Ok(Row::Placement(placement)) if placement.cluster == cluster => Some(placement),
            _ => {
                tracing::warn!(file = %file.display(), "the cached placement is unusable; fetching it again");
                None
            }
        }
    }

    pub(crate) fn load(&self) -> Guard<Arc<Placement>> {
        self.current.load()
    }

    /// Adopts `placement` if it belongs to this cluster and is newer, and returns whether it did. Blocks on file I/O. The placement
    /// takes effect in memory first, even if the write then stalls or fails.
    pub(crate) fn learn(&self, placement: &Placement) -> Result<bool, IdentityError> {
        let _write_lock = self.write_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let cached = self.current.load();
        if placement.cluster != cached.cluster || placement.version <= cached.version {
            return Ok(false);
        }
        self.current.store(Arc::new(placement.clone()));
        self.version.send_replace(placement.version);
        self.persist(placement)?;
        Ok(true)
    }

    /// Writes the cache file. Blocks on file I/O.
    pub(crate) fn persist(&self, placement: &Placement) -> Result<(), IdentityError> {
        identity::write(
            &self.file,
            &encode_row(&Row::Placement(placement.clone())),
            Access::Owner,
        )
    }

    /// Subscribes to changes of the placement's version.
    pub(crate) fn watch(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }
}
