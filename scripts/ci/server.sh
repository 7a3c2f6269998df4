#!/usr/bin/env bash
# usage: [WAGGLE_BIN=path] scripts/ci/server.sh CLIENT_ARCHIVES OUT
# Builds the server's tarball and .deb for this machine, with whichever of the client's archives exist, and starts the result.
# WAGGLE_BIN stands in for the LTO build.
set -euo pipefail
# shellcheck source=scripts/ci/common.sh
source "$(dirname "$0")/common.sh"
[ $# = 2 ] || fail "usage: scripts/ci/server.sh CLIENT_ARCHIVES OUT"
# The folder is missing if every client failed.
mkdir -p "$1"
out=$(new_folder "$2")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

use_toolchain
"$WAGGLE_ROOT/scripts/setup.sh" --only python3:python3 objdump:binutils
binary=${WAGGLE_BIN:-$("$WAGGLE_ROOT/scripts/dist.sh" --locked)/waggle}
CLIENT_ARCHIVES=$1 "$WAGGLE_ROOT/scripts/package.sh" "$binary" "$out"

unpack_server "$out" "$work"
built=$("$work/bin/waggle" --version | cut -d ' ' -f 2)
[ "$built" = "$(manifest_value version)" ] || fail "the binary has the version $built, which is not that of Cargo.toml"
"$WAGGLE_ROOT/scripts/with-dev.sh" "$work/bin/waggle" -- true
