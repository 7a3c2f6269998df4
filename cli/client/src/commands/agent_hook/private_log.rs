//! An append-only log of the hashed words that a conversation's later messages must not repeat.
//!
//! The conversation's state has them too, but a hook that runs without the lock can overwrite it with an older copy.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::Path;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use waggle_formats::foreign::PrivateWords;

use super::spool::create_parent;

/// What one prompt added. Known words are left out, so the limit of `PrivateWords` also bounds the log.
#[derive(Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) private: PrivateWords,
    pub(super) secrets: PrivateWords,
}

/// Skips a line that a crash or a full disk has cut short.
pub(super) fn read(path: &Path) -> Vec<Entry> {
    let text = fs::read_to_string(path).unwrap_or_default();
    text.lines().flat_map(serde_json::from_str).collect()
}

pub(super) fn append(path: &Path, entry: &Entry) -> Result<()> {
    if *entry == Entry::default() {
        return Ok(());
    }
    create_parent(path)?;
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut file = options.create(true).append(true).open(path)?;
    // One write keeps concurrent entries apart, and the leading line break ends a line that was cut short.
    let line = format!("\n{}", serde_json::to_string(entry)?);
    file.write_all(line.as_bytes())?;
    Ok(file.sync_data()?)
}
