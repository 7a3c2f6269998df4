#!/usr/bin/env bash
# usage: [TEST_LONG=1] [TEST_STEPS="format lint clippy deny tests docs compatibility client mcp studio"] scripts/test.sh
# Everything that must be green before a change lands, from set-up to real MCP clients against a real server. Goes on
# after a failure, so that one run shows all of them; only what cannot work without the failed step is left out.
# docs/develop/testing.md says what each step is for.
set -uo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
export RUST_LIB_BACKTRACE=0 # an error says where it comes from in words; panics keep their traces

all="format lint clippy deny tests docs compatibility client mcp studio"
wanted=${TEST_STEPS:-$all}
wants() { [[ " $wanted " == *" $1 "* ]]; }
# A change of dependencies belongs into Cargo.lock; where nobody looks, it must not happen by itself.
locked=()
[ -n "${CI:-}" ] && locked=(--locked)
# Each of these takes minutes, and has a shorter relative that stays. `make test-long` runs them.
long_tests='test(kill_nine_leaves_a_tenant_wholly_old_or_wholly_new) or test(a_rolling_restart_of_all_nodes_and_gateways)
    or test(two_clusters_converge_under_faults) or test(shards_that_sleep_take_writes_after)
    or test(no_operator_action_costs_another_site_a_memory) or test(original_model_on_the_portable_kernel)
    or test(takes_all_its_slots) or test(in_a_long_search) or test(five_thousand_people) or test(new_seeds_keep_the_promises)'
selected="not ($long_tests)"
[ -n "${TEST_LONG:-}" ] && selected=$long_tests
test_log=$(mktemp)
trap 'rm -f "$test_log"' EXIT
export TEST_CPU_LOG=${TEST_CPU_LOG:-$CARGO_TARGET_DIR/test-cpu.tsv}

# Tests that are ignored, or that return early on this processor.
list_tests_not_run() {
    local file reason flag
    while IFS=: read -r file reason; do
        skip_step "a test in $file" "$reason"
    done < <(git grep -E '^ *#\[ignore' -- '*.rs' | sed -E 's/: *#\[ignore( = ")?/:/; s/"?\]$//')
    for flag in avx2 avx512bw avx512_vnni asimddp; do
        grep -qsw $flag /proc/cpuinfo || skip_step "the encoder with $flag" "this processor does not report it"
    done
}

list_dearest_tests() {
    [ -s "$test_log" ] && [ -s "$TEST_CPU_LOG" ] || return 0
    printf '\nThe tests that took the most CPU time, with their servers (%s has all):\n' "$TEST_CPU_LOG"
    sort -rn "$TEST_CPU_LOG" | awk 'NR <= 20 { printf "  %4d s  %s %s\n", $1, $2, $3 }'
}

finish() {
    local name
    for name in $all; do
        wants "$name" || skip_step "$name" "TEST_STEPS leaves it out"
    done
    wants tests && list_tests_not_run
    skip_step "long suites" "each has its make target: $(sed -nE 's/^(test-[a-z0-9-]+|fuzz|kills|chaos):.*/\1/p' Makefile | xargs)"
    list_dearest_tests
    steps_summary
    local code=$?
    # A build machine may keep only the end of the output.
    [ $code = 0 ] || grep -sE -A1 '^ +(FAIL \[|Error: |thread .* panicked)' "$test_log" | cut -c1-300 | head -n 24
    exit $code
}

run_nextest() {
    : > "$TEST_CPU_LOG"
    bounded 3600 env "CARGO_TARGET_$(waggle_host_in_capitals)_RUNNER=scripts/timed-test.sh" \
        cargo nextest run ${locked[@]+"${locked[@]}"} --workspace --profile "$1" --status-level pass -E "$selected" 2>&1 | tee "$test_log"
}

abandon() {
    skip_step "$wanted" "the machine could not be set up"
    finish
}

step "set-up" 1800 scripts/setup.sh --tests || abandon
step "RocksDB" 3600 scripts/rocksdb.sh || abandon
source scripts/env.sh # now with RocksDB's directory

# Steps that mostly wait run in the background, beside one that computes.
checks_and_downloads() {
    wants format && step "format" 300 cargo fmt --all --check
    wants lint && step "script lint" 900 scripts/lint.sh
    if wants deny; then
        step "deny" 1800 scripts/cargo-deny.sh --log-level error check bans licenses sources
        skip_step "advisories" "they need a database from the network: scripts/cargo-deny.sh check advisories"
    fi
    wants compatibility && step "scripts" 300 python3 -B -m unittest discover -s scripts/tests
    wants mcp && step "MCP: install the clients" 1200 tests/mcp/prepare.sh
}

mcp_clients() {
    local out=${MCP_OUT:-$WAGGLE_CACHE/mcp/results}
    [ -n "${MCP_OUT:-}" ] || rm -rf "$out" # those of the last run
    step "MCP: clients" 600 scripts/with-dev.sh "$WAGGLE_BIN" -- \
        bash -c 'tests/mcp/clients.sh "$WAGGLE_MCP_URL" "$WAGGLE_MCP_KEY"'
    step "MCP: sign-in" 600 tests/mcp/oauth.sh "$WAGGLE_BIN"
    step "Python package" 1200 python/test.sh "$WAGGLE_BIN"
    step "MCP: inspector" 600 scripts/with-dev.sh "$WAGGLE_BIN" -- \
        bash -c 'tests/mcp/inspector.sh "$WAGGLE_MCP_URL" "$WAGGLE_MCP_KEY"'
    step "MCP: conformance" 900 scripts/with-dev.sh "$WAGGLE_BIN" --conformance-fixtures -- \
        bash -c 'tests/mcp/conformance.sh "$WAGGLE_MCP_URL" "$WAGGLE_MCP_KEY" "$0"' "$out"
}

studio_and_typescript() {
    step "Studio" 2100 scripts/test-studio.sh
    step "TypeScript package" 900 typescript/test.sh "$WAGGLE_BIN"
}

lane checks_and_downloads
built=
if wants tests || wants docs || wants compatibility || wants client || wants mcp || wants studio; then
    # The tests of processes need the binary. With the tests in one go, because cargo chooses features of dependencies by
    # what it builds, and would build them twice.
    what=(-p waggle)
    wants tests || wants docs || wants client && what=(--workspace --bins --tests)
    step "build" 3600 env MAKEFLAGS="$WAGGLE_MAKEFLAGS" cargo build ${locked[@]+"${locked[@]}"} "${what[@]}" && built=1
    [ -n "$built" ] || skip_step "everything that needs the binary" "the build failed"
    export WAGGLE_BIN=$CARGO_TARGET_DIR/debug/waggle
fi
join_lanes

if [ -n "$built" ]; then
    # Alone, because some of them judge how soon a server answers.
    if wants tests && cargo nextest --version > /dev/null 2>&1; then
        profile=default
        [ -n "${CI:-}" ] && profile=ci
        step "tests" 3600 run_nextest $profile
    elif wants tests; then
        step "tests" 3600 cargo test ${locked[@]+"${locked[@]}"} --workspace --lib --bins --tests
    fi
    if wants compatibility; then
        step "compatibility: server" 300 scripts/with-dev.sh "$WAGGLE_BIN" -- python3 -B scripts/compatibility/server.py
    fi
    wants docs && step "the manual's commands" 1200 python3 -B tests/manual/run.py
    if wants client; then
        step "client: install, update and hooks" 600 python3 -B scripts/client_platforms.py --program "$CARGO_TARGET_DIR/debug/waggle-client"
    fi
    wants mcp && lane mcp_clients
    wants studio && lane studio_and_typescript
fi
if wants clippy; then
    step "clippy, with fuzz targets and planted bugs" 3000 \
        nice env MAKEFLAGS="$WAGGLE_MAKEFLAGS" cargo clippy ${locked[@]+"${locked[@]}"} --workspace --all-targets --features "$WAGGLE_CHECKED_FEATURES" -- -D warnings
fi
join_lanes
finish
