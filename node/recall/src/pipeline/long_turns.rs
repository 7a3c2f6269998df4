//! A pasted log of a megabyte shows about 600 bytes in a result. Its best passage is therefore found once, and every later stage reads
//! only a few kilobytes.

use std::borrow::Cow;

use waggle_domain::graph::transcript::Turn;

use super::request::Context;
use super::result::TurnHit;

/// A shorter turn is read whole.
const LONG_BYTES: usize = 16 * 1024;
/// Of a turn's start, which introduces what was pasted, and has all sentences with a vector.
const START_BYTES: usize = 3 * 1024;
/// Of its end, where the person may go on in their own words.
const END_BYTES: usize = 1024;
/// The least on either side of the best passage.
const AROUND_BYTES: usize = 2 * 1024;
/// Matches this near each other count together.
const PASSAGE_BYTES: usize = 200;
const GAP: &str = "\n…\n";

impl TurnHit {
    /// Whether the excerpt is from beyond the start of a very long turn. Nobody types that much, so the excerpt counts as pasted,
    /// although the marks around the paste may not have been kept.
    pub fn is_from_deep_in_long_turn(&self) -> bool {
        let start = &self.uncut[..self.uncut.floor_char_boundary(START_BYTES)];
        self.is_condensed && !start.contains(self.turn.text.trim_matches('…'))
    }
}

impl Context<'_> {
    /// The text of a turn, or of a long one the start, the part around the best passage, and the end.
    pub(super) fn relevant_text<'t>(&self, turn: &'t Turn) -> Cow<'t, str> {
        let text = turn.text.as_str();
        let around = AROUND_BYTES
            .max(self.request.excerpt_bytes.unwrap_or(0))
            .max(self.request.thread_bytes);
        if text.len() <= LONG_BYTES.max(START_BYTES + 4 * around) {
            return Cow::Borrowed(text);
        }
        let mut known = self.best_passages.borrow_mut();
        let best = *known.entry(turn.id).or_insert_with(|| {
            let window = self.passages.best_window(text, PASSAGE_BYTES);
            window.map_or(0, |window| window.start)
        });
        let mut kept = String::new();
        let mut end = 0;
        for part in [
            0..START_BYTES,
            best.saturating_sub(around)..best + around,
            text.len() - END_BYTES..text.len(),
        ] {
            let start = text.floor_char_boundary(part.start).max(end);
            if start > end {
                kept.push_str(GAP);
            }
            end = text.floor_char_boundary(part.end).max(start);
            kept.push_str(&text[start..end]);
        }
        Cow::Owned(kept)
    }
}
