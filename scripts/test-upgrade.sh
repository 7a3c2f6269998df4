#!/usr/bin/env bash
# usage: [RELEASE=commit | WAGGLE_OLD_BIN=file] scripts/test-upgrade.sh
# Rolls a loaded cluster from the last release to this tree. That release is built once, from the git history.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh
scripts/rocksdb.sh > /dev/null
source scripts/env.sh

WAGGLE_OLD_BIN=${WAGGLE_OLD_BIN:-$(WAGGLE_PROFILE=dev scripts/build-release.sh "${RELEASE:-}")}
export WAGGLE_OLD_BIN
cargo build --workspace --features waggle-tests/tools --bin waggle --test rolling_upgrade
cargo test --workspace --features waggle-tests/tools --test rolling_upgrade -- --nocapture
WAGGLE_BIN=$CARGO_TARGET_DIR/debug/waggle python3 -B tests/manual/run.py upgrading
