//! What a node knows of its own repair in place. Its files are beside the database, because that may not open.
//!
//! ```text
//! in-place     exists while the cluster's policy allows it
//! discard      every replica has been removed from its shard, so the next start sets the database aside; has the time
//! discarded    the same file afterwards
//! ```

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::RwLock;
use tokio_util::sync::CancellationToken;
use waggle_config::identity::{self, Access};
use waggle_domain::base::time::Millis;

/// Damage within this time after a repair points to the disk.
const RECURRENCE_DAYS: i64 = 30;

pub(crate) struct InPlace {
    dir: PathBuf,
    is_allowed: AtomicBool,
    /// Why the database does not open. The node then runs on an empty one, and hosts nothing.
    pub(crate) unopened: Option<String>,
    /// It has discarded its replicas, and the new ones do not all vote yet.
    pub(crate) is_catching_up: AtomicBool,
    /// The replicas that it would discard, or why it would not.
    pub(crate) offer: RwLock<Result<Vec<u64>, String>>,
    /// The process must start again.
    pub(crate) restart: CancellationToken,
}

impl InPlace {
    pub(crate) fn load(cluster_dir: &Path) -> Self {
        Self {
            dir: cluster_dir.to_owned(),
            is_allowed: cluster_dir.join("in-place").exists().into(),
            unopened: None,
            is_catching_up: false.into(),
            offer: RwLock::new(Ok(Vec::new())),
            restart: CancellationToken::new(),
        }
    }

    pub(crate) fn is_allowed(&self) -> bool {
        self.is_allowed.load(Ordering::Relaxed)
    }

    /// Blocks.
    pub(crate) fn allow(&self, is_allowed: bool) -> Result<(), String> {
        let file = self.dir.join("in-place");
        if is_allowed {
            identity::write(&file, b"1\n", Access::Owner).map_err(|error| error.to_string())?;
        } else if file.exists() {
            std::fs::remove_file(file).map_err(|error| error.to_string())?;
        }
        self.is_allowed.store(is_allowed, Ordering::Relaxed);
        Ok(())
    }

    /// Why this node must keep its damaged database. Blocks.
    pub(crate) fn obstacle(&self, now: Millis) -> Option<String> {
        if !self.is_allowed() {
            return Some("the cluster's policy does not set `in_place = true` under [repair]".to_owned());
        }
        let last = std::fs::read_to_string(self.dir.join("discarded")).ok()?;
        let last = Millis(last.trim().parse().unwrap_or(now.0));
        (now.0 - last.0 < RECURRENCE_DAYS * Millis::DAY)
            .then(|| format!("it was repaired at {last}, and is damaged again; if its disk is sound, remove its file cluster/discarded"))
    }

    /// Blocks.
    pub(crate) fn order_discard(&self, now: Millis) -> Result<(), String> {
        identity::write(
            &self.dir.join("discard"),
            format!("{}\n", now.0).as_bytes(),
            Access::Owner,
        )
        .map_err(|error| error.to_string())
    }

    pub(crate) fn is_discard_due(&self) -> bool {
        self.dir.join("discard").exists()
    }

    /// Blocks.
    pub(crate) fn finish_discard(&self) -> std::io::Result<()> {
        identity::rename(&self.dir.join("discard"), &self.dir.join("discarded"))?;
        std::fs::File::open(&self.dir)?.sync_all()
    }

    /// Why the node does not do its part.
    pub(crate) fn fault(&self) -> Option<String> {
        let copying = || "it has discarded its damaged replicas, and is receiving new ones".to_owned();
        self.unopened
            .clone()
            .or_else(|| self.is_catching_up.load(Ordering::Relaxed).then(copying))
    }
}
