#!/usr/bin/env bash
# usage: scripts/test-qdrant.sh [COMMAND...]
# Runs the Qdrant contract test, or COMMAND, against QDRANT_URL (http://HOST:PORT of the gRPC API, without an API key).
# If that is unset, starts tests/qdrant/front.py on loopback and sets QDRANT_PID.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh

if [ -n "${QDRANT_URL:-}" ]; then
    echo "testing against the Qdrant server at $QDRANT_URL"
else
    tools=$WAGGLE_CACHE/qdrant
    if ! cmp -s tests/qdrant/requirements.txt "$tools/installed.txt"; then
        python3 -m venv "$tools"
        "$tools/bin/pip" install --quiet --disable-pip-version-check -r tests/qdrant/requirements.txt
        cp tests/qdrant/requirements.txt "$tools/installed.txt"
    fi
    exec 3< <(exec "$tools/bin/python" tests/qdrant/front.py)
    front=$!
    trap 'kill "$front" 2> /dev/null || true' EXIT
    if ! read -r -t 120 -u 3 QDRANT_URL; then
        echo "tests/qdrant/front.py did not start" >&2
        exit 1
    fi
    export QDRANT_URL QDRANT_PID=$front
    echo "testing against Qdrant's embedded engine, not a Qdrant server"
fi

if [ $# -gt 0 ]; then
    "$@"
else
    scripts/rocksdb.sh > /dev/null
    source scripts/env.sh
    cargo build --workspace --bin waggle
    cargo test --workspace --test integration -- --include-ignored --test-threads 1 qdrant::
fi
