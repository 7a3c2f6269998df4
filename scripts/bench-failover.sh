#!/usr/bin/env bash
# usage: scripts/bench-failover.sh
# How long clients wait when a node is killed, when a shard gets another leader, and when all nodes are restarted
# (docs/reference/benchmarks.md): three nodes and two gateways of a release build, FAILOVER_CLIENTS (64) clients that write all the time,
# FAILOVER_KILLS (5) kills, FAILOVER_TRANSFERS (40) transfers, FAILOVER_RESTARTS (1) restarts. JSON lines on standard output.
# WAGGLE_BIN measures another binary.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
bin=$(scripts/dist.sh -p waggle-tests --bins --features tools)
export WAGGLE_BIN=${WAGGLE_BIN:-$bin/waggle}
bounded "${BENCH_LIMIT_SECONDS:-1800}" "$bin/waggle-bench" failover
