#!/usr/bin/env bash
# usage: [RELEASE_TAG=v1.2.3] scripts/ci/test.sh
# All that must pass before a release is built.
set -euo pipefail
# shellcheck source=scripts/ci/common.sh
source "$(dirname "$0")/common.sh"
cd "$WAGGLE_ROOT"

scripts/ci/version.sh
use_toolchain
# Ubuntu's Chromium is a snap, which a runner cannot start.
if on_runner; then
    CHROMIUM=$(command -v google-chrome)
    export CHROMIUM
fi
.ci/run
