//! Streams a text file through [`waggle_domain::base::encoding`].

use std::io::{self, Read, Write};

use waggle_domain::base::encoding::{Decoder, LineEndings};

const CHUNK_BYTES: usize = 64 * 1024;

/// Copies text as UTF-8 with LF line endings and without a byte order mark.
pub fn copy(mut input: impl Read, mut out: impl Write) -> io::Result<()> {
    let mut decoder = Decoder::new(LineEndings::Normalize);
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let read = match input.read(&mut chunk) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            other => other?,
        };
        out.write_all(&decoder.decode(&chunk[..read], read == 0))?;
        if read == 0 {
            return out.flush();
        }
    }
}
