//! The reader for text files as editors and shells save them: UTF-8 or UTF-16 of either byte order, with or without a
//! byte order mark, with any line endings. It lives here because both the configuration and the formats need it.

use std::fmt;

/// Stands for invalid UTF-16. It is invalid in UTF-8 too, so the caller finds the error in the record that has it.
const INVALID: u8 = 0xff;
/// Bytes that decide the encoding.
const PREFIX_BYTES: usize = 4;

/// What happens to CRLF and CR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineEndings {
    /// They stay.
    Keep,
    /// They become LF.
    Normalize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    Utf8,
    Utf16Le,
    Utf16Be,
}

impl Encoding {
    /// The encoding and the length of its mark. Unmarked UTF-16 is recognised if it starts with two ASCII characters.
    fn detect(prefix: &[u8]) -> (Self, usize) {
        match prefix {
            [0xef, 0xbb, 0xbf, ..] => (Self::Utf8, 3),
            [0xff, 0xfe, ..] => (Self::Utf16Le, 2),
            [0xfe, 0xff, ..] => (Self::Utf16Be, 2),
            [1..=0x7f, 0, 1..=0x7f, 0, ..] => (Self::Utf16Le, 0),
            [0, 1..=0x7f, 0, 1..=0x7f, ..] => (Self::Utf16Be, 0),
            _ => (Self::Utf8, 0),
        }
    }
}

/// Converts a stream to UTF-8 without a byte order mark. The output is not validated.
#[derive(Debug)]
pub struct Decoder {
    line_endings: LineEndings,
    encoding: Option<Encoding>,
    pending: Vec<u8>,
    after_cr: bool,
}

impl Decoder {
    /// A decoder at the start of a file.
    pub const fn new(line_endings: LineEndings) -> Self {
        Self {
            line_endings,
            encoding: None,
            pending: Vec::new(),
            after_cr: false,
        }
    }

    /// Decodes the next bytes. `last` marks the end of the file.
    pub fn decode(&mut self, bytes: &[u8], last: bool) -> Vec<u8> {
        self.pending.extend_from_slice(bytes);
        let encoding = match self.encoding {
            Some(encoding) => encoding,
            None if self.pending.len() < PREFIX_BYTES && !last => return Vec::new(),
            None => {
                let (encoding, mark) = Encoding::detect(&self.pending);
                self.pending.drain(..mark);
                self.encoding = Some(encoding);
                encoding
            }
        };
        let mut text = match encoding {
            Encoding::Utf8 => std::mem::take(&mut self.pending),
            Encoding::Utf16Le => self.take_utf16(u16::from_le_bytes, last),
            Encoding::Utf16Be => self.take_utf16(u16::from_be_bytes, last),
        };
        if self.line_endings == LineEndings::Normalize {
            text.retain_mut(|byte| {
                let completes_crlf = self.after_cr && *byte == b'\n';
                self.after_cr = *byte == b'\r';
                if self.after_cr {
                    *byte = b'\n';
                }
                !completes_crlf
            });
        }
        text
    }

    fn take_utf16(&mut self, unit: fn([u8; 2]) -> u16, last: bool) -> Vec<u8> {
        let (pairs, _) = self.pending.as_chunks::<2>();
        let mut units: Vec<u16> = pairs.iter().copied().map(unit).collect();
        // A high surrogate waits for its partner.
        if !last && units.last().is_some_and(|unit| (0xd800..0xdc00).contains(unit)) {
            units.pop();
        }
        self.pending.drain(..units.len() * 2);
        let mut text = Vec::with_capacity(units.len());
        for decoded in char::decode_utf16(units) {
            match decoded {
                Ok(c) => text.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes()),
                Err(_) => text.push(INVALID),
            }
        }
        if last && !self.pending.is_empty() {
            text.push(INVALID);
        }
        text
    }
}

/// Bytes that are neither UTF-8 nor UTF-16.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotText {
    /// The first line with an invalid byte, from 1.
    pub line: usize,
}

impl fmt::Display for NotText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} is not UTF-8 or UTF-16 text", self.line)
    }
}

impl std::error::Error for NotText {}

/// Decodes and validates a whole file.
pub fn decode(bytes: &[u8], line_endings: LineEndings) -> Result<String, NotText> {
    String::from_utf8(Decoder::new(line_endings).decode(bytes, true)).map_err(|error| {
        let valid = error.as_bytes().get(..error.utf8_error().valid_up_to());
        NotText {
            line: valid.unwrap_or_default().split(|byte| *byte == b'\n').count(),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text_in_chunks_of_any_size() {
        for mark in ["", "\u{feff}"] {
            let saved = format!("{mark}ab\r\nü 🐝\rc\n\r\n");
            let little: Vec<u8> = saved.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = saved.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [saved.as_bytes(), little.as_slice(), big.as_slice()] {
                assert_eq!(decode(bytes, LineEndings::Keep).as_deref(), Ok("ab\r\nü 🐝\rc\n\r\n"));
                for size in 1..8 {
                    let mut decoder = Decoder::new(LineEndings::Normalize);
                    let mut text: Vec<u8> = bytes
                        .chunks(size)
                        .flat_map(|chunk| decoder.decode(chunk, false))
                        .collect();
                    text.extend(decoder.decode(&[], true));
                    assert_eq!(text, "ab\nü 🐝\nc\n\n".as_bytes(), "{bytes:?} in chunks of {size}");
                }
            }
        }
    }

    #[test]
    fn invalid_text_is_reported_with_its_line() {
        let cases: [(&[u8], usize); 3] = [(b"a\ncaf\xe9", 2), (b"\xff\xfea\0\n\0\0\xd8", 2), (b"\xff\xfea", 1)];
        for (bytes, line) in cases {
            assert_eq!(decode(bytes, LineEndings::Keep), Err(NotText { line }));
        }
    }
}
