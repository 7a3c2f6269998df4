//! What SECURITY.md says to do when a disk, a gateway's secrets or the last operator key is lost, on the cluster of the deployment guide.
//! `access/sign_in` has the laptop and the last administrator.

use std::fs;

use anyhow::{Context, Result, ensure};
use waggle_tests::workspace;

use crate::deploying_page::{pasted, run};

const HELPERS: &str = r#"
operator() { waggle "$@" --key-file "${KEY:-data-1/secrets/operator-key}"; }
start() { waggle "$1" --config "$1-$2.toml" 2> "$1-$2.log" & echo $! > "$1-$2.pid"; }
stop() { for name in "$@"; do kill -9 "$(cat "$name.pid")"; wait "$(cat "$name.pid")" || true; done; }
reloaded() {
    for name in node-1 node-3 node-4 gateway-1 gateway-2; do
        until [ "$(grep -c 'certificate reloaded' $name.log)" -ge "$1" ]; do kill -HUP "$(cat $name.pid)"; sleep 0.5; done
    done
}
"#;

const LAST_OPERATOR_KEY: &str = r#"
rm data-1/secrets/operator-key
waggle cluster operator-key --config gateway-2.toml --out new-key
KEY=new-key
until operator audit list --tenant-id system --json | grep 'certificate:gateway-2'; do sleep 0.5; done
"#;

/// The thief also has a gateway's certificate, with which a backup would give them all text.
const DISK: &str = r#"
cp -r certificates stolen
sed 's,certificates/gateway,stolen/gateway,' gateway-2.toml > thief.toml
waggle backup create --config thief.toml --to stolen-early > /dev/null
stop node-2
waggle cert create-node --dir certificates --id 4
sed -e 's/data-2/data-4/; s/node-2/node-4/; s/token-2/token-4/; s/12"/14"/; s/22"/24"/' node-2.toml > node-4.toml
(umask 077; operator cluster join-token > join-token-4)
start node 4
until operator nodes replace 2 --by 4; do sleep 0.5; done
until operator nodes list | grep -q gone; do sleep 0.5; done
start node 2
until grep -q 'was decommissioned' node-2.log; do sleep 0.2; done
refusals() { sleep 2; cat node-{1,3,4}.log | grep -c 'refused a decommissioned node' || true; }
[ "$(refusals)" = "$(refusals)" ]
echo "notices of its end: $(grep -c 'was decommissioned' node-2.log)"
stop node-2
"#;

const AFTER_ROTATION: &str = r#"
reloaded 2
cp next/ca.pem certificates/ca.pem
reloaded 3
timeout 30 waggle backup create --config thief.toml --to stolen-late > /dev/null 2>&1 || echo "the thief is refused"
until waggle memory add "The new CA works" --url http://127.0.0.1:7701 --key-file team-key; do sleep 0.5; done
"#;

const GATEWAY_SECRETS: &str = r#"
waggle backup create --config gateway-1.toml --to backups
until curl -fs http://127.0.0.1:7721/metrics | grep '^waggle_backup_last_size_bytes [1-9]'; do sleep 0.5; done
until curl -fs http://127.0.0.1:772{1,3,4}/metrics | grep '^waggle_shard_size_bytes.* [1-9]'; do sleep 0.5; done
stop gateway-1 gateway-2 node-1 node-3 node-4
rm -r data-1 certificates
waggle cert create-ca --dir certificates
waggle cert create-node --dir certificates --id 1
waggle cert create-gateway --dir certificates --id 1
waggle backup restore --from backups --config node-1.toml --new-secrets
start node 1
start gateway 1
KEY=data-1/secrets/operator-key
until operator key create --tenant-id team --name later --json > key.json; do sleep 0.5; done
(umask 077; sed -n 's/.*"raw_api_key": "\(.*\)".*/\1/p' key.json > later-key)
waggle memory search "new CA" --url http://127.0.0.1:7701 --key-file team-key || echo "the old key is refused"
echo "restored: $(waggle memory search "new CA" --url http://127.0.0.1:7701 --key-file later-key | grep -o -m 1 'The new CA works' | head -1)"
"#;

#[test]
fn a_cluster_recovers_from_a_lost_operator_key_a_stolen_disk_and_stolen_secrets() -> Result<()> {
    let page = |name: &str| fs::read_to_string(workspace::root().join("docs/operate").join(name));
    let deployment = pasted(&page("deploying.md")?);
    let (deployment, _) = deployment.split_once("kill -9").context("find the guide's failure")?;
    let deployment = deployment
        .replace("--shards 16", "--shards 1")
        .replace("-qx 17", "-qx 2");
    let certificates = page("certificates.md")?;
    let (_, rotation) = certificates
        .split_once("Rotating the CA\n")
        .context("find the rotation")?;
    let (bundling, reissuing) = rotation.split_once("\n2. ").context("find step 2")?;
    let (reissuing, _) = reissuing.split_once("\n4. ").context("find step 4")?;
    let steps = [
        deployment.as_str(),
        HELPERS,
        LAST_OPERATOR_KEY,
        DISK,
        &pasted(bundling),
        "cp both.pem certificates/ca.pem\nreloaded 1\n",
        &pasted(reissuing),
        AFTER_ROTATION,
        GATEWAY_SECRETS,
    ];
    let said = run(&steps.concat())?;
    for wanted in [
        "notices of its end: 1",
        "the thief is refused",
        "the old key is refused",
        "restored: The new CA works",
    ] {
        ensure!(said.contains(wanted), "'{wanted}' is missing: {said}");
    }
    Ok(())
}
