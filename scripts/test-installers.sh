#!/usr/bin/env bash
# usage: scripts/test-installers.sh [UNITTEST_ARGUMENTS...]
# Tests the gateway's install.sh and install.ps1 without building anything, in a network namespace that has only loopback.
# Needs Linux with `unshare`.
set -euo pipefail
cd "$(dirname "$0")/.."

scripts/setup.sh --only curl:curl openssl:openssl ip:iproute2
POWERSHELL=$(scripts/powershell.sh)
export POWERSHELL PYTHONDONTWRITEBYTECODE=1
exec unshare --map-root-user --net sh -c 'ip link set lo up && exec "$@"' sh python3 scripts/client_installers.py "$@"
