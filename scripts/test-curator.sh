#!/usr/bin/env bash
# usage: [WAGGLE_BIN=path] scripts/test-curator.sh
# Runs `waggle curate` against llama.cpp on loopback. Installs it with micromamba, and downloads a model of 270 MB.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh

tools=$WAGGLE_CACHE/curator
if [ ! -s "$tools/model.gguf" ]; then
    micromamba create --yes --quiet --prefix "$tools/conda" --override-channels --channel conda-forge 'llama.cpp=*=cpu*'
    python3 -m venv "$tools/python"
    "$tools/python/bin/pip" install --quiet --disable-pip-version-check gguf huggingface_hub safetensors
    "$tools/python/bin/python" -B tests/curator/convert.py "$tools/partial.gguf"
    mv "$tools/partial.gguf" "$tools/model.gguf"
fi
binary=${WAGGLE_BIN:-$(WAGGLE_PROFILE=quick scripts/dist.sh)/waggle}
python3 -B tests/curator/check.py "$binary" "$tools/conda/bin/llama-server" "$tools/model.gguf"
