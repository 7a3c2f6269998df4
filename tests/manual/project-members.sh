# shellcheck shell=bash
# A server with the administrator Ana, three colleagues and a service. Each command runs with the key of whoever its comment names.
start_server() {
    env waggle standalone --url http://127.0.0.1:7700 --listen 127.0.0.1:7700 --admin-listen 127.0.0.1:7701 \
        --data ~/"$1" > ~/"$1.log" 2>&1 &
    server=$!
    eventually grep -q 'is ready' ~/"$1.log"
}
start_server data

declare -A keys
new_key() {
    keys[$1]=$(command waggle key create --data data --tenant-id team --name "$@" | sed -n 's/.*"raw_api_key": "\(.*\)".*/\1/p')
}
new_key Ana --scopes graph:read,graph:write,admin:read,admin:write
for person in Hana Ben Cara; do new_key "$person"; done
new_key payroll --service
export WAGGLE_URL=http://127.0.0.1:7700 WAGGLE_ADMIN_URL=http://127.0.0.1:7700 WAGGLE_KEY=${keys[Ana]}
env waggle project add sales 'github.com/acme/*'
git init -q web
git -C web remote add origin https://github.com/acme/web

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

restore() {
    command waggle backup create --data data --to backups
    kill "$server"
    wait "$server"
    command waggle backup restore --from backups --data restored \
        --pepper-file data/secrets/pepper --cluster-secret-file data/secrets/cluster-secret
    start_server restored
    eventually command waggle project members hr
}

before() {
    local person=Ana
    if [[ $1 =~ \#\ ([A-Za-z]+) ]]; then person=${BASH_REMATCH[1]}; fi
    WAGGLE_KEY=${keys[$person]}
    cd ~ || return
    case $1 in
        *--move-to*)
            ID=$(waggle memory add "Ben's review is on Monday." --project sales | stored_id)
            export ID
            ;;
        *'project confirm'*) restore ;;
        *'in the checkout')
            WAGGLE_KEY=${keys[Hana]} eventually prints 90,000 command waggle memory search "salary band" --project hr
            cd web || return
            ;;
    esac
}

# With hooks in the checkout, the service is refused too.
afterwards() {
    command waggle connect claude-code --hooks --project-dir . --no-curator
    prints 'hooks may record' waggle memory search "salary band" --project hr
}
