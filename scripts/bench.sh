#!/usr/bin/env bash
# usage: scripts/bench.sh
# Load on a release build over MCP (docs/reference/benchmarks.md). One JSON line for each figure goes to standard output, the
# table and the progress to standard error. BENCH_SIZES, BENCH_CLIENTS and BENCH_SECONDS choose what is measured.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
bin=$(scripts/dist.sh -p waggle-tests --bins --features tools)
export WAGGLE_BIN=$bin/waggle
export WAGGLE_ENCODER_BENCH=$bin/waggle-encoder-bench
bounded "${BENCH_LIMIT_SECONDS:-7200}" "$bin/waggle-bench" single "$@"
