#!/usr/bin/env bash
# usage: [BENCH_SIZES=10000,100000] scripts/bench-federation.sh [--json]
set -euo pipefail
bin=$("$(dirname "$0")/dist.sh" -p waggle-tests --features tools --bin waggle --bin waggle-bench)
WAGGLE_BIN=$bin/waggle exec "$bin/waggle-bench" federation "$@"
