#!/usr/bin/env bash
# usage: tests/compatibility/packages/unpack.sh NEW_FOLDER
# Unpacks the last release's package tests, and applies the patches for what has been broken on purpose since.
set -euo pipefail
shopt -s nullglob
here=$(cd "$(dirname "$0")" && pwd)
mkdir "${1:?usage: unpack.sh NEW_FOLDER}"
cd "$1"
tar -xzf "$here/$(tail -n 1 "$here/../releases.txt").tar.gz"
for patch in "$here"/*.patch; do
    # Inside another repository, Git would skip the patch's files without a word.
    GIT_CEILING_DIRECTORIES=$(dirname "$PWD") git apply "$patch"
done
