#!/bin/sh
# usage: [PREFIX=DIR] [WAGGLE_RELEASE_URL=URL] install-release.sh
# Downloads the tarball of the latest release for this machine, verifies its checksum, and unpacks it into PREFIX, by default
# /usr/local for root and ~/.local for other users. WAGGLE_RELEASE_URL names another folder with SHA256SUMS and the tarballs.
set -eu

fail() {
    echo "error: $*" >&2
    exit 1
}

download() {
    curl --fail --location --progress-bar --proto-redir '=https' --output "$work/$1" "$url/$1" || fail "cannot download $url/$1"
}

# In a function, so that a partly downloaded script does nothing.
main() {
    url=${WAGGLE_RELEASE_URL:-https://github.com/waggle-cluster/waggle/releases/latest/download}
    prefix=${PREFIX:-$([ "$(id -u)" = 0 ] && echo /usr/local || echo "$HOME/.local")}
    platform=$(uname -s | tr '[:upper:]' '[:lower:]')-$(uname -m)
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT

    download SHA256SUMS
    line=$(tr -d '\r' < "$work/SHA256SUMS" | grep -E -m 1 "^[0-9a-f]{64}  waggle-[A-Za-z0-9.+-]+-$platform\.tar\.gz$") ||
        fail "this release has no tarball for $platform; build it from source"
    name=${line##* }
    download "$name"
    (cd "$work" && echo "$line" | sha256sum --check --status) || fail "$name does not match its checksum; nothing was installed"

    mkdir -p "$work/tree" "$prefix"
    tar -xzf "$work/$name" -C "$work/tree" --strip-components 1 --no-same-owner
    "$work/tree/bin/waggle" --version > /dev/null || fail "the binary does not run on this machine; nothing was installed"
    # The original Waggle may have installed programs of these names.
    for alias in waggle-mcp transcript-extractor; do
        [ ! -e "$prefix/bin/$alias" ] || rm -f "$work/tree/bin/$alias"
    done
    # A running binary cannot be overwritten, only replaced.
    rm -f "$prefix/bin/waggle"
    (cd "$work/tree" && find . ! -type d | tar -cf - -T -) | tar -xf - -C "$prefix"
    echo "installed $prefix/bin/waggle"
    case ":$PATH:" in
        *":$prefix/bin:"*) ;;
        *) echo "add $prefix/bin to your PATH" ;;
    esac
}

main
