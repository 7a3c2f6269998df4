#!/usr/bin/env bash
# usage: proto/tests/replay/record.sh FORMAT CHECKOUT
# Writes format-FORMAT.bin with the code of that format's release. CHECKOUT is a scratch clone at the release's commit.
set -euo pipefail
here=$(realpath "$(dirname "$0")")
cd "$2"
if [ "$1" -ge 10 ]; then
    export LOG=$here/format-$1.bin
    : > "$LOG"
    cat "$here/record_erased_texts.rs" >> lib/domain/tests/random_commands/removals.rs
    for crate in lib/domain node/documents; do
        cat "$here/digest.rs" "$here/record_tests.rs" >> $crate/tests/main.rs
        printf '[dev-dependencies.waggle-proto]\nworkspace = true\n' >> $crate/Cargo.toml
    done
    sed -i 's/^use waggle_domain::apply::apply;/use crate::recording as apply;/' \
        lib/domain/tests/{erasure,handoff,history,random_commands/sites}.rs node/documents/tests/shard.rs
    # The tests of documents stay in format 9, and the searches have more cases than the log has room for.
    sed -i 's/FormatVersion::NINTH/waggle_domain::base::format::FormatRange::SUPPORTED.highest/' node/documents/tests/shard.rs
    sed -i 's/cases.max(600)/cases/' lib/domain/tests/random_commands/removals/search.rs
    # Only what apply does is recorded, so a test may fail, as one does that must find a fault in so few cases.
    PROPTEST_CASES=4 cargo test -p waggle-domain -p waggle-documents --test integration --no-fail-fast -- \
        --test-threads 1 --skip moves:: --skip import:: --skip histories::one_ || [ -s "$LOG" ]
    exit
fi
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
    export LOG=$here/format-$1.bin
    if [ "$1" -lt 8 ]; then
        exec cargo test --workspace --test record -- lines:: removals:: --test-threads 1
    fi
    # The tests of lines stay in format 7, and its log has them.
    cat "$here/record_forgetting.rs" >> proto/tests/record/removals.rs
    if [ "$1" -ge 9 ]; then
        # Who may be a member is recorded in format 8's log, and its types have moved since.
        sed -i 's/members::{Access, Change, Projects}/{members::{Access, Change}, projects::Projects}/; /^fn record_members/,/^}/c fn no_members() {}' \
            proto/tests/record/removals.rs
        cat "$here/record_moves.rs" >> proto/tests/record/removals.rs
        documents=node/documents
        mkdir -p $documents/tests/record
        cp $documents/tests/{exports,held,imports,takeover}.rs $documents/tests/record
        sed 's/^use waggle_domain::apply::apply;/use crate::recording as apply;/' $documents/tests/shard.rs > $documents/tests/record/shard.rs
        {
            echo '#![allow(dead_code)] mod exports; mod held; mod imports; mod shard; mod takeover;'
            cat "$here/digest.rs" "$here/record_sections.rs"
        } > $documents/tests/record/main.rs
        printf '[dev-dependencies.waggle-proto]\nworkspace = true\n[[test]]\nname = "record_sections"\npath = "tests/record/main.rs"\n' >> $documents/Cargo.toml
        cargo test --workspace --test record -- removals::record_ removals::write_log --test-threads 1
        exec cargo test --workspace --test record_sections -- --test-threads 1
    fi
    mkdir -p formats/tests/record
    cp formats/tests/documents/{imports,takeover}.rs formats/tests/record
    sed 's/^use waggle_domain::apply::apply;/use crate::recording as apply;/' formats/tests/documents/shard.rs > formats/tests/record/shard.rs
    {
        echo '#![allow(dead_code)] mod imports; mod shard; mod takeover;'
        echo '#[path = "../pages_support/mod.rs"] mod pages_support;'
        cat "$here/digest.rs" "$here/record_sections.rs"
    } > formats/tests/record/main.rs
    printf '[dev-dependencies.waggle-proto]\nworkspace = true\n[[test]]\nname = "record_sections"\npath = "tests/record/main.rs"\n' >> formats/Cargo.toml
    cargo test --workspace --test record -- removals:: --test-threads 1
    exec cargo test --workspace --test record_sections -- --test-threads 1
fi
program=$(cargo rustc -p waggle-proto --test record --message-format json-render-diagnostics -- --cfg "format=\"$1\"" -A warnings |
    sed -n 's/.*"executable":"\([^"]*\)".*/\1/p')
LOG=$here/format-$1.bin "$program" record_log
