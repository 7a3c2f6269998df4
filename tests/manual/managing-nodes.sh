# shellcheck shell=bash
# slow: it restarts five processes, and a moved slot is kept for 55 s
# shellcheck source=tests/manual/cluster.sh disable=SC1091
source "$CHECKOUT/tests/manual/cluster.sh"
start_cluster 127.0.0.1:77 2
balancer=127.0.0.1:7700

# The shipped example, with other addresses and without TLS.
start_nginx() {
    mkdir nginx
    sed -e '/^ *ssl_/d' -e "s/listen 443 ssl/listen $balancer/" \
        -e 's/10.0.0.21:7700/127.0.0.1:7701/' -e 's/10.0.0.22:7700/127.0.0.1:7702/' \
        "$CHECKOUT/deploy/nginx/waggle.conf" > nginx/waggle.conf
    # If the example's addresses change, nginx must not call them.
    if grep -E '^ *(server|listen) [^{]' nginx/waggle.conf | grep -vF 127.0.0.1; then return 1; fi
    cat > nginx/nginx.conf <<END
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    include waggle.conf;
}
END
    nginx -p "$HOME/nginx" -c nginx.conf -e error.log &
    eventually curl -fsS "http://$balancer/readyz"
}

# usage: call PATH [CURL_ARGUMENT...]    never retries, so that every failure counts
call() {
    curl -sS --fail-with-body --max-time 60 -H "Authorization: Bearer $(< team-key)" "${@:2}" "http://$balancer$1" 2>&1
}

# usage: is_stored ID TEXT
is_stored() {
    local reply
    if ! reply=$(call "/api/graph/nodes/$1") || [[ $reply != *"\"$2\""* ]]; then
        echo "reading '$2': $reply"
        return 1
    fi
}

# Stores a note and reads it back, a few times a second.
load() {
    local number=0 text reply
    until [ -e load-ends ]; do
        text="Parcel $((number += 1)) has arrived"
        if reply=$(call /api/tools/store_node --json "{\"label\": \"$text\", \"content\": \"$text\", \"node_type\": \"note\"}") &&
            [[ $reply =~ \"id\":\"([0-9a-f-]{36})\" ]]; then
            echo "${BASH_REMATCH[1]} $text" >> acknowledged
            is_stored "${BASH_REMATCH[1]}" "$text" >> failed || true
        else
            echo "storing '$text': $reply" >> failed
        fi
        sleep 0.1
    done
}

# Waits for two more rounds of the load, so that every step of the restart meets calls.
load_goes_on() {
    eventually has_rounds $(($(rounds) + 2))
}

rounds() {
    cat acknowledged failed | wc -l
}

has_rounds() {
    [ "$(rounds)" -ge "$1" ]
}

# usage: lists PATTERN    succeeds if a line of `waggle nodes list` matches
lists() {
    [[ $(operator nodes list | grep -cE "$1") != 0 ]]
}

has_no_open_move() {
    local moves
    moves=$(operator shard moves) && [[ ! $moves =~ copying|committed|aborting ]]
}

# Which slots a new shard gets differs between runs.
put_team_into_shard_2() {
    if [[ ! $(operator tenant show team) =~ \ 720\ +2 ]]; then
        eventually operator shard move --slot 720 --to 2
    fi
}

before() {
    if [ -n "$loader" ]; then load_goes_on; fi
    case $1 in
        "waggle status"* | "waggle nodes drain"* | "waggle nodes decommission"*) eventually is_healthy ;;
        "waggle nodes list"*) eventually lists "$awaited" ;;
        "waggle cert create-node"*)
            touch load-ends
            wait "$loader"
            loader=
            ;;
        "ssh node-4"*)
            configure_node 4
            awaited='^4 +active +ok'
            ;;
        "waggle nodes replace"*)
            eventually prints "nothing moves" operator cluster plan
            eventually is_healthy
            crash node-2
            awaited='^2 +gone'
            ;;
        "waggle tenant show"*) put_team_into_shard_2 ;;
        "waggle shard move"*) eventually has_no_open_move ;;
    esac
}

afterwards() {
    local id text
    while read -r id text; do
        is_stored "$id" "$text" >> failed || true
    done < acknowledged
    if [ -s failed ]; then
        cat nginx/error.log failed
        return 1
    fi
    [ -s acknowledged ]
}

start_nginx
touch acknowledged failed
load &
loader=$!
# What the reader waits for in `waggle nodes list`: at first, a drained node that leads nothing.
awaited=' draining +ok .* 2 +0 '
