#!/usr/bin/env bash
# usage: [WAGGLE_BIN=...] [TARGETS="RUST_TARGET..."] [ARCHIVES=DIRECTORY] scripts/test-client-platforms.sh [--setup]
# Builds the client's archives and tests each as far as Linux can: Windows under Wine, another processor under qemu, and macOS
# by its file format. Needs `unshare`: the programs run in a network namespace that has only loopback.
# WAGGLE_BIN skips the server's build, and ARCHIVES the client's. With --setup, it only installs the tools.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=scripts/env.sh
source scripts/env.sh

read -ra targets <<< "${TARGETS:-$(python3 scripts/client_package.py targets)}"
needs=(ip:iproute2)
for target in "${targets[@]}"; do
    case $target in
        *-windows-*)
            needs+=(wine:wine wine:wine64 x86_64-w64-mingw32-gcc:gcc-mingw-w64-x86-64-win32)
            POWERSHELL=$(scripts/powershell.sh)
            ;;
        *-apple-* | "$(uname -m)"-*) ;;
        *) needs+=("qemu-${target%%-*}:qemu-user") ;;
    esac
done
scripts/setup.sh --only "${needs[@]}"
[ "${1:-}" != --setup ] || exec scripts/dist-client.sh --setup

archives=${ARCHIVES:-$(scripts/dist-client.sh)}
if [ -z "${WAGGLE_BIN:-}" ]; then
    cargo build --workspace --bins
    WAGGLE_BIN=$CARGO_TARGET_DIR/debug/waggle
fi
export POWERSHELL PYTHONDONTWRITEBYTECODE=1
exec unshare --map-root-user --net sh -c 'ip link set lo up && exec "$@"' sh \
    python3 scripts/client_platforms.py --server "$WAGGLE_BIN" "$archives" "${targets[@]}"
