#!/usr/bin/env bash
# usage: scripts/bench-interfaces.sh BINARY TEXT_FILE [options of bench-interfaces.py]
# Builds the TypeScript package and installs Studio's browser driver, which bench-interfaces.py needs, and runs it.
set -euo pipefail
root=$(dirname "$0")/..
PATH=$("$root/scripts/node22.sh"):$PATH
for folder in typescript gateway/studio; do
    [ -d "$root/$folder/node_modules" ] || npm --prefix "$root/$folder" ci --no-audit --no-fund --loglevel error >&2
done
npm --prefix "$root/typescript" run --silent build >&2
PYTHONPATH=$root/python exec python3 -B "$root/scripts/bench-interfaces.py" "$@"
