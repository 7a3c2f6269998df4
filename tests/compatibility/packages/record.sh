#!/usr/bin/env bash
# usage: tests/compatibility/packages/record.sh COMMIT
# Archives a release's package tests with the guide and examples that they run, so that a shallow clone has them too. The archive
# replaces that of the release before, and its patches.
set -euo pipefail
cd "$(dirname "$0")/../../.."
folder=tests/compatibility/packages release=${1:?usage: record.sh COMMIT}
git rev-parse --verify "$release^{commit}" > /dev/null
rm -f "$folder"/*.tar.gz "$folder"/*.patch
git archive --output "$folder/$release.tar.gz" "$release" python/tests typescript/tests docs/guide/python.md docs/examples
