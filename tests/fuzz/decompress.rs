//! No frame panics or yields more than its cap, and every frame of ours round-trips.

#![no_main]

use waggle_compress::{Caps, DECODER_BYTES, Reservation, compress, decompress};

libfuzzer_sys::fuzz_target!(|input: (u16, u16, u8, &[u8])| {
    let (cap, position, mask, bytes) = input;
    let memory = Reservation::acquire(DECODER_BYTES);
    let read = |frame: &[u8]| decompress(frame, Caps::output(cap.into()), &memory).ok();
    let mut frame = compress(bytes).unwrap();
    assert_eq!(read(&frame).as_deref(), (bytes.len() <= cap.into()).then_some(bytes));
    let position = usize::from(position) % frame.len();
    frame[position] ^= mask;
    for frame in [frame, [&[0x28, 0xb5, 0x2f, 0xfd], bytes].concat()] {
        assert!(read(&frame).is_none_or(|output| output.len() <= cap.into()));
    }
});
