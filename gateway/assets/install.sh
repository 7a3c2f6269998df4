#!/bin/sh
# Installs the Waggle client from {{url}} as ~/.local/bin/waggle, and changes nothing else.
set -eu

fail() {
    echo "error: $*; nothing was installed" >&2
    exit 1
}

is_loopback() {
    echo "$url" | grep -Eq '^https?://(localhost|127(\.(25[0-5]|2[0-4][0-9]|1?[0-9]?[0-9])){3}|\[::1\])(:[0-9]+)?$'
}

target() {
    case $(uname -m) in
        x86_64 | amd64) processor=x86_64 ;;
        aarch64 | arm64) processor=aarch64 ;;
        *) fail "there is no client for the processor $(uname -m)" ;;
    esac
    case $(uname -s) in
        Linux) echo "$processor-unknown-linux-musl" ;;
        Darwin)
            # A shell under Rosetta reports an Intel processor.
            [ "$(sysctl -n hw.optional.arm64 2> /dev/null)" != 1 ] || processor=aarch64
            echo "$processor-apple-darwin"
            ;;
        MINGW* | MSYS* | CYGWIN*) fail "on Windows, use the PowerShell command at $url/" ;;
        *) fail "there is no client for $(uname -s)" ;;
    esac
}

download() {
    address=$url/downloads/$1
    set -- --output "$work/$1"
    # A proxy would carry plain HTTP off this machine.
    if is_loopback; then set -- "$@" --noproxy '*'; fi
    curl --fail --silent --show-error --globoff --connect-timeout 30 --speed-limit 1 --speed-time 60 \
        --location --max-redirs 5 --proto-redir '=https' "$@" "$address" || fail "cannot download $address${hint:-}"
}

sha256() {
    if command -v sha256sum > /dev/null; then sha256sum; else shasum -a 256; fi | cut -d ' ' -f 1
}

install_client() {
    name=waggle-client-$(target).tar.gz
    mkdir -p "$folder" || fail "cannot create $folder"
    # Beside the program, so that the rename is atomic. The temporary folder might also forbid running programs.
    work=$(mktemp -d "$folder/.waggle.XXXXXX") || fail "cannot write to $folder"
    trap 'rm -rf "$work"' EXIT
    trap 'exit 1' HUP INT TERM

    hint="; if this gateway offers no client, ask its administrator for one"
    download SHA256SUMS
    hint=
    expected=$(tr -d '\r*' < "$work/SHA256SUMS" | awk -v name="$name" '$2 == name { print tolower($1); exit }')
    [ -n "$expected" ] || fail "this gateway does not offer $name; ask its administrator"
    download "$name"
    [ "$(sha256 < "$work/$name")" = "$expected" ] || fail "$name does not match its checksum"

    tar -xzOf "$work/$name" waggle > "$work/waggle" || fail "cannot unpack $name"
    chmod 755 "$work/waggle"
    version=$("$work/waggle" --version < /dev/null) || fail "the program does not run on this machine"
    # A running program keeps its old file.
    mv -f "$work/waggle" "$program" || fail "cannot replace $program"
    echo "Installed $version as $program"
}

# In a function, so that a partly downloaded script does nothing.
main() {
    url='{{url}}'
    case $url in
        https://*) ;;
        *) is_loopback || fail "$url does not use HTTPS, so a download could be altered on its way" ;;
    esac
    [ -n "${HOME:-}" ] || fail "HOME is not set"
    folder=$HOME/.local/bin
    program=$folder/waggle
    [ ! -d "$program" ] || fail "$program is a folder"

    if "$program" dev --help < /dev/null 2> /dev/null | grep -q -e --admin-listen; then
        echo "Kept $program: it is the server, which includes the client. If it is older than {{version}}, upgrade it."
    else
        install_client
    fi
    if [ "$(command -v waggle)" = "$program" ]; then
        echo "Next: waggle connect $url"
    else
        echo "Next: ~/.local/bin/waggle connect $url"
    fi
}

main
