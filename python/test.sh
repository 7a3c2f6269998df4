#!/usr/bin/env bash
# usage: python/test.sh BINARY
# Builds and installs the package, and runs its tests and those of the last release against a server of their own.
# The frameworks are installed once.
set -euo pipefail
binary=$(realpath "${1:?usage: test.sh BINARY}")
cd "$(dirname "$0")/.."
source scripts/env.sh
tools=$WAGGLE_CACHE/python-frameworks requirements=python/tests/frameworks/requirements.txt
pip() { "$tools/bin/python" -m pip --quiet --disable-pip-version-check "$@"; }
if ! cmp -s "$requirements" "$tools/installed.txt"; then
    python3 -m venv "$tools"
    pip install --no-compile -r "$requirements"
    cp "$requirements" "$tools/installed.txt"
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -R python "$work/source"
pip wheel --no-deps --no-index --no-build-isolation --wheel-dir "$work" "$work/source"
pip install --no-deps --no-index --target "$work/site" "$work"/*.whl

# usage: run_suites FOLDER
run_suites() {
    for suite in tests tests/frameworks; do
        # The empty environment keeps tracing off, and keys of model providers out.
        env -i PATH="$tools/bin:$PATH" HOME="$work" PYTHONPATH="$work/site" PYTHONPYCACHEPREFIX="$tools/bytecode" \
            scripts/with-dev.sh "$binary" -- python -m unittest discover -s "$1/python/$suite"
    done
}
run_suites .
awk '/^```/ { inside = /python/; next } inside' docs/guide/python.md > "$work/guide.py"
MYPYPATH=python "$tools/bin/mypy" --strict --cache-dir "$tools/mypy-cache" "$work/guide.py"
echo "the tests of the last release"
tests/compatibility/packages/unpack.sh "$work/released"
run_suites "$work/released"
