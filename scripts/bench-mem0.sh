#!/usr/bin/env bash
# usage: [WAGGLE_BIN=path] scripts/bench-mem0.sh TEXTS.json
# Stores and searches the `text` fields of a file, in turns with mem0 on pgvector. Needs micromamba, and downloads
# Xenova/all-MiniLM-L6-v2 (23 MB).
set -euo pipefail
texts=$(realpath "${1:?name a JSON file with text fields, such as locomo10.json}")
cd "$(dirname "$0")/.."
source scripts/env.sh
source scripts/steps.sh
tools=$WAGGLE_CACHE/bench-mem0
if ! cmp -s scripts/compare-mem0/requirements.txt "$tools/installed.txt"; then
    say "installing mem0, PostgreSQL and pgvector"
    micromamba create -y -q -p "$tools/postgres" --override-channels -c conda-forge postgresql pgvector > /dev/null
    python3 -m venv "$tools/python"
    "$tools/python/bin/pip" install --quiet --disable-pip-version-check -r scripts/compare-mem0/requirements.txt
    # spaCy's model is not on PyPI.
    micromamba create -y -q -p "$tools/model" --override-channels -c conda-forge --no-deps spacy-model-en_core_web_sm=3.8.0 > /dev/null
    cp scripts/compare-mem0/requirements.txt "$tools/installed.txt"
fi
waggle=${WAGGLE_BIN:-$(scripts/dist.sh)/waggle}
PYTHONPATH=$tools/model PATH=$tools/postgres/bin:$PATH exec "$tools/python/bin/python" scripts/compare-mem0/side_by_side.py "$waggle" "$texts"
