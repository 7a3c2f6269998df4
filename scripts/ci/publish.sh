#!/usr/bin/env bash
# usage: [RELEASE_TAG=v1.2.3] scripts/ci/publish.sh PACKAGES
# Adds the installer and SHA256SUMS to the folder with the files of all jobs, and prints the release's notes. With a tag, it creates the
# release on GitHub, which needs `gh` and GH_TOKEN. Without one, it publishes nothing.
set -euo pipefail
# shellcheck source=scripts/ci/common.sh
source "$(dirname "$0")/common.sh"
[ $# = 1 ] || fail "usage: scripts/ci/publish.sh PACKAGES"
version=$("$WAGGLE_ROOT/scripts/ci/version.sh")
notes=$(mktemp)
trap 'rm -f "$notes"' EXIT

required=("waggle_agent-*.whl" "waggle-agent-$version.tgz" "waggle-$version.tgz")
if [ -n "${RELEASE_TAG:-}" ]; then
    required+=("waggle-$version-linux-"{x86_64,aarch64}.tar.gz "waggle_${version}_"{amd64,arm64}.deb)
else
    # A developer's machine builds the server for one processor only.
    required+=("waggle-$version-linux-$(uname -m).tar.gz")
fi
for pattern in "${required[@]}"; do
    find_one "$1" "$pattern" > /dev/null
done
packages=$(cd "$1" && pwd)
cp "$WAGGLE_ROOT/scripts/install-release.sh" "$packages"
(cd "$packages" && sha256sum waggle* install-release.sh > SHA256SUMS)

# A relative link of the changelog would lead nowhere from the release's page.
base=$(manifest_value repository)/blob/v$version
awk '/^## / { section++; next } section == 1' "$WAGGLE_ROOT/CHANGELOG.md" | sed "s|](docs/|]($base/docs/|g" > "$notes"
for platform in x86_64-pc-windows {aarch64,x86_64}-apple-darwin {aarch64,x86_64}-unknown-linux-musl; do
    if ! compgen -G "$packages/waggle-client-$platform*" > /dev/null; then
        printf '\n**This release has no client for %s.** Keep the earlier client there, or build it from source.\n' "$platform" >> "$notes"
    fi
done
cat "$packages/SHA256SUMS" "$notes"

if [ -z "${RELEASE_TAG:-}" ]; then
    echo "Nothing is published, because RELEASE_TAG is not set."
    exit
fi
is_prerelease=false
if [[ $version == *-* ]]; then
    is_prerelease=true
fi
cd "$WAGGLE_ROOT"
gh release create "$RELEASE_TAG" --verify-tag --prerelease="$is_prerelease" --notes-file "$notes" \
    "$packages"/waggle* "$packages/install-release.sh" "$packages/SHA256SUMS"
