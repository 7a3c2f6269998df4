//! What the release of format 10 wrote (tests/fixtures/format_10.py) opens whole: a data directory, backups and a continuous archive.

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_tests::company::{Caller, text};
use waggle_tests::server::Dev;

use crate::fixture::{Fixture, assert_kept};
use crate::format_9;

fn caller(fixture: &Fixture, dev: &Dev, key: &str) -> Result<Caller> {
    let mut caller = Caller::operator(dev)?;
    caller.key = text(&fixture.recorded, key).to_owned();
    Ok(caller)
}

async fn assert_whole(fixture: &Fixture, dev: &Dev) -> Result<()> {
    format_9::assert_whole(fixture, dev).await?;
    let records: Value = serde_json::from_str(&fixture.run(dev, "erase --records --json")?)?;
    assert_kept(&fixture.recorded["erased_texts"]["records"], &records["records"]);

    let admin = caller(fixture, dev, "/admin_key")?;
    assert!(admin.finds("how many loaves does the oven take", "170 loaves").await?);
    assert!(admin.finds("margin", "twelve percent").await?);
    let application = caller(fixture, dev, "/application_key")?;
    let ida = application.with_header("waggle-user", "store/users/ida");
    assert!(ida.finds("allergy", "walnuts").await?);
    assert!(!ida.finds("margin", "twelve percent").await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_whole_and_its_erased_text_is_masked_in_an_import() -> Result<()> {
    let fixture = Fixture::unpack("format-10")?;
    let dev = fixture.start("data")?;
    assert_whole(&fixture, &dev).await?;
    std::fs::write(
        fixture.folder.path().join("vans.md"),
        "# Vans\n\nThe vans park in Linden Yard.\n",
    )?;
    fixture.run(&dev, "import --documents --project guides vans.md")?;
    let admin = caller(&fixture, &dev, "/admin_key")?;
    assert!(
        admin
            .finds("where do the vans park", "park in [REDACTED:erased]")
            .await?
    );
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_backup_and_a_released_archive_restore_whole() -> Result<()> {
    for location in ["backups", "archive"] {
        let fixture = Fixture::unpack("format-10")?;
        let dev = fixture.restore(&format!("--from {location}"))?;
        assert_whole(&fixture, &dev).await?;
        dev.stop()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_to_fewer_readers_takes_what_was_extracted_from_the_answers_repetition() -> Result<()> {
    let fixture = Fixture::unpack("format-10")?;
    let dev = fixture.start("data")?;
    let writer = caller(&fixture, &dev, "/writer_key")?;
    let listed = writer.get("/api/graph/nodes?project=bakery").await?;
    let id_of = |words: &str| {
        let nodes = listed["nodes"].as_array()?;
        let node = nodes.iter().find(|node| text(node, "/content").contains(words))?;
        Some(text(node, "/id"))
    };
    let echo = id_of("is extended").context("the echo")?;
    let route = format!(
        "POST /api/graph/nodes/{}/scope",
        id_of("to extend").context("the original")?
    );
    let author = caller(&fixture, &dev, "/baker_key")?;
    let moved = author.call(&route, json!({"project": ".personal"})).await?;
    assert!(
        moved.to_string().contains(&format!("are in the trash: {echo}")),
        "{moved}"
    );
    for list in ["nodes", "transcripts"] {
        let left = writer
            .get(&format!("/api/graph/{list}?project=bakery"))
            .await?
            .to_string();
        assert!(left.contains("at night") && !left.contains("probation"), "{left}");
    }
    dev.stop()
}
