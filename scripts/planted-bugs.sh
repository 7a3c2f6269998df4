#!/usr/bin/env bash
# usage: [BUGS="apply-twice skip-applied-id ignore-dedupe ack-before-sync remove-before-add"] [CHAOS_SECONDS=20]
#        [CHAOS_SEEDS="1 2 3"] [HISTORY_BUGS="move-exposes-history:Leak request-stays:Back request-takes-tasks:Lost"]
#        scripts/planted-bugs.sh
# Puts known bugs back, one after the other, and demands that chaos finds each within its seeds; and that the same binary
# without a bug passes, power cuts included. A harness that finds nothing proves nothing: docs/develop/chaos.md.
# The history test must likewise find one bug for each of its promises. An empty list of bugs skips its harness.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
scripts/rocksdb.sh > /dev/null
source scripts/env.sh
say "building the history test"
histories=$(cargo test --workspace --test histories --no-run --message-format json |
    sed -n 's/.*"executable":"\([^"]*\/histories-[^"]*\)".*/\1/p')
say "building with planted bugs"
# The whole workspace, like the tests: with other packages the dependencies get other features, and are built again.
cargo build --workspace --bins --features waggle-node/planted-bugs
# Aside: the next plain build puts its own binary at the usual place.
planted=$CARGO_TARGET_DIR/debug/planted
mkdir -p "$planted"
cp -f "$CARGO_TARGET_DIR/debug/waggle" "$CARGO_TARGET_DIR/debug/waggle-chaos" "$CARGO_TARGET_DIR/debug/waggle-power-cut" "$planted/"
seconds=${CHAOS_SECONDS:-20}

# chaos SEED OPTIONS...   gives its exit code
chaos() {
    local seed=$1 code=0
    shift
    bounded $((seconds * 2 + 600)) "$planted/waggle-chaos" --waggle "$planted/waggle" \
        --seconds "$seconds" --seed "$seed" "$@" > "$planted/out" 2>&1 || code=$?
    return $code
}

# Faults under which a bug shows.
faults() {
    case $1 in
        ack-before-sync) echo power-cut ;;
        remove-before-add) echo permanent-death ;;
        skip-applied-id) echo restart-one,kill-one,kill-all ;;
        *) echo kill-the-leader,pause-the-leader,connection-resets ;;
    esac
}

# The checks that must fail: any other violation is not the bug (docs/develop/chaos.md).
checks() {
    case $1 in
        apply-twice) echo "versions as a list|every memory linearizable" ;;
        skip-applied-id) echo "equal digests" ;;
        ignore-dedupe) echo "one effect per request id" ;;
        ack-before-sync) echo "no acknowledged memory lost" ;;
        remove-before-add) echo "no shard loses a voter before it has a new one" ;;
    esac
}

# failed_checks: those of the last run, one in a line
failed_checks() {
    python3 - "$planted/out" << 'EOF'
import json, sys
for line in open(sys.argv[1]):
    if line.startswith("{"):
        for name, verdict in json.loads(line)["checks"].items():
            if verdict["verdict"] == "fail":
                print(name)
EOF
}

found() {
    local bug=$1 seed code nodes=3
    [ "$bug" != remove-before-add ] || nodes=5
    for seed in ${CHAOS_SEEDS:-1 2 3}; do
        code=0
        chaos "$seed" --nodes $nodes --faults "$(faults "$bug")" --planted-bug "$bug" --json || code=$?
        # Not -q: grep would stop at the first match, and the broken pipe would count as no match.
        if failed_checks | grep -xE "$(checks "$bug")" > /dev/null; then
            say "$bug: found with seed $seed by: $(failed_checks | paste -sd, -)"
            return 0
        fi
        say "$bug: seed $seed ended with $code; failed: $(failed_checks | paste -sd, -)"
    done
    return 1
}

# The same binary under all of these faults without a bug.
passes() {
    local all
    all=$(for bug in apply-twice skip-applied-id ack-before-sync; do faults "$bug"; done | paste -sd, -)
    seconds=$((seconds * 2)) chaos 1 --faults "$all" && return 0
    tail -40 "$planted/out"
    return 1
}

# breaks BUG PROMISE   whether the fixed seeds of the history test report that promise
breaks() {
    WAGGLE_BIN=$planted/waggle WAGGLE_PLANTED_BUG=$1 HISTORY_SHRINK=0 "$histories" --nocapture fixed_seeds > "$planted/out" 2>&1 || true
    grep -m 1 "FAILED: $2 " "$planted/out"
}

bugs=${BUGS-apply-twice skip-applied-id ignore-dedupe ack-before-sync remove-before-add}
[ -z "$bugs" ] || step "no bug: passes" 3600 passes || true
for bug in $bugs; do
    step "$bug: is found" 3600 found "$bug" || true
done
for bug in ${HISTORY_BUGS-move-exposes-history:Leak request-stays:Back request-takes-tasks:Lost}; do
    step "${bug%:*}: is found" 3600 breaks "${bug%:*}" "${bug#*:}" || true
done
steps_summary
