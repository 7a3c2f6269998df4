#!/usr/bin/env bash
# usage: second_office.sh namespaces|loopback
# Starts three single servers, and runs the operators' commands, which are the files 1.sh to 8.sh.
set -euo pipefail

declare -A enter=([paris]=env [tokyo]=env) port=([paris]=$PARIS_PORT [tokyo]=$TOKYO_PORT)
declare -A url=([paris]=http://127.0.0.1:$PARIS_PORT [tokyo]=http://127.0.0.1:$TOKYO_PORT)
if [ "$1" = namespaces ]; then
    unshare --net sleep 300 > /dev/null 2>&1 &
    other=$!
    echo "$other" > namespace.pid
    while [ "$(readlink "/proc/$other/ns/net")" = "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
    enter[tokyo]="nsenter --net --target $other"
    url=([paris]=https://10.77.0.1 [tokyo]=https://10.77.0.2)
    ip link add paris type veth peer name tokyo netns "$other"
    for site in paris tokyo; do
        ${enter[$site]} sh -ec "ip link set lo up; ip address add ${url[$site]#https://}/24 dev $site; ip link set $site up"
    done
else
    export WAGGLE__NODE__FEDERATION_LISTEN=127.0.0.1:0
fi

# Only the inviting site listens for peers, so Lima can share Tokyo's host.
enter[lima]=${enter[tokyo]}
port[lima]=$((TOKYO_PORT + 10))
url[lima]=http://127.0.0.1:${port[lima]}

# usage: at SITE KEY_FILE COMMAND...
at() {
    WAGGLE_URL=http://127.0.0.1:${port[$1]} WAGGLE_ADMIN_URL=http://127.0.0.1:$((port[$1] + 1)) WAGGLE_KEY=$(cat "$2") ${enter[$1]} "${@:3}"
}
operate() { at "$1" "$1/secrets/operator-key" "${@:2}"; }
hire() {
    operate "$1" waggle key create --tenant-id team --name "$2" --scopes graph:read,graph:write,admin:read > created.json
    python3 -c 'import json, sys; print(json.load(sys.stdin)["raw_api_key"])' < created.json > "$2"
}
agree() {
    echo y | operate "$1" python3 -c 'import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))' bash "$2"
}

for site in paris tokyo lima; do
    WAGGLE__NODE__DISK_RESERVE_BYTES=64MiB WAGGLE__GATEWAY__PUBLIC_HOSTS=127.0.0.1,10.77.0.1,10.77.0.2 ${enter[$site]} waggle standalone \
        --data "$site" --backup-to none --url "${url[$site]}" --listen "127.0.0.1:${port[$site]}" --admin-listen "127.0.0.1:$((port[$site] + 1))" \
        > "$site.log" 2>&1 &
    echo $! > "$site.pid"
    until grep -q 'is ready at' "$site.log"; do
        kill -0 $! || { cat "$site.log"; exit 1; }
        sleep 0.2
    done
    [ "$site" = lima ] || operate "$site" waggle project add sales --tenant-id team
done
hire paris Ana
hire tokyo Kei
hire lima Luz
at paris Ana waggle memory add "Never commit credentials" --kind rule --project .all
at tokyo Kei waggle memory add "Quote prices in yen" --kind rule --project sales

[ "$1" = loopback ] || [ -z "$(ss -Hln 'sport = :7710')" ]
operate paris bash 1.sh
[ "$1" = loopback ] || [ -z "$(ss -Hltn 'sport = :7710')" ]
operate tokyo bash 2.sh && exit 1
agree tokyo 2.sh
until at tokyo Kei waggle page show --project sales --json | grep 'by Ana at paris.*credentials'; do sleep 0.5; done
until at paris Ana waggle page show --project sales --json | grep 'by Kei at tokyo.*yen'; do sleep 0.5; done
operate tokyo bash 3.sh

# The third office gets its list by accepting, and the second's rule through the first.
operate paris bash -e 4.sh
operate tokyo bash -e 5.sh
agree lima 6.sh
operate lima waggle policy show --tenant team | grep '"sales"'
until at lima Luz waggle page show --project sales --json | grep 'prices in yen'; do sleep 0.5; done

# A later project crosses too, and the earlier one stays shared.
operate paris bash -e 7.sh
operate tokyo bash -e 8.sh
operate lima bash -e 8.sh
at lima Luz waggle memory add "Contracts need two signatures" --kind rule --project legal
at lima Luz waggle memory add "Send every offer as a PDF" --kind rule --project sales
until at tokyo Kei waggle page show --project legal --json | grep 'two signatures'; do sleep 0.5; done
until at tokyo Kei waggle page show --project sales --json | grep 'offer as a PDF'; do sleep 0.5; done
