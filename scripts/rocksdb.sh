#!/usr/bin/env bash
# usage: scripts/rocksdb.sh
# Provides RocksDB once for this machine and prints its directory: conda-forge's shared library where micromamba, mamba or
# conda is on PATH, and otherwise (or with WAGGLE_ROCKSDB=source) a static library, which it compiles.
# Both live outside cargo's target directory, so they survive `cargo clean`, a change of profile and another checkout.
# The version comes from Cargo.lock, so an upgrade there leads to a new directory and a new build.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"

prebuilt=$(waggle_rocksdb_prebuilt)
# Linker flags cannot carry a path with spaces.
[[ $prebuilt != *" "* ]] || say "RocksDB: the prebuilt library needs a WAGGLE_CACHE without spaces"
if [ "${WAGGLE_ROCKSDB:-}" != source ] && [[ $prebuilt != *" "* ]]; then
    installer=$(command -v micromamba || command -v mamba || command -v conda || true)
    if [ ! -f "$prebuilt/.installed" ] && [ -n "$installer" ]; then
        say "RocksDB: installing ${prebuilt##*-} from conda-forge"
        rm -rf "$prebuilt"
        if "$installer" create -y -q -p "$prebuilt" --override-channels -c conda-forge "rocksdb=${prebuilt##*-}" >&2; then
            touch "$prebuilt/.installed"
        else
            say "RocksDB: the installation failed; compiling from source instead"
        fi
    fi
    if [ -f "$prebuilt/.installed" ]; then
        echo "$prebuilt/lib"
        exit 0
    fi
fi

dir=$(waggle_rocksdb_dir)
if [ -f "$dir/librocksdb.a" ]; then
    echo "$dir"
    exit 0
fi
mkdir -p "$WAGGLE_CACHE/rocksdb"

# Two callers must not compile the same thing side by side: the second waits, then finds it done.
if command -v flock > /dev/null; then
    exec 9> "$dir.lock"
    if ! flock -n 9; then
        say "RocksDB: somebody else on this machine is compiling it; waiting"
        flock 9
    fi
    if [ -f "$dir/librocksdb.a" ]; then
        echo "$dir"
        exit 0
    fi
fi

version=$(waggle_rocksdb_version)
if [ -z "$version" ]; then
    say "RocksDB: Cargo.lock names no librocksdb-sys"
    exit 1
fi
work=$dir.build
mkdir -p "$work/src"
touch "$work/src/lib.rs"
features=$(printf '"%s", ' $WAGGLE_ROCKSDB_FEATURES)
cat > "$work/Cargo.toml" << TOML
[package]
name = "waggle-rocksdb-once"
version = "0.0.0"
edition = "2024"
publish = false

[dependencies]
librocksdb-sys = { version = "=${version%%+*}", default-features = false, features = [${features%, }] }

[profile.release]
opt-level = $WAGGLE_ROCKSDB_OPT_LEVEL
debug = 0

[workspace]
TOML
# The same lz4 and zstd as ours, whose headers go into the library; cargo drops the rest of the list.
cp "$WAGGLE_ROOT/Cargo.lock" "$work/Cargo.lock"

say "RocksDB: compiling librocksdb-sys $version, once for this machine (log: $work/build.log)"
unset ROCKSDB_LIB_DIR ROCKSDB_STATIC RUSTFLAGS
if [ -n "$WAGGLE_ROCKSDB_CXXFLAGS" ]; then export CXXFLAGS=$WAGGLE_ROCKSDB_CXXFLAGS; else unset CXXFLAGS; fi

# A copy of the crate gets another list of files. Its own build script still chooses every flag.
manifest=$(cargo metadata --format-version 1 --manifest-path "$work/Cargo.toml" |
    grep -o '"manifest_path":"[^"]*/librocksdb-sys[^"/]*/Cargo.toml"' | cut -d '"' -f 4)
original=$(dirname "$manifest")
crate=$work/librocksdb-sys
rm -rf "$crate"
cp -R "$original" "$crate"
chmod -R u+w "$crate"
printf 'exclude = ["librocksdb-sys"]\n\n[patch.crates-io]\nlibrocksdb-sys = { path = "librocksdb-sys" }\n' >> "$work/Cargo.toml"

count_compiled() {
    find "$work/target/release/build" -path '*librocksdb-sys-*/out/*.o' 2> /dev/null | wc -l | tr -d ' ' || true
}

# Compiles the files of the crate's list, and reports the progress at least twice a minute.
compile() {
    local total compiled shown=-1 shown_at=0
    total=$(grep -c . "$crate/rocksdb_lib_sources.txt")
    rm -rf "$work"/target/release/{build,.fingerprint}/librocksdb-sys-* # what an interrupted build has left
    # Cargo gets a process group, so that whoever stops this script stops the compilers too.
    set -m
    cargo build --release --manifest-path "$work/Cargo.toml" --target-dir "$work/target" -p librocksdb-sys \
        --jobs "${CARGO_BUILD_JOBS:-$(waggle_compiler_count)}" > "$work/build.log" 2>&1 < /dev/null 9>&- &
    build=$!
    set +m
    trap 'kill -- "-$build" 2> /dev/null || true' EXIT
    while kill -0 "$build" 2> /dev/null; do
        compiled=$(count_compiled)
        if [ "$compiled" != "$shown" ] || [ $((SECONDS - shown_at)) -ge 25 ]; then
            say "RocksDB: $compiled of $total units"
            shown=$compiled
            shown_at=$SECONDS
        fi
        sleep 5 # the pace of the messages, not a wait for a result
    done
    trap - EXIT
    wait "$build"
}

"$WAGGLE_ROOT/scripts/rocksdb-unity.sh" "$crate"
if ! compile; then
    # The machine may lack the RAM, or two files may clash under another compiler.
    say "RocksDB: the large units failed, so each file is compiled alone, which takes three times as long. The first error:"
    grep -m 1 -E 'error:|Killed' "$work/build.log" >&2 || true
    cp "$original/rocksdb_lib_sources.txt" "$crate"
    if ! compile; then
        say "RocksDB: the build failed. The end of $work/build.log:"
        tail -n 30 "$work/build.log" >&2
        exit 1
    fi
fi

library=$(find "$work/target/release/build" -path '*librocksdb-sys-*/out/librocksdb.a' | head -n 1)
mkdir -p "$dir"
cp "$library" "$dir/librocksdb.a.new"
mv "$dir/librocksdb.a.new" "$dir/librocksdb.a" # a reader sees all of it or nothing
rm -rf "$work"
say "RocksDB: done, $(du -h "$dir/librocksdb.a" | cut -f1 | tr -d ' ') in $dir"
echo "$dir"
