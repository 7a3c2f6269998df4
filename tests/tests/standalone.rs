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
