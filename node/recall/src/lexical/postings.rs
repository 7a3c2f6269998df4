//! The slots of one term: distances to the slot before, seven bits a byte, with a count byte only where a term repeats.
//! Two bytes a posting on ordinary text.

use std::hint::select_unpredictable;

/// Slots with counts, ascending.
#[derive(Default)]
pub(super) struct Postings {
    pub(super) bytes: Vec<u8>,
    pub(super) count: u32,
    /// The next slot must be at least this.
    pub(super) next: u32,
}

impl Postings {
    /// Adds a slot above all before. Counts saturate at 255.
    pub(super) fn push(&mut self, slot: u32, count: usize) {
        debug_assert!(slot >= self.next, "slots ascend");
        let repeats = count > 1;
        let mut value = u64::from(slot.saturating_sub(self.next)) << 1 | u64::from(repeats);
        while value >= 0x80 {
            self.bytes.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.bytes.push(value as u8);
        if repeats {
            self.bytes.push(count.min(255) as u8);
        }
        self.count += 1;
        self.next = slot.saturating_add(1);
    }

    /// Adds the slots of `other`, each higher by `offset` and so above all before. Returns the bytes that it grew by.
    pub(super) fn append(&mut self, other: &Self, offset: u32) -> usize {
        let Some((slot, count)) = other.iter().next() else {
            return 0;
        };
        let (bytes, total) = (self.bytes.len(), self.count + other.count);
        self.bytes.reserve(other.bytes.len() + 4);
        // Only the first distance changes.
        self.push(slot + offset, count as usize);
        let first = other.bytes.iter().take_while(|byte| **byte & 0x80 != 0).count() + 1 + usize::from(count > 1.0);
        self.bytes.extend_from_slice(&other.bytes[first..]);
        (self.count, self.next) = (total, other.next + offset);
        self.bytes.len() - bytes
    }

    pub(super) fn count(&self) -> usize {
        self.count as usize
    }

    /// Takes postings out of the count, because their documents are counted already.
    pub(super) fn discount(&mut self, postings: usize) {
        self.count -= postings as u32;
    }

    /// Whether it has `slot` or a higher one.
    pub(super) fn reaches(&self, slot: u32) -> bool {
        self.next > slot
    }

    pub(super) fn bytes_used(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn shrink(&mut self) {
        self.bytes.shrink_to_fit();
    }

    pub(super) fn iter(&self) -> Cursor<'_> {
        Cursor {
            bytes: &self.bytes,
            next: 0,
        }
    }
}

/// The postings that are still to be read: each slot with its count.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'a> {
    bytes: &'a [u8],
    next: u32,
}

impl Cursor<'_> {
    /// Visits the postings below `end`, and stops before the next one.
    #[inline]
    pub(super) fn visit_below(&mut self, end: usize, mut visit: impl FnMut(usize, f32)) {
        let mut read = *self;
        let mut ahead = read;
        while let Some((slot, count)) = ahead.next()
            && (slot as usize) < end
        {
            visit(slot as usize, count);
            read = ahead;
        }
        *self = read;
    }
}

impl Iterator for Cursor<'_> {
    type Item = (u32, f32);

    #[inline]
    fn next(&mut self) -> Option<(u32, f32)> {
        let (value, count, length) = match self.bytes.first_chunk::<4>().map(|four| u32::from_le_bytes(*four)) {
            // A posting's length cannot be predicted, so the usual ones, with a value of up to two bytes, are read without a branch.
            Some(word) if word & 0x8080 != 0x8080 => {
                let has_second = word >> 7 & 1;
                let has_count = word & 1;
                let value = (word & 0x7f) + (word >> 1 & 0x3f80) * has_second;
                let count = select_unpredictable(has_count == 1, word >> (8 + 8 * has_second) & 0xff, 1);
                (u64::from(value), count as u8, (1 + has_second + has_count) as usize)
            }
            _ => read_any(self.bytes)?,
        };
        self.bytes = &self.bytes[length..];
        let slot = self.next + (value >> 1) as u32;
        self.next = slot + 1;
        Some((slot, f32::from(count)))
    }
}

/// The value, the count and the length of the first posting.
#[cold]
fn read_any(bytes: &[u8]) -> Option<(u64, u8, usize)> {
    let length = bytes.iter().position(|byte| byte & 0x80 == 0)? + 1;
    let value = bytes[..length]
        .iter()
        .rfold(0, |value, byte| value << 7 | u64::from(byte & 0x7f));
    if value & 1 == 1 {
        Some((value, *bytes.get(length)?, length + 1))
    } else {
        Some((value, 1, length))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_pushed_comes_back() {
        let given = [
            (0, 1),
            (1, 2),
            (2, 300),
            (64, 1),
            (70_000, 1),
            (20_000_000, 4),
            (u32::MAX - 1, 255),
        ];
        let mut postings = Postings::default();
        given.iter().for_each(|(slot, count)| postings.push(*slot, *count));
        let back: Vec<(u32, f32)> = postings.iter().collect();
        let expected: Vec<(u32, f32)> = given
            .iter()
            .map(|(slot, count)| (*slot, (*count).min(255) as f32))
            .collect();
        assert_eq!(back, expected);
        assert_eq!(postings.count(), given.len());
    }
}
