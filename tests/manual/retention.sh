# shellcheck shell=bash
# A server with the tenant `team`. Each command runs with the operator's key.
WAGGLE__NODE__FEDERATION_LISTEN=127.0.0.1:0 waggle standalone --data data --url http://127.0.0.1:7700 --listen 127.0.0.1:7700 \
    --admin-listen 127.0.0.1:7701 > server.log 2>&1 &
eventually grep -q 'is ready' server.log
WAGGLE_KEY=$(cat data/secrets/operator-key)
export WAGGLE_KEY WAGGLE_ADMIN_URL=http://127.0.0.1:7701
