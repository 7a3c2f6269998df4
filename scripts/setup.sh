#!/usr/bin/env bash
# usage: scripts/setup.sh [--tests | --deploy | --only COMMAND:PACKAGE...]
# Finds out what a build needs and is missing. On Debian and Ubuntu it installs that, as root or through sudo, which may ask
# for a password at a terminal. Otherwise it prints what to install and ends with 1. With --tests: what the tests need, too.
# With --only: those commands instead of what the server's build needs.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"

with_tests=
[ "${1:-}" = --tests ] && with_tests=1
packages=()

need() { # need COMMAND PACKAGE
    command -v "$1" > /dev/null || packages+=("$2")
}

if ! command -v cargo > /dev/null; then
    say "Rust is missing. Install it with rustup (https://rustup.rs), then run this again."
    exit 1
fi
wanted=$(awk -F'"' '/^rust-version/ { print $2; exit }' "$WAGGLE_ROOT/Cargo.toml")
found=$(rustc --version | awk '{ print $2 }')
if [ "$(printf '%s\n%s\n' "$wanted" "$found" | sort -V | head -n 1)" != "$wanted" ]; then
    say "Rust $found is too old: $wanted or newer is needed. Run: rustup update stable"
    exit 1
fi

has_libclang() {
    [ -n "${LIBCLANG_PATH:-}" ] && return
    # Distributions other than Debian put it where bindgen looks anyway.
    grep -q 'libclang[-.0-9]*\.so' <<< "$(PATH=$PATH:/sbin ldconfig -p 2> /dev/null)"
}

# A C++ compiler for RocksDB, libclang for its bindings, and make for jemalloc. Apple's command line tools have all three.
lacks_apple_tools=
if [ "$(uname -s)" = Darwin ]; then
    xcode-select -p > /dev/null 2>&1 || lacks_apple_tools=1
else
    need c++ g++
    need make make
    has_libclang || packages+=(libclang-dev)
fi
if [ -n "$with_tests" ]; then
    need python3 python3
    python3 -c 'import venv, ensurepip' 2> /dev/null || packages+=(python3-venv)
    need npm npm
    need curl curl
    need shellcheck shellcheck
    need pandoc pandoc
    need pdftotext poppler-utils
    PATH=$PATH:/usr/sbin need nginx nginx-light
fi
if [ "${1:-}" = --deploy ]; then
    python3 -c 'import venv, ensurepip' 2> /dev/null || packages+=(python3-venv)
    need prometheus prometheus
    # Debian 13 moved promtool to its own package.
    if apt-cache show promtool > /dev/null 2>&1; then need promtool promtool; fi
    need nginx nginx-light
    need openssl openssl
    need pebble pebble
    need glewlwyd glewlwyd
    need rclone rclone
    need systemd-analyze systemd
fi
if [ "${1:-}" = --only ]; then
    packages=()
    for pair in "${@:2}"; do need "${pair%:*}" "${pair#*:}"; done
fi

may_install() {
    [ "$(id -u)" = 0 ] && return
    command -v sudo > /dev/null || return 1
    sudo -n true 2> /dev/null && return
    [ -t 0 ] || return 1
    say "sudo needs your password to install: ${packages[*]}"
    sudo -v
}

apt_get() {
    local command=(env DEBIAN_FRONTEND=noninteractive apt-get -qq "$@")
    if [ "$(id -u)" = 0 ]; then "${command[@]}"; else sudo "${command[@]}"; fi
}

install_packages() {
    say "installing with apt: ${packages[*]}"
    # One unreachable repository fails the update, although the others may have the packages.
    apt_get update || true
    apt_get install -y --no-install-recommends "${packages[@]}" > /dev/null
}

# usage: renamed SED_SCRIPT    the missing packages under another system's names
renamed() { printf '%s\n' "${packages[@]}" | sed -E "$1; s/^nginx-light\$/nginx/" | sort -u | xargs; }

if [ -n "$lacks_apple_tools" ]; then
    say "Apple's command line tools are missing. Install them, then run this again:  xcode-select --install"
fi
if [ ${#packages[@]} -gt 0 ]; then
    if [ "$(uname -s)" = Darwin ]; then
        say "Install what is missing, then run this again:  brew install $(renamed 's/^python3.*/python/; s/^npm$/node/; s/^poppler-utils$/poppler/')"
        exit 1
    elif ! command -v apt-get > /dev/null && command -v dnf > /dev/null; then
        names=$(renamed 's/^g\+\+$/gcc-c++/; s/^libclang-dev$/clang-devel/; s/^python3.*/python3/; s/^shellcheck$/ShellCheck/')
        say "Install what is missing, then run this again:  sudo dnf install $names"
        exit 1
    elif ! command -v apt-get > /dev/null; then
        say "These are missing, by their Debian names: ${packages[*]}. Install their counterparts, then run this again."
        exit 1
    elif ! { may_install && install_packages; }; then
        say "Install what is missing, or ask an administrator to, then run this again:  sudo apt-get install ${packages[*]}"
        exit 1
    fi
fi
[ -z "$lacks_apple_tools" ] || exit 1

if [ -n "$with_tests" ]; then
    if ! python3 -c 'import sys; sys.exit(sys.version_info < (3, 11))'; then
        say "The tests need Python 3.11 or newer as python3. Put one first in PATH, then run this again."
        exit 1
    fi
    for part in rustfmt clippy; do
        cargo "${part/rustfmt/fmt}" --version > /dev/null 2>&1 && continue
        say "installing $part"
        rustup component add "$part" || {
            say "$part is missing. Run: rustup component add $part"
            exit 1
        }
    done
    if ! cargo nextest --version > /dev/null 2>&1; then
        if [ "${WAGGLE_NEXTEST:-1}" = 0 ] || ! bounded 1200 "$WAGGLE_ROOT/scripts/cargo-tool.sh" cargo-nextest; then
            say "no cargo-nextest: the tests run under cargo test instead"
        fi
    fi
fi
say "set-up: everything that is needed is here (Rust $found)"
