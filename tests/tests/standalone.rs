//! What `waggle standalone` does with a directory that it did not create.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use waggle_tests::cluster::Cluster;
use waggle_tests::server::{Server, Signal, isolated};
use waggle_tests::site::eventually;
use waggle_tests::workspace;

use crate::fixture::Fixture;

fn standalone(home: &Path, data: &Path, listen: &str) -> Result<Command> {
    let mut command = isolated(&workspace::binary()?, home);
    command.args([
        "standalone",
        "--json",
        "--url=http://127.0.0.1:7700",
        "--tenant-id=dev",
        "--admin-listen=127.0.0.1:0",
    ]);
    command.args(["--listen", listen, "--data"]).arg(data).current_dir(home);
    command.env("WAGGLE__NODE__DISK_RESERVE_BYTES", "64MiB");
    Ok(command)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_server_chooses_a_backup_at_first_and_is_reminded_later() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let home = folder.path();
    let public = |flags: &[&str]| {
        let mut command = isolated(&workspace::binary()?, home);
        command.args(["standalone", "--json", "--url=https://memory.test", "--data=data"]);
        command
            .args(["--listen=127.0.0.1:0", "--admin-listen=127.0.0.1:0"])
            .args(flags);
        command
            .current_dir(home)
            .env("WAGGLE__NODE__DISK_RESERVE_BYTES", "64MiB");
        command.env("WAGGLE__NODE__FEDERATION_LISTEN", "127.0.0.1:0");
        anyhow::Ok(command)
    };
    let refused = public(&[])?.output()?;
    ensure!(refused.status.code() == Some(2) && String::from_utf8_lossy(&refused.stderr).contains("--backup-to"));
    for (flags, is_reminded) in [(&["--backup-to=none"][..], false), (&[], true)] {
        let server = Server::start(
            "standalone",
            &mut public(flags)?,
            &home.join(format!("log-{is_reminded}")),
        )?;
        let ready = server.logged("admin_url")?;
        let mut status = isolated(&workspace::binary()?, home);
        status.args(["status", "--check", "--key-file=data/secrets/operator-key", "--url"]);
        status
            .arg(ready["admin_url"].as_str().context("the admin URL")?)
            .current_dir(home);
        eventually(async || {
            let checked = status.output()?;
            let names_backup = String::from_utf8_lossy(&checked.stderr).contains("backup_missing");
            ensure!(
                names_backup == is_reminded && checked.status.success() != is_reminded,
                "{checked:?}"
            );
            Ok(())
        })
        .await?;
        server.stop()?;
    }
    ensure!(!home.join("none").exists());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn released_data_is_upgraded_only_after_a_backup_and_survives_a_reload() -> Result<()> {
    let fixture = Fixture::unpack("format-5")?;
    let home = fixture.folder.path();
    let (data, log) = (home.join("data"), home.join("log"));
    let taken = TcpListener::bind("127.0.0.1:0")?;
    let refused = standalone(home, &data, &taken.local_addr()?.to_string())?.output()?;
    let said = String::from_utf8_lossy(&refused.stderr);
    ensure!(!refused.status.success() && !said.contains("upgraded"), "{said}");

    let mut server = Server::start(
        "standalone",
        standalone(home, &data, "127.0.0.1:0")?.arg("--backup-to=new"),
        &log,
    )?;
    ensure!(server.logged("setup_link")?["setup_link"].is_string());
    server.signal(Signal::HUP)?;
    eventually(async || std::fs::read_to_string(&log)?.find("SIGHUP").context("no reload")).await?;
    ensure!(server.try_wait()?.is_none() && std::fs::read_to_string(&log)?.contains("upgraded the data format"));
    server.stop()?;
    let mut formats = Vec::new();
    for backup in std::fs::read_dir(home.join("new"))? {
        let manifest = std::fs::read(backup?.path().join("manifest.json")).unwrap_or_default();
        formats.extend(
            serde_json::from_slice::<Value>(&manifest)
                .ok()
                .and_then(|it| it["backup"]["format"].as_u64()),
        );
    }
    assert_eq!(formats.iter().min(), Some(&5));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_data_of_a_cluster_is_refused_for_good() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(&folder.path().join("data"), 1)?;
    cluster.whole().await?;
    let data = cluster.node(1)?.data_dir.clone();
    cluster.stop()?;
    let refused = standalone(folder.path(), &data, "127.0.0.1:0")?.output()?;
    let said = String::from_utf8_lossy(&refused.stderr);
    ensure!(
        refused.status.code() == Some(78) && said.contains("waggle node"),
        "{said}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_operator_key_stays_so_and_a_promotion_names_its_person() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (home, data) = (folder.path(), folder.path().join("data"));
    let start = |log: &str| {
        let server = Server::start(
            "standalone",
            &mut standalone(home, &data, "127.0.0.1:0")?,
            &home.join(log),
        )?;
        let url = server.logged("admin_url")?["admin_url"]
            .as_str()
            .context("the address")?
            .to_owned();
        anyhow::Ok((server, url))
    };
    let run = |url: &str, words: &str| {
        let output = isolated(&workspace::binary()?, home)
            .args(words.split(' '))
            .env("WAGGLE_ADMIN_URL", url)
            .current_dir(home)
            .output()?;
        ensure!(
            output.status.success(),
            "{words}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8(output.stdout)?)
    };
    let (server, url) = start("first")?;
    let first = "--key-file data/secrets/operator-key";
    let keys: Value = serde_json::from_str(&run(&url, &format!("key list --tenant-id system --json {first}"))?)?;
    let id = keys["api_keys"][0]["api_key_id"].as_str().context("a key")?;
    // The directory counts before a variable that was set for another server.
    let by_data = run("elsewhere", "key list --tenant-id system --json --data data")?;
    assert!(by_data.contains(id), "{by_data}");
    run("elsewhere", "nodes list --data data")?;
    for (words, cause) in [
        ("nodes list --data nowhere", "admin-url"),
        ("memory list --data data", "public address"),
    ] {
        let refusal = run(&url, words).err().context(words)?.to_string();
        assert!(refusal.contains(cause), "{refusal}");
    }
    run(&url, "cluster operator-key --data data --out second-key")?;
    run(&url, &format!("key revoke --api-key-id {id} --key-file second-key"))?;
    let revoked = std::fs::read(data.join("secrets/operator-key"))?;
    server.stop()?;

    let (server, url) = start("second")?;
    assert_eq!(std::fs::read(data.join("secrets/operator-key"))?, revoked);
    assert!(run(&url, &format!("tenant list {first}")).is_err());
    let operator = |words: &str| run(&url, &format!("{words} --tenant-id dev --key-file second-key"));
    let person: Value = serde_json::from_str(&operator("person add Hana --json")?)?;
    operator("person promote Hana")?;
    operator("person demote Hana")?;
    let log: Value = serde_json::from_str(&operator("audit list --json")?)?;
    for kind in ["person.promoted", "person.demoted"] {
        let mut events = log["events"].as_array().into_iter().flatten();
        let event = events.find(|event| event["event_type"] == kind).context(kind)?;
        assert_eq!(event["resource_id"], person["id"], "{event}");
    }
    server.stop()?;
    Ok(())
}
