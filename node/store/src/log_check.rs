//! Scans RocksDB's write-ahead log (WAL) before recovery, to distinguish a torn tail from corruption in the middle of a file.
//!
//! Point-in-time recovery replays the WAL up to the first unreadable record. That is correct for a torn tail, whose writes were
//! never acknowledged, but after corruption it would silently drop acknowledged writes. This module therefore reports corruption,
//! and the node refuses to start, if later records prove that the unreadable record had been synced.
//!
//! The proof is two later records that both contain Raft log entries. A single thread writes such records, and it syncs the
//! first, and with it all earlier bytes, before it writes the second. Other records prove nothing: the state machine also writes
//! while a sync is in progress, and after a power loss any subset of the unsynced pages may be on disk.
//!
//! A WAL file consists of 32 KiB blocks. Each record holds a write batch and is stored as one or more fragments, none of which
//! crosses a block boundary. A fragment's header has a masked CRC-32C (4 bytes), the payload length (2) and a type (1). The
//! recyclable header adds the low bytes of the log number (4), which distinguish current fragments from stale ones in a
//! recycled file. RocksDB defines the formats in `db/log_format.h` and `db/write_batch.cc`.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

const BLOCK_BYTES: usize = 32 << 10;
/// The size of the legacy header, which has no log number.
const HEADER_BYTES: usize = 7;
const RECYCLABLE_HEADER_BYTES: usize = 11;
/// The longest record that the scanner reassembles. The store's write batches are far smaller.
const RECORD_BYTES_MAX: usize = 256 << 20;

/// An unreadable WAL record that is known to have been synced.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct WalCorruption {
    pub(crate) file: PathBuf,
    /// The offset of the first byte that recovery would not replay.
    pub(crate) offset: u64,
}

/// Scans the WAL files in `directory` and returns the first corruption. A torn tail only logs a warning.
/// `raft_log_family` is the ID of the column family that stores the Raft log.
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

/// Lists the WAL files, oldest first. Each log number is truncated to its low 32 bits, as in the fragment headers.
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

/// The byte range and sequence number of a write batch in a WAL file.
#[cfg(feature = "planted-bugs")]
pub(crate) struct Record {
    pub(crate) start: u64,
    pub(crate) end: u64,
    pub(crate) sequence: u64,
}

/// Lists the write batches of a WAL file, up to the first fragment that is unreadable or left from before the file was recycled.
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

/// The state of the scan of one WAL file.
struct WalScanner {
    log_number: u32,
    raft_log_family: u32,
    /// The offset of the first unreadable fragment, where recovery would stop.
    replay_end: Option<u64>,
    /// The record that is being reassembled from fragments after `replay_end`.
    record: Vec<u8>,
    /// Whether `record` has its first fragment and still lacks its last.
    in_record: bool,
    /// Whether a record with Raft log entries was found after `replay_end`.
    raft_batch_seen: bool,
    is_corrupt: bool,
    /// Whether there is data at or after `replay_end` that is neither preallocated space nor left from before the file was recycled.
    has_tail: bool,
}

/// A physical WAL record with a valid checksum: all or part of one logical record.
struct Fragment<'a> {
    kind: FragmentKind,
    payload: &'a [u8],
    /// The length of the header and the payload together.
    encoded_len: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FragmentKind {
    Full,
    First,
    Middle,
    Last,
    /// Describes the WAL itself, and is not part of a write batch.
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

    /// Returns the offset of the corruption, or `None` if the file is intact or only has a torn tail.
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
        // Follow the fragments as recovery would. A remainder that is too short for a recyclable header is padding.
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
        // After an unreadable fragment the boundaries are unknown, so try to parse a fragment at every offset.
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

    /// Adds a fragment found after `replay_end` to the current record. The second record with Raft log entries proves corruption.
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

/// Parses the fragment at the start of `bytes`. Returns `None` if it is malformed, fails its checksum or has another log number.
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
        // The compression type (9), timestamp sizes (10, 11) and information about the preceding WAL file (130, 131).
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

/// Applies RocksDB's CRC mask. Stored CRCs are masked because a CRC is weak over data that itself contains CRCs.
fn mask_crc(checksum: u32) -> u32 {
    checksum.rotate_right(15).wrapping_add(0xa282_ead8)
}

/// Whether a serialised write batch contains a put into the column family with the ID `family`.
fn writes_family(batch: &[u8], family: u32) -> bool {
    // Skip the batch header: the sequence number (8 bytes) and the operation count (4).
    let mut rest = batch.get(12..).unwrap_or_default();
    while let Some((tag, after)) = rest.split_first() {
        rest = after;
        // The tag (RocksDB's `ValueType`) determines whether a column family ID follows, and how many length-prefixed strings.
        let (has_family, strings) = match tag {
            0x0 | 0x7 | 0x3 => (false, 1),
            0x1 | 0x2 | 0xf => (false, 2),
            0x4 | 0x8 => (true, 1),
            0x5 | 0x6 | 0xe => (true, 2),
            0xd => (false, 0),
            // The store never writes other operations. Their length is unknown, so the rest of the batch cannot be parsed.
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

/// Decodes a varint (unsigned LEB128) of at most five bytes, and advances `bytes` past it.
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

    /// Scans a WAL of one record, zeros to the end of the page, and then a record for each of `families`.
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
