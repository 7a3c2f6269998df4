# shellcheck shell=bash
# A server in Paris with the administrator Ana, Ben and Cara. It shares `sales` with Tokyo from the page's section on federation onwards.
start_server() {
    WAGGLE__NODE__FEDERATION_LISTEN=127.0.0.1:0 waggle standalone --data "$1" --url "http://$2" --listen "$2" --admin-listen "$3" \
        > "$1.log" 2>&1 &
}
start_server paris 127.0.0.1:7700 127.0.0.1:7701
start_server tokyo 127.0.0.1:7720 127.0.0.1:7721
eventually grep -q 'is ready' paris.log

declare -A keys
new_key() { keys[$1]=$(waggle key create --data paris --tenant-id team --name "$@" | sed -n 's/.*"raw_api_key": "\(.*\)".*/\1/p'); }
new_key Ana --scopes graph:read,graph:write,admin:read,admin:write
new_key Ben
new_key Cara
export WAGGLE_URL=http://127.0.0.1:7700 WAGGLE_ADMIN_URL=http://127.0.0.1:7700 WAGGLE_KEY=${keys[Ana]}
waggle project add sales handbook

# usage: as PERSON ARGUMENT...
as() { WAGGLE_KEY=${keys[$1]} waggle "${@:2}"; }
# usage: converse PERSON SESSION PROMPT
converse() {
    curl -fsS "$WAGGLE_URL/api/tools/observe_conversation" -H "Authorization: Bearer ${keys[$1]}" -H 'Content-Type: application/json' \
        -d "{\"project\": \"sales\", \"session_id\": \"$2\", \"user_message\": \"$3\", \"assistant_response\": \"Noted.\"}"
}

echo 'plum-otter-lantern' > leaked.txt
as Ben memory add "The demo account's password is plum-otter-lantern." --project sales
mkdir wiki
printf '# Demo\n\nSign in with plum-otter-lantern. Book the demo room a day ahead.\n' > wiki/demo.md
waggle import --documents --project handbook --source wiki ./wiki

converse Ben monday-call "I will be at the dentist on Friday."
as Cara memory add "Cara prefers morning calls." --project sales
ID=$(as Ben memory add "Globex renews in March." --project sales | stored_id)
as Cara memory edit "$ID" "Globex renews in March, says Cara's brother."

before() {
    WAGGLE_KEY=${keys[Ana]}
    case $1 in
        *'# Ben') WAGGLE_KEY=${keys[Ben]} ;;
        'waggle erase --records')
            waggle import --documents --project handbook --source wiki ./wiki
            prints 'Sign in with [REDACTED:erased' waggle memory search "demo sign in" --project handbook
            printf '# Demo\n\nAsk IT for the password. Book the demo room a day ahead.\n' > wiki/demo.md
            waggle import --documents --project handbook --source wiki ./wiki
            RECEIPT=$(waggle erase --records | awk 'NR == 2 { print $2 }')
            export RECEIPT
            ;;
        'waggle erase --pattern'*)
            eventually grep -q 'is ready' tokyo.log
            waggle site invite tokyo --as paris --share sales --data paris | waggle site accept - --yes --data tokyo
            as Ben memory add "The Initech contract has the number IN-2291." --project sales
            ;;
    esac
}

# The cleaned page is served, Ben's memory has lost Cara's words, and no file has an erased text.
afterwards() {
    prints 'Ask IT' waggle memory search "demo password" --project handbook
    [[ $(waggle memory show "$ID") != *brother* ]]
    prints /api/me/erasures curl -fsS "$WAGGLE_URL/api/openapi.json" -H "Authorization: Bearer $WAGGLE_KEY"
    prints /api/admin/erasures/review curl -fsS "$WAGGLE_URL/api/openapi.json" -H "Authorization: Bearer $WAGGLE_KEY"
    if grep -rqE 'plum-otter-lantern|IN-2291' paris; then return 1; fi
}
