//! Encryption of temporary files with AES-256-CTR. It keeps their content off the disk; it does not authenticate it.
//!
//! The cipher is generic, so it is compiled in the crate that calls it. This small crate is optimised in every profile.

use std::fmt;
use std::io::{self, Read, Seek, SeekFrom};

use aes_gcm::aes::Aes256;
use ctr::Ctr64BE;
use ctr::cipher::{KeyIvInit, StreamCipher, StreamCipherSeek};

/// The key of one file. It must never be used for other content.
#[derive(Clone)]
pub struct FileKey(pub [u8; 32]);

impl fmt::Debug for FileKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FileKey")
    }
}

/// Encrypts or decrypts consecutive pieces of a file.
pub struct Cipher(Box<Ctr64BE<Aes256>>);

impl Cipher {
    /// Starts at the beginning of the file.
    pub fn new(key: &FileKey) -> Self {
        let (key, iv) = (key.0, [0_u8; 16]);
        Self(Box::new(Ctr64BE::<Aes256>::new(&key.into(), &iv.into())))
    }

    /// Transforms the next piece in place.
    pub fn apply(&mut self, piece: &mut [u8]) {
        self.0.apply_keystream(piece);
    }

    fn move_to(&mut self, position: u64) {
        StreamCipherSeek::seek(&mut *self.0, position);
    }
}

/// Reads an encrypted file as plain text.
pub struct Decrypted<R> {
    file: R,
    cipher: Cipher,
}

impl<R> Decrypted<R> {
    /// `file` must be at its beginning.
    pub fn new(file: R, key: &FileKey) -> Self {
        Self {
            file,
            cipher: Cipher::new(key),
        }
    }
}

impl<R: Read> Read for Decrypted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.cipher.apply(&mut buffer[..count]);
        Ok(count)
    }
}

impl<R: Seek> Seek for Decrypted<R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = self.file.seek(to)?;
        self.cipher.move_to(position);
        Ok(position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_written_in_pieces_reads_from_any_position() {
        let key = FileKey([7; 32]);
        let plain: Vec<u8> = (0..100).collect();
        let (mut stored, mut cipher) = (plain.clone(), Cipher::new(&key));
        stored.chunks_mut(7).for_each(|piece| cipher.apply(piece));
        assert_ne!(stored, plain);
        let mut reader = Decrypted::new(io::Cursor::new(stored), &key);
        for position in [0_u8, 37, 16, 100] {
            reader.seek(SeekFrom::Start(position.into())).unwrap();
            let mut rest = Vec::new();
            reader.read_to_end(&mut rest).unwrap();
            assert_eq!(rest, plain[usize::from(position)..]);
        }
    }
}
