//! A data directory and backups written by the release of format 4 (tests/fixtures/format_4.py) open whole.

use anyhow::Result;
use reqwest::Method;
use serde_json::json;
use waggle_tests::mcp::Client;
use waggle_tests::site::Site;

use crate::fixture::{Fixture, assert_kept};

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_whole_and_its_staged_restore_can_be_completed() -> Result<()> {
    let fixture = Fixture::unpack("format-4")?;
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
    let fixture = Fixture::unpack("format-4")?;
    let dev = fixture.restore("--from backups")?;
    fixture.assert_whole(&dev).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_erasure_holds_in_an_earlier_backup() -> Result<()> {
    let fixture = Fixture::unpack("format-4")?;
    let first = fixture.recorded["first_backup"].as_str().unwrap_or_default();
    let dev = fixture.restore(&format!("{first} --from backups"))?;
    fixture.assert_rolled_back(&dev).await?;
    dev.stop()
}
