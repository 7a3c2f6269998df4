//! Short names for memories and turns, for text in which a UUID would cost more tokens than what it names.

use std::fmt;

/// Crockford's base 32, in lower case.
const ALPHABET: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";
const DIGITS: usize = 8;

/// 40 bits of a hash of an id, written `#k3f9a2qx`. Two of a million items share one with a chance of one in a million each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handle(pub u64);

impl Handle {
    /// The handle of a memory's or turn's id.
    pub fn of(id: &[u8]) -> Self {
        Self(xxhash_rust::xxh3::xxh3_64(id) >> (64 - 5 * DIGITS))
    }

    /// Reads a handle, with or without its `#`.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.strip_prefix('#').unwrap_or(text);
        if digits.len() != DIGITS {
            return None;
        }
        let bits = digits.bytes().try_fold(0, |bits: u64, digit| {
            let value = ALPHABET.iter().position(|known| *known == digit)?;
            Some(bits << 5 | value as u64)
        });
        bits.map(Self)
    }
}

impl fmt::Display for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digit = |place: usize| ALPHABET.get((self.0 >> (5 * place) & 31) as usize).copied();
        let digits: String = (0..DIGITS).rev().filter_map(digit).map(char::from).collect();
        write!(f, "#{digits}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_handle_is_read_as_it_is_written() {
        for byte in 0..=255 {
            let handle = Handle::of(&[byte; 16]);
            let text = handle.to_string();
            assert_eq!(Handle::parse(&text), Some(handle));
            assert_eq!(Handle::parse(text.trim_start_matches('#')), Some(handle));
        }
        for text in ["", "#", "nonsense", "#k3f9a2q", "k3f9a2qxx", "k3f9a2é"] {
            assert_eq!(Handle::parse(text), None, "{text}");
        }
    }
}
