#!/usr/bin/env bash
# usage: [RELEASE_TAG=v1.2.3] scripts/ci/version.sh
# Checks that all packages have the same version, and that the changelog begins with it. With a tag, that must name it too.
set -euo pipefail
# shellcheck source=scripts/ci/common.sh
source "$(dirname "$0")/common.sh"
cd "$WAGGLE_ROOT"

version=$(manifest_value version)
for place in "python/pyproject.toml:version = \"$version\"" "typescript/package.json:  \"version\": \"$version\"," \
    "typescript/package-lock.json:  \"version\": \"$version\"," "server.json:  \"version\": \"$version\"," \
    "deploy/helm/waggle/Chart.yaml:version: $version" "deploy/helm/waggle/Chart.yaml:appVersion: $version"; do
    grep -qxF "${place#*:}" "${place%%:*}" || fail "${place%%:*} does not have the version $version of Cargo.toml"
done
locked=$(sed -n '/^name = "waggle"$/{n;p;}' Cargo.lock)
[ "$locked" = "version = \"$version\"" ] || fail "Cargo.lock does not have the version $version; run: cargo update --workspace"
heading=$(grep -m 1 '^## ' CHANGELOG.md)
[[ $heading == "## $version,"* ]] || fail "CHANGELOG.md must begin with the section of $version, and not with '$heading'"
if [ -n "${RELEASE_TAG:-}" ]; then
    [ "$RELEASE_TAG" = "v$version" ] || fail "the tag is $RELEASE_TAG, but the version in Cargo.toml needs the tag v$version"
    [[ $heading != *"not yet released"* ]] || fail "CHANGELOG.md says that $version is not yet released; remove those words"
fi
echo "$version"
