# shellcheck shell=bash
# slow: it starts a cluster on the previous release, WAGGLE_OLD_BIN, and restarts each of its seven processes
# Three nodes and two gateways, each with a machine of its own. The first gateway's machine also runs the archiver and the drill.
# A machine is a folder with the program that is installed there.
: "${WAGGLE_OLD_BIN:?must name the program of the previous release}"
new_program=$(command -v waggle)
for machine in node-{1,2,3} gateway-{1,2}; do
    mkdir "$machine"
    ln -s "$WAGGLE_OLD_BIN" "$machine/waggle"
done
PATH=$HOME/gateway-1:$PATH
declare -A pids

# usage: restart MACHINE UNIT
restart() {
    local words name=$1/$2
    case $2 in
        waggle-node) words=(node --config "$1.toml") ;;
        waggle-gateway) words=(gateway --config "$1.toml") ;;
        waggle-backup) words=(backup create --config "$1.toml" --to backups --follow --every 6h --keep 28) ;;
        waggle-drill) words=(backup drill --config "$1.toml" --from backups --every 24h) ;;
    esac
    if [ -n "${pids[$name]:-}" ]; then
        kill "${pids[$name]}"
        wait "${pids[$name]}" || true
    fi
    TMPDIR=$HOME "$1/waggle" "${words[@]}" > "$name.log" 2>&1 &
    pids[$name]=$!
}

# Stands in for the package manager and systemd on the machine at which the reader is.
sudo() {
    case "$1 $2" in
        'apt install') ln -sf "$new_program" "$machine/waggle" ;;
        'systemctl restart') for unit in "${@:3}"; do restart "$machine" "$unit"; done ;;
        *) return 1 ;;
    esac
}

# usage: upgrade MACHINE UNIT ADMIN_LISTENER
upgrade() {
    ln -sf "$new_program" "$1/waggle"
    restart "$1" "$2"
    eventually curl -fs "http://$3/readyz"
}

operator() { WAGGLE_ADMIN_URL=http://127.0.0.1:7701 waggle "$@" --key-file operator-key; }
is_replicated() { [ "$(operator shard list --json | grep -c '"voters": 3')" = 2 ]; }
is_healthy() { [ "$(operator status | grep -c ' ok ')" = 3 ]; }
node_admin=("" 127.0.0.1:7711 127.0.0.1:7722 127.0.0.1:7723)
gateway_public=("" 127.0.0.1:7700 127.0.0.1:7730)
gateway_admin=("" 127.0.0.1:7701 127.0.0.1:7731)

waggle cert create-ca --dir certificates
for id in 1 2 3; do
    waggle cert create-node --dir certificates --id $id
    cat > node-$id.toml <<END
[node]
data_dir = "data-$id"
listen = "127.0.0.1:774$id"
admin_listen = "${node_admin[id]}"
federation_listen = "127.0.0.1:0"
join_token_file = "join-token-$id"

[tls]
ca_file = "certificates/ca.pem"
certificate_file = "certificates/node-$id.pem"
key_file = "certificates/node-$id.key"
END
done
waggle cluster init --config node-1.toml --shards 1 --replication 3
cp data-1/secrets/operator-key .
restart node-1 waggle-node
for id in 1 2; do
    waggle cert create-gateway --dir certificates --id $id
    cat > gateway-$id.toml <<END
[gateway]
listen = "${gateway_public[id]}"
admin_listen = "${gateway_admin[id]}"
nodes = ["1@127.0.0.1:7741", "2@127.0.0.1:7742", "3@127.0.0.1:7743"]
pepper_file = "data-1/secrets/pepper"
cluster_secret_file = "data-1/secrets/cluster-secret"

[tls]
ca_file = "certificates/ca.pem"
certificate_file = "certificates/gateway-$id.pem"
key_file = "certificates/gateway-$id.key"
END
    restart gateway-$id waggle-gateway
done
eventually curl -fs http://127.0.0.1:7701/readyz
for id in 2 3; do
    (umask 077; operator cluster join-token > join-token-$id)
    restart node-$id waggle-node
done
eventually is_replicated
operator tenant create --tenant-id team
(umask 077; operator key create --tenant-id team --name agents | sed -n 's/.*"raw_api_key": "\(.*\)".*/\1/p' > team-key)
eventually waggle memory add "The billing service deploys on Fridays" --url http://127.0.0.1:7700 --key-file team-key
restart gateway-1 waggle-backup
eventually prints ' complete ' waggle backup list --from backups
restart gateway-1 waggle-drill
eventually grep -q 'drill passed' gateway-1/waggle-drill.log

# The page shows the first node and the first gateway. The reader then repeats the commands on the other machines.
machine=
before() {
    case $1 in
        'waggle status'*) eventually is_healthy ;;
        'sudo apt install'*)
            if [ -z "$machine" ]; then
                machine=node-1
            else
                for id in 2 3; do upgrade node-$id waggle-node "${node_admin[id]}"; done
                machine=gateway-1
            fi ;;
        *waggle-drill) upgrade gateway-2 waggle-gateway "${gateway_admin[2]}" ;;
    esac
}

afterwards() {
    eventually grep -q 'drill passed' gateway-1/waggle-drill.log
    kill -0 "${pids[gateway-1/waggle-backup]}"
    eventually prints Fridays waggle memory search billing --url "http://${gateway_public[2]}" --key-file team-key
    eventually operator shard verify
}
