# shellcheck shell=bash
# The cluster of docs/operate/deploying.md, with one data shard, for the set-ups of several pages.
# run.py does not move the ports of this file, so a set-up passes their prefix to start_cluster.
declare -A pids

# usage: operator ARGUMENT...    runs an operator's command, whatever the page has exported
operator() {
    waggle "$@" --url "${ports}31" --key-file operator-key
}

# usage: configure_node ID
configure_node() {
    cat > "node-$1.toml" <<END
[node]
data_dir = "data-$1"
listen = "${ports#http://}1$1"
admin_listen = "${ports#http://}2$1"
zone = "rack-$1"
join_token_file = "join-token-$1"

[tls]
ca_file = "certificates/ca.pem"
certificate_file = "certificates/node-$1.pem"
key_file = "certificates/node-$1.key"
END
}

# usage: configure_gateway ID
configure_gateway() {
    local address=${ports#http://}
    cat > "gateway-$1.toml" <<END
[gateway]
listen = "${address}0$1"
admin_listen = "${address}3$1"
nodes = ["1@${address}11", "2@${address}12", "3@${address}13"]
pepper_file = "secrets/pepper"
cluster_secret_file = "secrets/cluster-secret"

[tls]
ca_file = "certificates/ca.pem"
certificate_file = "certificates/gateway-$1.pem"
key_file = "certificates/gateway-$1.key"
END
}

# usage: start MACHINE    such as node-2 or gateway-1
start() {
    env -u WAGGLE_KEY -u WAGGLE_ADMIN_URL waggle "${1%-*}" --config "$1.toml" >> "$1.log" 2>&1 &
    pids[$1]=$!
}

# usage: stop MACHINE    fails unless the process ends cleanly
stop() {
    kill "${pids[$1]}" && wait "${pids[$1]}"
}

# usage: crash MACHINE
crash() {
    kill -KILL "${pids[$1]}"
    wait "${pids[$1]}" 2> /dev/null || true
}

# usage: ssh MACHINE COMMAND...    stands in for the machines and their systemd, which are all this shell
ssh() {
    case "${*:2}" in
        "sudo systemctl start waggle-${1%-*}") start "$1" ;;
        "sudo systemctl stop waggle-${1%-*}") stop "$1" ;;
        "sudo systemctl restart waggle-${1%-*}") stop "$1" && start "$1" ;;
        curl\ *) "${@:2}" ;;
        *) echo "no stand-in for: ssh $*" >&2 && return 1 ;;
    esac
}

# usage: join_node ID
join_node() {
    waggle cert create-node --dir certificates --id "$1"
    configure_node "$1"
    (umask 077 && operator cluster join-token > "join-token-$1")
    start "node-$1"
}

is_healthy() {
    operator status --check=warning
}

# usage: start_cluster PORT_PREFIX GATEWAYS    leaves operator-key, and team-key for the tenant `team`
start_cluster() {
    local id
    ports=http://$1
    waggle cert create-ca --dir certificates
    waggle cert create-node --dir certificates --id 1
    configure_node 1
    waggle cluster init --config node-1.toml --shards 1 --replication 3
    mv data-1/secrets secrets
    cp secrets/operator-key .
    start node-1
    for id in $(seq "$2"); do
        waggle cert create-gateway --dir certificates --id "$id"
        configure_gateway "$id"
        start "gateway-$id"
    done
    for id in $(seq "$2"); do eventually curl -fsS "${ports}3$id/readyz"; done
    join_node 2
    join_node 3
    eventually is_healthy
    operator tenant create --tenant-id team
    (umask 077 && operator key create --tenant-id team --name agents | sed -n 's/.*"raw_api_key": "\(.*\)".*/\1/p' > team-key)
}
