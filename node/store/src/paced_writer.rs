//! Writes large files with incremental syncs, like RocksDB's `bytes_per_sync`.
//!
//! Syncing a large file once, at the end, would delay the syncs of the write-ahead log on the same disk, and so every client
//! write, until the whole file is flushed. Here fewer than [`BYTES_PER_SYNC`] bytes are unsynced after each successful write.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// The number of unsynced bytes that triggers a sync.
const BYTES_PER_SYNC: usize = 1 << 20;

/// A file that is synced periodically while it is written. It is durable only after [`Self::finish`].
pub(crate) struct PacedWriter {
    file: File,
    unsynced_bytes: usize,
}

impl PacedWriter {
    /// Creates the file, or truncates an existing one.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let file = File::create(path)?;
        Ok(Self {
            file,
            unsynced_bytes: 0,
        })
    }

    /// Blocks until the data and the metadata of the file, including its length, are on disk.
    pub(crate) fn finish(self) -> io::Result<()> {
        self.file.sync_all()
    }
}

impl Write for PacedWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        self.unsynced_bytes += written;
        if self.unsynced_bytes >= BYTES_PER_SYNC {
            self.file.sync_data()?;
            self.unsynced_bytes = 0;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}
