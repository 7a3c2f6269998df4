//! `max_decompressed_bytes`, on writes and on frames that clients send.

use waggle_compress::{Caps, DECODER_BYTES, Error, Reservation};
use waggle_config::limits::MESSAGE_BYTES_MAX;
use waggle_domain::base::id::{TenantId, TurnId};
use waggle_domain::base::scope::namespace_of;
use waggle_domain::graph::transcript::settings;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::guards::Permission;

use crate::call::Call;
use crate::error::CallError;

pub(crate) const CAP_EXCEEDED: &str = "decompression_cap_exceeded";
pub(crate) const DAMAGED: &str = "transcript_damaged";
/// The flag of a zstd frame header that has no window descriptor.
const SINGLE_SEGMENT: u8 = 0x20;
/// The window descriptor for 2^(10 + 13) bytes.
const WINDOW_8_MIB: u8 = 13 << 3;

/// Logs and counts a refusal for size, and returns the message for the caller. A stored turn has an id; a client's frame has none.
pub(crate) fn report_bomb(
    tenant: &TenantId,
    namespace: &str,
    id: Option<TurnId>,
    cap_bytes: u64,
    compressed_bytes: u64,
) -> String {
    report(tenant, namespace, id, "size", cap_bytes, compressed_bytes);
    format!("transcript decompression exceeded {cap_bytes} byte cap (decompression bomb defence)")
}

fn report(
    tenant: &TenantId,
    namespace: &str,
    id: Option<TurnId>,
    reason: &'static str,
    cap_bytes: u64,
    compressed_bytes: u64,
) {
    let surface = if id.is_some() { "replay" } else { "write" };
    tracing::warn!(
        target: "transcripts.bomb",
        cap_bytes,
        compressed_bytes,
        reason,
        surface,
        %tenant,
        namespace,
        transcript_id = id.map(tracing::field::display),
        "rejecting transcript: decompressed size would exceed cap"
    );
    metrics::counter!("waggle_decompression_rejected_total", "surface" => surface, "reason" => reason).increment(1);
}

async fn cap_of(call: &Call, namespace: &str) -> Result<u64, CallError> {
    let policies = call.read_few(|_, rows| Ok(rows.settings())).await?;
    Ok(settings::CAP.get(&policies, namespace))
}

/// Refuses a command with a new turn that could not be replayed.
pub(crate) async fn check_cap(call: &Call, command: &TenantCommand) -> Result<(), CallError> {
    let guards = command.guards();
    let size = guards.largest_turn as u64;
    let namespace = match guards.permission {
        Permission::Project(project) if size > settings::CAP_MIN.unsigned_abs() => namespace_of(project),
        _ => return Ok(()),
    };
    let cap = cap_of(call, &namespace).await?;
    if size <= cap {
        return Ok(());
    }
    Err(CallError::rejected(
        "payload_too_large",
        format!(
            "transcript of {size} bytes exceeds the {cap} byte cap of namespace '{namespace}'; store one row per turn"
        ),
    ))
}

/// Decompresses a client's frame within the cap of its project and the memory budget of the process.
pub(crate) async fn decode_frame(call: &Call, project: &str, frame: Vec<u8>) -> Result<String, CallError> {
    let (tenant, namespace) = (call.tenant.clone(), namespace_of(project));
    let cap = cap_of(call, &namespace).await?;
    // As a long text: waiting for the budget then ties up few of the threads that reads need.
    call.engine
        .with_text(&call.flow, usize::MAX, move |_| {
            decode(&tenant, &namespace, cap, &frame)
        })
        .await
}

fn decode(tenant: &TenantId, namespace: &str, cap: u64, frame: &[u8]) -> Result<String, CallError> {
    let refuse = |reason: &'static str, message: &'static str| {
        report(tenant, namespace, None, reason, cap, frame.len() as u64);
        CallError::rejected(CAP_EXCEEDED, message)
    };
    match frame {
        [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => {
            return Err(refuse("trailing", "the transcript starts with a skippable frame"));
        }
        [0x28, 0xb5, 0x2f, 0xfd, flags, window, ..] if flags & SINGLE_SEGMENT == 0 && *window > WINDOW_8_MIB => {
            return Err(refuse("window", "the frame needs a window above 8 MiB"));
        }
        _ => {}
    }
    // The output buffer doubles as it grows.
    let memory = Reservation::acquire(2 * MESSAGE_BYTES_MAX + DECODER_BYTES);
    // Measuring first keeps the output of an oversized frame out of memory.
    let decoded = match waggle_compress::decompressed_size(frame, Caps::output(cap), &memory) {
        Ok(size) if size > MESSAGE_BYTES_MAX as u64 => {
            let message = format!("the transcript has {size} bytes; a turn has at most {MESSAGE_BYTES_MAX}");
            return Err(CallError::rejected("payload_too_large", message));
        }
        measured => measured.and_then(|size| waggle_compress::decompress(frame, Caps::output(size), &memory)),
    };
    match decoded {
        Ok(bytes) => String::from_utf8(bytes).map_err(|_| CallError::rejected(DAMAGED, "the transcript is not UTF-8")),
        Err(Error::TooLarge(_)) => {
            let message = report_bomb(tenant, namespace, None, cap, frame.len() as u64);
            Err(CallError::rejected(CAP_EXCEEDED, message))
        }
        Err(Error::TrailingData) => Err(refuse("trailing", "data follows the end of the compressed frame")),
        Err(error) => Err(CallError::rejected(DAMAGED, error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CAP: u64 = 16 << 20;

    /// A frame header with the checksum flag, then `blocks` run-length blocks of 128 KiB. It has no last block.
    fn endless(header: &[u8], blocks: usize) -> Vec<u8> {
        let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd];
        frame.extend(header);
        frame.extend([0x02, 0x00, 0x10, b'a'].repeat(blocks));
        frame
    }

    fn decoded(frame: &[u8]) -> Result<String, String> {
        decode(&"acme".parse().unwrap(), "ops", CAP, frame).map_err(|error| format!("{error:?}"))
    }

    #[test]
    fn hostile_frames_are_refused_with_their_cause() {
        let compress = |bytes: &[u8]| waggle_compress::compress(bytes).unwrap();
        let bomb = "transcript decompression exceeded 16777216 byte cap (decompression bomb defence)";
        let good = compress(b"we chose Postgres");
        let mut flipped = good.clone();
        *flipped.last_mut().unwrap() ^= 1;
        let skippable = [0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0];
        let cases = [
            ("17 MiB of zeros", compress(&vec![0; 17 << 20]), bomb),
            ("no size, 100 MiB", endless(&[0x04, 0x50], 800), bomb),
            (
                "claims 2^63 bytes",
                endless(&[0xc4, 0x50, 0, 0, 0, 0, 0, 0, 0, 0x80], 1),
                bomb,
            ),
            ("claims 10 bytes", endless(&[0x84, 0x50, 10, 0, 0, 0], 800), DAMAGED),
            (
                "a window of 2^27",
                endless(&[0x04, 0x88], 1),
                "the frame needs a window",
            ),
            ("the largest window", endless(&[0x04, 0x68], 800), bomb),
            ("two frames", good.repeat(2), "data follows the end"),
            (
                "a skippable frame first",
                [&skippable[..], &good[..]].concat(),
                "skippable frame",
            ),
            ("a dictionary", endless(&[0x05, 0x50, 7], 1), DAMAGED),
            ("truncated", good[..good.len() - 5].to_vec(), DAMAGED),
            ("wrong checksum", flipped, DAMAGED),
            ("empty", Vec::new(), DAMAGED),
            ("one byte", vec![0x28], DAMAGED),
            ("zstd inside zstd", compress(&good), "not UTF-8"),
            ("not UTF-8", compress(&[0xff, 0xfe]), "not UTF-8"),
            (
                "larger than a turn",
                compress(&vec![b'a'; 4 << 20]),
                "payload_too_large",
            ),
        ];
        for (name, frame, expected) in cases {
            let error = decoded(&frame).expect_err(name);
            assert!(error.contains(expected), "{name}: {error}");
        }
    }

    #[test]
    fn repetitive_text_is_no_bomb() {
        let text = "a".repeat(1 << 20);
        let frame = waggle_compress::compress(text.as_bytes()).unwrap();
        assert!(decoded(&frame).unwrap() == text);
    }
}
