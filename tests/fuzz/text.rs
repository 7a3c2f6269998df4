//! No text makes an analyser panic, whenever it was said.

#![no_main]

#[path = "../../node/recall/tests/analysers.rs"]
mod analysers;

use waggle_domain::base::time::Millis;

libfuzzer_sys::fuzz_target!(|text: &str| {
    let times = [1_800_000_000_000, 0, -62_135_596_800_000, 253_402_200_000_000];
    analysers::analyse(text, Millis(times[text.len() % times.len()]));
});
