# shellcheck shell=bash
# A server with the administrator Ana, who has signed in, and Ben. A command runs as whoever its comment names, or else as Ana.
mkdir bin
PATH=$HOME/bin:$PATH
WAGGLE__NODE__FEDERATION_LISTEN=127.0.0.1:0 env waggle standalone --data data --url http://127.0.0.1:7700 --listen 127.0.0.1:7700 \
    --admin-listen 127.0.0.1:7701 > server.log 2>&1 &
eventually grep -q invitation= server.log

# Ana's browser, which accepts the server's invitation. If it fails, the command that opened it must not go on waiting.
cat > bin/xdg-open <<'END'
#!/usr/bin/env bash
set -euo pipefail
trap 'kill "$PPID"' ERR
browse() { curl -fsS -b "$HOME/cookies" -c "$HOME/cookies" "$@"; }
request=$(browse "$1" | sed -n 's/.*name="request" value="\([^"]*\)".*/\1/p')
secret=$(sed -n 's/.*#invitation=\([^ ]*\).*/\1/p' "$HOME/server.log")
back=$(browse http://127.0.0.1:7700/oauth/consent --data-urlencode "request=$request" --data-urlencode "secret=$secret" \
    -o /dev/null -w '%{redirect_url}')
curl -sS "$back" > /dev/null
END
chmod +x bin/xdg-open
cp bin/xdg-open bin/open
env waggle login --admin --url http://127.0.0.1:7700
env waggle person edit Administrator --name Ana

# usage: new_key NAME [FLAG...]
new_key() { command waggle key create --data data --tenant-id team --name "$@" | sed -n 's/.*"raw_api_key": "\(.*\)".*/\1/p'; }
# usage: id_of NAME
id_of() { command waggle person list | awk -v name="$1" '$2 == name { print $1 }'; }
ben=$(new_key Ben)
ana=$(new_key Ana --person "$(id_of Ana)")
env waggle project add shop
ID=$(WAGGLE_KEY=$ben env waggle memory add "Billing deploys on Fridays" --project shop | stored_id)
export ID

# A reader has a terminal, and answers questions with "y".
waggle() {
    if [ -p /dev/stdout ]; then
        command waggle "$@"
        return
    fi
    python3 -c '
import os, pty, sys
screen = bytearray()
def read(terminal):
    printed = os.read(terminal, 4096)
    screen.extend(printed)
    if screen.endswith(b"[y/N] "):
        os.write(terminal, b"y\n")
    return printed
sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:], read)))' waggle "$@"
}

# usage: assistant KEY TOOL ARGUMENTS    a call by the assistant of the key's person
assistant() {
    curl -fsS http://127.0.0.1:7700/mcp/agent -H "Authorization: Bearer $1" -H 'Content-Type: application/json' \
        -H 'Accept: application/json, text/event-stream' \
        -d "{\"jsonrpc\": \"2.0\", \"id\": 1, \"method\": \"tools/call\", \"params\": {\"name\": \"$2\", \"arguments\": $3}}"
}
# usage: chat KEY MESSAGE [ANSWER]
chat() {
    assistant "$1" observe_conversation "{\"project\": \"shop\", \"user_message\": \"$2\", \"assistant_response\": \"${3:-Noted.}\"}"
}
# usage: handle_of TEXT    of the memory with just that text
handle_of() { waggle memory search "$1" > found && tr -d '\r' < found | sed -n "s/^\([0-9a-z]*\) *fact .*  $1\$/#\1/p"; }
# usage: forget HANDLE QUOTE
forget() { assistant "$ana" delete_node "{\"node_id\": \"$1\", \"reason\": \"asked_to_forget\", \"request\": \"$2\"}"; }
# usage: ben_finds TEXT    succeeds if a search for the text shows it
ben_finds() { prints "$1" assistant "$ben" query_graph "{\"project\": \"shop\", \"query\": \"$1\"}"; }

day=Monday
before() {
    unset WAGGLE_KEY
    case $1 in
        *Dmitri*)
            if [ $day = Monday ]; then
                chat "$ana" "Dmitri is leaving the billing team in March. The stocktake is on Friday."
                day=Tuesday
            else
                forget "$(handle_of "Dmitri is leaving the billing team in March")" "Forget that Dmitri is leaving."
                chat "$ana" "Forget that Dmitri is leaving."
            fi
            export WAGGLE_KEY=$ben
            ;;
    esac
}

# The page's table of what else is hidden, with another name, and a request without a quote.
afterwards() {
    local handle
    unset WAGGLE_KEY
    chat "$ana" "Remember, Viktor is joining the support team in June."
    chat "$ana" "Olga is joining the support team in June."
    chat "$ana" "Viktor starts this summer."
    chat "$ana" "Viktor is joining the support team in June."
    chat "$ben" "I heard that Viktor is joining the support team in June."
    handle=$(handle_of "Viktor is joining the support team in June")
    forget "$handle" "Forget that Viktor is joining."
    if ben_finds "Remember, Viktor"; then return 1; fi
    ben_finds "Olga is joining"
    ben_finds "Viktor starts this summer"
    ben_finds "I heard that Viktor"

    waggle memory add "The warehouse lease ends in August" --project shop
    forget "$(handle_of "The warehouse lease ends in August")" ""
    prints not_kept chat "$ana" "Forget that the warehouse lease ends."
}
