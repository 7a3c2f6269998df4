#!/usr/bin/env bash
# usage: RUSTDOC=$PWD/scripts/rustdoc-json.sh cargo doc, or cargo test --doc
# Makes rustdoc write JSON, which is an unstable option. Setting RUSTC_BOOTSTRAP for Cargo itself would rebuild dependencies.
# Under `cargo test --doc` it runs the examples first. That command passes the compiled libraries, where `cargo doc` would check
# every crate once more.
set -euo pipefail
arguments=()
if [[ " $* " == *" --test "* ]]; then
    rustdoc "$@"
    arguments=(--out-dir "$CARGO_TARGET_DIR/doc")
fi
while [ $# -gt 0 ]; do
    case $1 in
        --test | --emit=*) ;;
        --test-run-directory | --test-args | --test-runtool | --test-runtool-arg) shift ;;
        *) arguments+=("$1") ;;
    esac
    shift
done
RUSTC_BOOTSTRAP=1 exec rustdoc -Z unstable-options --output-format json "${arguments[@]}"
