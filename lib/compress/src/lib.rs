//! The capped decompressor for what nodes store and exchange. Backups and office files have caps of their own.

mod budget;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::io::{self, BufRead, Read};

pub use budget::Reservation;
use zstd::zstd_safe;

/// The largest zstd window, as a power of two: 8 MiB.
const WINDOW_LOG_MAX: u32 = 23;
/// What one zstd decoder can allocate: the window and its buffers.
pub const DECODER_BYTES: usize = 9 << 20;
/// Output up to this size is never refused for its ratio.
pub const RATIO_FREE_BYTES: u64 = 1 << 20;

/// Why compressed input was refused.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the decompressed size exceeds the limit of {0} bytes")]
    TooLarge(u64),
    #[error("the compression ratio exceeds the limit of {0} to 1")]
    Ratio(u64),
    #[error("data follows the end of the compressed frame")]
    TrailingData,
    #[error("not a zstd frame with a checksum")]
    Unchecked,
    #[error("the compressed data is corrupt, needs a dictionary, or has a window above 8 MiB: {0}")]
    Corrupt(io::Error),
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        error.downcast().unwrap_or_else(Self::Corrupt)
    }
}

/// Limits on one decompression.
#[derive(Clone, Copy, Debug)]
pub struct Caps {
    pub output_bytes: u64,
    pub ratio: u64,
}

impl Caps {
    /// A limit on the output alone.
    pub const fn output(output_bytes: u64) -> Self {
        Self {
            output_bytes,
            ratio: u64::MAX,
        }
    }

    /// Checks a pair of sizes. A sender uses it to avoid a frame that the receiver would refuse.
    pub fn check(self, compressed: u64, output: u64) -> Result<(), Error> {
        if output > self.output_bytes {
            return Err(Error::TooLarge(self.output_bytes));
        }
        if output > compressed.saturating_mul(self.ratio).max(RATIO_FREE_BYTES) {
            return Err(Error::Ratio(self.ratio));
        }
        Ok(())
    }
}

/// Wraps any decoder, and fails with an [`Error`] as soon as its real output breaks the caps.
pub struct Capped<R> {
    decoder: R,
    caps: Caps,
    compressed: u64,
    output: u64,
}

impl<R> Capped<R> {
    /// `compressed` is the size of the decoder's whole input.
    pub const fn new(decoder: R, compressed: u64, caps: Caps) -> Self {
        Self {
            decoder,
            caps,
            compressed,
            output: 0,
        }
    }
}

impl<R: Read> Read for Capped<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let room = self.caps.output_bytes.saturating_sub(self.output).saturating_add(1);
        let count = (&mut self.decoder).take(room).read(buffer)?;
        self.output += count as u64;
        self.caps
            .check(self.compressed, self.output)
            .map_err(io::Error::other)?;
        Ok(count)
    }
}

struct SingleFrame<R>(zstd::Decoder<'static, R>);

impl<R: BufRead> Read for SingleFrame<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        if count == 0 && !buffer.is_empty() && !self.0.get_mut().fill_buf()?.is_empty() {
            return Err(io::Error::other(Error::TrailingData));
        }
        Ok(count)
    }
}

/// Streams exactly one zstd frame of `compressed` bytes. The reservation must include [`DECODER_BYTES`].
pub fn zstd_reader(input: impl BufRead, compressed: u64, caps: Caps, _memory: &Reservation) -> io::Result<impl Read> {
    let mut decoder = zstd::Decoder::with_buffer(input)?.single_frame();
    decoder.window_log_max(WINDOW_LOG_MAX)?;
    Ok(Capped::new(SingleFrame(decoder), compressed, caps))
}

/// Decompresses one frame with a checksum. The reservation must also include the output.
pub fn decompress(frame: &[u8], caps: Caps, memory: &Reservation) -> Result<Vec<u8>, Error> {
    let mut output = Vec::new();
    checked_reader(frame, caps, memory)?.read_to_end(&mut output)?;
    Ok(output)
}

/// Checks a frame as [`decompress`] does and returns the size of its output, without keeping any of it.
pub fn decompressed_size(frame: &[u8], caps: Caps, memory: &Reservation) -> Result<u64, Error> {
    Ok(io::copy(&mut checked_reader(frame, caps, memory)?, &mut io::sink())?)
}

fn checked_reader(frame: &[u8], caps: Caps, memory: &Reservation) -> Result<impl Read, Error> {
    // The magic number, then the checksum flag of the frame header.
    if !matches!(frame, [0x28, 0xb5, 0x2f, 0xfd, descriptor, ..] if descriptor & 0b100 != 0) {
        return Err(Error::Unchecked);
    }
    // The declared size is a claim: enough to refuse a frame, never a size to allocate.
    if let Ok(Some(declared)) = zstd_safe::get_frame_content_size(frame) {
        caps.check(frame.len() as u64, declared)?;
    }
    Ok(zstd_reader(frame, frame.len() as u64, caps, memory)?)
}

/// Decompresses a frame that this cluster made and stored with its size, which the caller has limited.
///
/// It allocates `size` bytes and no window, and does not wait for the budget: applying the log must never block on a reader.
pub fn decompress_stored(frame: &[u8], size: usize) -> Result<Vec<u8>, Error> {
    thread_local! {
        /// Creating one costs more than decompressing a turn.
        static CONTEXT: RefCell<zstd::bulk::Decompressor<'static>> = RefCell::default();
    }
    let output = CONTEXT.with_borrow_mut(|context| context.decompress(frame, size))?;
    if output.len() != size {
        return Err(Error::Corrupt(io::ErrorKind::UnexpectedEof.into()));
    }
    Ok(output)
}

/// Makes a frame for [`decompress`].
pub fn compress(bytes: &[u8]) -> io::Result<Vec<u8>> {
    let mut compressor = zstd::bulk::Compressor::new(3)?;
    compressor.include_checksum(true)?;
    compressor.compress(bytes)
}
