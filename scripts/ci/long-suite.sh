#!/usr/bin/env bash
# usage: scripts/ci/long-suite.sh MAKE_TARGET
# Installs and builds what a long suite needs on a bare machine, and runs it.
set -euo pipefail
# shellcheck source=scripts/ci/common.sh
source "$(dirname "$0")/common.sh"
[ $# = 1 ] || fail "usage: scripts/ci/long-suite.sh MAKE_TARGET"
cd "$WAGGLE_ROOT"
make --dry-run "$1" > /dev/null

use_toolchain
if on_runner; then
    "$CONDA/bin/conda" create -y -q -p "$RUNNER_TEMP/micromamba" --override-channels -c conda-forge micromamba
    sudo ln -s "$RUNNER_TEMP/micromamba/bin/micromamba" /usr/local/bin/
    # Some suites confine other programs in a user namespace, which Ubuntu forbids.
    sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
fi
if [ "$1" = fuzz ]; then
    scripts/cargo-tool.sh cargo-fuzz
fi
scripts/setup.sh --tests
scripts/rocksdb.sh
source scripts/env.sh # now with RocksDB's directory
# With the tests, as `make test` builds: Cargo would otherwise choose other features, and compile the dependencies twice.
cargo build --locked --workspace --bins --tests
make "$1"
