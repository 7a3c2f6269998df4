//! A release's data directory and backups, with what that release listed. The recorders from format 4 on write the same story.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use waggle_config::runtime::clock::{Clock as _, OFFSET_VARIABLE, System};
use waggle_tests::server::Dev;
use waggle_tests::site::Site;
use waggle_tests::workspace;

pub(crate) struct Fixture {
    pub(crate) folder: tempfile::TempDir,
    pub(crate) recorded: Value,
    /// Sets the clock back to the recording, because the trash, grants and a staged restore expire.
    offset: String,
}

impl Fixture {
    pub(crate) fn unpack(name: &str) -> Result<Self> {
        let folder = crate::format_2::unpack(name)?;
        let recorded: Value = serde_json::from_slice(&std::fs::read(folder.path().join("recorded.json"))?)?;
        let offset = (recorded["at"].as_i64().context("at")? + 1) * 1_000 - System::new().wall().0;
        Ok(Self {
            folder,
            recorded,
            offset: offset.to_string(),
        })
    }

    pub(crate) fn start(&self, data: &str) -> Result<Dev> {
        Dev::start_in(&self.folder.path().join(data), &[], &[(OFFSET_VARIABLE, &self.offset)])
    }

    pub(crate) fn restore(&self, source: &str) -> Result<Dev> {
        let secrets = "--pepper-file data/secrets/pepper --cluster-secret-file data/secrets/cluster-secret";
        self.run_locally(&format!("backup restore --data restored {secrets} {source}"))?;
        self.start("restored")
    }

    /// Runs a command as the administrator, in the fixture's folder. Returns its output.
    pub(crate) fn run(&self, dev: &Dev, words: &str) -> Result<String> {
        let url = dev.ready["mcp_url"].as_str().context("mcp_url")?;
        let key = self.recorded["admin_key"].as_str().context("admin_key")?;
        self.run_with(
            words,
            &[
                ("WAGGLE_URL", url),
                ("WAGGLE_ADMIN_URL", &dev.admin_url),
                ("WAGGLE_KEY", key),
            ],
        )
    }

    /// Runs a command that works on the fixture's directories.
    pub(crate) fn run_locally(&self, words: &str) -> Result<String> {
        self.run_with(words, &[(OFFSET_VARIABLE, &self.offset)])
    }

    fn run_with(&self, words: &str, variables: &[(&str, &str)]) -> Result<String> {
        let done = Command::new(workspace::binary()?)
            .args(words.split_whitespace())
            .env_clear()
            .envs(std::env::vars().filter(|(name, _)| name == "PATH"))
            .env("HOME", self.folder.path())
            .envs(variables.iter().copied())
            .current_dir(&self.folder)
            .output()?;
        ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
        Ok(String::from_utf8(done.stdout)?)
    }

    pub(crate) fn person(&self, dev: &Dev, key: &str) -> Result<Site> {
        let mut ready = dev.ready.clone();
        ready["api_key"] = self.recorded[key].clone();
        Site::of(&ready)
    }

    /// The memories, links and turns that the release listed.
    pub(crate) async fn assert_listed(&self, dev: &Dev) -> Result<()> {
        let site = self.person(dev, "admin_key")?;
        let all = "include_invalidated=true";
        for (list, query) in [("nodes", all), ("edges", all), ("transcripts", "")] {
            let released: Value =
                serde_json::from_slice(&std::fs::read(self.folder.path().join(format!("{list}.json")))?)?;
            assert_kept(
                &released[list],
                &site.get(&format!("/api/graph/{list}"), query).await?[list],
            );
        }
        Ok(())
    }

    pub(crate) async fn assert_whole(&self, dev: &Dev) -> Result<()> {
        self.assert_listed(dev).await?;
        let site = self.person(dev, "admin_key")?;
        assert_kept(
            &self.recorded["trash"]["items"],
            &site.get("/api/trash", "").await?["items"],
        );
        let people = site.get("/api/people/names", "").await?;
        for person in self.recorded["people"]["people"].as_array().context("people")? {
            assert!(
                people["people"].as_array().is_some_and(|all| all.contains(person)),
                "{person}"
            );
        }
        let project = self.recorded["project"].as_str().unwrap_or("p");
        assert!(
            site.get("/api/page", &format!("project={project}"))
                .await?
                .to_string()
                .contains("Weights are in grams")
        );
        assert!(self.person(dev, "writer_key")?.export().await?.contains("My desk"));
        assert!(self.person(dev, "leaver_key")?.export().await.is_err());
        Ok(())
    }

    /// The state of the first backup, without the person who was erased after it.
    pub(crate) async fn assert_rolled_back(&self, dev: &Dev) -> Result<()> {
        let all = self.person(dev, "admin_key")?.export().await?;
        assert!(
            all.contains("fired on Mondays") && all.contains("Weights are in grams"),
            "{all}"
        );
        assert!(!all.contains("Erasedword") && !all.contains("Orders ship"), "{all}");
        Ok(())
    }
}

/// Whether a turn's text is the released one, apart from blanks for hidden words, which earlier releases listed.
fn is_blanked(released: &Value, listed: &Value) -> bool {
    let [released, listed] = [released, listed].map(|text| text.as_str().unwrap_or_default());
    released.len() == listed.len()
        && released
            .bytes()
            .zip(listed.bytes())
            .all(|(was, is)| is == was || is == b' ')
}

/// Later releases may add fields. Credentials are masked by default.
pub(crate) fn assert_kept(released: &Value, listed: &Value) {
    assert!(released[0].is_object(), "{released}");
    assert_eq!(
        released.as_array().map(Vec::len),
        listed.as_array().map(Vec::len),
        "{listed}"
    );
    for (at, item) in released.as_array().into_iter().flatten().enumerate() {
        for (name, value) in item.as_object().into_iter().flatten() {
            if name == "has_redaction" || (name == "text" && is_blanked(value, &listed[at][name])) {
                continue;
            }
            assert_eq!(listed[at][name], *value, "{name} of {item}");
        }
    }
}
