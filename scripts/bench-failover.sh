#!/usr/bin/env bash
# usage: scripts/bench-failover.sh
# How long clients wait when a node is killed, when a shard gets another leader, and when all nodes are restarted
# (docs/reference/benchmarks.md): three nodes and two gateways of a release build, FAILOVER_CLIENTS clients that write all the time,
# FAILOVER_KILLS kills, FAILOVER_TRANSFERS transfers. JSON lines on standard output.
# WAGGLE_BIN measures another binary.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
bin=$(scripts/dist.sh -p waggle-tests --bins --features tools)
export WAGGLE_BIN=${WAGGLE_BIN:-$bin/waggle}
bounded "${BENCH_LIMIT_SECONDS:-1800}" "$bin/waggle-bench" failover
