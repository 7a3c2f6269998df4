#!/usr/bin/env bash
# usage: scripts/bench-tenants.sh
# What very many small tenants cost on three nodes with 200 shards (docs/reference/benchmarks.md). BENCH_SMALL_TENANTS: how many.
set -euo pipefail
export BENCH_SMALL_TENANTS=${BENCH_SMALL_TENANTS:-100000}
exec "$(dirname "$0")/bench-cluster.sh" "$@"
