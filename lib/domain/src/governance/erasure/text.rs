//! What a tenant keeps of a text that was erased by its words, so that imports can mask that text. From format 10.

mod letters;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Range;

use letters::{Letters, Window};

use crate::base::id::ErasedId;
use crate::base::order::Order as _;
use crate::base::time::Millis;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErasedText {
    /// Users know it as the receipt. It is the same at every site and in every copy.
    pub id: ErasedId,
    pub erased_at: Millis,
    /// `None` once the record is lifted. The row stays, so that an office or an older export cannot bring the hash back.
    pub hash: Option<TextHash>,
}

impl ErasedText {
    /// The records of one tenant that are in force. As many lifted ones are kept besides.
    pub const KEPT_MAX: usize = 5_000;
}

/// Stands for the letters and digits of a text, without their case and without anything between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextHash {
    pub salt: [u8; 16],
    pub digest: [u8; 16],
    /// In bytes.
    pub length: u32,
    /// Sixteen bits of a rolling hash, which rule out nearly every place in a file without computing a digest.
    pub checksum: u16,
}

impl TextHash {
    /// Fewer letters and digits would mask too much. "p@$$" has one.
    pub const LETTERS_MIN: usize = 4;
    /// Below this many, somebody could try every text of that kind.
    const GUESSABLE_BELOW: usize = 20;

    /// `None` for a text with too few letters and digits.
    pub fn of(text: &str, salt: [u8; 16]) -> Option<Self> {
        let letters = Letters::of(text);
        if letters.count() < Self::LETTERS_MIN {
            return None;
        }
        let whole = letters.as_bytes();
        let window = Window::new(whole.len());
        Some(Self {
            salt,
            digest: digest(salt, whole),
            length: u32::try_from(whole.len()).ok()?,
            checksum: letters.checksum(0, window),
        })
    }

    pub fn is_of(&self, text: &str) -> bool {
        Self::of(text, self.salt) == Some(*self)
    }

    pub fn is_guessable(text: &str) -> bool {
        Letters::of(text).count() < Self::GUESSABLE_BELOW
    }
}

fn digest(salt: [u8; 16], letters: &[u8]) -> [u8; 16] {
    use sha2::{Digest as _, Sha256};
    let whole = Sha256::new_with_prefix(salt).chain_update(letters).finalize();
    whole.first_chunk().copied().unwrap_or_default()
}

/// Finds erased texts by the algorithm of Rabin and Karp. Its cost grows with the number of different lengths, not with that of the
/// records.
#[derive(Debug, Default)]
pub struct Matcher {
    /// The shortest first. Each has its records in the order of their checksums.
    by_length: Vec<(Window, Vec<(TextHash, ErasedText)>)>,
}

impl Matcher {
    pub fn new(records: impl IntoIterator<Item = ErasedText>) -> Self {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for record in records {
            // A file or a peer may bring a length that no erasure makes, and that would match between any two words.
            if let Some(hash) = record.hash
                && hash.length as usize >= TextHash::LETTERS_MIN
            {
                groups.entry(hash.length).or_default().push((hash, record));
            }
        }
        let mut by_length = Vec::new();
        for (length, mut group) in groups {
            group.order_by_key(|(hash, _)| hash.checksum);
            by_length.push((Window::new(length as usize), group));
        }
        Self { by_length }
    }

    pub const fn is_empty(&self) -> bool {
        self.by_length.is_empty()
    }

    /// Each run of whole words that is an erased text, from its first letter to its last. Runs may overlap.
    pub fn find(&self, text: &str) -> Vec<(Range<usize>, ErasedText)> {
        let mut found = Vec::new();
        if self.is_empty() {
            return found;
        }
        self.find_in(&Letters::of(text), &mut found);
        // "555&nbsp;0142" has other letters than it shows. But in "CORP\name", what looks like an escape is none.
        if let Some(decoded) = Letters::decoded(text) {
            self.find_in(&decoded, &mut found);
            found.order_by_key(|(range, record)| (range.start, range.end, record.id));
            found.dedup();
        }
        found
    }

    fn find_in(&self, letters: &Letters, found: &mut Vec<(Range<usize>, ErasedText)>) {
        let bytes = letters.as_bytes();
        for (start, source_start) in letters.word_starts() {
            for (window, group) in &self.by_length {
                if window.length > bytes.len() - start {
                    break;
                }
                let end = start + window.length;
                let Some(source_end) = letters.word_end(end) else {
                    continue;
                };
                let checksum = letters.checksum(start, *window);
                let first = group.partition_point(|(hash, _)| hash.checksum < checksum);
                for (hash, record) in group[first..].iter().take_while(|(hash, _)| hash.checksum == checksum) {
                    if digest(hash.salt, &bytes[start..end]) == hash.digest {
                        found.push((source_start..source_end, *record));
                    }
                }
            }
        }
    }
}
