//! `waggle dev`, its client commands, and then the same data as two processes over mutual TLS.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use serde_json::Value;
use waggle_launcher::{Server, Signal};

use crate::common::{run, stderr, stdout, waggle};
use crate::dev::start_dev;

/// Returns the server and the log entry that says that it is ready.
fn start(name: &str, mut command: Command, home: &Path) -> Result<(Server, Value)> {
    let server = Server::start(name, &mut command, &home.join(format!("{name}.log")))?;
    let ready = server.logged(r#""message":"ready""#)?;
    Ok((server, ready))
}

fn dev(home: &Path, data: &Path) -> Command {
    let mut command = waggle(home);
    command
        .args(["dev", "--json", "--listen", "127.0.0.1:0", "--data"])
        .arg(data);
    command
}

fn gateway_of(home: &Path, data: &Path, node: &str) -> Command {
    let mut command = waggle(home);
    command
        .args(["gateway", "--config"])
        .arg(data.join("config/gateway.toml"))
        .env("WAGGLE__GATEWAY__LISTEN", "127.0.0.1:0")
        .env("WAGGLE__GATEWAY__ADMIN_LISTEN", "127.0.0.1:0")
        .env("WAGGLE__GATEWAY__NODES", format!("1@{node}"));
    command
}

fn json(home: &Path, arguments: &[&str]) -> Value {
    let output = run(home, arguments);
    assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", stderr(&output));
    serde_json::from_str(&stdout(&output)).unwrap_or_else(|error| panic!("{arguments:?}: {error}: {}", stdout(&output)))
}

/// A reload and `config check` say what the next start would meet.
#[cfg(unix)]
fn assert_mistakes_are_named(gateway: &Server, home: &Path, file: &Path) -> Result<()> {
    let sound = std::fs::read_to_string(file)?;
    let with = |line: &str| sound.replace("[gateway]\n", &format!("[gateway]\n{line}\n"));
    for (text, word, level, exit) in [
        (
            with("public_hosts = [\"memory.example\"]"),
            "gateway.public_hosts",
            "WARN",
            0,
        ),
        (with("colour = 1"), "colour", "ERROR", 78),
        (sound.replace("/pepper", "/peper"), "peper", "ERROR", 0),
        (with("hooks_file = \"absent.toml\""), "absent.toml", "ERROR", 0),
    ] {
        std::fs::write(file, text)?;
        gateway.signal(Signal::HUP)?;
        assert_eq!(gateway.logged(word)?["level"], level, "{word}");
        let checked = waggle(home).args(["config", "check"]).arg(file).output()?;
        assert_eq!(checked.status.code(), Some(exit), "{word}");
        assert_eq!(
            stderr(&checked).contains(word),
            level == "ERROR",
            "{}",
            stderr(&checked)
        );
    }
    Ok(std::fs::write(file, sound)?)
}

#[cfg(unix)]
#[test]
fn dev_and_then_two_processes_serve_the_same_data() -> Result<()> {
    let home = tempfile::tempdir().expect("temporary directory");
    let (home, data) = (home.path(), home.path().join("data"));
    let server = start_dev(home);
    let key = server.api_key.clone();

    // A second one on the same data is told why it cannot start.
    let second = dev(home, &data).output().expect("start");
    assert_eq!(second.status.code(), Some(5), "{}", stderr(&second));
    assert!(
        stderr(&second).contains("another waggle process uses"),
        "{}",
        stderr(&second)
    );

    // Client commands find it by the context.
    let added = json(home, &["memory", "add", "we deploy on Fridays", "--json"]);
    let id = added["id"]
        .as_str()
        .or(added["node_id"].as_str())
        .or(added["node"]["id"].as_str())
        .expect("an id")
        .to_owned();
    let found = stdout(&run(home, &["memory", "search", "when do we deploy"]));
    assert!(found.contains("we deploy on Fridays"), "{found}");
    assert!(stdout(&run(home, &["memory", "show", &id])).contains("we deploy on Fridays"));
    let replay = json(
        home,
        &["replay", "--memory-id", &id, "--depth", "-1", "--full", "--json"],
    );
    assert_eq!(replay["empty_reason"], "no_transcripts", "{replay}");
    let told = stdout(&run(home, &["replay", "--memory-id", &id]));
    assert_eq!(told, "this memory has no source message\n");
    let screen = stdout(&run(home, &["status"]));
    assert!(screen.contains("nod_1"), "{screen}");

    // Tenants and keys, with the operator's key of the data directory.
    let tenant = json(home, &["tenant", "create", "--tenant-id", "team", "--name", "Team"]);
    assert_eq!(
        (tenant["tenant_id"].as_str(), tenant["name"].as_str()),
        (Some("team"), Some("Team"))
    );
    json(home, &["create-tenant", "--tenant-id", "team", "--name", "Team"]);
    let made = json(home, &["key", "create", "--tenant-id", "team", "--name", "agents"]);
    let kid = made["api_key_id"].as_str().expect("an id").to_owned();
    assert!(
        made["raw_api_key"]
            .as_str()
            .is_some_and(|raw| raw.starts_with("wg_dev_")),
        "{made}"
    );
    let listed = json(home, &["key", "list", "--tenant-id", "team", "--json"]);
    assert_eq!(listed["api_keys"][0]["status"], "active");
    assert!(!listed.to_string().contains("raw_api_key"));
    assert_eq!(json(home, &["key", "revoke", "--api-key-id", &kid])["revoked"], true);
    assert_eq!(
        json(home, &["list-api-keys", "--tenant-id", "team", "--json"])["api_keys"][0]["status"],
        "revoked"
    );
    let unknown = run(home, &["key", "revoke", "--api-key-id", "nobody"]);
    assert_eq!(unknown.status.code(), Some(3), "{}", stderr(&unknown));
    assert!(
        stderr(&unknown).contains("waggle explain not_found"),
        "{}",
        stderr(&unknown)
    );
    assert_eq!(
        run(home, &["revoke-api-key", "--api-key-id", "nobody"]).status.code(),
        Some(1)
    );
    server.stop()?;

    // The same key after a restart.
    let server = start_dev(home);
    assert_eq!(server.api_key, key);
    server.stop()?;

    // Two processes.
    let mut command = waggle(home);
    command.args(["node", "--config"]).arg(data.join("config/node.toml"));
    command.env("WAGGLE__NODE__LISTEN", "127.0.0.1:0");
    command.env("WAGGLE__NODE__ADMIN_LISTEN", "127.0.0.1:0");
    let (node, ready) = start("node", command, home)?;
    let address = ready["address"].as_str().expect("an address").to_owned();
    let (gateway, ready) = start("gateway", gateway_of(home, &data, &address), home)?;
    let url = format!("http://{}", ready["address"].as_str().expect("an address"));
    let found = stdout(&run(home, &["memory", "search", "when do we deploy", "--url", &url]));
    assert!(found.contains("we deploy on Fridays"), "{found}");
    // Renewed certificates are taken into use by both, and what was open goes on.
    let certificates = data.join("certificates");
    let certificates = certificates.to_str().expect("a path");
    let renewed = json(home, &["cert", "renew", "--all", "--dir", certificates, "--json"]);
    assert_eq!(renewed["renewed"].as_array().map(Vec::len), Some(2), "{renewed}");
    for server in [&node, &gateway] {
        server.signal(Signal::HUP)?;
        server.logged("certificate reloaded")?;
    }
    let found = stdout(&run(home, &["memory", "search", "when do we deploy", "--url", &url]));
    assert!(found.contains("we deploy on Fridays"), "{found}");
    assert_mistakes_are_named(&gateway, home, &data.join("config/gateway.toml"))?;
    let mut revoked = waggle(home);
    revoked
        .args(["whoami", "--url", &url])
        .env("WAGGLE_KEY", made["raw_api_key"].as_str().expect("a key"));
    assert!(!revoked.output()?.status.success());
    assert_eq!(gateway.logged("authentication_failed")?["address"], "127.0.0.1");
    std::fs::write(data.join("certificates/node-1.pem"), "nonsense").expect("write");
    node.logged("keeping the old ones")?;
    gateway.stop()?;
    // A new connection.
    let (gateway, ready) = start("gateway", gateway_of(home, &data, &address), home)?;
    let url = format!("http://{}", ready["address"].as_str().expect("an address"));
    let found = stdout(&run(home, &["memory", "search", "when do we deploy", "--url", &url]));
    assert!(found.contains("we deploy on Fridays"), "{found}");
    let busy = dev(home, &data).output().expect("start");
    assert_eq!(busy.status.code(), Some(5), "{}", stderr(&busy));
    gateway.stop()?;
    node.stop()
}
