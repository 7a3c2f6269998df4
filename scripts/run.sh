#!/usr/bin/env bash
# usage: scripts/run.sh [waggle dev options...]
# From a fresh clone to a running server: installs what is missing, compiles, starts `waggle dev`.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"

say "step 1 of 3: set-up"
scripts/setup.sh
say "step 2 of 3: RocksDB"
scripts/rocksdb.sh > /dev/null
source scripts/env.sh # now with RocksDB's directory
say "step 3 of 3: waggle"
MAKEFLAGS=$WAGGLE_MAKEFLAGS cargo build --profile quick -p waggle --message-format json-render-diagnostics | scripts/progress/report.sh
# People have this path in PATH and in their hooks.
mkdir -p "$CARGO_TARGET_DIR/release"
rm -f "$CARGO_TARGET_DIR/release/waggle"
ln "$CARGO_TARGET_DIR/quick/waggle" "$CARGO_TARGET_DIR/release" 2> /dev/null || cp "$CARGO_TARGET_DIR/quick/waggle" "$CARGO_TARGET_DIR/release"
say "ready to start"
exec "$CARGO_TARGET_DIR/release/waggle" dev "$@"
