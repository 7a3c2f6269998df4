//! The reader for text files as editors and shells save them: UTF-8, or UTF-16 with its byte order mark, with any line endings. It
//! lives here because both the configuration and the formats need it.

use std::fmt;

use encoding_rs::{DecoderResult, UTF_8};

/// Stands for what is not text. It is invalid in UTF-8, so the caller finds the error in the record that has it.
const INVALID: u8 = 0xff;

/// What happens to CRLF and CR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineEndings {
    /// They stay.
    Keep,
    /// They become LF.
    Normalize,
}

/// Converts a stream to UTF-8 without a byte order mark. The caller validates the output.
pub struct Decoder {
    line_endings: LineEndings,
    decoder: encoding_rs::Decoder,
    after_cr: bool,
}

impl Decoder {
    /// A decoder at the start of a file.
    pub fn new(line_endings: LineEndings) -> Self {
        Self {
            line_endings,
            decoder: UTF_8.new_decoder(),
            after_cr: false,
        }
    }

    /// Decodes the next bytes. `last` marks the end of the file.
    pub fn decode(&mut self, mut bytes: &[u8], last: bool) -> Vec<u8> {
        let mut text = Vec::with_capacity(bytes.len());
        let mut buffer = [0; 4096];
        loop {
            let (result, read, written) = self
                .decoder
                .decode_to_utf8_without_replacement(bytes, &mut buffer, last);
            text.extend_from_slice(&buffer[..written]);
            bytes = &bytes[read..];
            match result {
                DecoderResult::InputEmpty => break,
                DecoderResult::OutputFull => {}
                DecoderResult::Malformed(..) => text.push(INVALID),
            }
        }
        // UTF-16 without a mark would pass as UTF-8, with a NUL beside each letter.
        for byte in text.iter_mut().filter(|byte| **byte == 0) {
            *byte = INVALID;
        }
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
}

/// Bytes that are neither UTF-8 nor UTF-16 with its mark, or a NUL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotText {
    /// The first line with an invalid byte, from 1.
    pub line: usize,
}

impl fmt::Display for NotText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} is not UTF-8 or UTF-16 text, or has a NUL", self.line)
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
        let plain = "ab\r\nü 🐝\rc\n\r\n";
        let marked = format!("\u{feff}{plain}");
        let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [plain.as_bytes(), marked.as_bytes(), little.as_slice(), big.as_slice()] {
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

    #[test]
    fn invalid_text_is_reported_with_its_line() {
        let cases: [(&[u8], usize); 4] = [
            (b"a\0b\0", 1),
            (b"a\ncaf\xe9", 2),
            (b"\xff\xfea\0\n\0\0\xd8", 2),
            (b"\xff\xfea", 1),
        ];
        for (bytes, line) in cases {
            assert_eq!(decode(bytes, LineEndings::Keep), Err(NotText { line }));
        }
    }
}
