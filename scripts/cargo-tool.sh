#!/usr/bin/env bash
# usage: scripts/cargo-tool.sh NAME
# Installs a missing Cargo subcommand into the cache, where env.sh finds it: prebuilt from conda-forge, or else from source.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh
name=${1:?usage: cargo-tool.sh NAME}
command -v "$name" > /dev/null && exit

tools=$WAGGLE_CACHE/tools
mkdir -p "$tools/bin"
installer=$(command -v micromamba || command -v mamba || command -v conda || echo false)
echo "installing $name" >&2
if "$installer" create -y -q -p "$tools/$name" --override-channels -c conda-forge "$name" > /dev/null 2>&1; then
    ln -sf "$tools/$name/bin/$name" "$tools/bin/$name"
else
    echo "there is no prebuilt $name; compiling it can take 20 minutes, once" >&2
    # Optimising one of these tools takes longer than it saves in many runs, and its own debug profile may ask for that.
    CARGO_PROFILE_DEV_DEBUG=false env -u CARGO_TARGET_DIR cargo install --locked --debug --root "$tools" "$name" \
        --config 'profile.dev.package."*".opt-level=0'
fi
