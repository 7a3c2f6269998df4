#!/usr/bin/env bash
# usage: proto/tests/replay/record.sh FORMAT CHECKOUT
# Writes format-FORMAT.bin with the code of that format's release. CHECKOUT is a scratch clone at the release's commit.
set -euo pipefail
here=$(realpath "$(dirname "$0")")
cd "$2"
random=node/memory/tests/random_commands
mkdir -p proto/tests/record
cp $random/world.rs proto/tests/record
{
    grep -hv '^mod ' $random/m*.rs
    echo 'mod world;'
    cat "$here/digest.rs" "$here/record.rs"
} > proto/tests/record/main.rs
program=$(cargo rustc -p waggle-proto --test record --message-format json-render-diagnostics -- --cfg "format=\"$1\"" -A warnings |
    sed -n 's/.*"executable":"\([^"]*\)".*/\1/p')
LOG=$here/format-$1.bin "$program" record_log
