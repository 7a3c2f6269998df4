//! A standalone server becomes a cluster by the commands that `waggle cluster grow` prints.
// Only Linux has these loopback addresses, which give each machine the same ports.
#![cfg(target_os = "linux")]

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use waggle_tests::server::{Server, isolated};
use waggle_tests::site::eventually;
use waggle_tests::workspace;

const FLAGS: &str = "--url http://127.0.0.1:7700 --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 --data server --json";
const MACHINES: &str = "--this-machine 127.77.0.1 --add-machine 127.77.0.2 --add-machine 127.77.0.3";
const OPERATOR: &str = "--key-file server/secrets/operator-key";

fn waggle(folder: &Path, words: &str) -> Result<Command> {
    let mut command = isolated(&workspace::binary()?, folder);
    command.args(words.split(' ')).current_dir(folder);
    command.env("WAGGLE__NODE__ADMIN_LISTEN", "127.0.0.1:0");
    Ok(command)
}

fn output(command: &mut Command) -> Result<String> {
    let output = command.output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

fn address(ready: &Value, field: &str) -> Result<String> {
    Ok(format!("http://{}", ready[field].as_str().context("an address")?))
}

/// Runs a machine's commands, in a bundle that has been moved as if to that machine.
fn start(home: &Path, machine: &Value) -> Result<Vec<Server>> {
    let folder = home.join(format!("machine-{}", machine["node"]));
    if let Some(bundle) = machine["bundle"].as_str() {
        assert_eq!(std::fs::metadata(bundle)?.permissions().mode() & 0o077, 0);
        std::fs::rename(bundle, &folder)?;
    }
    std::fs::create_dir_all(&folder)?;
    let mut servers = Vec::new();
    for command in machine["commands"].as_array().context("commands")? {
        let line = command.as_str().context("a command")?;
        let words = line.trim_start_matches("waggle ").trim_end_matches(" &");
        let log = folder.join(format!("log-{}", servers.len()));
        let server = Server::start(line, &mut waggle(&folder, words)?, &log)?;
        server.logged("\"ready\"")?;
        servers.push(server);
    }
    Ok(servers)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grown_server_survives_the_loss_of_its_first_machine() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let home = folder.path();
    let mut standalone = waggle(home, &format!("standalone {FLAGS}"))?;
    standalone.env("WAGGLE__NODE__DISK_RESERVE_BYTES", "64MiB");
    let server = Server::start("standalone", &mut standalone, &home.join("log"))?;
    let ready = server.logged("setup_link")?;
    let mut create = waggle(
        home,
        &format!("key create --tenant-id team --name agents --json {OPERATOR}"),
    )?;
    create.env(
        "WAGGLE_ADMIN_URL",
        ready["admin_url"].as_str().context("the admin URL")?,
    );
    let key: Value = serde_json::from_str(&output(&mut create)?)?;
    let key = key["raw_api_key"].as_str().context("a key")?;
    let agent = |url: &str, words: &str| output(waggle(home, words)?.env("WAGGLE_URL", url).env("WAGGLE_KEY", key));
    agent(&address(&ready, "listen")?, "memory add Turquoise")?;

    let mut grow = waggle(
        home,
        &format!("cluster grow {FLAGS} {MACHINES} --second-gateway 127.77.0.2 --out bundles"),
    )?;
    grow.env("WAGGLE__NODE__DISK_RESERVE_BYTES", "64MiB");
    assert!(output(&mut grow).is_err(), "the server still runs");
    server.stop()?;
    let plan: Value = serde_json::from_str(&output(&mut grow)?)?;
    assert!(output(&mut grow).is_err(), "the bundles would be replaced");
    let third = home.join("bundles/node-3");
    assert!(
        !third.join("gateway").exists(),
        "a machine without a gateway has its secrets"
    );
    assert!(std::fs::read_to_string(third.join("node.toml"))?.contains("disk_reserve_bytes = 67108864"));

    let mut machines = Vec::new();
    for machine in plan["machines"].as_array().context("machines")? {
        machines.push(start(home, machine)?);
    }
    let second = machines[1][1].logged("\"ready\"")?;
    let admin_url = address(&second, "admin_address")?;
    eventually(async || {
        let mut list = waggle(home, &format!("shard list --json {OPERATOR}"))?;
        let listed = output(list.env("WAGGLE_ADMIN_URL", &admin_url))?;
        ensure!(listed.matches("\"voters\": 3").count() == 5, "{listed}");
        Ok(())
    })
    .await?;
    output(&mut waggle(
        home,
        "backup create --config server/config/gateway.toml --to backups",
    )?)?;

    for process in &mut machines[0] {
        process.kill()?;
    }
    let url = address(&second, "address")?;
    eventually(async || agent(&url, "memory add Magenta")).await?;
    let found = eventually(async || agent(&url, "memory search Turquoise")).await?;
    assert!(found.contains("Turquoise"), "{found}");
    let secrets = "--pepper-file server/secrets/pepper --cluster-secret-file server/secrets/cluster-secret";
    output(&mut waggle(
        home,
        &format!("backup restore --from backups --data restored {secrets}"),
    )?)?;
    Ok(())
}
