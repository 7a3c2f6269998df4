#!/usr/bin/env bash
# usage: TEST_CPU_LOG=file scripts/timed-test.sh TEST_BINARY [ARGUMENT...]
# nextest runs each test through this (test.sh), because it measures only wall time, which mostly shows how long a test waits.
# Appends the test's CPU seconds, with those of the servers that it started, and its name to the file.

# Without a test's name, nextest only lists the binary's tests.
[ -n "${NEXTEST_TEST_NAME:-}" ] || exec "$@"

# The decimal separator of `time` follows the locale, so its output is read as digits: hundredths of a second.
TIMEFORMAT='%2U %2S'
{ times=$({ time "$@" >&3 2>&4 3>&- 4>&-; } 2>&1); } 3>&1 4>&2
code=$?
# The shell reports a test that a signal ended on the lines before.
read -r user system <<< "${times##*$'\n'}"
total=$((10#${user//[.,]/} + 10#${system//[.,]/}))
printf '%d.%02d\t%s\t%s\n' $((total / 100)) $((total % 100)) "$NEXTEST_BINARY_ID" "$NEXTEST_TEST_NAME" >> "$TEST_CPU_LOG"
exit $code
