#!/usr/bin/env bash
# usage: scripts/lint.sh
# Runs shellcheck on shell files, ruff on Python files, and mypy on Python files that are not tests.
# The files in scripts/lint-exempt.txt are older than this check.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh

tools=$WAGGLE_CACHE/lint
if ! cmp -s scripts/lint-requirements.txt "$tools/installed.txt"; then
    python3 -m venv "$tools"
    "$tools/bin/pip" install --quiet --disable-pip-version-check -r scripts/lint-requirements.txt
    cp scripts/lint-requirements.txt "$tools/installed.txt"
fi

shell=() python=() typed=()
while IFS= read -r file; do
    case $file in
        *.sh) shell+=("$file") ;;
        tests/* | */tests/*) python+=("$file") ;;
        *) python+=("$file") typed+=("$file") ;;
    esac
done < <(git ls-files --cached --others --exclude-standard '*.sh' '*.py' | grep -vxFf scripts/lint-exempt.txt)

[ ${#shell[@]} = 0 ] || shellcheck --external-sources "${shell[@]}"
[ ${#python[@]} = 0 ] || "$tools/bin/ruff" check --no-cache "${python[@]}"
[ ${#typed[@]} = 0 ] || "$tools/bin/mypy" --strict --cache-dir "$tools/mypy-cache" "${typed[@]}"
# The durability classifier is judged by these cases, so it must not be trained on them.
python3 scripts/durability/overlap.py node/*/tests tests/tests
echo "checked ${#shell[@]} shell and ${#python[@]} Python files"
