#!/usr/bin/env bash
# usage: [BENCH_SIZES="1000 10000 100000 1000000"] [BENCH_DATA=DIRECTORY] scripts/bench-large.sh TEXT_FILE [day]
# BENCH_DATA keeps the filled tenants for later runs; a million memories take a quarter of an hour to fill.
# With `day`, BENCH_BASELINE names the binary of an earlier release, which is measured in the same run.
# With `day`, BENCH_EPISODES (500000) is the year's size, and each of BENCH_RATES is offered for BENCH_SECONDS (20).
# BENCH_PEER=0 leaves out the comparison with Qdrant, and BENCH_PEER=only all else.
set -euo pipefail
text=${1:?name a text to draw the memories from: make bench-large DATA=locomo10.json}
bin=$("$(dirname "$0")/dist.sh" -p waggle-tests --features tools --bin waggle --bin waggle-bench)
if [ "${2:-}" = day ] && [ "${BENCH_PEER:-1}" != 0 ]; then
    # shellcheck source=scripts/env.sh
    source "$(dirname "$0")/env.sh"
    python3 -m venv "$WAGGLE_CACHE/peer"
    "$WAGGLE_CACHE/peer/bin/pip" install --quiet --disable-pip-version-check qdrant-edge-py==0.10.0 >&2
    export BENCH_PEER_PYTHON=$WAGGLE_CACHE/peer/bin/python
fi
WAGGLE_BIN=$bin/waggle exec "$bin/waggle-bench" "${2:-large}" "$text"
