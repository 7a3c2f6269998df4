# shellcheck shell=bash
# Each job of .github/workflows is one script of this folder, so that it also runs on a developer's machine. They all source this.
# docs/develop/compatibility.md lists them.
set -euo pipefail
# shellcheck source=scripts/env.sh
source "$(dirname "${BASH_SOURCE[0]}")/../env.sh"

fail() {
    echo "error: $*" >&2
    exit 1
}

# Only a runner's machine may be changed for good.
on_runner() { [ "${GITHUB_ACTIONS:-}" = true ]; }

# usage: manifest_value KEY    from the workspace's Cargo.toml
manifest_value() { sed -n "s/^$1 = \"\(.*\)\"/\1/p" "$WAGGLE_ROOT/Cargo.toml"; }

# A runner comes with the newest Rust, whose clippy has further lints.
use_toolchain() {
    if on_runner; then
        rustup default "$(manifest_value rust-version)"
    fi
}

# usage: new_folder FOLDER    prints its absolute path. Files of an earlier run would be published with the new ones.
new_folder() {
    mkdir -p "$1"
    [ -z "$(ls -A "$1")" ] || fail "$1 is not empty; remove it, or name another folder"
    (cd "$1" && pwd)
}

# usage: find_one FOLDER PATTERN    prints the absolute path of the only file that matches
find_one() {
    local files
    [ -d "$1" ] || fail "$1 is not a folder"
    # shellcheck disable=SC2206
    files=("$(cd "$1" && pwd)"/$2)
    if [ ${#files[@]} != 1 ] || [ ! -f "${files[0]}" ]; then
        fail "$1 must have exactly one file $2"
    fi
    echo "${files[0]}"
}

# usage: unpack_server FOLDER_OF_PACKAGES DESTINATION    the tarball for this machine
unpack_server() {
    local tarball
    tarball=$(find_one "$1" "waggle-*-linux-$(uname -m).tar.gz")
    mkdir -p "$2"
    tar -xzf "$tarball" -C "$2" --strip-components 1
}

# The image's name without a tag, or nothing outside a workflow. A registry takes only lower case.
image_name() {
    echo "${IMAGE:-${GITHUB_REPOSITORY:+ghcr.io/$GITHUB_REPOSITORY}}" | tr '[:upper:]' '[:lower:]'
}

# usage: log_in_for_image NAME
log_in_for_image() {
    docker login "${1%%/*}" --username "${IMAGE_USERNAME:?it is needed with IMAGE_PASSWORD}" --password-stdin <<< "$IMAGE_PASSWORD"
}

# Puts Helm into PATH.
use_helm() {
    command -v helm > /dev/null && return
    if [ ! -x "$WAGGLE_CACHE/helm/bin/helm" ]; then
        command -v micromamba > /dev/null || fail "install helm, or micromamba to fetch it"
        micromamba create -y -q -p "$WAGGLE_CACHE/helm" --override-channels -c conda-forge kubernetes-helm > /dev/null
    fi
    export PATH=$PATH:$WAGGLE_CACHE/helm/bin
}

# Puts the tools of requirements.txt into PATH.
use_python_tools() {
    local tools=$WAGGLE_CACHE/release-tools
    local requirements=$WAGGLE_ROOT/scripts/ci/requirements.txt
    if ! cmp -s "$requirements" "$tools/installed.txt"; then
        python3 -m venv "$tools"
        "$tools/bin/pip" install --quiet --disable-pip-version-check -r "$requirements"
        cp "$requirements" "$tools/installed.txt"
    fi
    export PATH=$tools/bin:$PATH
}
