//! A data directory and backups written by the release of format 4 (tests/fixtures/format_4.py) open whole.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use waggle_config::runtime::clock::{Clock as _, OFFSET_VARIABLE, System};
use waggle_tests::mcp::Client;
use waggle_tests::server::Dev;
use waggle_tests::site::Site;
use waggle_tests::workspace;

struct Fixture {
    folder: tempfile::TempDir,
    recorded: Value,
    /// Sets the clock back to the recording, because the trash, grants and a staged restore expire.
    offset: String,
}

impl Fixture {
    fn unpack() -> Result<Self> {
        let folder = crate::format_2::unpack("format-4")?;
        let recorded: Value = serde_json::from_slice(&std::fs::read(folder.path().join("recorded.json"))?)?;
        let offset = (recorded["at"].as_i64().context("at")? + 1) * 1_000 - System::new().wall().0;
        Ok(Self {
            folder,
            recorded,
            offset: offset.to_string(),
        })
    }

    fn start(&self, data: &str) -> Result<Dev> {
        Dev::start_in(&self.folder.path().join(data), &[], &[(OFFSET_VARIABLE, &self.offset)])
    }

    fn restore(&self, backup: Option<&str>) -> Result<Dev> {
        let words = "backup restore --from backups --data restored --pepper-file data/secrets/pepper \
                     --cluster-secret-file data/secrets/cluster-secret";
        let done = Command::new(workspace::binary()?)
            .args(words.split_whitespace().chain(backup))
            .env(OFFSET_VARIABLE, &self.offset)
            .current_dir(&self.folder)
            .output()?;
        ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
        self.start("restored")
    }

    fn person(&self, dev: &Dev, key: &str) -> Result<Site> {
        let mut ready = dev.ready.clone();
        ready["api_key"] = self.recorded[key].clone();
        Site::of(&ready)
    }

    async fn assert_whole(&self, dev: &Dev) -> Result<()> {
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
        assert!(
            site.get("/api/page", "project=p")
                .await?
                .to_string()
                .contains("Weights are in grams")
        );
        assert!(self.person(dev, "writer_key")?.export().await?.contains("My desk"));
        assert!(self.person(dev, "leaver_key")?.export().await.is_err());
        Ok(())
    }

    /// The state of the first backup, without the person who was erased after it.
    async fn assert_rolled_back(&self, dev: &Dev) -> Result<()> {
        let all = self.person(dev, "admin_key")?.export().await?;
        assert!(
            all.contains("fired on Mondays") && all.contains("Weights are in grams"),
            "{all}"
        );
        assert!(!all.contains("Erasedword") && !all.contains("Orders ship"), "{all}");
        Ok(())
    }
}

/// Later releases may add fields.
fn assert_kept(released: &Value, listed: &Value) {
    assert!(released[0].is_object(), "{released}");
    assert_eq!(
        released.as_array().map(Vec::len),
        listed.as_array().map(Vec::len),
        "{listed}"
    );
    for (at, item) in released.as_array().into_iter().flatten().enumerate() {
        for (name, value) in item.as_object().into_iter().flatten() {
            assert_eq!(listed[at][name], *value, "{name} of {item}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_whole_and_its_staged_restore_can_be_completed() -> Result<()> {
    let fixture = Fixture::unpack()?;
    let dev = fixture.start("data")?;
    fixture.assert_whole(&dev).await?;
    let grants = fixture.person(&dev, "writer_key")?.get("/api/me/grants", "").await?;
    assert_kept(&fixture.recorded["grants"]["grants"], &grants["grants"]);

    let key = std::fs::read_to_string(fixture.folder.path().join("data/secrets/operator-key"))?;
    let restore = Client::new(&format!("{}/api/admin/tenants/dev/restore", dev.admin_url), key.trim())?;
    let (status, _, body) = restore
        .send(Method::POST, &[], &fixture.recorded["switch"].to_string())
        .await?;
    assert!(status.is_success(), "{body}");
    fixture.assert_rolled_back(&dev).await?;

    let (site, deleted) = (
        Site::of(&dev.ready)?,
        json!({"id": fixture.recorded["trash"]["items"][0]["id"]}),
    );
    site.agent
        .at("/api/trash/restore")?
        .send(Method::POST, &[], &deleted.to_string())
        .await?;
    assert!(site.export().await?.contains("The old shelf"));
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_backup_restores_whole() -> Result<()> {
    let fixture = Fixture::unpack()?;
    let dev = fixture.restore(None)?;
    fixture.assert_whole(&dev).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_erasure_holds_in_an_earlier_backup() -> Result<()> {
    let fixture = Fixture::unpack()?;
    let dev = fixture.restore(fixture.recorded["first_backup"].as_str())?;
    fixture.assert_rolled_back(&dev).await?;
    dev.stop()
}
