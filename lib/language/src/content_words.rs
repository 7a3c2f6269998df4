//! The words that say what a text is about.

use crate::extract::content_words;
use crate::read::{term, token};

/// Content words of one memory that are compared.
pub const WORDS_MAX: usize = 32;

/// Bytes of a text that are read for its words.
const TEXT_BYTES_MAX: usize = 2_048;

/// The content words of a text: sorted, each once, in their comparison form, at most [`WORDS_MAX`].
pub fn words_of(text: &str) -> Vec<String> {
    let mut end = text.len().min(TEXT_BYTES_MAX);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    let text = text.get(..end).unwrap_or_default();
    let terms = term::terms(text, &token::tokens(text), None);
    content_words(&terms).into_iter().take(WORDS_MAX).collect()
}
