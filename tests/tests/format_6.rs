//! What the release of format 6 wrote (tests/fixtures/format_6.py) opens whole: data directories, backups, and a continuous archive
//! with two timelines.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::disk::Disk;
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};

use crate::fixture::Fixture;
use crate::format_5;

/// What the attributes of each line decide, in the order of the IDs.
fn marks(lines: &Value) -> Vec<String> {
    let names = [
        "node_id",
        "content",
        "section",
        "pinned",
        "suggested",
        "folders",
        "branch",
        "everywhere",
    ];
    let mut all = Vec::new();
    for line in lines.as_array().into_iter().flatten() {
        all.push(json!(names.map(|name| &line[name])).to_string());
    }
    all.sort();
    all
}

/// The page has a pinned trap of a branch, a rule for a folder, a copy for every repository, and the one open suggestion.
pub(crate) async fn assert_whole(fixture: &Fixture, dev: &Dev, has_access: bool) -> Result<()> {
    format_5::assert_whole(fixture, dev, has_access).await?;
    let admin = fixture.person(dev, "admin_key")?;
    let page = admin
        .get("/api/page", "project=example.org/acme/wheel&include_others=true")
        .await?;
    for (part, count) in [("lines", 3), ("others", 1)] {
        assert_eq!(marks(&page[part]), marks(&fixture.recorded["page"][part]));
        assert_eq!(marks(&page[part]).len(), count, "{page}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_whole() -> Result<()> {
    let fixture = Fixture::unpack("format-6")?;
    let dev = fixture.start("data")?;
    assert_whole(&fixture, &dev, true).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_backup_restores_whole() -> Result<()> {
    let fixture = Fixture::unpack("format-6")?;
    let dev = fixture.restore("--from backups")?;
    assert_whole(&fixture, &dev, false).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_timeline_of_a_released_archive_restores_whole() -> Result<()> {
    let fixture = Fixture::unpack("format-6")?;
    let first = fixture.recorded["timelines"][0].as_str().context("timelines")?;
    let dev = fixture.restore(&format!("--from archive --line {first}"))?;
    // It has been replaced, so its sign-ins may have ended since.
    assert_whole(&fixture, &dev, false).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_archive_restores_the_timeline_that_took_over() -> Result<()> {
    let fixture = Fixture::unpack("format-6")?;
    let dev = fixture.restore("--from archive")?;
    let all = fixture.person(&dev, "admin_key")?.export().await?;
    for text in ["successor fires", "Orders ship", "celadon", "Stack the bats"] {
        assert!(all.contains(text), "{text}: {all}");
    }
    assert!(!all.contains("Erasedword"), "{all}");
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_earlier_moment_comes_from_the_first_timeline_with_its_later_erasure() -> Result<()> {
    let fixture = Fixture::unpack("format-6")?;
    let moment = fixture.recorded["moment"].as_str().context("moment")?;
    let dev = fixture.restore(&format!("--from archive --at {moment}"))?;
    fixture.assert_rolled_back(&dev).await?;
    dev.stop()
}

fn index_files(data: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for tenant in data.join("store/index").read_dir()? {
        for file in tenant?.path().read_dir()? {
            files.push(file?.path());
        }
    }
    Ok(files)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_with_released_index_files_is_searched_and_erased() -> Result<()> {
    let fixture = Fixture::unpack("format-6")?;
    let data = fixture.folder.path().join("indexed");
    let released = index_files(&data)?;
    assert!(!released.is_empty());
    let dev = fixture.start("indexed")?;
    let site = Site::of(&dev.ready)?;
    let question = json!({"query": "who carries porcelain and stoneware", "project": "p0"});
    let found = site.tool("query_graph", question.clone()).await?.to_string();
    assert!(found.contains("zeppelin") && found.contains("ferry"), "{found}");

    let erased = Operator::of(&dev)?.run("erase --pattern zeppelin --wait 90").await?;
    assert_eq!(erased["complete"], true, "{erased}");
    assert!(released.iter().all(|file| !file.exists()));
    eventually(async || {
        ensure!(!index_files(&data)?.is_empty(), "no index is stored");
        Ok(())
    })
    .await?;
    let found = site.tool("query_graph", question).await?.to_string();
    assert!(!found.contains("zeppelin") && found.contains("ferry"), "{found}");
    dev.stop()?;
    assert_eq!(Disk::read(&data)?.files_with("zeppelin"), Vec::<&Path>::new());
    Ok(())
}
