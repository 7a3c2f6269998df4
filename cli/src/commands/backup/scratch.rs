//! A temporary directory for a restored backup.

use anyhow::{Context as _, Result};
use tempfile::TempDir;
use waggle_client::output::print_error;

pub(super) fn directory() -> Result<TempDir> {
    let dir = tempfile::tempdir().context("create a temporary directory")?;
    print_error(&format!(
        "if this is interrupted, delete the unencrypted copy in {}",
        dir.path().display()
    ));
    Ok(dir)
}
