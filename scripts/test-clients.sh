#!/usr/bin/env bash
# usage: [WAGGLE_BIN=...] scripts/test-clients.sh [UNITTEST_ARGUMENTS...]
# Installs six coding clients from npm, and runs them against a scripted model in a network namespace that has only loopback.
# Needs Linux with `unshare` and `ip`. Without WAGGLE_BIN, it builds the debug binary.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=scripts/env.sh
source scripts/env.sh
# shellcheck source=scripts/steps.sh
source scripts/steps.sh

if [ -z "${WAGGLE_BIN:-}" ]; then
    cargo build --workspace --bins
    WAGGLE_BIN=$CARGO_TARGET_DIR/debug/waggle
fi
node_dir=$(scripts/node22.sh)
clients=$WAGGLE_CACHE/clients
if ! cmp -s tests/clients/package.json "$clients/installed.json"; then
    say "installing the clients"
    mkdir -p "$clients"
    cp tests/clients/package.json "$clients/"
    PATH=$node_dir:$PATH npm install --prefix "$clients" --ignore-scripts --no-audit --no-fund --loglevel error
    cp tests/clients/package.json "$clients/installed.json"
fi

WAGGLE_BIN=$(realpath "$WAGGLE_BIN")
export WAGGLE_BIN CLIENT_MODULES=$clients/node_modules NODE_DIR=$node_dir PYTHONDONTWRITEBYTECODE=1
exec unshare --map-root-user --net sh -c 'ip link set lo up && exec "$@"' sh \
    python3 -m unittest discover --verbose --start-directory tests/clients "$@"
