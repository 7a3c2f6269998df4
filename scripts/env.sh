# shellcheck shell=bash
# Settings of every build. Source it; it changes nothing but environment variables:
#
#     source scripts/env.sh && cargo build
#
# All our commands build with the same settings, because a cargo that sees other flags rebuilds everything.

WAGGLE_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
export WAGGLE_ROOT
export WAGGLE_CACHE=${WAGGLE_CACHE:-$HOME/.cache/waggle}
# Outside of the work tree: a second checkout, and the next fresh clone, then start with what is built already.
export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$WAGGLE_CACHE/target}

export RUSTC_WORKSPACE_WRAPPER=$WAGGLE_ROOT/scripts/rustc-wrapper.sh

# Code that no ordinary build compiles, and that clippy therefore checks.
export WAGGLE_CHECKED_FEATURES=tools,waggle-node/planted-bugs,waggle-fuzz/targets

waggle_core_count() {
    nproc 2> /dev/null || getconf _NPROCESSORS_ONLN 2> /dev/null || echo 1
}

# How many C++ compilers may run at once: one for each core, as far as each gets 2 GB.
waggle_compiler_count() {
    local count bytes machine container
    count=$(waggle_core_count)
    machine=$(awk '/^MemAvailable:/ { print $2 "000" }' /proc/meminfo 2> /dev/null || sysctl -n hw.memsize 2> /dev/null || true)
    container=$(cat /sys/fs/cgroup/memory.max 2> /dev/null || true)
    for bytes in "$machine" "$container"; do
        if [[ $bytes =~ ^[0-9]+$ ]] && [ $((bytes / 2000000000)) -lt "$count" ]; then
            count=$((bytes / 2000000000))
        fi
    done
    echo $((count > 0 ? count : 1))
}

# One codegen unit for each crate takes the least CPU time. With more than four cores, most would then wait for the node's crate.
if [ "$(waggle_core_count)" -gt 4 ]; then
    export CARGO_PROFILE_QUICK_CODEGEN_UNITS=${CARGO_PROFILE_QUICK_CODEGEN_UNITS:-16}
fi

# The MAKEFLAGS of a first `cargo build`, in which only jemalloc runs make. It would also build a second library that is never
# linked, lists of headers for later builds, and debug information. Cargo rebuilds nothing when they are absent.
export WAGGLE_MAKEFLAGS="STATIC_LIBS=lib/libjemalloc_pic.a CC_MM= EXTRA_CFLAGS=-g0"

# How RocksDB is compiled; rocksdb.sh uses the same words, and they name its directory.
WAGGLE_ROCKSDB_FEATURES="bindgen-runtime lz4 zstd"
WAGGLE_ROCKSDB_OPT_LEVEL=2
# Hardware CRC32C: RocksDB checksums every block and log record. On ARM it checks for the instructions at run time.
# On macOS, fsync does not flush the drive's cache; F_FULLFSYNC does.
case $(uname -sm) in
    "Darwin x86_64") waggle_flags="-msse4.2 -mpclmul -DHAVE_FULLFSYNC" ;;
    Darwin*) waggle_flags="-DHAVE_FULLFSYNC" ;;
    *x86_64) waggle_flags="-msse4.2 -mpclmul" ;;
    *aarch64) waggle_flags="-march=armv8-a+crc+crypto" ;;
    *) waggle_flags= ;;
esac
WAGGLE_ROCKSDB_CXXFLAGS=${WAGGLE_ROCKSDB_CXXFLAGS:-$waggle_flags}

# version of librocksdb-sys in our lock file, such as 0.19.0+11.8.1
waggle_rocksdb_version() {
    awk '/^name = "librocksdb-sys"$/ { getline; gsub(/version = |"/, ""); print; exit }' "$WAGGLE_ROOT/Cargo.lock"
}

# where the compiled library belongs: one directory for each version and set of flags
waggle_rocksdb_dir() {
    local version flags
    version=$(waggle_rocksdb_version)
    flags="$(uname -sm) $WAGGLE_ROCKSDB_FEATURES -O$WAGGLE_ROCKSDB_OPT_LEVEL $WAGGLE_ROCKSDB_CXXFLAGS"
    echo "$WAGGLE_CACHE/rocksdb/${version//+/_}-$(printf '%s' "$flags" | waggle_sha256 | cut -c1-12)"
}

# this machine's Rust target, as Cargo's environment variables spell it
waggle_host_in_capitals() {
    rustc -vV | sed -n 's/^host: //p' | tr 'a-z-' 'A-Z_'
}

waggle_sha256() {
    if command -v sha256sum > /dev/null; then sha256sum; else shasum -a 256; fi
}

# the environment that holds conda-forge's shared build of the same version
waggle_rocksdb_prebuilt() {
    local version
    version=$(waggle_rocksdb_version)
    echo "$WAGGLE_CACHE/rocksdb/conda-${version##*+}"
}

# A ROCKSDB_LIB_DIR outside the cache is the user's choice. WAGGLE_ROCKSDB=source selects the static library.
waggle_flags=
case ${ROCKSDB_LIB_DIR:-} in
    "" | "$WAGGLE_CACHE"/rocksdb/*)
        # Set only when the library exists: cargo given an empty directory would fail at the very end, in the linker.
        unset ROCKSDB_LIB_DIR ROCKSDB_STATIC
        if [ "${WAGGLE_ROCKSDB:-}" != source ] && [ -f "$(waggle_rocksdb_prebuilt)/.installed" ]; then
            ROCKSDB_LIB_DIR=$(waggle_rocksdb_prebuilt)/lib
            export ROCKSDB_LIB_DIR
            waggle_flags="-Clink-arg=-Wl,-rpath,$ROCKSDB_LIB_DIR"
        elif [ -f "$(waggle_rocksdb_dir)/librocksdb.a" ]; then
            ROCKSDB_LIB_DIR=$(waggle_rocksdb_dir)
            export ROCKSDB_LIB_DIR ROCKSDB_STATIC=1
        fi
        ;;
esac

# bindgen looks for libclang in few places; Debian puts it into one directory for each version. Another library has nearly
# the same name: libclang-cpp.so, which bindgen cannot use.
if [ -z "${LIBCLANG_PATH:-}" ]; then
    for waggle_lib in $(ls -d /usr/lib/llvm-*/lib 2> /dev/null | sort -rV); do
        if compgen -G "$waggle_lib/libclang.so*" > /dev/null || compgen -G "$waggle_lib/libclang-[0-9]*.so*" > /dev/null; then
            export LIBCLANG_PATH=$waggle_lib
            break
        fi
    done
    unset waggle_lib
fi

# The linker runs once for each test binary: mold makes that a second, where GNU ld takes ten.
if [ "$(uname -s)" = Linux ] && command -v mold > /dev/null; then
    waggle_flags="$waggle_flags -Clink-arg=-fuse-ld=mold"
fi
if [ -n "${RUSTFLAGS:-}" ]; then
    # cargo ignores the per-target flags when RUSTFLAGS is set.
    [[ $RUSTFLAGS == *"$waggle_flags"* ]] || export RUSTFLAGS="$RUSTFLAGS $waggle_flags"
elif command -v rustc > /dev/null; then
    export "CARGO_TARGET_$(waggle_host_in_capitals)_RUSTFLAGS=$waggle_flags"
fi
unset waggle_flags

# What cargo-tool.sh has installed.
case ":$PATH:" in
    *":$WAGGLE_CACHE/tools/bin:"*) ;;
    *) export PATH="$PATH:$WAGGLE_CACHE/tools/bin" ;;
esac

# A Node that node22.sh fetched goes before an older one of the system.
if [ -x "$WAGGLE_CACHE/node22/node_modules/node/bin/node" ]; then
    case ":$PATH:" in
        *":$WAGGLE_CACHE/node22/node_modules/node/bin:"*) ;;
        *) export PATH="$WAGGLE_CACHE/node22/node_modules/node/bin:$PATH" ;;
    esac
fi
