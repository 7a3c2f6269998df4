#!/usr/bin/env bash
# usage: tests/mcp/oauth.sh BINARY
# The official TypeScript client, given only a URL, signs in at a real OpenID Connect provider over HTTPS, stores and recalls.
# Then `waggle login` does, for the command line, the bridge and hooks.
# Last come the tests of the gateway as its own authorisation server (docs/develop/design/sign-in.md).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
binary=${1:?usage: oauth.sh BINARY}
place=$("$here/prepare.sh")
# shellcheck source=scripts/env.sh
source "$here/../../scripts/env.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

umask 077
printf '%s\n' '[req]' 'distinguished_name = name' 'prompt = no' 'x509_extensions = server' '[name]' 'CN = Waggle test' \
    '[server]' 'subjectAltName = IP:127.0.0.1' 'basicConstraints = critical, CA:FALSE' > "$work/openssl.cnf"
openssl req -x509 -newkey rsa:2048 -nodes -days 2 -config "$work/openssl.cnf" \
    -keyout "$work/https.key" -out "$work/https.pem" 2> "$work/openssl.log" || {
    cat "$work/openssl.log" >&2
    exit 1
}
for program in sign_in login; do
    mkdir "$work/$program"
    cp "$work"/https.* "$work/$program/"
    NODE_EXTRA_CA_CERTS=$work/https.pem node "$place/$program.ts" "$binary" "$work/$program"
done
HOME=$work node --test-reporter=spec "$place/authorization.ts" "$binary" "$work"
