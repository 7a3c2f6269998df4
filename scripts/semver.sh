#!/usr/bin/env bash
# usage: [RELEASE=commit] scripts/semver.sh [CRATE...]
# Runs cargo-semver-checks against the last release, whose API is read once from the Git history.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh
scripts/rocksdb.sh > /dev/null
scripts/cargo-tool.sh cargo-semver-checks
source scripts/env.sh

# usage: describe WORKSPACE FOLDER
# The tool could do this itself, but would compile the dependencies again for each crate.
describe() {
    rm -rf "$2" "$2.new" "$CARGO_TARGET_DIR"/doc/waggle_*.json
    RUSTDOC=$PWD/scripts/rustdoc-json.sh RUSTDOCFLAGS="--document-private-items --document-hidden-items --cap-lints allow" \
        cargo doc --manifest-path "$1/Cargo.toml" --workspace --no-deps
    mkdir -p "$2.new"
    mv "$CARGO_TARGET_DIR"/doc/waggle_*.json "$2.new"
    mv "$2.new" "$2"
}

release=${RELEASE:-$(tail -n 1 tests/compatibility/releases.txt)}
baseline=$WAGGLE_CACHE/semver/$release-$(rustc --version | cut -d ' ' -f 2)
if [ ! -d "$baseline" ]; then
    if ! git cat-file -e "$release^{commit}" 2> /dev/null; then
        echo "this clone lacks the commit $release; in a shallow clone, run: git fetch --unshallow" >&2
        exit 1
    fi
    tree=$(mktemp -d)
    trap 'rm -rf "$tree"' EXIT
    git archive "$release" | tar -x -m -C "$tree"
    # Cargo would take crates of the same version for this tree's, because they share the target directory.
    sed -i.old 's/^version = ".*"/version = "0.0.0"/' "$tree/Cargo.toml"
    describe "$tree" "$baseline"
fi
describe "$PWD" "$WAGGLE_CACHE/semver/current"
python3 -B scripts/compatibility/semver.py "$baseline" "$WAGGLE_CACHE/semver/current" "$@"
