#!/usr/bin/env bash
# usage: scripts/ci/client.sh RUST_TARGET OUT
# Builds the client's archive for this system. Installs it as the root page says, updates it while it runs, and runs its hooks.
set -euo pipefail
# shellcheck source=scripts/ci/common.sh
source "$(dirname "$0")/common.sh"
[ $# = 2 ] || fail "usage: scripts/ci/client.sh RUST_TARGET OUT"
out=$(new_folder "$2")
cd "$WAGGLE_ROOT"

use_toolchain
if on_runner; then
    rustup target add "$1"
fi
export PYTHONUTF8=1 PYTHONDONTWRITEBYTECODE=1
TARGETS=$1 OUT=$out scripts/dist-client.sh
"${PYTHON:-python3}" scripts/client_platforms.py "$out" "$1"
