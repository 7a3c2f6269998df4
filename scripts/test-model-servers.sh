#!/usr/bin/env bash
# usage: [WAGGLE_BIN=...] scripts/test-model-servers.sh [UNITTEST_ARGUMENTS...]
# Installs llama.cpp and Ollama, and runs the curator and embeddings against them in a network namespace that has only loopback.
# Needs Linux with `unshare` and `ip`, micromamba and Python 3.11. Without WAGGLE_BIN, it builds the debug binary.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=scripts/env.sh
source scripts/env.sh
# shellcheck source=scripts/steps.sh
source scripts/steps.sh

if [ -z "${WAGGLE_BIN:-}" ]; then
    cargo build --workspace --bins
    WAGGLE_BIN=$CARGO_TARGET_DIR/debug/waggle
fi
# The tests expect the defaults and messages of these versions.
servers=('llama.cpp=9222=cpu*' 'ollama=0.24.0=cpu*')
writer='gguf==0.17.1'
tools=$WAGGLE_CACHE/model-servers
if ! cmp -s - "$tools/installed.txt" <<< "${servers[*]} $writer"; then
    say "installing llama.cpp and Ollama"
    rm -rf "$tools"
    # Each brings its own ggml, so they do not share a prefix.
    for server in "${servers[@]}"; do
        micromamba create --yes --quiet --prefix "$tools/${server%%=*}" --override-channels --channel conda-forge "$server"
    done
    python3 -m venv "$tools/python"
    "$tools/python/bin/pip" install --quiet --disable-pip-version-check "$writer"
    echo "${servers[*]} $writer" > "$tools/installed.txt"
fi

WAGGLE_BIN=$(realpath "$WAGGLE_BIN")
export WAGGLE_BIN LLAMA_SERVER_BIN=$tools/llama.cpp/bin/llama-server OLLAMA_BIN=$tools/ollama/bin/ollama PYTHONDONTWRITEBYTECODE=1
exec unshare --map-root-user --net sh -c 'ip link set lo up && exec "$@"' sh \
    "$tools/python/bin/python" -m unittest discover --verbose --start-directory tests/models "$@"
