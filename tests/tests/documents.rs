//! `waggle import --documents --source`, against a server. `node/documents/tests` has the matching of sections.

mod converters;
mod erased_texts;
mod erasure;
mod folders;
mod held;
mod in_ci;
mod originals;
mod ranking;
mod reading;

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use waggle_tests::company::{ALL, Caller, text};
use waggle_tests::server::Dev;
use waggle_tests::workspace;

const IMPORT: &str = "import --documents --project handbook --source wiki";

/// A server, Cara who imports the folder `wiki`, and Ben who reads it.
struct Office {
    dev: Dev,
    operator: Caller,
    cara: Caller,
    ben: Caller,
    home: TempDir,
}

impl Office {
    async fn start() -> Result<Self> {
        let home = tempfile::tempdir()?;
        let dev = Dev::start(&home.path().join("data"))?;
        let operator = Caller::operator(&dev)?;
        Ok(Self {
            cara: operator.issue("Cara", json!({})).await?,
            ben: operator.issue("Ben", json!({"scopes": ALL})).await?,
            dev,
            operator,
            home,
        })
    }

    fn path(&self, file: &str) -> PathBuf {
        self.home.path().join(file)
    }

    fn write(&self, file: &str, bytes: impl AsRef<[u8]>) -> Result<()> {
        let path = self.path(file);
        std::fs::create_dir_all(path.parent().context("a folder")?)?;
        Ok(std::fs::write(path, bytes)?)
    }

    fn command(&self, program: impl AsRef<std::ffi::OsStr>, words: &str) -> tokio::process::Command {
        let mut command = tokio::process::Command::new(program);
        command.args(words.split(' ')).current_dir(&self.home).env_clear();
        command.env("HOME", self.home.path());
        command.envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command
    }

    fn waggle(&self, caller: &Caller, words: &str) -> Result<tokio::process::Command> {
        let mut command = self.command(workspace::binary()?, words);
        command.arg("--json");
        command.env("WAGGLE_URL", &self.dev.mcp_url);
        command.env("WAGGLE_KEY", &caller.key);
        Ok(command)
    }

    async fn import_as(&self, caller: &Caller, words: &str) -> Result<Value> {
        let (code, report, errors) = attempt(self.waggle(caller, &format!("{IMPORT} {words}"))?).await?;
        let expected = if report["held_pages"].is_array() { 8 } else { 0 };
        ensure!(code == expected, "{report} {errors}");
        Ok(report)
    }

    async fn import(&self, words: &str) -> Result<Value> {
        self.import_as(&self.cara, words).await
    }

    async fn nodes(&self) -> Result<Vec<Value>> {
        let listed = self.ben.get("/api/graph/nodes?project=handbook").await?;
        Ok(listed["nodes"].as_array().context("a list")?.clone())
    }

    /// Of the current sections, sorted.
    async fn texts(&self) -> Result<Vec<String>> {
        let mut all = Vec::from_iter(self.nodes().await?.iter().map(|node| text(node, "/content").to_owned()));
        all.sort();
        Ok(all)
    }

    async fn id_of(&self, words: &str) -> Result<String> {
        let nodes = self.nodes().await?;
        let node = nodes.iter().find(|node| text(node, "/content").contains(words));
        Ok(text(node.context("no such section")?, "/id").to_owned())
    }
}

/// The exit code, the report and the errors.
async fn attempt(mut command: tokio::process::Command) -> Result<(i32, Value, String)> {
    let done = command.output().await?;
    let report = serde_json::from_slice(&done.stdout).unwrap_or_default();
    let errors = String::from_utf8_lossy(&done.stderr).into_owned();
    Ok((done.status.code().context("an exit code")?, report, errors))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_publishes_no_hidden_file_and_no_draft() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/open.md", "The canteen opens at noon.")?;
    office.write("wiki/.private/p.md", "A zebracorn is leaving.")?;
    office.write("wiki/.plans.md", "A zebracorn is joining.")?;
    office.write("wiki/a.md", "---\nDraft: true\n---\nA zebracorn gets a raise.")?;
    office.write("wiki/b.md", "\n\n---\ndraft: true\n---\nA zebracorn gets a car.")?;
    office.write("wiki/.gitignore", "local/\n")?;
    office.write("wiki/local/c.md", "A zebracorn resigns.")?;
    assert!(office.command("git", "init --quiet wiki").status().await?.success());
    let (code, _, errors) = attempt(office.waggle(&office.ben, "import --project notes wiki")?).await?;
    assert_eq!(code, 0, "{errors}");

    let hidden = "<div style='color: red; display: none'><div>A</div>\n\nzebracorn</div>\n\nTea <b hidden>zebracorn</b> is free.";
    office.write("wiki/d.md", format!("Write `<p hidden>` like this.\n\n{hidden}"))?;
    office.write(
        "wiki/e.html",
        "<p>Soup<p style='opacity:0'>zebracorn<p style='font-size:0px'>zebracorn",
    )?;
    office.import("wiki").await?;
    let all = office.everything().await?;
    assert!(
        ["canteen", "is free", "like this", "Soup"]
            .iter()
            .all(|words| all.contains(words)),
        "{all}"
    );
    assert!(!all.contains("zebracorn"), "{all}");
    Ok(())
}
