#!/usr/bin/env bash
# usage: scripts/cargo-deny.sh [ARGUMENTS...]
# Runs cargo-deny. If it is missing, installs it into the cache: from conda-forge where that is possible, else from source.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=scripts/env.sh
source scripts/env.sh

scripts/cargo-tool.sh cargo-deny
exec cargo-deny "$@"
