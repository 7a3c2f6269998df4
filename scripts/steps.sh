# shellcheck shell=bash
# Source it after env.sh. Names every step, bounds it in time, and says how long it took and how much CPU time it used.

STEPS_STARTED=$SECONDS
# Holds the outcomes, which steps in the background add to, and their output. Only a script that has steps creates it.
STEPS_DIR=
STEPS_LANES=()

steps_begin() { [ -n "$STEPS_DIR" ] || STEPS_DIR=$(mktemp -d); }

say() { printf '[%4ds] %s\n' $((SECONDS - STEPS_STARTED)) "$*" >&2; }

# bounded SECONDS COMMAND...   ends it after that time, where the machine has a command for that
bounded() {
    local limit=$1
    shift
    if ! command -v timeout > /dev/null; then
        "$@"
    elif [ -t 0 ]; then
        # At a terminal the command stays in our process group, so that Ctrl-C reaches it.
        timeout --foreground --kill-after=10 "$limit" "$@"
    else
        timeout --kill-after=10 "$limit" "$@"
    fi
}

# step NAME SECONDS COMMAND...   runs it, notes the outcome, returns it. A function must bound what it calls.
step() {
    local name=$1 limit=$2 began=$SECONDS code=0 outcome=ok times cpu
    shift 2
    steps_begin
    say "== $name"
    declare -F "$1" > /dev/null || set -- bounded "$limit" "$@"
    times=$(mktemp "$STEPS_DIR/times.XXXXXX")
    # In a subshell, so that the time of a lane that ends meanwhile is not counted.
    (
        TIMEFORMAT='%0U %0S'
        { time "$@" 2>&3 3>&-; } 3>&2 2> "$times"
    ) || code=$?
    cpu=$(awk 'END { print $1 + $2 }' "$times")
    if [ $code = 0 ]; then
        say "   $name: ok, $((SECONDS - began)) s"
    else
        outcome=FAILED
        [ $code = 124 ] && say "   $name took longer than $limit s and was stopped"
        say "   $name: FAILED (exit code $code), $((SECONDS - began)) s"
    fi
    printf '%s\t%s\t%s\t%s\n' "$outcome" $((SECONDS - began)) "$cpu" "$name" >> "$STEPS_DIR/outcomes"
    return $code
}

skip_step() {
    steps_begin
    printf 'skipped\t\t\t%s\n' "$1: $2" >> "$STEPS_DIR/outcomes"
    say "== $1: skipped, $2"
}

# lane FUNCTION   runs its steps in the background, until join_lanes shows their output
lane() {
    steps_begin
    say "== in the background: $1"
    "$1" > "$STEPS_DIR/lane.${#STEPS_LANES[@]}" 2>&1 < /dev/null &
    STEPS_LANES+=($!)
    # A background job ignores Ctrl-C.
    trap 'end_processes "${STEPS_LANES[@]}"; rm -rf "$STEPS_DIR"; exit 130' INT TERM
}

join_lanes() {
    local number
    for ((number = 0; number < ${#STEPS_LANES[@]}; number++)); do
        # Only steps may fail, so a lane that was killed has lost some.
        wait "${STEPS_LANES[number]}" || [ $? -lt 128 ] || step "background steps" 1 false
        cat "$STEPS_DIR/lane.$number"
    done
    STEPS_LANES=()
    trap - INT TERM
}

# end_processes PID...   with their descendants
end_processes() {
    local pid children
    for pid in "$@"; do
        children=$(pgrep -P "$pid" 2> /dev/null)
        kill "$pid" 2> /dev/null
        # shellcheck disable=SC2086
        end_processes $children
    done
}

# closing lines for people and for programs; the result is the exit code
steps_summary() {
    local code=0
    steps_begin
    echo
    say "finished in $((SECONDS - STEPS_STARTED)) s"
    awk -F '\t' '
        { count[$1]++; cpu += $3 }
        $1 == "skipped" { lines[$1] = lines[$1] sprintf("  %-8s %s\n", $1, $4); next }
        { lines[$1] = lines[$1] sprintf("  %-8s %s (%d s, %d s of CPU)\n", $1, $4, $2, $3) }
        END {
            printf "%s%s%s\n", lines["ok"], lines["skipped"], lines["FAILED"]
            printf "%d passed, %d failed, %d skipped; %d s of CPU\n", count["ok"], count["FAILED"], count["skipped"], cpu
            exit count["FAILED"] > 0
        }' "$STEPS_DIR/outcomes" || code=1
    rm -rf "$STEPS_DIR"
    STEPS_DIR=
    return $code
}
