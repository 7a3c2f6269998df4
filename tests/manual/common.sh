# shellcheck shell=bash
# What the set-up of every page can use. run.py ends all processes of a page.
export WAGGLE__NODE__DISK_RESERVE_BYTES=64MiB

# usage: eventually COMMAND...    repeats it until it succeeds, for up to two minutes
eventually() {
    local deadline=$((SECONDS + 120))
    until "$@" > "$HOME/.eventually" 2>&1; do
        if [ $SECONDS -gt $deadline ]; then
            echo "gave up on: $*" >&2
            cat "$HOME/.eventually" >&2
            return 1
        fi
        sleep 0.2
    done
}

# usage: prints TEXT COMMAND...    succeeds if the command's output has the text
prints() {
    [[ $("${@:2}" 2>&1) == *"$1"* ]]
}

# usage: waggle memory add ... | stored_id
stored_id() { sed -n 's/^Stored \([0-9a-z]*\) in .*/\1/p'; }
