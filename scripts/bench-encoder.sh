#!/usr/bin/env bash
# usage: [WAGGLE_PROFILE=release] scripts/bench-encoder.sh [--kernel NAME]
# The encoder beside ONNX Runtime: same model, same texts, one thread. Downloads Xenova/all-MiniLM-L6-v2 (23 MB).
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh
source scripts/steps.sh
tools=$WAGGLE_CACHE/bench-encoder
if ! cmp -s scripts/encoder/requirements.txt "$tools/installed.txt"; then
    say "installing ONNX Runtime"
    python3 -m venv "$tools"
    "$tools/bin/pip" install --quiet --disable-pip-version-check -r scripts/encoder/requirements.txt
    cp scripts/encoder/requirements.txt "$tools/installed.txt"
fi
profile=${WAGGLE_PROFILE:-release}
say "building waggle-encoder-bench ($profile)"
cargo build --profile "$profile" -p waggle-tests --features tools --bin waggle-encoder-bench >&2
exec "$tools/bin/python" scripts/encoder/compare.py "$CARGO_TARGET_DIR/$profile/waggle-encoder-bench" "$@"
