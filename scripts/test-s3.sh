#!/usr/bin/env bash
# usage: scripts/test-s3.sh [COMMAND...]
# Starts SeaweedFS on loopback and runs the S3 backup test, or COMMAND, with WAGGLE_TEST_S3_ENDPOINT set.
# Uses `weed` from PATH, or installs it from conda-forge with micromamba. S3_PORT is the first of eight ports.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh

weed=$(command -v weed || echo "$WAGGLE_CACHE/seaweedfs/bin/weed")
if [ ! -x "$weed" ]; then
    if ! command -v micromamba > /dev/null; then
        echo "this test needs SeaweedFS (weed) or micromamba in PATH" >&2
        exit 1
    fi
    micromamba create --yes --quiet --prefix "$WAGGLE_CACHE/seaweedfs" --override-channels --channel conda-forge seaweedfs
fi

port=${S3_PORT:-12830}
work=$(mktemp -d)
cat > "$work/s3.json" << 'JSON'
{"identities": [{"name": "test", "credentials": [{"accessKey": "test", "secretKey": "test-secret"}],
                 "actions": ["Admin", "Read", "Write", "List"]}]}
JSON
"$weed" -logdir="$work" server -dir="$work" -ip=127.0.0.1 -ip.bind=127.0.0.1 \
    -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=32 \
    -s3 -s3.config="$work/s3.json" -s3.port="$port" -s3.port.grpc=$((port + 1)) -s3.port.iceberg=0 \
    -master.port=$((port + 2)) -master.port.grpc=$((port + 3)) -volume.port=$((port + 4)) -volume.port.grpc=$((port + 5)) \
    -filer.port=$((port + 6)) -filer.port.grpc=$((port + 7)) \
    -filer.localSocket="$work/filer.sock" -s3.localSocket="$work/s3.sock" > "$work/log" 2>&1 &
server=$!
trap 'kill -9 "$server" 2> /dev/null || true; wait "$server" 2> /dev/null || true; rm -rf "$work"' EXIT

export WAGGLE_TEST_S3_ENDPOINT=http://127.0.0.1:$port
until curl --silent --fail --noproxy '*' --max-time 10 --output /dev/null --aws-sigv4 aws:amz:us-east-1:s3 \
    --user test:test-secret --request PUT "$WAGGLE_TEST_S3_ENDPOINT/backups"; do
    if [ "$SECONDS" -gt 600 ] || ! kill -0 "$server" 2> /dev/null; then
        echo "SeaweedFS did not start:" >&2
        tail -n 20 "$work/log" >&2
        exit 1
    fi
    sleep 0.5
done

if [ $# -gt 0 ]; then
    "$@"
else
    scripts/rocksdb.sh > /dev/null
    source scripts/env.sh
    cargo build --workspace --bin waggle
    cargo test --workspace --test integration -- --ignored --test-threads 1 the_same_works_through_s3
fi
