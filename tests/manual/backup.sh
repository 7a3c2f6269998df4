# shellcheck shell=bash
# A standalone server with the open project `sales` and the restricted project `hr`. Ana is its administrator, and has signed in.
export TMPDIR=$HOME/tmp
mkdir bin tmp saved
PATH=$HOME/bin:$PATH
WAGGLE__NODE__FEDERATION_LISTEN=127.0.0.1:0 waggle standalone --data server --url http://127.0.0.1:7700 --listen 127.0.0.1:7700 \
    --admin-listen 127.0.0.1:7701 > server.log 2>&1 &
eventually grep -q invitation= server.log
cp server/secrets/{pepper,cluster-secret} server/config/standalone.toml saved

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
waggle login --admin --url http://127.0.0.1:7700
waggle person edit Administrator --name Ana
waggle project add sales
waggle project add hr --members Ana

# usage: remember PROJECT TEXT    prints the memory's ID
remember() { waggle memory add "$2" --project "$1" | stored_id; }
salary=$(remember hr "The salary band for engineers ends at 90,000 euros.")
price=$(remember sales "Pro costs 59 euros a seat.")
renewal=$(remember sales "Globex renews its contract in March.")

# The cluster that is restored: its first node, and a gateway's configuration for its first backup.
waggle cert create-ca --dir certificates
waggle cert create-node --dir certificates --id 1
waggle cert create-gateway --dir certificates --id 1
cat > node-1.toml <<'END'
[node]
data_dir = "data-1"
listen = "127.0.0.1:7711"
admin_listen = "127.0.0.1:0"
federation_listen = "127.0.0.1:0"

[tls]
ca_file = "certificates/ca.pem"
certificate_file = "certificates/node-1.pem"
key_file = "certificates/node-1.key"
END
cat > gateway-1.toml <<'END'
[gateway]
nodes = ["1@127.0.0.1:7711"]
pepper_file = "saved/pepper"
cluster_secret_file = "saved/cluster-secret"

[tls]
ca_file = "certificates/ca.pem"
certificate_file = "certificates/gateway-1.pem"
key_file = "certificates/gateway-1.key"
END

has_moment() { waggle backup restore-tenant --data server --from backups --tenant team --replace team --at "$MOMENT" --dry-run; }

before() {
    case $1 in
        'waggle backup list --from backups') eventually prints ' complete ' waggle backup list --from backups ;;
        'waggle backup take-over'*)
            waggle node --config node-1.toml > node-1.log 2>&1 &
            eventually waggle backup create --config gateway-1.toml --to nightly
            kill $!
            # shellcheck disable=SC2034 # The page reads it. Only the new timeline has a parent.
            B=$(waggle backup list --from nightly | awk 'length($1) == 32 && length($3) == 32 { print $1 }') ;;
        *'--replace team'*--dry-run)
            MOMENT=$(date -u +%Y-%m-%dT%H:%M:%S.%3NZ)
            waggle memory edit "$price" "Pro costs 5 euros a seat."
            waggle memory delete "$renewal"
            remember sales "The office dog is called Biscuit."
            eventually has_moment ;;
        *'--into earlier'*)
            waggle memory delete "$salary"
            waggle trash empty --project hr --admin --confirm ;;
        'waggle export'*) eventually prints 90,000 waggle memory list --project hr --url http://127.0.0.1:7700 --key-file rescue-key ;;
    esac
}

# The rescue left `sales` as the undo had left it, and Ben, who is no member of `hr`, finds nothing of that project.
afterwards() {
    umask 077
    prints Biscuit waggle memory list --project sales
    waggle key create --data server --tenant-id team --name Ben | sed -n 's/.*"raw_api_key": "\(.*\)".*/\1/p' > ben-key
    local found
    found=$(waggle memory list --url http://127.0.0.1:7700 --key-file ben-key)
    [[ $found == *Biscuit* && $found != *90,000* ]]
}
