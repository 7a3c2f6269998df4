//! Cuts the texts that rows keep only a part of.

/// The longest prefix of at most `bytes_max` bytes that ends on a character boundary.
pub(super) fn prefix(text: &str, bytes_max: usize) -> &str {
    let mut end = text.len().min(bytes_max);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text.get(..end).unwrap_or_default()
}
