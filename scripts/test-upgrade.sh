#!/usr/bin/env bash
# usage: [RELEASE=commit | WAGGLE_OLD_BIN=file] scripts/test-upgrade.sh
# Rolls a loaded cluster from the last release to this tree. That release is built once, from the git history.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh
scripts/rocksdb.sh > /dev/null
source scripts/env.sh

if [ -z "${WAGGLE_OLD_BIN:-}" ]; then
    release=${RELEASE:-$(tail -n 1 tests/compatibility/releases.txt)}
    tree=$WAGGLE_CACHE/releases/$release
    export WAGGLE_OLD_BIN=$tree/target/debug/waggle
    if [ ! -x "$WAGGLE_OLD_BIN" ]; then
        mkdir -p "$tree"
        git archive "$release" | tar -x -C "$tree"
        cargo build --locked --manifest-path "$tree/Cargo.toml" --target-dir "$tree/target" -p waggle
    fi
fi
cargo build --workspace --features waggle-tests/tools --bin waggle --test rolling_upgrade
cargo test --workspace --features waggle-tests/tools --test rolling_upgrade -- --nocapture
