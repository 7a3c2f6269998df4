#!/usr/bin/env bash
# usage: [WAGGLE_BIN=path] [PACKAGES=FOLDER] scripts/test-sdks.sh
# Builds both packages, installs them outside the checkout, and runs them in LangGraph, the OpenAI Agents SDK and the AI SDK.
# PACKAGES has those that scripts/dist-sdks.sh has already built.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh
binary=${WAGGLE_BIN:-$(WAGGLE_PROFILE=quick scripts/dist.sh)/waggle}
PATH=$(scripts/node22.sh):$PATH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# The empty environment keeps tracing off, and keys of model providers out.
with_server() { env -i PATH="$PATH" HOME="$work" scripts/with-dev.sh "$binary" -- "$@"; }

packages=${PACKAGES:-$work/packages}
[ -n "${PACKAGES:-}" ] || scripts/dist-sdks.sh "$packages"
wheels=("$packages"/waggle_agent-*.whl)
python3 -m venv "$work/python"
"$work/python/bin/pip" install --quiet --disable-pip-version-check "${wheels[0]}[langgraph]" -r python/tests/frameworks/requirements.txt
with_server "$work/python/bin/python" -B -m unittest discover -s "$PWD/python/tests/frameworks"

mkdir "$work/application"
cp typescript/tests/package.test.ts "$work/application/test.mts"
mapfile -t frameworks < <(node -p 'Object.entries(require("./typescript/package.json").devDependencies).map((one) => one.join("@")).join("\n")')
npm install --silent --ignore-scripts --prefix "$work/application" "$packages"/waggle-agent-*.tgz "${frameworks[@]}"
with_server node "$work/application/test.mts"
