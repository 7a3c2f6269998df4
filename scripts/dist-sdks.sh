#!/usr/bin/env bash
# usage: scripts/dist-sdks.sh OUT
# Builds the Python wheel and the npm package into OUT. It builds copies, so that no stale file of the checkout gets into them.
set -euo pipefail
mkdir -p "${1:?usage: dist-sdks.sh OUT}"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")/.."
PATH=$(scripts/node22.sh):$PATH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/python" "$work/typescript"
cp -R LICENSE python/{pyproject.toml,waggle_agent} "$work/python"
python3 -m venv "$work/tools"
"$work/tools/bin/pip" wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$out" "$work/python"

cp -R LICENSE typescript/{.npmrc,package.json,package-lock.json,tsconfig.json,src} "$work/typescript"
cd "$work/typescript"
npm ci --silent --no-audit --no-fund
npm run --silent build
npm pack --silent --pack-destination "$out" > /dev/null
ls "$out"/waggle[_-]agent-*
