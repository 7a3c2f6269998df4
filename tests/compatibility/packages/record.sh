#!/usr/bin/env bash
# usage: tests/compatibility/packages/record.sh COMMIT
# Archives a release's package tests with the guide and examples that they run, so that a shallow clone has them too.
set -euo pipefail
cd "$(dirname "$0")/../../.."
git ls-tree --name-only "$1" python/tests typescript/tests docs/guide/python.md examples |
    xargs git archive --output "tests/compatibility/packages/$1.tar.gz" "$1"
