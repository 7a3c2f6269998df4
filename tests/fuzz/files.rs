//! No file makes a reader panic.

#![no_main]

#[path = "../../lib/formats/tests/readers.rs"]
mod readers;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    readers::read_all(bytes);
});
