# shellcheck shell=bash
# Four single servers. A command runs with the operator's key of the site that its comment names, or with the key of the person named.
declare -A urls=([paris]=127.0.0.1:7700 [tokyo]=127.0.0.1:7720 [lima]=127.0.0.1:7730 [acme]=127.0.0.1:7740)
declare -A admin_urls=([paris]=127.0.0.1:7701 [tokyo]=127.0.0.1:7721 [lima]=127.0.0.1:7731 [acme]=127.0.0.1:7741)
declare -A for_sites=([paris]=127.0.0.1:7710) homes=([ana]=paris [kei]=tokyo [luz]=lima [max]=acme) keys

for site in "${!urls[@]}"; do
    WAGGLE__NODE__FEDERATION_LISTEN=${for_sites[$site]:-127.0.0.1:0} env waggle standalone --data "$site" --url "http://${urls[$site]}" \
        --listen "${urls[$site]}" --admin-listen "${admin_urls[$site]}" > "$site.log" 2>&1 &
done
for person in "${!homes[@]}"; do
    site=${homes[$person]}
    eventually grep -q 'is ready' "$site.log"
    keys[$site]=$(cat "$site/secrets/operator-key")
    keys[$person]=$(command waggle key create --data "$site" --tenant-id team --name "${person^}" |
        sed -n 's/.*"raw_api_key": "\(.*\)".*/\1/p')
done

become() {
    local site=${homes[$1]:-$1}
    export WAGGLE_URL=http://${urls[$site]} WAGGLE_ADMIN_URL=http://${admin_urls[$site]} WAGGLE_KEY=${keys[$1]}
}
# usage: as SITE_OR_PERSON ARGUMENT...
as() { (become "$1" && command waggle "${@:2}"); }
# usage: finds PERSON PROJECT TEXT
finds() { prints "$3" as "$1" memory list --project "$2"; }

as acme project add clients --tenant-id team
as paris project add sales --tenant-id team
as paris project add handbook --members Ana --everybody-reads --tenant-id team
as ana memory add "Pro costs 59 euros a seat." --project sales
as ana memory add "Tell your manager before ten if you are ill." --project handbook
as ana memory add "Never commit credentials." --kind rule --project .all

# A reader has a terminal, and answers questions with "y". An invitation is printed to a file.
waggle() {
    if [ "$2" = invite ]; then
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
sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:], read)))' sh -c 'exec waggle "$@" <&3' sh "$@" 3<&0 < /dev/null
}

before() {
    [[ $1 =~ \#\ ([A-Za-z]+) ]]
    become "${BASH_REMATCH[1],,}"
    case $1 in
        'waggle memory search'*)
            eventually finds kei sales euros
            eventually prints 'Ana at paris' as kei page show --project sales --json
            ;;
        'waggle project add legal'*Paris)
            as kei memory add "Quote prices in yen." --project sales
            eventually finds luz sales yen
            ;;
        'waggle project add launch'*Paris)
            as paris site share lima legal --transit
            as lima project add legal --tenant-id team
            as lima site share paris legal --transit
            as luz memory add "Contracts need two signatures." --project legal
            eventually finds kei legal signatures
            ;;
        *--dry-run*)
            as max memory add "The launch is in May." --project launch
            as ana memory add "Order a press kit." --project launch
            eventually finds ana launch May
            eventually finds max launch 'press kit'
            ;;
        'waggle site invite tokyo --team'*)
            as paris project add canteen --tenant-id team
            as ana memory add "Lunch is at noon." --project canteen
            ;;
        'waggle site unshare acme launch'*) eventually finds max handbook manager ;;
    esac
}

# The partner has lost what Paris wrote and kept its own. Paris has lost nothing, and Tokyo never got `launch`.
afterwards() {
    local kept
    kept=$(as max memory list)
    [[ $kept == *May* && $kept != *'press kit'* && $kept != *manager* && $kept != *euros* ]]
    finds ana launch 'press kit'
    finds ana handbook manager
    kept=$(as kei memory list)
    [[ $kept == *euros* && $kept != *'press kit'* ]]
    prints 'quarantine is empty' as tokyo site quarantine list paris
    as paris site pause tokyo
    prints paused as paris site list
    as paris site resume tokyo
}
