//! The letters and digits of a text, with the places at which its words begin and end. Stored hashes depend on every rule here.

use std::ops::Range;

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

use crate::governance::erasure::literal::escape_at;

/// Of the polynomial hash. Any large odd number would do.
const BASE: u64 = 0x9e37_79b9_7f4a_7c15;

/// A number of bytes, with the power of [`BASE`] that a hash over so many needs.
#[derive(Clone, Copy, Debug)]
pub(super) struct Window {
    pub(super) length: usize,
    power: u64,
}

impl Window {
    pub(super) fn new(length: usize) -> Self {
        let power = BASE.wrapping_pow(u32::try_from(length).unwrap_or(u32::MAX));
        Self { length, power }
    }
}

pub(super) struct Letters {
    /// In lower case and normal form KD.
    folded: String,
    count: usize,
    /// Where each word starts, in `folded` and in the text.
    starts: Vec<(usize, usize)>,
    /// For each offset in `folded`: where the word that ends there ends in the text, or else 0.
    ends: Vec<usize>,
    /// The hash of each prefix of `folded`.
    sums: Vec<u64>,
    /// Where the last letter ends in the text, while its word may go on.
    open_end: Option<usize>,
}

impl Letters {
    fn new(bytes: usize) -> Self {
        Self {
            folded: String::with_capacity(bytes),
            count: 0,
            starts: Vec::new(),
            ends: Vec::with_capacity(bytes + 1),
            sums: Vec::with_capacity(bytes + 1),
            open_end: None,
        }
    }

    pub(super) fn of(text: &str) -> Self {
        let mut letters = Self::new(text.len());
        for (at, character) in text.char_indices() {
            letters.push(character, at..at + character.len_utf8());
        }
        letters.finish()
    }

    /// The same with escapes decoded. `None` if the text has none.
    pub(super) fn decoded(text: &str) -> Option<Self> {
        let mut signs = text.match_indices(['\\', '&', '%']);
        signs.find(|(at, _)| escape_at(&text[*at..]).is_some())?;
        let mut letters = Self::new(text.len());
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            let (character, after) = escape_at(rest).unwrap_or((first, &rest[first.len_utf8()..]));
            letters.push(character, text.len() - rest.len()..text.len() - after.len());
            rest = after;
        }
        Some(letters.finish())
    }

    fn push(&mut self, character: char, source: Range<usize>) {
        let is_mark = !character.is_ascii() && is_combining_mark(character);
        if !character.is_alphanumeric() && !is_mark {
            return self.end_word();
        }
        let stands_alone = is_unspaced(character);
        if stands_alone {
            self.end_word();
        }
        if self.open_end.is_none() {
            self.starts.push((self.folded.len(), source.start));
        }
        if character.is_ascii() {
            self.folded.push(character.to_ascii_lowercase());
        } else {
            for part in std::iter::once(character).nfkd().flat_map(char::to_lowercase) {
                self.folded.push(if part == 'ς' { 'σ' } else { part });
            }
        }
        self.count += usize::from(!is_mark);
        self.open_end = Some(source.end);
        if stands_alone {
            self.end_word();
        }
    }

    fn end_word(&mut self) {
        if let Some(end) = self.open_end.take() {
            self.ends.resize(self.folded.len(), 0);
            self.ends.push(end);
        }
    }

    fn finish(mut self) -> Self {
        self.end_word();
        let mut sum: u64 = 0;
        self.sums.push(sum);
        for byte in self.folded.bytes() {
            sum = sum.wrapping_add(u64::from(byte)).wrapping_mul(BASE);
            self.sums.push(sum);
        }
        self
    }

    pub(super) const fn count(&self) -> usize {
        self.count
    }

    pub(super) const fn as_bytes(&self) -> &[u8] {
        self.folded.as_bytes()
    }

    pub(super) fn word_starts(&self) -> impl Iterator<Item = (usize, usize)> {
        self.starts.iter().copied()
    }

    pub(super) fn word_end(&self, offset: usize) -> Option<usize> {
        match self.ends.get(offset) {
            Some(0) | None => None,
            Some(end) => Some(*end),
        }
    }

    pub(super) fn checksum(&self, start: usize, window: Window) -> u16 {
        let before = self.sums[start].wrapping_mul(window.power);
        (self.sums[start + window.length].wrapping_sub(before) >> 48) as u16
    }
}

/// Thai, Lao, Burmese, Khmer, Chinese and Japanese have no spaces between words, and Korean joins its particles to them. So a word may
/// begin or end at any of their letters.
const fn is_unspaced(character: char) -> bool {
    matches!(
        character,
        '\u{e00}'..='\u{eff}'
            | '\u{1000}'..='\u{109f}'
            | '\u{1100}'..='\u{11ff}'
            | '\u{1780}'..='\u{17ff}'
            | '\u{2e80}'..='\u{9fff}'
            | '\u{ac00}'..='\u{d7ff}'
            | '\u{f900}'..='\u{faff}'
            | '\u{ff66}'..='\u{ff9f}'
            | '\u{20000}'..='\u{3ffff}'
    )
}
