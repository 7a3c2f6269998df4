#!/usr/bin/env bash
# usage: [WAGGLE_PROFILE=release] scripts/dist.sh [cargo build options...]
# Builds `waggle` for packages and benchmarks (LTO, static RocksDB) and prints the directory of the binaries.
# WAGGLE_PROFILE=release leaves out LTO, and WAGGLE_PROFILE=quick is the build of `make run`.
set -euo pipefail
cd "$(dirname "$0")/.."
profile=${WAGGLE_PROFILE:-dist}
if [ "$profile" = dist ]; then
    export WAGGLE_ROCKSDB=source
fi
scripts/setup.sh
scripts/rocksdb.sh > /dev/null
source scripts/env.sh
MAKEFLAGS=$WAGGLE_MAKEFLAGS cargo build --profile "$profile" -p waggle "$@" >&2
echo "$CARGO_TARGET_DIR/$profile"
