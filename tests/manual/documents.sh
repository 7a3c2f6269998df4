# shellcheck shell=bash
# A server with the administrator Ana, who has signed in, and a handbook of three files. A command "in CI" runs with the service's key.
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
env waggle project add handbook
mkdir -p wiki/hr Downloads
printf '# Sick leave\n\nTell your manager before ten.\n' > wiki/hr/leave.md
printf '# Contacts\n\nAt night, call Hana on 555 0142.\n' > wiki/hr/contacts.md
printf '# Parking\n\nPark behind the warehouse.\n' > wiki/parking.md
# Hidden files and drafts do not count among the pages read.
mkdir wiki/.private
printf '# Salaries\n\nHana gets a rise.\n' | tee wiki/.private/pay.md > wiki/.notes.md
printf -- '---\ndraft: true\n---\n# Move\n\nThe office moves in May.\n' > wiki/move.md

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

imports=0
before() {
    unset WAGGLE_KEY
    if [[ $1 == 'waggle import'* ]]; then imports=$((imports + 1)); fi
    case $imports:$1 in
        '2:waggle import'*)
            echo 'After three days, bring a certificate.' >> wiki/hr/leave.md
            rm wiki/parking.md
            ;;
        3:*Downloads*) sed s/three/four/ wiki/hr/leave.md > Downloads/leave.md ;;
        4:*) ci=$(new_key handbook-ci --person "$(id_of handbook-ci)") ;;
        5:*)
            prints 'release hr/contacts.md' command waggle erase --pattern '555 [0-9]{4}'
            sed -i 's/Hana on 555 0142/the duty manager/' wiki/hr/contacts.md
            ;;
    esac
    if [[ $1 == *'# in CI' ]]; then export WAGGLE_KEY=$ci; fi
}

# The released page is served and no longer fails the job. A CSV file keeps its header, and CSS hides text by an ID.
afterwards() {
    prints 'duty manager' waggle memory search "call at night" --project handbook
    WAGGLE_KEY=$ci waggle import --documents --project handbook --source wiki ./wiki

    printf 'City,Hotel limit,Nights\nParis,180,3\nLima,90,4\n' > limits.csv
    echo '<style>#draft, .menu p { display: none }</style><h1>News</h1><p>The canteen has soup.</p><p id="draft">The canteen closes.</p>' > news.html
    for file in limits.csv news.html; do waggle import --documents --project handbook --source extra $file; done
    prints 'Hotel limit' waggle memory search "hotel Paris" --project handbook
    prints 'has soup' waggle memory search canteen --project handbook
    [[ $(waggle memory search canteen --project handbook) != *'canteen closes'* ]]
}
