//! What the release of format 9 wrote (tests/fixtures/format_9.py) opens whole: a data directory, backups and a continuous archive.

use anyhow::Result;
use serde_json::Value;
use waggle_tests::company::{Caller, text};
use waggle_tests::server::Dev;

use crate::fixture::{Fixture, assert_kept};
use crate::format_7::search;

pub(crate) async fn assert_whole(fixture: &Fixture, dev: &Dev) -> Result<()> {
    fixture.assert_whole(dev).await?;
    let admin = fixture.person(dev, "admin_key")?;
    let mut caller = Caller::operator(dev)?;
    caller.key = text(&fixture.recorded, "/admin_key").to_owned();
    let projects = caller.get("/api/admin/projects").await?;
    assert_kept(&fixture.recorded["projects"], &projects["projects"]);
    for (project, words) in [
        ("care", "support team"),
        ("depot", "shop team"),
        ("depot", "depot team"),
        ("offsite", "offsite team"),
        ("revenue", "quotes in euros"),
    ] {
        assert!(search(&admin, project, words).await?.contains(words), "{project}");
    }
    assert!(admin.store("offsite", "The offsite goes on").await.is_err());
    let chats = search(&admin, "care", "door code, getting into the studio, the fair").await?;
    assert!(chats.contains("opens in March"), "{chats}");
    assert!(!chats.contains("4471") && !chats.contains("what I told you"), "{chats}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_whole_and_a_release_ends_the_wait_of_its_held_text() -> Result<()> {
    let fixture = Fixture::unpack("format-9")?;
    let dev = fixture.start("data")?;
    assert_whole(&fixture, &dev).await?;
    let link: Value = serde_json::from_str(&fixture.run(&dev, "site show lyon --json")?)?;
    for field in ["peer_role", "rules"] {
        let pointer = format!("/peers/0/feeds/0/{field}");
        assert!(link.pointer(&pointer).is_some(), "{link}");
        assert_eq!(
            link.pointer(&pointer),
            fixture.recorded["main_office"].pointer(&pointer)
        );
    }

    let admin = fixture.person(&dev, "admin_key")?;
    let import = "import --documents --project guides --source guides --no-strict guides --json";
    for (flags, is_held) in [("", true), ("--release-all --yes", false), ("", false)] {
        let report = fixture.run(&dev, &format!("{import} {flags}"))?;
        let report: Value = serde_json::from_str(&report)?;
        assert_eq!(report["held_pages"][0].is_object(), is_held, "{report}");
        let found = search(&admin, "guides", "where is the courier's depot").await?;
        assert_eq!(found.contains("Birch Street"), !is_held, "{found}");
        assert!(!found.contains("Alder"), "{found}");
    }
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_backup_and_a_released_archive_restore_whole() -> Result<()> {
    for location in ["backups", "archive"] {
        let fixture = Fixture::unpack("format-9")?;
        let dev = fixture.restore(&format!("--from {location}"))?;
        assert_whole(&fixture, &dev).await?;
        dev.stop()?;
    }
    Ok(())
}
