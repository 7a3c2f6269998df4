#!/usr/bin/env bash
# usage: [CHAOS_SECONDS=60] [CHAOS_SEED=1] [CHAOS_RUNS=1] scripts/chaos.sh [options of waggle-chaos]
# A cluster of real processes under faults, and a verdict on what its clients were told: docs/develop/chaos.md. With CHAOS_RUNS
# one schedule after the other, from that seed on, a line for each, and the worst verdict as the exit code. WAGGLE_BIN
# names another binary than the one that is built here.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
scripts/rocksdb.sh > /dev/null
source scripts/env.sh
say "building"
# As `make test` builds, also where another binary is tried: features of their dependencies differ otherwise, and all is built again.
cargo build --workspace --bins --tests
seconds=${CHAOS_SECONDS:-60} runs=${CHAOS_RUNS:-1}
say "$runs times $seconds s of chaos"
bounded $((runs * (seconds * 2 + 1200))) "$CARGO_TARGET_DIR/debug/waggle-chaos" \
    --waggle "${WAGGLE_BIN:-$CARGO_TARGET_DIR/debug/waggle}" --seconds "$seconds" --seed "${CHAOS_SEED:-1}" --runs "$runs" "$@"
