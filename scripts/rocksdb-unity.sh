#!/usr/bin/env bash
# usage: scripts/rocksdb-unity.sh COPY_OF_LIBROCKSDB_SYS
# Replaces the crate's list of C++ files by a few units that include them. Most of a file's time goes to headers and templates,
# which a unit compiles once. The files keep their order, in which RocksDB's own `make unity.a` is known to work.
set -euo pipefail
cd "$1"

# A compiler then stays below 2 GB. The units are the same on every machine, so that everybody builds what was tested.
unit_bytes_max=700000
# The crate's build script replaces this file by its own.
generated=util/build_version.cc

list=("$generated")
unit=
unit_bytes=0
while read -r file || [ -n "$file" ]; do
    if [ -z "$file" ] || [ "$file" = "$generated" ]; then
        continue
    fi
    bytes=$(wc -c < "rocksdb/$file")
    if [ -z "$unit" ] || [ $((unit_bytes + bytes)) -gt $unit_bytes_max ]; then
        unit=unity_${#list[@]}.cc
        unit_bytes=0
        list+=("$unit")
    fi
    echo "#include \"$file\"" >> "rocksdb/$unit"
    unit_bytes=$((unit_bytes + bytes))
done < rocksdb_lib_sources.txt
printf '%s\n' "${list[@]}" > rocksdb_lib_sources.txt
