#!/usr/bin/env bash
# usage: [IMAGE=NAME IMAGE_USERNAME=... IMAGE_PASSWORD=...] scripts/ci/image.sh SERVER_PACKAGES
# Builds the image from the server's tarball and starts it. With a password, it pushes it as NAME:vVERSION-ARCHITECTURE. Needs Docker.
set -euo pipefail
# shellcheck source=scripts/ci/common.sh
source "$(dirname "$0")/common.sh"
[ $# = 1 ] || fail "usage: scripts/ci/image.sh SERVER_PACKAGES"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The folder replaces the Containerfile's first stage, so the image has the very binary of the packages.
unpack_server "$1" "$work/package"
mkdir -p "$work/build/src/client-archives" "$work/context"
mv "$work/package/bin/waggle" "$work/build"
if [ -d "$work/package/share/waggle/downloads" ]; then
    mv "$work/package/share/waggle/downloads/"* "$work/build/src/client-archives"
fi
docker build --file "$WAGGLE_ROOT/deploy/Containerfile" --build-context build="$work/build" --tag waggle "$work/context"
version=$(docker run --rm --network none waggle --version | cut -d ' ' -f 2)
[ "$version" = "$(manifest_value version)" ] || fail "the image has the version $version, which is not that of Cargo.toml"

if [ -z "${IMAGE_PASSWORD:-}" ]; then
    echo "The image is not pushed, because IMAGE_PASSWORD is not set."
    exit
fi
image=$(image_name)
tag=${image:?set IMAGE}:v$version-$(dpkg --print-architecture)
log_in_for_image "$image"
docker tag waggle "$tag"
docker push "$tag"
