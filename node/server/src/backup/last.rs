//! When the last complete backup of the whole cluster began. Every node keeps a copy, so the metric survives restarts.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use waggle_config::identity::{self, Access, IdentityError};
use waggle_domain::base::time::Millis;

pub(crate) struct LastBackup {
    file: PathBuf,
    at: Mutex<Option<Millis>>,
}

impl LastBackup {
    pub(crate) fn load(cluster_dir: &Path) -> Self {
        let file = cluster_dir.join("last-backup");
        let at = std::fs::read_to_string(&file)
            .ok()
            .and_then(|text| text.trim().parse().ok());
        Self {
            file,
            at: Mutex::new(at.map(Millis)),
        }
    }

    pub(crate) fn get(&self) -> Option<Millis> {
        *self.at.lock()
    }

    /// Blocks.
    pub(crate) fn set(&self, at: Millis) -> Result<(), IdentityError> {
        *self.at.lock() = Some(at);
        identity::write(&self.file, format!("{}\n", at.0).as_bytes(), Access::Everyone)
    }
}
