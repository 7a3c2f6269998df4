#!/usr/bin/env bash
# usage: [BENCH_SIZES=100000,1000000] scripts/bench-transcripts.sh [--json] [TEXT_FILE...]
set -euo pipefail
bin=$("$(dirname "$0")/dist.sh" -p waggle-tests --features tools --bin waggle --bin waggle-bench)
WAGGLE_BIN=$bin/waggle exec "$bin/waggle-bench" transcripts "$@"
