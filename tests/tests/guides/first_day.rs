//! Runs the `sh` blocks of docs/guide/first-day.md as its trial on one computer. `curl` plays the browsers and the chat app.

use std::fs;

use anyhow::{Context, Result, ensure};
use waggle_tests::workspace;

use crate::deploying_page::{pasted, run};

const WORDS_MAX: usize = 1_200;

/// What the reader does beside typing: they leave the server running, allow sign-ins, keep the invitations and agree.
const READER: &str = r#"
exec 2>&1
export SERVER=http://127.0.0.1:7711 BROWSERS=$PWD/browsers PATH=$PWD/bin:$PATH
export WAGGLE__NODE__DISK_RESERVE_BYTES=64MiB WAGGLE__NODE__FEDERATION_LISTEN=127.0.0.1:0
mkdir -p bin "$BROWSERS" "$HOME"

# usage: allow PERSON URL. Uses their invitation the first time, and prints where the browser is sent.
cat > bin/allow <<'END'
#!/usr/bin/env bash
set -euo pipefail
own=$BROWSERS/$1
browse() { curl -fsS -b "$own.cookies" -c "$own.cookies" "$@"; }
request=$(browse "$2" | sed -n 's/.*name="request" value="\([^"]*\)".*/\1/p')
secret=$(sed -n 's/.*#invitation=\([^ ]*\).*/\1/p' "$own.invitation")
: > "$own.invitation"
browse "$SERVER/oauth/consent" --data-urlencode "request=$request" --data-urlencode "secret=$secret" -o /dev/null -w '%{redirect_url}'
END
# If the browser fails, the command that opened it must not go on waiting.
cat > bin/xdg-open <<'END'
#!/usr/bin/env bash
back=$(allow Ana "$1") || { kill "$PPID"; exit 1; }
curl -sS "$back"
END
cp bin/xdg-open bin/open
chmod +x bin/*

waggle() {
    echo "+ waggle $*"
    case "$*" in
        standalone*)
            env waggle "$@" --admin-listen 127.0.0.1:7712 > server.log 2>&1 &
            echo $! > server.pid
            until grep -s 'invitation=' server.log > "$BROWSERS/Ana.invitation"; do
                kill -0 $! || { cat server.log; exit 1; }
                sleep 0.2
            done ;;
        'person invite'*) env waggle "$@" | tee "$BROWSERS/$3.invitation" ;;
        connect*) env waggle "$@" --yes ;;
        *) env waggle "$@" ;;
    esac
}
"#;

/// Each colleague's chat app registers, signs in and asks two questions. The PKCE pair is the example of RFC 7636.
const CHATS: &str = r#"
field() { sed -n 's/.*"'"$1"'": *"\([^"]*\)".*/\1/p'; }
post() { curl -fsS -H 'Content-Type: application/json' -H 'Accept: application/json, text/event-stream' "$@"; }
callback=https://chat.example.org/callback
app=$(post "$SERVER/oauth/register" \
    -d '{"client_name": "Chat", "token_endpoint_auth_method": "none", "redirect_uris": ["'$callback'"]}' | field client_id)
terms="client_id=$app&redirect_uri=$callback&resource=$SERVER/mcp/agent"
challenge='code_challenge_method=S256&code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM'

# A change of members takes up to five seconds to reach apps.
sleep 5
for person in Ben Hana; do
    code=$(allow $person "$SERVER/oauth/authorize?response_type=code&$terms&$challenge" | sed 's/.*[?&]code=\([^&]*\).*/\1/')
    token=$(curl -fsS "$SERVER/oauth/token" -d "grant_type=authorization_code&$terms&code=$code" \
        -d code_verifier=dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk | field access_token)
    printf '\n%s is told: ' $person
    for query in 'sick leave' 'salary band for engineers'; do
        post "$SERVER/mcp/agent" -H "Authorization: Bearer $token" -d '{"jsonrpc": "2.0", "id": 1, "method": "tools/call",
            "params": {"name": "query_graph", "arguments": {"query": "'"$query"'"}}}' | tr -d '\r\n'
    done
done
grep -q agent-hook "$HOME/.claude/settings.json"
"#;

fn page() -> Result<String> {
    fs::read_to_string(workspace::root().join("docs/guide/first-day.md")).context("read the guide")
}

#[test]
fn colleagues_find_the_handbook_and_only_a_member_finds_the_salaries() -> Result<()> {
    let steps = pasted(&page()?)
        .replace("https://memory.example.org", "$SERVER")
        .replace(" --acme", "");
    let output = run(&format!("{READER}{steps}{CHATS}"))?;
    for (start, is_member) in [("Ben is told: ", false), ("Hana is told: ", true)] {
        let told = output.lines().find(|line| line.starts_with(start)).unwrap_or_default();
        ensure!(told.contains("before ten"), "{output}");
        ensure!(told.contains("90,000") == is_member, "{output}");
    }
    Ok(())
}

#[test]
fn the_guide_is_short_and_needs_no_terms_of_the_reference() -> Result<()> {
    let page = page()?.to_lowercase();
    let words = page.split_whitespace().count();
    ensure!(words <= WORDS_MAX, "the guide has {words} words");
    for term in ["tenant", "namespace", "gateway", "scope", "session", "episode"] {
        ensure!(!page.contains(term), "the guide says '{term}'");
    }
    Ok(())
}
