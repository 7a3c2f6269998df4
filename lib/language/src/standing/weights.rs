//! A table of token weights, which `scripts/profile/train_weights.py` writes.
//!
//! The file has three intercepts as little-endian `f32`, and then the tokens of a unigram vocabulary in byte order. A token is its
//! cost, five weights, its length and its text, in which a space starts a word. The weights are for a fact, for health, for a
//! preference, and for a fact where the token is among a sentence's first two and last two.

use std::sync::LazyLock;

use unicode_normalization::UnicodeNormalization as _;

static TABLE: &[u8] = include_bytes!("weights.bin");
const INTERCEPT_BYTES: usize = 12;
const HEADER_BYTES: usize = 7;
const WEIGHT_UNIT: f32 = 0.25;
/// The cost of skipping a character that no token has, which is above that of any token.
const UNKNOWN_COST: u32 = 300;
/// Characters of a text that are read.
const CHARACTERS_MAX: usize = 1_000;

/// Where each token starts.
static OFFSETS: LazyLock<Vec<u32>> = LazyLock::new(|| {
    let next =
        |at: &u32| Some(at + (HEADER_BYTES + piece(*at).len()) as u32).filter(|next| (*next as usize) < TABLE.len());
    std::iter::successors(Some(INTERCEPT_BYTES as u32), next).collect()
});

fn piece(at: u32) -> &'static [u8] {
    let text = at as usize + HEADER_BYTES;
    &TABLE[text..text + usize::from(TABLE[text - 1])]
}

/// The cheapest way found so far to cut the beginning of a text into tokens.
#[derive(Clone, Copy, Default)]
struct Path {
    cost: u32,
    tokens: u32,
    sums: [i32; 3],
    /// The weights of its first two tokens together, and of each of its last two.
    start: i32,
    end: [i32; 2],
}

impl Path {
    fn with_token(self, at: u32) -> Self {
        let header = &TABLE[at as usize..];
        let weight = |number: usize| i32::from(header[1 + number].cast_signed());
        Self {
            cost: self.cost + u32::from(header[0]),
            tokens: self.tokens + 1,
            sums: [0, 1, 2].map(|head| self.sums[head] + weight(head)),
            start: self.start + if self.tokens < 2 { weight(3) } else { 0 },
            end: [self.end[1], weight(4)],
        }
    }
}

/// The Viterbi segmentation of a text.
fn best_path(text: &str) -> Path {
    let mut best: Vec<Option<Path>> = vec![None; text.len() + 1];
    best[0] = Some(Path::default());
    for (start, first) in text.char_indices() {
        let Some(path) = best[start] else { continue };
        let mut offer = |end: usize, path: Path| {
            if best[end].is_none_or(|known| path.cost < known.cost) {
                best[end] = Some(path);
            }
        };
        let cost = path.cost + UNKNOWN_COST;
        offer(start + first.len_utf8(), Path { cost, ..path });
        let mut later = OFFSETS.as_slice();
        for (at, last) in text[start..].char_indices() {
            let end = start + at + last.len_utf8();
            let prefix = &text.as_bytes()[start..end];
            later = &later[later.partition_point(|token| piece(*token) < prefix)..];
            match later.first() {
                Some(token) if piece(*token) == prefix => offer(end, path.with_token(*token)),
                Some(token) if piece(*token).starts_with(prefix) => {}
                _ => break,
            }
        }
    }
    best[text.len()].unwrap_or_default()
}

/// The log odds of a fact, of health and of a preference.
pub(super) fn log_odds(text: &str) -> [f32; 3] {
    let lower = text
        .nfkc()
        .take(CHARACTERS_MAX)
        .collect::<String>()
        .to_lowercase()
        .replace('’', "'");
    let words = lower.trim_end_matches([' ', '.', '!', '。']).split_whitespace();
    let path = best_path(&words.flat_map(|word| [" ", word]).collect::<String>());
    let (intercepts, _) = TABLE[..INTERCEPT_BYTES].as_chunks();
    let scale = WEIGHT_UNIT / (path.tokens.max(1) as f32).sqrt();
    let [fact, health, preference] =
        [0, 1, 2].map(|head| f32::from_le_bytes(intercepts[head]) + path.sums[head] as f32 * scale);
    [
        fact + (path.start + path.end[0] + path.end[1]) as f32 * WEIGHT_UNIT,
        health,
        preference,
    ]
}

#[test]
fn the_table_is_sorted_and_spelling_does_not_matter() {
    assert!(OFFSETS.is_sorted_by_key(|at| piece(*at)));
    let plain = log_odds("i'm a vet in graz").map(f32::to_bits);
    assert_eq!(log_odds("I’m a  ＶＥＴ in Graz.").map(f32::to_bits), plain);
}
