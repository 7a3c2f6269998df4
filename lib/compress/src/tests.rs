use std::io::Write;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::budget::BUDGET_BYTES;

fn read(frame: &[u8], output_bytes: u64) -> Result<Vec<u8>, Error> {
    decompress(
        frame,
        Caps {
            output_bytes,
            ratio: 100,
        },
        &Reservation::acquire(DECODER_BYTES),
    )
}

/// A frame that does not declare its size.
fn streamed(bytes: &[u8], window_log: u32) -> Vec<u8> {
    let mut encoder = zstd::Encoder::new(Vec::new(), 1).unwrap();
    encoder.include_checksum(true).unwrap();
    encoder.window_log(window_log).unwrap();
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn the_output_cap_is_exact_with_or_without_a_declared_size() {
    for frame in [compress(&[7; 1000]).unwrap(), streamed(&[7; 1000], 20)] {
        assert_eq!(read(&frame, 1000).unwrap(), [7; 1000]);
        assert!(matches!(read(&frame, 999), Err(Error::TooLarge(999))));
    }
}

#[test]
fn the_ratio_applies_above_one_mebibyte() {
    assert!(read(&streamed(&vec![0; 1 << 20], 20), u64::MAX).is_ok());
    assert!(matches!(
        read(&streamed(&vec![0; 2 << 20], 20), u64::MAX),
        Err(Error::Ratio(100))
    ));
}

#[test]
fn only_one_whole_checksummed_frame_with_a_small_window_is_read() {
    let frame = compress(b"one frame").unwrap();
    let skippable = [0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0];
    for tail in [&frame[..], &skippable, &[0]] {
        assert!(matches!(read(&[&frame, tail].concat(), 100), Err(Error::TrailingData)));
    }
    for unchecked in [&skippable[..], &zstd::bulk::compress(b"x", 1).unwrap(), &[]] {
        assert!(matches!(read(unchecked, 100), Err(Error::Unchecked)));
    }
    let mut false_size = frame.clone();
    false_size[5] -= 1;
    for corrupt in [&frame[..frame.len() - 1], &false_size, &streamed(b"x", 24)] {
        assert!(matches!(read(corrupt, 100), Err(Error::Corrupt(_))));
    }
}

#[test]
fn reservations_never_exceed_the_budget() {
    let holders = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                for _ in 0..200 {
                    let _memory = Reservation::acquire(BUDGET_BYTES / 2);
                    assert!(holders.fetch_add(1, Ordering::SeqCst) < 2);
                    std::thread::yield_now();
                    holders.fetch_sub(1, Ordering::SeqCst);
                }
            });
        }
    });
}
