#!/usr/bin/env bash
# usage: scripts/bench-cluster.sh
# Load on three nodes and two gateways of a release build, in turns with a three-node etcd where there is one
# (docs/reference/benchmarks.md). One JSON line for each point, then the medians, go to standard output; the table and the progress
# to standard error. Settings, with their defaults:
#   BENCH_CLIENTS (1 16 64 256): Concurrent clients
#   BENCH_SECONDS, BENCH_ROUNDS (5, 3): Time per point, after up to 2 s of warm-up; rounds
#   BENCH_OPERATIONS, BENCH_COMMANDS (All): A selection from the list below
#   BENCH_KEYS, BENCH_TENANTS (1024, 64): Rows in the working set; tenants in multi-tenant points
#   BENCH_ETCD_TLS (0): 1 also measures etcd with mutual TLS
#   BENCH_DATA (Temporary directory): Avoid tmpfs, where syncs are free
#   BENCH_READY: File with the JSON ready line of a running cluster to measure
#   BENCH_LIMIT_SECONDS (7200): Overall timeout
#   ETCD (From PATH): etcd binary; the comparison is skipped without one
#   WAGGLE__NODE__STORE_BYTES_MAX (256MiB): The production default; waggle dev normally uses 64 MiB
# Operations and their commands:
#   put create_key: A key, its owner and an audit event in the meta shard; the smallest replicated write
#   put update_memory: Eight 64-byte tags, with a read, a new version, a request ID and a change feed entry; no embedding
#   get find_key, get related: A linearizable read of one row, and of one memory with its links
#   store store_node, update update_node, recall query_graph: The full path through a gateway, including embedding
# An etcd Debian package unpacked in ~/.cache/waggle/etcd also works.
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
bounded "${BENCH_LIMIT_SECONDS:-7200}" "$bin/waggle-bench" cluster "$@"
