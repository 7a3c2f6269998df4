#!/usr/bin/env bash
# usage: scripts/powershell.sh
# Prints the path of PowerShell 7, which it installs from conda-forge if needed. Prints nothing if micromamba is missing, too.
set -euo pipefail
# shellcheck source=scripts/env.sh
source "$(dirname "$0")/env.sh"

command -v pwsh && exit
prefix=$WAGGLE_CACHE/powershell
if [ ! -x "$prefix/bin/pwsh" ]; then
    command -v micromamba > /dev/null || exit 0
    micromamba create --yes --quiet --prefix "$prefix" --channel conda-forge powershell >&2
fi
echo "$prefix/bin/pwsh"
