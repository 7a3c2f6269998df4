#!/usr/bin/env bash
# usage: scripts/bench-cluster.sh
# Load on three nodes and two gateways of a release build, in turns with a three-node etcd where there is one
# (docs/reference/benchmarks.md). One JSON line for each point, then the medians, go to standard output; the table and the progress
# to standard error. BENCH_CLIENTS, BENCH_SECONDS, BENCH_ROUNDS and BENCH_OPERATIONS choose what is measured, BENCH_DATA
# where the data lie, ETCD which etcd.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
bin=$(scripts/dist.sh -p waggle-tests --bins --features tools)
export WAGGLE_BIN=$bin/waggle
# One that was unpacked without installing it, so that no service starts (docs/reference/benchmarks.md).
if [ -z "${ETCD:-}" ] && ! command -v etcd > /dev/null && [ -x "$WAGGLE_CACHE/etcd/usr/bin/etcd" ]; then
    export ETCD=$WAGGLE_CACHE/etcd/usr/bin/etcd
fi
# The default of a node (docs/reference/configuration.md); `waggle dev` gives those on a developer's machine a quarter of it.
export WAGGLE__NODE__STORE_BYTES_MAX=${WAGGLE__NODE__STORE_BYTES_MAX:-256MiB}
bounded "${BENCH_LIMIT_SECONDS:-7200}" "$bin/waggle-bench-cluster" "$@"
