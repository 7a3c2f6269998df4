//! No document makes the repair pass or the writer panic.

#![no_main]

#[path = "../../lib/convert/tests/files.rs"]
mod files;

libfuzzer_sys::fuzz_target!(|choices: &[u8]| {
    files::convert_generated(choices);
});
