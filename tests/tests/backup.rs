//! `waggle backup` on real processes: a backup under load, restored into another shape.

mod continuous;

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::process::Command;
use waggle_tests::busy::Writers;
use waggle_tests::cluster::Cluster;
use waggle_tests::disk::Disk;
use waggle_tests::mcp::Client;
use waggle_tests::server::Dev;
use waggle_tests::workspace;

/// Names a loopback S3 server with the bucket and credentials of scripts/test-s3.sh.
const S3_ENDPOINT: &str = "WAGGLE_TEST_S3_ENDPOINT";
const SECRETS: &str = "--pepper-file old/node-1/secrets/pepper --cluster-secret-file old/node-1/secrets/cluster-secret";

/// Runs commands in a directory that holds the clusters `old` and `new`.
struct Operator {
    folder: PathBuf,
    endpoint: Option<String>,
}

impl Operator {
    async fn run(&self, line: &str) -> Result<Output> {
        Ok(self.command(line)?.output().await?)
    }

    fn command(&self, line: &str) -> Result<Command> {
        let mut command = Command::new(workspace::binary()?);
        command.args(line.split(' ')).current_dir(&self.folder).env_clear();
        // A development build may link RocksDB dynamically.
        command.envs(std::env::vars().filter(|(name, _)| name.contains("LIBRARY_PATH")));
        if let Some(endpoint) = &self.endpoint {
            command.env("AWS_ENDPOINT_URL", endpoint);
            command.envs([("AWS_ACCESS_KEY_ID", "test"), ("AWS_SECRET_ACCESS_KEY", "test-secret")]);
        }
        Ok(command)
    }

    async fn json(&self, line: &str) -> Result<Value> {
        let output = self.run(&format!("{line} --json")).await?;
        ensure!(output.status.success(), "{line}: {}", said(&output));
        Ok(serde_json::from_slice(&output.stdout)?)
    }

    async fn refused(&self, line: &str, exit: i32, naming: &str) -> Result<()> {
        let output = self.run(line).await?;
        let said = said(&output);
        ensure!(
            output.status.code() == Some(exit) && said.contains(naming),
            "{line}: {said}"
        );
        Ok(())
    }

    /// The certificate and configuration of a first node, where `waggle dev --nodes` looks for them.
    async fn prepare_new_node(&self) -> Result<()> {
        fs::create_dir_all(self.folder.join("new/config"))?;
        for line in ["create-ca", "create-node --id 1"] {
            let output = self.run(&format!("cert {line} --dir new/certificates")).await?;
            ensure!(output.status.success(), "{}", said(&output));
        }
        // Below the ephemeral range, where no outgoing connection takes them before the node starts.
        let mut free = (10_000..11_000).filter_map(|port| TcpListener::bind(("127.0.0.1", port)).ok());
        let (listen, admin) = free.next().zip(free.next()).context("find two free ports")?;
        let text = format!(
            "[node]\ndata_dir = \"../node-1\"\nlisten = \"{}\"\nadmin_listen = \"{}\"\nstore_bytes_max = \"64MiB\"\n\
             disk_reserve_bytes = \"256MiB\"\n[tls]\nca_file = \"../certificates/ca.pem\"\n\
             certificate_file = \"../certificates/node-1.pem\"\nkey_file = \"../certificates/node-1.key\"\n",
            listen.local_addr()?,
            admin.local_addr()?
        );
        Ok(fs::write(self.folder.join("new/config/node-1.toml"), text)?)
    }
}

fn s3_endpoint() -> Result<String> {
    let endpoint = std::env::var(S3_ENDPOINT).context(S3_ENDPOINT)?;
    let host = reqwest::Url::parse(&endpoint)?.host_str().map(str::to_owned);
    ensure!(
        host.as_deref() == Some("127.0.0.1"),
        "{S3_ENDPOINT} must be on 127.0.0.1"
    );
    Ok(endpoint)
}

fn said(output: &Output) -> String {
    String::from_utf8_lossy(&[output.stdout.as_slice(), output.stderr.as_slice()].concat()).into_owned()
}

async fn store(client: &Client, number: usize) -> Result<String> {
    let stored = client.call("store_node", Cluster::memory(1_000, number)).await?.ok()?;
    Ok(stored.str("id")?.to_owned())
}

async fn total(client: &Client) -> Result<u64> {
    let stats = client.call("get_stats", json!({})).await?.ok()?;
    stats.structured["total_nodes"].as_u64().context("total_nodes")
}

/// A JSON export, made with the key of the old cluster.
async fn export(operator: &Operator, url: &str, name: &str) -> Result<String> {
    let url = url.trim_end_matches("/mcp");
    let line = format!("export --url {url} --key-file old/dev-key --output {name}");
    let output = operator.run(&line).await?;
    ensure!(output.status.success(), "{}", said(&output));
    Ok(fs::read_to_string(operator.folder.join(name))?)
}

async fn round_trip(folder: &Path, location: &str, endpoint: Option<String>) -> Result<()> {
    let operator = Operator {
        folder: folder.to_owned(),
        endpoint,
    };
    let old = Cluster::start(&folder.join("old"), 2)?;
    let client = Client::of(&old.dev)?;
    let doomed = store(&client, 1).await?;
    let turn = json!({"user_message": "We chose Zanzibar for the offsite.", "assistant_response": "Noted.", "project": "trip"});
    client.call("observe_conversation", turn).await?.ok()?;
    ensure!(
        export(&operator, &old.dev.mcp_url, "old.json")
            .await?
            .contains("Zanzibar")
    );

    let writers = Writers::start_with_pause(&old, 8, Duration::from_millis(200))?;
    writers.progress(Instant::now(), 128).await?;
    let held = writers.hold().await;
    let listed = export(&operator, &old.dev.mcp_url, "before.json").await?;
    drop(held);
    let create = format!("backup create --config old/config/gateway-1.toml --to {location}");
    let backup = operator.json(&create).await?;
    writers.progress(Instant::now(), 8).await?;
    let mut before = writers.end().await?;
    before.retain(|id| listed.contains(id.as_str()));
    ensure!(before.len() >= 128, "{} writes", before.len());

    client.call("delete_node", json!({"node_id": doomed})).await?.ok()?;
    let clear = json!({"project": "trip", "confirm": true});
    client.call("clear_project", clear).await?.ok()?;
    let url = old.dev.mcp_url.trim_end_matches("/mcp");
    operator
        .json(&format!(
            "trash empty --project trip --confirm --url {url} --key-file old/dev-key"
        ))
        .await?;
    for _ in 0..2 {
        operator.json(&format!("{create} --erasures-only --keep 1")).await?;
    }
    let list = operator.json(&format!("backup list --from {location}")).await?;
    ensure!(list["backups"].as_array().map(Vec::len) == Some(2), "{list}");
    let verified = operator.json(&format!("backup verify --from {location}")).await?;
    ensure!(
        verified["id"] == backup["id"] && verified["intact"] == true,
        "{verified}"
    );
    let key = old.dev.api_key.clone();
    old.stop()?;

    operator.prepare_new_node().await?;
    let restore = format!("backup restore --from {location} --config new/config/node-1.toml {SECRETS} --shards 3");
    let restored = operator.json(&restore).await?;
    ensure!(restored["cluster_id"] != backup["cluster_id"], "{restored}");
    ensure!(restored["erased_memories"].as_u64() >= Some(1), "{restored}");
    operator.refused(&restore, 5, "already holds").await?;
    let disk = Disk::read(&folder.join("new/node-1"))?;
    ensure!(!disk.files_with("sensor").is_empty(), "the files cannot be searched");
    let files = disk.files_with("zanzibar");
    ensure!(files.is_empty(), "erased text is in {files:?}");

    // Three more nodes join, and get the restored rows from snapshots.
    let new = Cluster::start_with(&folder.join("new"), 4, 3)?;
    let after = export(&operator, &new.dev.mcp_url, "after.json").await?;
    let missing = before.iter().find(|id| !after.contains(id.as_str()));
    ensure!(missing.is_none(), "{missing:?} was acknowledged before the backup");
    ensure!(
        !after.contains("Zanzibar") && !after.contains("Sensor 1000 "),
        "erased text is back"
    );
    let client = Client::new(&new.dev.mcp_url, &key)?;
    ensure!(
        Some(total(&client).await?) == restored["memories"].as_u64(),
        "{restored}"
    );
    store(&client, 2).await?;
    new.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_under_load_restores_into_another_shape_without_later_erasures() -> Result<()> {
    let folder = tempfile::tempdir()?;
    Box::pin(round_trip(folder.path(), "backups", None)).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an S3 server: scripts/test-s3.sh"]
async fn the_same_works_through_s3() -> Result<()> {
    let endpoint = s3_endpoint()?;
    let folder = tempfile::tempdir()?;
    let location = format!("s3://backups/run-{}", std::process::id());
    Box::pin(round_trip(folder.path(), &location, Some(endpoint))).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_is_restored_only_from_intact_files_and_with_its_secrets() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let operator = Operator {
        folder: folder.path().to_owned(),
        endpoint: None,
    };
    let options = ["--gateways", "2", "--shards", "2"];
    let old = Dev::start_with(&folder.path().join("old"), &options)?;
    store(&Client::of(&old)?, 1).await?;
    let create = "backup create --config old/config/gateway-1.toml --to backups --tenant";
    operator.refused(&format!("{create} nobody"), 3, "nobody").await?;
    let backup = operator.json(&format!("{create} dev")).await?;
    let key = old.api_key.clone();
    old.stop()?;

    operator.prepare_new_node().await?;
    let id = backup["id"].as_str().context("the backup's id")?;
    let verify = format!("backup verify {id} --from backups");
    let restore = format!("backup restore {id} --from backups --config new/config/node-1.toml {SECRETS}");
    for name in ["rows-000001.zst", "manifest.json"] {
        let file = folder.path().join("backups").join(id).join(name);
        let intact = fs::read(&file)?;
        let mut flipped = intact.clone();
        flipped[intact.len() / 2] ^= 1;
        fs::write(&file, flipped)?;
        for is_missing in [false, true] {
            if is_missing {
                fs::remove_file(&file)?;
            }
            operator.refused(&verify, 9, name).await?;
            operator.refused(&restore, 9, name).await?;
            ensure!(!folder.path().join("new/node-1/store").exists());
        }
        fs::write(&file, intact)?;
    }
    let wrong = restore.replace("secrets/pepper", "secrets/cluster-secret");
    operator.refused(&wrong, 78, "not the secrets").await?;

    let restored = operator.json(&restore).await?;
    ensure!(restored["tenants"] == 1 && restored["memories"] == 1, "{restored}");
    let new = Dev::start_with(&folder.path().join("new"), &options)?;
    ensure!(total(&Client::new(&new.mcp_url, &key)?).await? == 1);
    new.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_brings_back_neither_a_deleted_tenant_nor_erased_tags() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let operator = Operator {
        folder: folder.path().to_owned(),
        endpoint: None,
    };
    let options = ["--gateways", "2", "--shards", "2"];
    let old = Dev::start_with(&folder.path().join("old"), &options)?;
    let admin = waggle_tests::operator::Operator::of_cluster(&old)?;
    admin.run("tenant create --tenant-id doomed").await?;
    let key = admin.run("key create --tenant-id doomed --name agent").await?;
    let key = key["raw_api_key"].as_str().context("the key")?;
    let secret = json!({"label": "Offsite", "content": "We chose Zanzibar", "node_type": "fact"});
    Client::new(&old.mcp_url, key)?.call("store_node", secret).await?.ok()?;
    for (session, tag) in [("first", "kept"), ("second", "zanzibar")] {
        let node = json!({"label": "Queue", "content": "We use Kafka", "node_type": "fact", "session_id": session, "tags": [tag]});
        Client::of(&old)?.call("store_node", node).await?.ok()?;
    }
    let create = "backup create --config old/config/gateway-1.toml --to backups";
    operator.json(create).await?;
    admin.erase("--tenant-id dev --session second").await?;
    admin.run("tenant delete doomed --confirm doomed").await?;
    operator.json(&format!("{create} --erasures-only")).await?;
    old.stop()?;

    operator.prepare_new_node().await?;
    let restore = format!("backup restore --from backups --config new/config/node-1.toml {SECRETS}");
    let restored = operator.json(&restore).await?;
    ensure!(restored["memories"] == 1, "{restored}");
    ensure!(
        Disk::read(&folder.path().join("new/node-1"))?
            .files_with("zanzibar")
            .is_empty()
    );
    let new = Dev::start_with(&folder.path().join("new"), &options)?;
    ensure!(total(&Client::new(&new.mcp_url, key)?).await.is_err());
    new.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_keeps_a_memory_without_its_erased_edit_or_metadata() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let operator = Operator {
        folder: folder.path().to_owned(),
        endpoint: None,
    };
    let options = ["--gateways", "2", "--shards", "2"];
    let old = Dev::start_with(&folder.path().join("old"), &options)?;
    let admin = waggle_tests::operator::Operator::of_cluster(&old)?;
    let key = admin.run("key create --tenant-id dev --name editor").await?;
    let (owner, editor) = (
        Client::of(&old)?,
        Client::new(&old.mcp_url, key["raw_api_key"].as_str().context("the key")?)?,
    );
    // Only REST takes metadata.
    let call = async |client: &Client, tool: &str, arguments: Value| {
        let (status, _, body) = client
            .at(&format!("/api/tools/{tool}"))?
            .send(reqwest::Method::POST, &[], &arguments.to_string())
            .await?;
        ensure!(status.is_success(), "{body}");
        Ok(serde_json::from_str::<Value>(&body)?)
    };
    let fact = |content: &str| json!({"label": "Fact", "content": content, "node_type": "fact"});
    let edited = call(&owner, "store_node", fact("The ferry leaves at dawn")).await?;
    let annotated = call(&owner, "store_node", fact("Badges are blue")).await?;
    let own = call(&editor, "store_node", fact("Lunch is at one")).await?;
    let note = |note: &str| json!({"node_id": annotated["id"], "metadata": {"note": note}});
    call(&owner, "update_node", note("hazelnut")).await?;
    let edit = json!({"node_id": edited["id"], "content": "The ferry leaves for Zanzibar"});
    call(&editor, "update_node", edit).await?;
    let create = "backup create --config old/config/gateway-1.toml --to backups";
    operator.json(create).await?;
    call(&owner, "update_node", note("none")).await?;
    admin.run("erase --tenant-id dev --pattern hazelnut").await?;
    admin
        .erase(&format!(
            "--tenant-id dev --author {}",
            own["author"].as_str().context("the author")?
        ))
        .await?;
    operator.json(&format!("{create} --erasures-only")).await?;
    old.stop()?;

    operator.prepare_new_node().await?;
    operator
        .json(&format!(
            "backup restore --from backups --config new/config/node-1.toml {SECRETS}"
        ))
        .await?;
    let new = Dev::start_with(&folder.path().join("new"), &options)?;
    let all = export(&operator, &new.mcp_url, "new.json").await?;
    assert_eq!(
        ["at dawn", "Badges", "Zanzibar", "hazelnut"].map(|text| all.contains(text)),
        [true, true, false, false]
    );
    new.stop()
}
