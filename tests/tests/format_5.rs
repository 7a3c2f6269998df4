//! A data directory, backups and a continuous archive written by the release of format 5 (tests/fixtures/format_5.py) open whole.

use anyhow::Result;
use reqwest::Method;
use serde_json::{Value, json};
use waggle_tests::mcp::Client;
use waggle_tests::server::Dev;

use crate::fixture::{Fixture, assert_kept};

/// Also checks the list of repositories, its alias, and the peer's memory. Only the last known state has promotions and sign-ins.
pub(crate) async fn assert_whole(fixture: &Fixture, dev: &Dev, has_access: bool) -> Result<()> {
    fixture.assert_whole(dev).await?;
    let (admin, writer) = (fixture.person(dev, "admin_key")?, fixture.person(dev, "writer_key")?);
    let (mut team, grants) = (
        fixture.recorded["team"].clone(),
        writer.get("/api/me/grants", "").await?,
    );
    if has_access {
        assert_kept(&fixture.recorded["grants"]["grants"], &grants["grants"]);
    } else {
        assert_eq!(grants["grants"], json!([]));
        team["administrators"] = json!([]);
    }
    let key = fixture.recorded["admin_key"].as_str().unwrap_or_default();
    let settings = Client::new(&format!("{}/api/admin/team", dev.admin_url), key)?;
    let (_, _, listed) = settings.send(Method::GET, &[], "").await?;
    assert_kept(&json!([team]), &json!([serde_json::from_str::<Value>(&listed)?]));
    let by_alias = writer
        .get("/api/graph/nodes", "project=example.org/acme/pottery")
        .await?;
    assert!(by_alias.to_string().contains("fired on Mondays"), "{by_alias}");
    let all = admin.export().await?;
    assert!(
        all.contains("celadon") && all.contains("site:tokyo") && !all.contains("Erasedword"),
        "{all}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_whole() -> Result<()> {
    let fixture = Fixture::unpack("format-5")?;
    let dev = fixture.start("data")?;
    assert_whole(&fixture, &dev, true).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_backup_and_a_released_archive_restore_whole() -> Result<()> {
    for (location, has_access) in [("backups", false), ("archive", true)] {
        let fixture = Fixture::unpack("format-5")?;
        let dev = fixture.restore(&format!("--from {location}"))?;
        assert_whole(&fixture, &dev, has_access).await?;
        dev.stop()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_erasure_holds_in_an_earlier_backup_and_at_an_earlier_moment() -> Result<()> {
    for (source, argument) in [("--from backups", "first_backup"), ("--from archive --at", "moment")] {
        let fixture = Fixture::unpack("format-5")?;
        let argument = fixture.recorded[argument].as_str().unwrap_or_default();
        let dev = fixture.restore(&format!("{source} {argument}"))?;
        fixture.assert_rolled_back(&dev).await?;
        dev.stop()?;
    }
    Ok(())
}
