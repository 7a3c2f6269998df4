#!/usr/bin/env bash
# usage: RUSTDOC=$PWD/scripts/rustdoc-json.sh cargo doc
# Makes rustdoc write JSON, which is an unstable option. Setting RUSTC_BOOTSTRAP for Cargo itself would rebuild dependencies.
arguments=()
for argument in "$@"; do
    [[ $argument == --emit=* ]] || arguments+=("$argument")
done
RUSTC_BOOTSTRAP=1 exec rustdoc -Z unstable-options --output-format json "${arguments[@]}"
