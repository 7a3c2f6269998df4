#!/usr/bin/env bash
# usage: proto/tests/replay/record.sh FORMAT CHECKOUT
# Writes format-FORMAT.bin with the code of that format's release. CHECKOUT is a scratch clone at the release's commit.
set -euo pipefail
here=$(realpath "$(dirname "$0")")
cd "$2"
mkdir -p proto/tests/record
if [ "$1" -lt 4 ]; then
    random=node/memory/tests/random_commands
    cp $random/world.rs proto/tests/record
    {
        grep -hv '^mod ' $random/m*.rs
        echo 'mod world;'
        cat "$here/digest.rs" "$here/record.rs"
    } > proto/tests/record/main.rs
elif [ "$1" = 4 ]; then
    random=domain/tests/random_commands
    cp $random/world.rs proto/tests/record
    { grep -v '^mod ' $random/mod.rs && echo 'mod removals; mod sites; mod world;'; } > proto/tests/record/main.rs
    sed 's/^use waggle_domain::apply::apply;/use crate::removals::recording as apply;/' $random/sites.rs > proto/tests/record/sites.rs
    cat $random/removals.rs "$here/digest.rs" "$here/record_sites.rs" > proto/tests/record/removals.rs
else
    random=domain/tests/random_commands
    cp -R $random/world.rs $random/removals proto/tests/record
    { sed '/^mod /d; /convergence::/d' $random/mod.rs && echo 'mod removals; mod sites; mod world;'; } > proto/tests/record/main.rs
    sed 's/^use waggle_domain::apply::apply;/use crate::removals::recording as apply;/' $random/sites.rs > proto/tests/record/sites.rs
    if [ "$1" = 5 ]; then
        grep -hv '^mod search;' $random/removals.rs "$here/digest.rs" "$here/record_histories.rs"
    else
        grep -hvE '^mod (lists|search);' $random/removals.rs "$here/digest.rs" "$here/record_histories.rs" "$here/record_attributes.rs"
    fi > proto/tests/record/removals.rs
    if [ "$1" -ge 7 ]; then
        echo 'mod lines;' >> proto/tests/record/main.rs
        grep -hv '^use super::convergence' $random/lines.rs "$here/record_lines.rs" > proto/tests/record/lines.rs
    fi
    LOG=$here/format-$1.bin exec cargo test --workspace --test record -- lines:: removals:: --test-threads 1
fi
program=$(cargo rustc -p waggle-proto --test record --message-format json-render-diagnostics -- --cfg "format=\"$1\"" -A warnings |
    sed -n 's/.*"executable":"\([^"]*\)".*/\1/p')
LOG=$here/format-$1.bin "$program" record_log
