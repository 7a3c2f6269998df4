#!/usr/bin/env bash
# usage: [WAGGLE_BIN=path] [DEPLOY_STEPS="files guide live pages packages standalone acme provider drive git manual"] scripts/test-deploy.sh
# The slow tests of deploy/ and of the packages. Needs Debian or Ubuntu, and micromamba unless helm is installed.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh
source scripts/steps.sh

tools=$WAGGLE_CACHE/deploy
export PATH="$tools/python/bin:$tools/conda/bin:$PATH:/usr/sbin"
scripts/setup.sh --deploy
if ! cmp -s deploy/tests/requirements.txt "$tools/installed.txt"; then
    python3 -m venv "$tools/python"
    "$tools/python/bin/pip" install --quiet --disable-pip-version-check -r deploy/tests/requirements.txt
    cp deploy/tests/requirements.txt "$tools/installed.txt"
fi
if ! command -v helm > /dev/null || ! command -v docker-compose > /dev/null; then
    command -v micromamba > /dev/null || { say "install micromamba, or helm and docker-compose"; exit 1; }
    micromamba create -y -q -p "$tools/conda" -c conda-forge kubernetes-helm docker-compose > /dev/null
fi
if [ -z "${WAGGLE_BIN:-}" ]; then
    WAGGLE_BIN=$(WAGGLE_PROFILE=release scripts/dist.sh)/waggle
fi
export WAGGLE_BIN PYTHONDONTWRITEBYTECODE=1

for name in ${DEPLOY_STEPS:-files guide live pages packages standalone acme provider drive git manual}; do
    if [ "$name" = manual ]; then
        step "the manual's slow procedures" 1800 python3 tests/manual/run.py managing-nodes repair failures || true
        continue
    fi
    step "$name" 7200 "$tools/python/bin/python" -m unittest discover -v -s deploy/tests -p "test_$name.py" || true
done
steps_summary
