#!/usr/bin/env bash
# usage: [FUZZ_SECONDS=60] [FUZZ_TARGETS="text files convert decompress batch"] scripts/fuzz.sh
# Fuzzes the text analysers, the file readers, the converters, the decompressor and the batch decoder.
# Needs `cargo install cargo-fuzz`; runs on stable Rust, without a sanitizer.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh
for target in ${FUZZ_TARGETS:-text files convert decompress batch}; do
    cargo fuzz run --dev --features libfuzzer --sanitizer none --fuzz-dir tests/fuzz "$target" -- -max_total_time="${FUZZ_SECONDS:-60}" -rss_limit_mb=512
done
