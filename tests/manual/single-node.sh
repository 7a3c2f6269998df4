# shellcheck shell=bash
# A standalone server whose only operator key has been revoked.
data=$HOME/.local/share/waggle-standalone
WAGGLE__NODE__FEDERATION_LISTEN=127.0.0.1:0 waggle standalone --url http://127.0.0.1:7700 --listen 127.0.0.1:7700 \
    --admin-listen 127.0.0.1:7701 > server.log 2>&1 &
eventually grep -q invitation= server.log

is_refused() { ! waggle tenant list --data "$data"; }
waggle key revoke --data "$data" --api-key-id "$(cut -d _ -f 3 "$data/secrets/operator-key")"
eventually is_refused

# The same command replaces a file that is missing.
afterwards() {
    rm "$data/secrets/operator-key"
    is_refused
    waggle cluster operator-key --data "$data"
    waggle tenant list --data "$data"
}
