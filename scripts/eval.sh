#!/usr/bin/env bash
# usage: DATA=FOLDER scripts/eval.sh [options of tests/eval/conversations.py]
#        DATA=locomo10.json scripts/eval.sh [options of tests/eval/locomo.py]
# Recall quality on a data set that is not part of this project (docs/reference/benchmarks.md), against a release build.
# WAGGLE_PROFILE chooses another profile.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
if [ -z "${DATA:-}" ]; then
    say "DATA is not set. It names a folder of conversation sets, or the LoCoMo file (see docs/reference/benchmarks.md)"
    exit 2
fi
if [ ! -e "$DATA" ]; then
    say "DATA names $DATA, which does not exist"
    exit 2
fi
if [ -z "${WAGGLE_URL:-}${WAGGLE_BIN:-}" ]; then
    bin=$(WAGGLE_PROFILE=${WAGGLE_PROFILE:-release} scripts/dist.sh)
    export WAGGLE_BIN=$bin/waggle
fi
if [ -d "$DATA" ] && [ -n "$(find "$DATA/" -name '*.jsonl.gz' -print -quit)" ]; then
    tools=$WAGGLE_CACHE/eval
    if ! cmp -s tests/eval/requirements.txt "$tools/installed.txt"; then
        say "installing what the baselines need"
        python3 -m venv "$tools"
        "$tools/bin/pip" install --quiet --disable-pip-version-check -r tests/eval/requirements.txt
        cp tests/eval/requirements.txt "$tools/installed.txt"
    fi
    exec "$tools/bin/python" tests/eval/conversations.py --data "$DATA" "$@"
fi
exec python3 tests/eval/locomo.py --data "$DATA" "$@"
