//! Large files beside a log that must be synced at once.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// Bytes that may wait for the disk.
const BYTES_PER_SYNC: usize = 1 << 20;

/// A file that goes to the disk while it is written. One that went there in one piece at the end would keep the log's syncs,
/// and with them every writer, waiting for as long as that takes.
pub(crate) struct PacedWriter {
    file: File,
    unsynced_bytes: usize,
}

impl PacedWriter {
    /// A new file, or an empty one instead of what was there.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let file = File::create(path)?;
        Ok(Self {
            file,
            unsynced_bytes: 0,
        })
    }

    /// Ends when all of it and its length are on the disk.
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
