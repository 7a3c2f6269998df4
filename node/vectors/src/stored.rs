//! Rows that stay in segment files. They are read, not mapped, because an I/O error in a mapped file ends the process.

use std::fs::File;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use waggle_domain::base::id::Item;
use waggle_domain::graph::memory::Vector;
use xxhash_rust::xxh3::xxh3_64;

pub const CHECKSUM_BYTES: usize = 8;
/// Rows that a sequential reader takes at once.
const READ_AHEAD_MAX: usize = 256;

/// Reads an item's vector from the database, in place of a row that is damaged.
pub type Fallback = Arc<dyn Fn(Item) -> Option<Vector> + Send + Sync>;

/// It also covers the file's ID and the row's position, so that a misplaced row fails.
pub fn row_checksum(file_id: u64, position: usize, components: &[u8]) -> [u8; CHECKSUM_BYTES] {
    (xxh3_64(components) ^ file_id.wrapping_add(position as u64)).to_le_bytes()
}

/// The components of a row as it is stored, if they are intact.
pub fn checked_row(file_id: u64, position: usize, stored: &[u8]) -> Option<&[u8]> {
    let (components, checksum) = stored.split_last_chunk()?;
    (row_checksum(file_id, position, components) == *checksum).then_some(components)
}

/// The rows of one segment.
pub struct RowFile {
    pub file: File,
    pub id: u64,
    /// Where its rows begin.
    pub offset: u64,
    pub rows: usize,
}

/// The rows of all of an index's files, numbered through.
#[derive(Default)]
pub struct StoredRows {
    /// Each with the number of its first row.
    files: Vec<(usize, RowFile)>,
    pub fallback: Option<Fallback>,
    pub is_damaged: AtomicBool,
}

/// What one search has last read.
#[derive(Default)]
pub struct RowBuffer {
    /// The file's ID, and the position of the first row.
    from: Option<(u64, usize)>,
    bytes: Vec<u8>,
}

impl StoredRows {
    pub fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// Returns the number of its first row.
    pub fn add(&mut self, file: RowFile) -> usize {
        let first = self.files.last().map_or(0, |(first, last)| first + last.rows);
        self.files.push((first, file));
        first
    }

    /// The bytes of such a file stay on the disk until it is closed.
    pub fn has_deleted_file(&self) -> bool {
        let is_named = |file: &File| file.metadata().is_ok_and(|metadata| metadata.nlink() > 0);
        !self.files.iter().all(|(_, rows)| is_named(&rows.file))
    }

    /// The first `count` rows of an item, whose first row has this number. None if it has lost its vector meanwhile.
    pub fn read<'a>(
        &self,
        item: Item,
        (number, count): (usize, usize),
        dimensions: usize,
        buffer: &'a mut RowBuffer,
    ) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let stride = dimensions + CHECKSUM_BYTES;
        let skipped = self.fill(number, count, stride, buffer).unwrap_or_else(|| {
            self.is_damaged.store(true, Ordering::Relaxed);
            *buffer = RowBuffer::default();
            let vector = self.fallback.as_ref().and_then(|read| read(item));
            for row in vector
                .iter()
                .flat_map(|vector| vector.components.chunks_exact(dimensions))
            {
                buffer
                    .bytes
                    .extend(row.iter().map(|value| *value as u8).chain([0; CHECKSUM_BYTES]));
            }
            0
        });
        let rows = buffer.bytes.chunks_exact(stride).skip(skipped).take(count);
        rows.map(move |row| &row[..dimensions])
    }

    /// Returns how many rows of the buffer precede the wanted ones, or `None` if one of those is damaged.
    fn fill(&self, number: usize, count: usize, stride: usize, buffer: &mut RowBuffer) -> Option<usize> {
        let (first, rows) = &self.files[self
            .files
            .partition_point(|(first, _)| *first <= number)
            .checked_sub(1)?];
        let (position, held) = (number - first, buffer.bytes.len() / stride);
        let own = buffer.from.filter(|(id, _)| *id == rows.id);
        let skipped = match own.and_then(|(_, from)| position.checked_sub(from)) {
            Some(skipped) if skipped + count <= held => skipped,
            skipped => {
                let is_sequential = skipped.is_some_and(|skipped| skipped <= 2 * held);
                let ahead = if is_sequential { READ_AHEAD_MAX.min(2 * held) } else { 0 };
                buffer
                    .bytes
                    .resize(count.max(ahead.min(rows.rows - position)) * stride, 0);
                let offset = rows.offset + (position * stride) as u64;
                rows.file.read_exact_at(&mut buffer.bytes, offset).ok()?;
                buffer.from = Some((rows.id, position));
                0
            }
        };
        let mut wanted = (position..).zip(buffer.bytes.chunks_exact(stride).skip(skipped).take(count));
        wanted
            .all(|(position, row)| checked_row(rows.id, position, row).is_some())
            .then_some(skipped)
    }
}
