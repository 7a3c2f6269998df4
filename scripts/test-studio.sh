#!/usr/bin/env bash
# usage: [WAGGLE_BIN=...] scripts/test-studio.sh [--update | PLAYWRIGHT_ARGUMENTS...]
# Lints Graph Studio, checks that its committed API types and bundle are current, and runs its browser tests against
# WAGGLE_BIN (default: the debug build). --update regenerates the types and the bundle instead; rebuild the binary after it.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=scripts/env.sh
source scripts/env.sh
# shellcheck source=scripts/steps.sh
source scripts/steps.sh

WAGGLE_BIN=${WAGGLE_BIN:-$CARGO_TARGET_DIR/debug/waggle}
if [ ! -x "$WAGGLE_BIN" ]; then
    say "$WAGGLE_BIN does not exist: build it with 'cargo build -p waggle', or set WAGGLE_BIN"
    exit 1
fi
WAGGLE_BIN=$(realpath "$WAGGLE_BIN")
PATH=$(scripts/node22.sh):$PATH
export WAGGLE_BIN PATH
cd gateway/studio

if ! cmp -s package-lock.json node_modules/.installed; then
    say "installing Studio's npm packages"
    # `npm ci` fails if the registry lacks another platform's optional package; `npm install` uses the same lock file.
    npm ci --no-audit --no-fund --loglevel silent || npm install --no-save --no-audit --no-fund --loglevel error
    cp package-lock.json node_modules/.installed
fi

if [ "${1:-}" = --update ]; then
    node scripts/generate-types.ts
    node scripts/build.ts
    exit
fi

if [ -z "${CHROMIUM:-}" ] && ! ../../scripts/setup.sh --only chromium:chromium; then
    say "install chromium, or set CHROMIUM to a Chromium executable"
    exit 1
fi

set +e
step "Studio: eslint, tsc and prettier" 300 npm run --silent lint
step "Client extensions: eslint and tsc" 120 env -C ../.. PATH="$PWD/node_modules/.bin:$PATH" sh -c \
    'eslint --config gateway/studio/eslint.config.js cli/client/src/connect/extensions && tsc -p cli/client/src/connect/extensions'
step "Studio: API types" 120 node scripts/generate-types.ts --check
step "Studio: bundle" 120 node scripts/build.ts --check
step "Studio: browser tests" 1500 npx playwright test "$@"
steps_summary
