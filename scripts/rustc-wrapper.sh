#!/usr/bin/env bash
# Cargo runs the compiler through this for the workspace's own crates (env.sh). It adds two settings that a profile cannot express.
# Both apply only to crates that the `dev` profile optimises, which are the optimised ones with debug assertions.
all=" $* "
if [[ $all == *" debug-assertions=on "* ]]; then
    if [[ $all == *" --test "* ]]; then
        # Optimising test code takes longer than running it. Integration tests still link the optimised library.
        exec "$@" -C opt-level=0
    elif [[ $all != *" incremental="* ]]; then
        # Each further unit optimises its own copy of the inlined code.
        exec "$@" -C codegen-units=1
    fi
fi
exec "$@"
