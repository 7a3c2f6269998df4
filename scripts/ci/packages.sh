#!/usr/bin/env bash
# usage: [IMAGE=NAME] scripts/ci/packages.sh SERVER_PACKAGES OUT
# Builds the Python wheel, the npm package and the Helm chart. The first two are then installed outside the checkout, and must store
# and recall with the server of the tarball.
set -euo pipefail
# shellcheck source=scripts/ci/common.sh
source "$(dirname "$0")/common.sh"
[ $# = 2 ] || fail "usage: scripts/ci/packages.sh SERVER_PACKAGES OUT"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unpack_server "$1" "$work/server"
out=$(new_folder "$2")
cd "$WAGGLE_ROOT"

scripts/dist-sdks.sh "$out"

use_helm
# The alerts and dashboards are links to files outside the chart.
cp -RL deploy/helm/waggle "$work/chart"
cp LICENSE "$work/chart"
image=$(image_name)
# In the repository, the chart names an image that its user builds.
if [ -n "$image" ]; then
    sed -i -e '/^  # Build deploy\/Containerfile/d' -e "s|^  repository: waggle\$|  repository: $image|" "$work/chart/values.yaml"
    grep -qxF "  repository: $image" "$work/chart/values.yaml" || fail "the chart's values.yaml has no image.repository to replace"
fi
helm package --destination "$out" "$work/chart"
helm lint --strict "$(find_one "$out" 'waggle-[0-9]*.tgz')"

WAGGLE_BIN=$work/server/bin/waggle PACKAGES=$out scripts/test-sdks.sh
