#!/usr/bin/env bash
# usage: [TARGETS="RUST_TARGET..."] [OUT=DIRECTORY] scripts/dist-client.sh [--setup]
# Builds the client's archives and SHA256SUMS, and prints their directory, which `gateway.downloads` can name.
# Archives of other targets stay there. With --setup, it only installs the toolchains.
#
# A target that rustup has not installed gets its standard library compiled from source. For another system or processor,
# MinGW (Windows) or Zig (macOS, Linux) compiles the C code and links.
set -euo pipefail
# shellcheck source=scripts/env.sh
source "$(dirname "$0")/env.sh"
# shellcheck source=scripts/steps.sh
source "$(dirname "$0")/steps.sh"
# It is a shell script, which Cargo cannot start on Windows, and it changes only the dev profile.
unset RUSTC_WORKSPACE_WRAPPER
out=${OUT:-$CARGO_TARGET_DIR/client-archives}
mkdir -p "$out"
out=$(cd "$out" && pwd)
cd "$WAGGLE_ROOT"

host=$(rustc -vV | sed -n 's/^host: //p')
rust=$(rustc -V | cut -d ' ' -f 2)
tools=$WAGGLE_CACHE/cross
zig_packages=(ziglang==0.14.1 cargo-zigbuild==0.24.1)
python=${PYTHON:-python3}

use_std_source() {
    local installed copy=$tools/rust-$rust
    installed=$(rustc --print sysroot)
    export RUSTC_BOOTSTRAP=1
    cargo_flags+=("-Zbuild-std=std,panic_abort")
    [ ! -d "$installed/lib/rustlib/src/rust/library" ] || return 0
    # cargo reads the source only from the sysroot. A copy leaves the installed toolchain as it is.
    if [ ! -f "$copy/.installed" ]; then
        if ! command -v micromamba > /dev/null; then
            say "The standard library for $target is missing. Run: rustup target add $target"
            exit 1
        fi
        say "installing the source of Rust $rust"
        rm -rf "$copy"
        micromamba create --yes --quiet --prefix "$copy" --channel conda-forge "rust-src=$rust"
        cp -R "$installed/bin" "$installed/lib" "$copy"
        touch "$copy/.installed"
    fi
    export PATH=$copy/bin:$PATH
}

use_zig() {
    if [ "$(cat "$tools/zig/.installed" 2> /dev/null)" != "${zig_packages[*]}" ]; then
        say "installing ${zig_packages[*]}"
        "$python" -m venv "$tools/zig"
        "$tools/zig/bin/pip" install --quiet --disable-pip-version-check "${zig_packages[@]}"
        echo "${zig_packages[*]}" > "$tools/zig/.installed"
    fi
    export PATH=$tools/zig/bin:$PATH ZIG_GLOBAL_CACHE_DIR=$tools/zig-cache CARGO_ZIGBUILD_CACHE_DIR=$tools/zig-wrappers
    cargo="cargo-zigbuild"
}

# Sets cargo, cargo_flags, rustc_flags and the environment for $target.
choose_toolchain() {
    local std has_std=1
    cargo=cargo cargo_flags=(--target "$target") rustc_flags=()
    # This variable overrides every other source of flags, among them the path to RocksDB that env.sh sets.
    export CARGO_ENCODED_RUSTFLAGS=
    unset RUSTFLAGS
    std=$(rustc --print target-libdir --target "$target")
    if [ ! -d "$std" ]; then
        has_std=
        use_std_source
    fi
    case $target in
        # Not every laptop has the Visual C++ runtime.
        *-windows-msvc) CARGO_ENCODED_RUSTFLAGS=-Ctarget-feature=+crt-static ;;
        "$host") ;;
        x86_64-pc-windows-gnu) scripts/setup.sh --only x86_64-w64-mingw32-gcc:gcc-mingw-w64-x86-64-win32 ;;
        *-apple-darwin)
            [[ $host != *-apple-darwin ]] || return 0
            use_zig
            "$python" scripts/client_package.py frameworks "$target" "$tools/frameworks"
            rustc_flags+=(-L "framework=$tools/frameworks")
            # rustc strips Mach-O files with rust-objcopy, which needs the toolchain's LLVM.
            LD_LIBRARY_PATH=$(rustc --print sysroot)/lib
            export LD_LIBRARY_PATH
            ;;
        *-linux-musl)
            if [ -n "$has_std" ] && [ "${target%-musl}" = "${host%-gnu}" ]; then
                scripts/setup.sh --only musl-gcc:musl-tools
                export TARGET_CC=musl-gcc
            else
                use_zig
                # The start-up objects of musl come with an installed standard library, and otherwise from Zig.
                [ -n "$has_std" ] || rustc_flags+=(-C link-self-contained=no)
            fi
            ;;
        *) use_zig ;;
    esac
}

for target in ${TARGETS:-$("$python" scripts/client_package.py targets)}; do
    (
        say "== $target"
        choose_toolchain
        if [ "${1:-}" = --setup ]; then
            cargo fetch --locked --quiet "${cargo_flags[@]}"
            exit
        fi
        "$cargo" rustc ${CI:+--locked} -p waggle-client --bin waggle-client --no-default-features --features converters \
            --profile client "${cargo_flags[@]}" -- ${rustc_flags[@]+"${rustc_flags[@]}"}
        "$python" scripts/client_package.py archive "$target" "$CARGO_TARGET_DIR/$target/client" "$out"
    ) >&2
done
echo "$out"
