# shellcheck shell=bash
# The server that `make run` starts.
env waggle dev --listen 127.0.0.1:7700 --admin-listen 127.0.0.1:7701 > server.log 2>&1 &
eventually grep -q 'is ready' server.log

# Commands print a summary to a terminal, which a reader has, and whole records to a file.
waggle() {
    python3 -c 'import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))' waggle "$@"
}
