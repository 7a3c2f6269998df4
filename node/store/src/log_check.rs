//! Looks for damage inside RocksDB's write-ahead log before it is replayed.
//!
//! Replay (`PointInTime`) ends at the first record that cannot be read. At the torn end of a log that is right: what
//! stands there was never acknowledged. In the middle it would drop acknowledged writes without a word, so the files are
//! read once more, and a start is refused when behind the stop there is proof that the stop was on the disk before.
//!
//! The proof is two records with Raft log entries: the one thread that writes them syncs the first before it writes the
//! second. Other records prove nothing, because apply also writes while a sync is in progress, and after a power loss
//! any subset of the unsynced pages may be on the disk.
//!
//! Format: blocks of 32 KiB; a record never crosses a block, long ones are split. Header: masked CRC-32C (4), length (2),
//! type (1) and, because files are used again, the low bytes of the log's number (4).
//! Source: `db/log_format.h` and `db/write_batch.cc` of RocksDB.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

const BLOCK_BYTES: usize = 32 << 10;
/// Header without the log's number.
const HEADER_BYTES: usize = 7;
const RECYCLABLE_HEADER_BYTES: usize = 11;
/// Longest record that is put together again; a batch of ours is far smaller.
const RECORD_BYTES_MAX: usize = 256 << 20;

/// Where the log cannot be read although more was written behind.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct WalCorruption {
    pub(crate) file: PathBuf,
    /// The first byte that replay would not read.
    pub(crate) offset: u64,
}

/// Reads every log file of the database in `directory`. `raft_log` is the number of the family with the Raft log.
pub(crate) fn find_corruption(directory: &Path, raft_log_family: u32) -> io::Result<Option<WalCorruption>> {
    for (log_number, path) in wal_files(directory)? {
        let mut scanner = WalScanner::new(log_number, raft_log_family);
        if let Some(offset) = scanner.scan_file(File::open(&path)?)? {
            return Ok(Some(WalCorruption { file: path, offset }));
        }
        if scanner.has_tail {
            tracing::warn!(file = %path.display(), offset = scanner.replay_end, "discarding the unreadable end of the write-ahead log; that is expected only after a crash");
        }
    }
    Ok(None)
}

/// The log files, oldest first, with the numbers that their headers hold: the low 32 bits of their own.
pub(crate) fn wal_files(directory: &Path) -> io::Result<Vec<(u32, PathBuf)>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        let log_number = path.file_stem().and_then(|stem| stem.to_str()?.parse::<u64>().ok());
        if let Some(log_number) = log_number.filter(|_| path.extension().is_some_and(|extension| extension == "log")) {
            files.push((log_number, path));
        }
    }
    files.sort_unstable();
    let truncate_number = |(log_number, path)| ((log_number & u64::from(u32::MAX)) as u32, path);
    Ok(files.into_iter().map(truncate_number).collect())
}

/// A write batch in a log file.
#[cfg(feature = "planted-bugs")]
pub(crate) struct Record {
    pub(crate) start: u64,
    pub(crate) end: u64,
    pub(crate) sequence: u64,
}

/// The batches of a log up to the first place that cannot be read, or belongs to an older use of the file.
#[cfg(feature = "planted-bugs")]
pub(crate) fn records(log: &[u8], log_number: u32) -> Vec<Record> {
    let (mut found, mut pending) = (Vec::new(), None::<Record>);
    for (block_index, block) in log.chunks(BLOCK_BYTES).enumerate() {
        let mut at = 0;
        while block.len() - at >= RECYCLABLE_HEADER_BYTES {
            let Some(fragment) = parse_fragment(block.get(at..).unwrap_or_default(), log_number) else {
                return found;
            };
            let start = (block_index * BLOCK_BYTES + at) as u64;
            at += fragment.encoded_len;
            if matches!(fragment.kind, FragmentKind::Full | FragmentKind::First) {
                // A batch begins with its sequence number.
                let sequence = fragment
                    .payload
                    .first_chunk::<8>()
                    .map_or(u64::MAX, |bytes| u64::from_le_bytes(*bytes));
                pending = Some(Record {
                    start,
                    end: start,
                    sequence,
                });
            }
            if matches!(fragment.kind, FragmentKind::Full | FragmentKind::Last)
                && let Some(record) = pending.take()
            {
                found.push(Record {
                    end: (block_index * BLOCK_BYTES + at) as u64,
                    ..record
                });
            }
        }
    }
    found
}

/// One log file.
struct WalScanner {
    log_number: u32,
    raft_log_family: u32,
    /// Where replay would stop.
    replay_end: Option<u64>,
    /// The record that is being put together behind the stop.
    record: Vec<u8>,
    in_record: bool,
    raft_batch_seen: bool,
    is_corrupt: bool,
    /// Something of this use of the file is at or behind the stop.
    has_tail: bool,
}

/// A piece of a record with a right sum.
struct Fragment<'a> {
    kind: FragmentKind,
    payload: &'a [u8],
    encoded_len: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FragmentKind {
    Full,
    First,
    Middle,
    Last,
    /// Of the format, and no data.
    Metadata,
}

impl WalScanner {
    fn new(log_number: u32, raft_log_family: u32) -> Self {
        Self {
            log_number,
            raft_log_family,
            replay_end: None,
            record: Vec::new(),
            in_record: false,
            raft_batch_seen: false,
            is_corrupt: false,
            has_tail: false,
        }
    }

    /// Where the damage is, if there is any.
    fn scan_file(&mut self, mut file: File) -> io::Result<Option<u64>> {
        let mut block = Vec::with_capacity(BLOCK_BYTES);
        let mut start = 0_u64;
        loop {
            block.clear();
            let read = file.by_ref().take(BLOCK_BYTES as u64).read_to_end(&mut block)?;
            if read == 0 {
                return Ok(None);
            }
            self.scan_block(&block, start);
            if self.is_corrupt {
                return Ok(self.replay_end);
            }
            start += read as u64;
        }
    }

    fn scan_block(&mut self, block: &[u8], start: u64) {
        let mut at = 0;
        // What is left of a block and too short for a header of ours is filled up and says nothing.
        while self.replay_end.is_none() && block.len() - at >= RECYCLABLE_HEADER_BYTES {
            match parse_fragment(block.get(at..).unwrap_or_default(), self.log_number) {
                Some(fragment) => at += fragment.encoded_len,
                None => {
                    self.replay_end = Some(start + at as u64);
                    self.has_tail = block[at + HEADER_BYTES..].starts_with(&self.log_number.to_le_bytes());
                }
            }
        }
        if self.replay_end.is_none() {
            return;
        }
        // Behind the stop lengths are not trusted: every position may be the next record.
        while !self.is_corrupt && block.len().saturating_sub(at) >= RECYCLABLE_HEADER_BYTES {
            let rest = block.get(at..).unwrap_or_default();
            match parse_fragment(rest, self.log_number).filter(|_| is_recyclable(rest)) {
                Some(fragment) => {
                    at += fragment.encoded_len;
                    self.reassemble(fragment.kind, fragment.payload);
                }
                None => at += 1,
            }
        }
    }

    /// A piece behind the stop.
    fn reassemble(&mut self, kind: FragmentKind, payload: &[u8]) {
        self.has_tail = true;
        match kind {
            FragmentKind::Full | FragmentKind::First => {
                self.record.clear();
                self.in_record = true;
            }
            FragmentKind::Middle | FragmentKind::Last => {}
            FragmentKind::Metadata => return,
        }
        if self.record.len() + payload.len() > RECORD_BYTES_MAX {
            self.in_record = false;
        }
        if !self.in_record {
            return;
        }
        self.record.extend_from_slice(payload);
        if matches!(kind, FragmentKind::Full | FragmentKind::Last) {
            self.in_record = false;
            if writes_family(&self.record, self.raft_log_family) {
                self.is_corrupt = self.raft_batch_seen;
                self.raft_batch_seen = true;
            }
        }
    }
}

fn is_recyclable(header: &[u8]) -> bool {
    header.get(6).is_some_and(|kind| matches!(kind, 5..=8 | 11 | 131))
}

/// The piece at the front of `bytes`, if its sum is right and it belongs to this log.
fn parse_fragment(bytes: &[u8], log_number: u32) -> Option<Fragment<'_>> {
    let (checksum, rest) = bytes.split_first_chunk::<4>()?;
    let (length, rest) = rest.split_first_chunk::<2>()?;
    let kind = *rest.first()?;
    let length = usize::from(u16::from_le_bytes(*length));
    let (kind, header) = match kind {
        1 => (FragmentKind::Full, HEADER_BYTES),
        2 => (FragmentKind::First, HEADER_BYTES),
        3 => (FragmentKind::Middle, HEADER_BYTES),
        4 => (FragmentKind::Last, HEADER_BYTES),
        5 => (FragmentKind::Full, RECYCLABLE_HEADER_BYTES),
        6 => (FragmentKind::First, RECYCLABLE_HEADER_BYTES),
        7 => (FragmentKind::Middle, RECYCLABLE_HEADER_BYTES),
        8 => (FragmentKind::Last, RECYCLABLE_HEADER_BYTES),
        // Compression, sizes of time stamps, the log before this one: 9, 10, 11, 130, 131.
        9 | 10 | 130 => (FragmentKind::Metadata, HEADER_BYTES),
        11 | 131 => (FragmentKind::Metadata, RECYCLABLE_HEADER_BYTES),
        _ => return None,
    };
    let checksummed = bytes.get(6..header.checked_add(length)?)?;
    if header == RECYCLABLE_HEADER_BYTES && bytes.get(7..11)? != log_number.to_le_bytes() {
        return None;
    }
    let checksum_matches = mask_crc(crc32c::crc32c(checksummed)) == u32::from_le_bytes(*checksum);
    checksum_matches.then_some(Fragment {
        kind,
        payload: bytes.get(header..header + length)?,
        encoded_len: header + length,
    })
}

/// RocksDB stores sums of data that may hold sums itself, so it changes them.
fn mask_crc(checksum: u32) -> u32 {
    checksum.rotate_right(15).wrapping_add(0xa282_ead8)
}

/// Whether a write batch puts something into a family.
fn writes_family(batch: &[u8], family: u32) -> bool {
    // Sequence number (8) and count (4).
    let mut rest = batch.get(12..).unwrap_or_default();
    while let Some((tag, after)) = rest.split_first() {
        rest = after;
        let (has_family, strings) = match tag {
            0x0 | 0x7 | 0x3 => (false, 1),
            0x1 | 0x2 | 0xf => (false, 2),
            0x4 | 0x8 => (true, 1),
            0x5 | 0x6 | 0xe => (true, 2),
            0xd => (false, 0),
            // A kind that we never write: nothing can be said about what follows.
            _ => return false,
        };
        if has_family {
            match read_varint32(&mut rest) {
                Some(found) if found == family && *tag == 0x5 => return true,
                Some(_) => {}
                None => return false,
            }
        }
        for _ in 0..strings {
            let skipped = read_varint32(&mut rest).and_then(|length| rest.get(length as usize..));
            let Some(after) = skipped else { return false };
            rest = after;
        }
    }
    false
}

/// A number in groups of seven bits, lowest first.
fn read_varint32(bytes: &mut &[u8]) -> Option<u32> {
    let mut value = 0_u32;
    for shift in [0, 7, 14, 21, 28] {
        let (byte, rest) = bytes.split_first()?;
        *bytes = rest;
        value |= u32::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG_NUMBER: u32 = 7;
    const RAFT: u8 = 1;
    const APPLY: u8 = 2;

    /// A full recyclable record whose batch puts one key into a column family.
    fn record(family: u8) -> Vec<u8> {
        let mut batch = vec![0_u8; 12];
        batch.extend([0x5, family, 1, b'k', 1, b'v']);
        let mut checksummed = vec![5_u8];
        checksummed.extend(LOG_NUMBER.to_le_bytes());
        checksummed.extend(&batch);
        let mut record = mask_crc(crc32c::crc32c(&checksummed)).to_le_bytes().to_vec();
        record.extend(u16::try_from(batch.len()).unwrap().to_le_bytes());
        record.extend(checksummed);
        record
    }

    /// Checks a log of one record, zeros to the end of the page, and then a record for each of `families`.
    fn corrupt_offset(families: &[u8]) -> Option<u64> {
        let mut log = record(RAFT);
        log.resize(4096, 0);
        log.extend(families.iter().copied().flat_map(record));
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join(format!("{LOG_NUMBER:06}.log")), log).unwrap();
        find_corruption(directory.path(), u32::from(RAFT))
            .unwrap()
            .map(|corruption| corruption.offset)
    }

    #[test]
    fn a_page_lost_in_a_power_loss_during_a_sync_is_not_corruption() {
        assert_eq!(corrupt_offset(&[RAFT, APPLY]), None);
        assert_eq!(corrupt_offset(&[APPLY, RAFT, APPLY, APPLY]), None);
    }

    #[test]
    fn a_page_lost_before_a_completed_sync_is_corruption() {
        let hole = Some(record(RAFT).len() as u64);
        assert_eq!(corrupt_offset(&[RAFT, RAFT]), hole);
        assert_eq!(corrupt_offset(&[APPLY, RAFT, APPLY, RAFT, APPLY]), hole);
    }
}
