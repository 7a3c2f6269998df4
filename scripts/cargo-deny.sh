#!/usr/bin/env bash
# usage: scripts/cargo-deny.sh [ARGUMENTS...]
# Runs cargo-deny. If it is missing, installs it into the cache: from conda-forge where that is possible, else from source.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=scripts/env.sh
source scripts/env.sh

prefix=$WAGGLE_CACHE/cargo-deny
PATH=$PATH:$prefix/bin
if ! command -v cargo-deny > /dev/null; then
    installer=$(command -v micromamba || command -v mamba || command -v conda || echo false)
    "$installer" create -y -q -p "$prefix" --override-channels -c conda-forge cargo-deny >&2 ||
        cargo install --locked --root "$prefix" cargo-deny
fi
exec cargo-deny "$@"
