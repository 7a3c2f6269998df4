//! Framing: a 4-byte big-endian length, then a codec byte (0 plain, 1 zstd) and a protobuf message.

use prost::Message;
use quinn::{ReadError, ReadExactError, RecvStream, SendStream};
use waggle_compress::{Caps, DECODER_BYTES, Reservation};

use crate::convert::check_count;
use crate::{Code, Error};

/// The limit for a large response, both compressed and decompressed.
pub const LARGE_BYTES_MAX: usize = 4 << 20;
/// The limit for a request, and for any other response.
pub const SMALL_BYTES_MAX: usize = 96 << 10;
/// Decoding steps for a message: enough for 1,000 summaries with 64 heads each.
const STEPS_MAX: usize = 640_000;

const RATIO_MAX: u64 = 100;
const COMPRESS_FROM: usize = 512;
const PLAIN: u8 = 0;
const ZSTD: u8 = 1;

const fn caps(bytes_max: usize) -> Caps {
    Caps {
        output_bytes: bytes_max as u64,
        ratio: RATIO_MAX,
    }
}

/// A frame without its length. Text that compresses beyond the receiver's ratio limit goes uncompressed.
pub fn encode(message: &impl Message) -> Vec<u8> {
    let plain = message.encode_to_vec();
    if plain.len() >= COMPRESS_FROM
        && let Ok(packed) = waggle_compress::compress(&plain)
        && caps(usize::MAX).check(packed.len() as u64, plain.len() as u64).is_ok()
    {
        return [&[ZSTD][..], &packed].concat();
    }
    [&[PLAIN][..], &plain].concat()
}

/// Reads what [`encode`] wrote. May block on the decode budget.
pub fn decode<M: Message + Default>(frame: &[u8], bytes_max: usize) -> Result<M, Error> {
    let memory = Reservation::acquire(DECODER_BYTES + 8 * bytes_max);
    let mut steps = STEPS_MAX;
    let mut parse =
        |bytes: &[u8]| waggle_proto::metered::decode(bytes, &mut steps).map_err(|error| Code::Malformed.with(error));
    match frame {
        [PLAIN, body @ ..] => parse(body),
        [ZSTD, body @ ..] => parse(
            &waggle_compress::decompress(body, caps(bytes_max), &memory)
                .map_err(|error| Code::Decompression.with(error))?,
        ),
        _ => Err(Code::Malformed.with("unknown codec")),
    }
}

/// Sends the only message of a stream. Returns its size on the wire.
pub async fn write<M: Message + 'static>(stream: &mut SendStream, message: M) -> Result<usize, Error> {
    let frame = blocking(move || Ok(encode(&message))).await?;
    let length = u32::try_from(frame.len()).map_err(|_| Code::TooLarge)?;
    for part in [&length.to_be_bytes()[..], &frame] {
        stream
            .write_all(part)
            .await
            .map_err(|error| Code::Connection.with(error))?;
    }
    stream.finish().map_err(|error| Code::Connection.with(error))?;
    Ok(frame.len())
}

/// Receives a message, with its size on the wire. The length is checked before anything is allocated.
pub async fn read<M: Message + Default + 'static>(
    stream: &mut RecvStream,
    bytes_max: usize,
) -> Result<(M, usize), Error> {
    let failed = |error| match error {
        ReadExactError::ReadError(ReadError::ConnectionLost(lost)) => Error::from(lost),
        other => Code::Connection.with(other),
    };
    let mut length = [0; 4];
    stream.read_exact(&mut length).await.map_err(failed)?;
    let length = u32::from_be_bytes(length) as usize;
    check_count("bytes", length, bytes_max)?;
    let mut frame = vec![0; length];
    stream.read_exact(&mut frame).await.map_err(failed)?;
    Ok((blocking(move || decode(&frame, bytes_max)).await?, length))
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, Error> + Send + 'static) -> Result<T, Error> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(|error| Code::Unavailable.with(error))?
}

#[cfg(test)]
mod tests {
    use waggle_proto::wire::federation::Batch;

    use super::*;

    #[test]
    fn repetitive_text_is_never_mistaken_for_a_bomb() {
        let batch = Batch {
            records: vec![b"ok ".repeat(600_000)],
            ..Batch::default()
        };
        assert!(decode::<Batch>(&encode(&batch), LARGE_BYTES_MAX).unwrap() == batch);
    }
}
