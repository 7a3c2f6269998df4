//! `waggle standalone` with continuous backup: restarts, a trial copy, a real restore, and a return to an old copy of its data.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use waggle_launcher::Server;

use crate::common::{stderr, stdout, waggle};

const SECRETS: &str = "--pepper-file kept/pepper --cluster-secret-file kept/cluster-secret";

/// A directory with the location `backups`, and the data directories of several servers.
struct Machine(tempfile::TempDir);

struct Team<'a> {
    machine: &'a Machine,
    server: Server,
    data: &'a str,
    ready: Value,
}

impl Machine {
    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = waggle(self.0.path());
        command
            .args(line.split(' '))
            .current_dir(&self.0)
            .env("TMPDIR", self.0.path());
        command
    }

    fn run(&self, line: &str) -> Result<Output> {
        Ok(self.command(line).output()?)
    }

    fn json(&self, line: &str) -> Result<Value> {
        let done = self.run(&format!("{line} --json"))?;
        ensure!(done.status.success(), "{line}: {}", stderr(&done));
        Ok(serde_json::from_str(&stdout(&done))?)
    }

    fn start<'a>(&'a self, data: &'a str) -> Result<Team<'a>> {
        let mut command = self.command(&format!(
            "standalone --json --data {data} --url http://127.0.0.1:7700 --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 \
             --backup-to backups"
        ));
        command.env("WAGGLE__NODE__DISK_RESERVE_BYTES", "64MiB");
        let server = Server::start(data, &mut command, &self.path(&format!("{data}.log")))?;
        let ready = server.logged("setup_link")?;
        Ok(Team {
            machine: self,
            server,
            data,
            ready,
        })
    }

    /// Starts a server, and waits until it has a base or continues one.
    fn serve<'a>(&'a self, data: &'a str) -> Result<Team<'a>> {
        let team = self.start(data)?;
        team.until_condition("backup_same_disk", true)?;
        let log = self.path(&format!("{data}.log"));
        until("a backup", || {
            let said = fs::read_to_string(&log)?;
            Ok(said
                .rsplit("setup_link")
                .next()
                .is_some_and(|it| it.contains("\"continued\"")))
        })?;
        Ok(team)
    }

    fn list(&self, what: &str) -> Result<Vec<Value>> {
        let listed = self.json("backup list --from backups")?;
        listed[what].as_array().cloned().context("a list")
    }

    fn copy(&self, from: &str, to: &str) -> Result<()> {
        let copied = Command::new("cp")
            .args(["-a", from, to])
            .current_dir(&self.0)
            .status()?;
        ensure!(copied.success());
        Ok(())
    }
}

impl Team<'_> {
    fn operator(&self, line: &str) -> Result<Value> {
        let url = self.ready["admin_url"].as_str().context("the admin URL")?;
        let key = format!("{}/secrets/operator-key", self.data);
        self.machine.json(&format!("{line} --url {url} --key-file {key}"))
    }

    fn agent(&self, line: &str) -> Result<Value> {
        let key = self.machine.path("key");
        if !key.exists() {
            let made = self.operator("key create --tenant-id team --name agents --service")?;
            let raw = made["raw_api_key"].as_str().context("the key")?;
            waggle_config::identity::write(&key, raw.as_bytes(), waggle_config::identity::Access::Owner)?;
        }
        let address = self.ready["listen"].as_str().context("the address")?;
        self.machine
            .json(&format!("{line} --url http://{address} --key-file key"))
    }

    fn memories(&self) -> Result<Vec<String>> {
        let listed = self.agent("memory list")?;
        let nodes = listed["nodes"].as_array().context("nodes")?.iter();
        let mut texts = Vec::from_iter(nodes.filter_map(|node| node["content"].as_str().map(str::to_owned)));
        texts.sort();
        Ok(texts)
    }

    fn until_condition(&self, name: &str, is_expected: bool) -> Result<()> {
        until(name, || {
            Ok(self.operator("status")?.to_string().contains(name) == is_expected)
        })
    }

    /// This archives the last writes.
    fn stop(self) -> Result<()> {
        self.server.stop()
    }
}

#[expect(clippy::disallowed_methods, reason = "polls another process, with a deadline")]
fn until(what: &str, holds: impl Fn() -> Result<bool>) -> Result<()> {
    let deadline = Instant::now() + Duration::from_secs(90);
    while !holds()? {
        ensure!(Instant::now() < deadline, "waited in vain for {what}");
        std::thread::sleep(Duration::from_millis(500));
    }
    Ok(())
}

fn contents(folder: &Path) -> Result<Vec<(PathBuf, Vec<u8>)>> {
    let mut all = Vec::new();
    for entry in fs::read_dir(folder)? {
        match entry?.path() {
            path if path.is_dir() => all.extend(contents(&path)?),
            path => all.push((path.clone(), fs::read(path)?)),
        }
    }
    all.sort();
    Ok(all)
}

#[test]
fn a_restart_continues_the_log_and_a_trial_copy_changes_no_restore() -> Result<()> {
    let machine = Machine(tempfile::tempdir()?);
    let live = machine.serve("data")?;
    machine.copy("data/secrets", "kept")?;
    live.agent("memory add alpha --project p")?;
    live.operator("person invite Ana --tenant-id team")?;
    live.operator("person promote Ana --tenant-id team")?;
    live.stop()?;

    let stored = contents(&machine.path("backups"))?;
    assert_eq!(
        machine.json(&format!("backup drill --from backups {SECRETS}"))?["memories"],
        1
    );
    assert!(contents(&machine.path("backups"))? == stored, "a drill only reads");
    machine.json(&format!("backup restore --from backups --data trial {SECRETS}"))?;
    let trial = machine.serve("trial")?;
    trial.operator("erase --tenant-id team --project p")?;
    trial.stop()?;

    let live = machine.serve("data")?;
    live.until_condition("backup_other_lines", true)?;
    live.agent("memory add omega --project p")?;
    let drilled = machine.json("backup drill --from backups --data data")?;
    let line = drilled["line"].as_str().context("the line")?;
    let address = live.ready["admin_url"].as_str().context("the admin URL")?;
    until("the drill's metric", || {
        let page = Command::new("curl")
            .args(["-s", "--noproxy", "*", &format!("{address}/metrics")])
            .output()?;
        Ok(stdout(&page).contains("\nwaggle_backup_last_drill_timestamp_seconds "))
    })?;
    live.stop()?;
    assert_eq!(
        machine.list("backups")?.iter().filter(|it| it["line"] == line).count(),
        1
    );

    let restore = format!("backup restore --from backups --data new {SECRETS}");
    let unclear = machine.run(&restore)?;
    assert!(
        unclear.status.code() == Some(2) && stderr(&unclear).contains(line),
        "{}",
        stderr(&unclear)
    );
    let restored = machine.json(&format!("{restore} --line {line}"))?;
    assert_eq!(restored["sign_ins_kept"], true);
    let new = machine.serve("new")?;
    assert_eq!(new.memories()?, ["alpha", "omega"]);
    assert!(new.ready["setup_link"].is_null(), "the team has its administrators");
    let people = new.operator("person list --tenant-id team")?;
    assert_eq!(people["people"].as_array().map(Vec::len), Some(3), "{people}");
    let team = new.operator("project list --tenant-id team")?;
    assert_eq!(team["administrators"].as_array().map(Vec::len), Some(2), "{team}");

    let (own, lines) = (&restored["cluster_id"], machine.list("lines")?);
    assert!(
        lines.iter().any(|it| it["line"] == *own && it["parent"] == line),
        "{lines:?}"
    );
    let trial = lines.iter().find(|it| it["line"] != *own && it["line"] != line);
    let [own, trial] = [own, &trial.context("the trial's line")?["line"]].map(|it| it.as_str().unwrap_or_default());
    machine.json(&format!("backup take-over {own} --from backups --replaces {trial}"))?;
    new.stop()?;
    let earlier = machine.json(&format!(
        "backup restore --from backups --data earlier {SECRETS} --at {}",
        drilled["restored_until"].as_str().context("a moment")?
    ))?;
    assert_eq!(
        (&earlier["line"], &earlier["sign_ins_kept"]),
        (&line.into(), &false.into())
    );

    let new = machine.serve("new")?;
    new.until_condition("backup_other_lines", false)?;
    new.stop()?;
    let earlier = machine.start("earlier")?;
    let people = earlier.operator("person list --tenant-id team")?.to_string();
    assert!(
        people.contains("\"Administrator\"") && people.contains("\"Administrator 2\""),
        "{people}"
    );
    earlier.stop()
}

#[test]
fn a_server_on_an_older_copy_of_its_data_leaves_the_log_alone() -> Result<()> {
    let machine = Machine(tempfile::tempdir()?);
    let live = machine.serve("data")?;
    live.agent("memory add alpha")?;
    live.stop()?;
    machine.copy("data", "snapshot")?;
    let live = machine.serve("data")?;
    live.agent("memory add beta")?;
    live.stop()?;

    let reverted = machine.serve("snapshot")?;
    reverted.agent("memory add gamma")?;
    reverted.agent("memory add delta")?;
    reverted.stop()?;
    let lines = machine.list("lines")?;
    assert_eq!(lines[0]["parent"], lines[1]["line"]);
    for (line, memories) in lines.iter().zip([3, 2]) {
        let name = line["line"].as_str().context("a line")?;
        assert_eq!(
            machine.json(&format!("backup drill --from backups --line {name}"))?["memories"],
            memories
        );
    }

    // Its location may be away, and needs no `head.json`.
    fs::rename(machine.path("backups"), machine.path("away"))?;
    machine.start("snapshot")?.until_condition("backup_failing", true)?;
    std::os::unix::fs::symlink("nowhere/at-all", machine.path("backups"))?;
    assert!(
        machine
            .run("standalone --data first --url http://127.0.0.1:7700 --backup-to backups")?
            .status
            .code()
            == Some(1)
    );
    for (path, _) in contents(&machine.path("away"))? {
        if path.ends_with("head.json") {
            fs::remove_file(path)?;
        }
    }
    let name = lines[0]["line"].as_str().context("a line")?;
    assert_eq!(
        machine.json(&format!("backup drill --from away --line {name}"))?["memories"],
        3
    );
    Ok(())
}

#[test]
fn a_directory_that_goes_away_is_reported_and_then_gets_every_write() -> Result<()> {
    let machine = Machine(tempfile::tempdir()?);
    let live = machine.serve("data")?;
    fs::rename(machine.path("backups"), machine.path("away"))?;
    live.agent("memory add alpha")?;
    live.until_condition("backup_failing", true)?;
    assert!(!machine.path("backups").exists());
    fs::rename(machine.path("away"), machine.path("backups"))?;
    live.until_condition("backup_failing", false)?;
    live.stop()?;
    assert_eq!(machine.json("backup drill --from backups")?["memories"], 1);

    let [backup] = &machine.list("backups")?[..] else {
        anyhow::bail!("the outage has led to a new base");
    };
    let id = backup["id"].as_str().context("an ID")?;
    fs::remove_file(machine.path(&format!("backups/{id}/log-00000001")))?;
    assert_eq!(machine.list("backups")?[0]["state"], "damaged");
    assert!(machine.list("periods")?.is_empty());
    Ok(())
}

#[test]
fn a_new_team_masks_credentials_and_a_restart_keeps_its_choice() -> Result<()> {
    let machine = Machine(tempfile::tempdir()?);
    let token = format!("ghp_{}", "a1B2".repeat(9));
    let team = machine.start("data")?;
    team.agent(&format!("memory add first:{token}"))?;
    fs::write(machine.path("policy.toml"), "[redaction]\nmask = []\n")?;
    team.operator("policy apply policy.toml")?;
    team.stop()?;
    let team = machine.start("data")?;
    team.agent(&format!("memory add second:{token} --project other"))?;
    assert_eq!(
        team.memories()?,
        ["first:[REDACTED:credentials]".to_owned(), format!("second:{token}")]
    );
    team.stop()
}
