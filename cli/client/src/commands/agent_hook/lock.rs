//! Lets the hooks of one conversation take turns.
//!
//! A client may send the first prompt while its start hook still waits for the gateway. Each hook rewrites the conversation's
//! state, so the slower one would erase what the other has noted, such as the lines that the model has already read.

use std::fs::{File, TryLockError};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};

use super::spool::create_parent;
use crate::commands::curate::pause;

/// No hook holds the lock while it waits for the gateway.
const WAIT_MAX: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(10);

/// Waits for the hook that holds the lock. Closing the file releases it, so a killed hook holds nobody up.
pub(super) fn acquire(path: &Path) -> Result<File> {
    let file = create(path).with_context(|| format!("create the lock {}", path.display()))?;
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::WouldBlock) if Instant::now() < deadline => pause(POLL),
            Err(TryLockError::WouldBlock) => bail!("an earlier hook of this conversation is still running"),
            Err(TryLockError::Error(error)) => return Err(error).with_context(|| format!("lock {}", path.display())),
        }
    }
}

fn create(path: &Path) -> std::io::Result<File> {
    create_parent(path)?;
    // Truncating renews the time by which idle locks are pruned.
    File::create(path)
}
