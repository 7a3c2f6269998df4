#!/usr/bin/env bash
# usage: scripts/generate.sh
# Regenerates every committed file that follows from the code. Review the diff afterwards. A line that leaves a compatibility list
# may break a user's program; see docs/develop/compatibility.md.
set -euo pipefail
# shellcheck source=scripts/env.sh
source "$(dirname "$0")/env.sh"
# shellcheck source=scripts/steps.sh
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
scripts/setup.sh --tests
scripts/rocksdb.sh > /dev/null
source scripts/env.sh # now with RocksDB's directory
export UPDATE=1 WAGGLE_BIN=$CARGO_TARGET_DIR/debug/waggle

step "build" 3600 env MAKEFLAGS="$WAGGLE_MAKEFLAGS" cargo build --workspace --bins --tests
set +e
step "references" 600 cargo nextest run --workspace -E 'test(reference_page) or package(waggle-config)'
step "pinned responses" 600 cargo nextest run --workspace pinned::
step "the list of flags" 600 cargo nextest run --workspace released_flags
step "the lists of tools, routes and settings" 300 scripts/with-dev.sh "$WAGGLE_BIN" -- python3 -B scripts/compatibility/server.py
# Last, because the binary embeds Studio's bundle, and a later step would build it again.
step "the types of Studio and the TypeScript package" 600 scripts/test-studio.sh --update
steps_summary
