#!/usr/bin/env bash
# usage: cargo build --message-format json-render-diagnostics | [PROGRESS_SECONDS=20] scripts/progress/report.sh
# Says how far the build of `make run` is, and about how long is left. Cargo's own bar needs a terminal, and it counts crates, although a
# few of them take most of the time.
set -euo pipefail
here=$(dirname "$0")
# shellcheck source=scripts/env.sh
source "$here/../env.sh"

interval=${PROGRESS_SECONDS:-20}
cores=${CARGO_BUILD_JOBS:-$(waggle_core_count)}
events=$(mktemp)
trap 'rm -f "$events"' EXIT

# A crate's build script has another kind, and its time counts when the library follows.
artifact='"reason":"compiler-artifact".*"target":\{"kind":\["([a-z-]*)"[^}]*"name":"([^"]*)".*"fresh":(true|false)'

note_artifact() {
    local state=built
    if [[ $1 =~ $artifact ]] && [ "${BASH_REMATCH[1]}" != custom-build ]; then
        [ "${BASH_REMATCH[3]}" = false ] || state=cached
        echo "$state ${BASH_REMATCH[2]} $SECONDS" >> "$events"
    fi
}

# A crate can take minutes, in which Cargo prints nothing. So the reports have a process of their own.
report() {
    local reported_at=$SECONDS
    while sleep 1; do
        if [ $((SECONDS - reported_at)) -ge "$interval" ]; then
            awk -v now="$SECONDS" -v cores="$cores" -f "$here/estimate.awk" "$here/costs.txt" "$events" >&2
            reported_at=$SECONDS
        fi
    done
}

report < /dev/null &
reporter=$!
trap 'kill "$reporter" 2> /dev/null; rm -f "$events"' EXIT
while IFS= read -r message; do
    note_artifact "$message"
done
