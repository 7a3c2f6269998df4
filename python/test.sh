#!/usr/bin/env bash
# usage: python/test.sh BINARY
# Builds and installs the package, and runs its tests and those of earlier releases against a server of their own.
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

# usage: run_suites FOLDER [EXCLUDED_TEST]
run_suites() {
    for suite in tests tests/frameworks; do
        # The empty environment keeps tracing off, and keys of model providers out.
        env -i PATH="$tools/bin:$PATH" HOME="$work" PYTHONPATH="$work/site" PYTHONPYCACHEPREFIX="$tools/bytecode" \
            scripts/with-dev.sh "$binary" -- python tests/compatibility/run_unittest.py "$1/python/$suite" "${@:2}"
    done
}
run_suites .
awk '/^```/ { inside = /python/; next } inside' docs/guide/python.md > "$work/guide.py"
MYPYPATH=python "$tools/bin/mypy" --strict --cache-dir "$tools/mypy-cache" "$work/guide.py"
for archive in tests/compatibility/packages/*.tar.gz; do
    release=$(basename "$archive" .tar.gz)
    echo "the tests of release $release"
    mkdir "$work/$release"
    tar -xzf "$archive" -C "$work/$release"
    if (cd "$work/$release" && find python docs examples -type f -print0 | xargs -0 -I {} cmp -s {} "$OLDPWD/{}"); then
        echo "are the present ones"
    elif [ "$release" = 3ee1ef6b ]; then
        # Its input assumes the longer context of that release.
        run_suites "$work/$release" test_context_fits_its_budget
    else
        run_suites "$work/$release"
    fi
done
