#!/usr/bin/env bash
# usage: [WAGGLE_PROFILE=dev] scripts/build-release.sh [COMMIT]
# Builds an earlier release once, by default the last one with the profile `quick`, and prints the path of its binary. That stays in
# the cache, for comparisons and upgrade tests. Needs the Git history.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh
release=${1:-$(tail -n 1 tests/compatibility/releases.txt)}
profile=${WAGGLE_PROFILE:-quick}
binary=$WAGGLE_CACHE/releases/$release/waggle-$profile

if [ ! -x "$binary" ]; then
    if ! commit=$(git rev-parse --quiet --verify "$release^{commit}"); then
        echo "this clone lacks the commit $release; in a shallow clone, run: git fetch --unshallow" >&2
        exit 1
    fi
    scripts/setup.sh
    scripts/rocksdb.sh > /dev/null
    source scripts/env.sh # now with RocksDB's directory
    tree=$WAGGLE_CACHE/releases/$release/source
    mkdir -p "$tree"
    git archive "$commit" | tar -x -C "$tree"
    WAGGLE_COMMIT=$commit MAKEFLAGS=$WAGGLE_MAKEFLAGS CARGO_INCREMENTAL=0 \
        cargo build --locked --profile "$profile" --manifest-path "$tree/Cargo.toml" --target-dir "$tree/target" -p waggle >&2
    mv "$tree/target/${profile/#dev/debug}/waggle" "$binary"
    rm -rf "$tree"
fi
echo "$binary"
