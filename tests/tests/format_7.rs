//! What the release of format 7 wrote (tests/fixtures/format_7.py) opens whole: a data directory, backups and a continuous archive.

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::Site;

use crate::fixture::Fixture;
use crate::format_6;

pub(crate) async fn search(site: &Site, project: &str, query: &str) -> Result<String> {
    let found = site
        .tool("query_graph", json!({"query": query, "project": project}))
        .await?;
    Ok(found.to_string())
}

/// The lists and the projects' descriptions are compared with the release's. This adds what only a search shows.
pub(crate) async fn assert_whole(fixture: &Fixture, dev: &Dev, has_access: bool) -> Result<()> {
    format_6::assert_whole(fixture, dev, has_access).await?;
    let admin = fixture.person(dev, "admin_key")?;

    let sections = search(&admin, "handbook", "holiday, manager, sabbatical").await?;
    assert!(
        sections.contains("25 days") && sections.contains("before nine"),
        "{sections}"
    );
    assert!(
        !sections.contains("three months") && !sections.contains("before ten"),
        "{sections}"
    );

    // The turn is still stored, and only its deleted passage is hidden.
    assert!(!admin.export().await?.contains("I live in Zanzibar"));
    let turns = admin
        .get("/api/graph/transcripts", "project=sales&session_id=chat")
        .await?;
    let policy = "[redaction]\nflag = [\"home=I live in Zanzibar\"]\n";
    let scan = json!({"policy": policy, "transcript_ids": [turns["transcripts"][0]["transcript_id"]]});
    let (_, _, found) = admin
        .agent
        .at("/api/transcripts/matches")?
        .send(reqwest::Method::POST, &[], &scan.to_string())
        .await?;
    assert!(found.contains(r#""matches":1"#), "{found}");
    let chat = search(&admin, "sales", "Where do I live, and which tea do I prefer?").await?;
    assert!(chat.contains("green tea") && !chat.contains("Zanzibar"), "{chat}");

    let meeting = search(&admin, "sales", "Who uses Redis or Postgres?").await?;
    for said in ["Ada:\u{2002}I use Redis", "Ben:\u{2002}I use Postgres"] {
        assert!(meeting.contains(said), "{said}: {meeting}");
    }
    Ok(())
}

fn state_and_rules(shown: &Value) -> [&Value; 2] {
    let peer = &shown["peers"][0];
    [&peer["state"], &peer["feeds"][0]["rules"]]
}

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_whole_with_the_terms_of_its_links() -> Result<()> {
    let fixture = Fixture::unpack("format-7")?;
    let dev = fixture.start("data")?;
    assert_whole(&fixture, &dev, true).await?;
    let site = Site::of(&dev.ready)?;
    for peer in ["lyon", "oslo"] {
        let released = state_and_rules(&fixture.recorded["sites"][peer]);
        assert!(released[1][0].is_object(), "{released:?}");
        assert_eq!(state_and_rules(&site.run(&format!("show {peer}")).await?), released);
    }
    dev.stop()
}

/// Up to release 0.6.0, a full backup has the authors of a peer's memories, but not their display names.
pub(crate) fn expect_no_names_of_peers(fixture: &Fixture) -> Result<()> {
    let path = fixture.folder.path().join("nodes.json");
    let mut listed: Value = serde_json::from_slice(&std::fs::read(&path)?)?;
    for node in listed["nodes"].as_array_mut().context("nodes")? {
        if node["origin_site"].is_string() {
            let fields = node.as_object_mut().context("a node")?;
            fields.retain(|name, _| name != "written_by" && name != "person");
        }
    }
    Ok(std::fs::write(path, listed.to_string())?)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_backup_and_a_released_archive_restore_whole() -> Result<()> {
    for (location, has_access) in [("backups", false), ("archive", true)] {
        let fixture = Fixture::unpack("format-7")?;
        if !has_access {
            expect_no_names_of_peers(&fixture)?;
        }
        let dev = fixture.restore(&format!("--from {location}"))?;
        assert_whole(&fixture, &dev, has_access).await?;
        dev.stop()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_earlier_moment_keeps_the_later_erasure() -> Result<()> {
    let fixture = Fixture::unpack("format-7")?;
    let moment = fixture.recorded["moment"].as_str().context("moment")?;
    let dev = fixture.restore(&format!("--from archive --at {moment}"))?;
    fixture.assert_rolled_back(&dev).await?;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn importing_the_released_folder_again_keeps_a_deletion_an_edit_and_an_erasure() -> Result<()> {
    // The fixture's folder had another path, so only a source finds its pages again.
    for (folder, erases) in [("wiki", false), ("copy", true)] {
        let fixture = Fixture::unpack("format-7")?;
        let dev = fixture.start("data")?;
        let admin = fixture.person(&dev, "admin_key")?;
        if erases {
            Operator::of(&dev)?.run("erase --pattern 25.days").await?;
        }
        let home = fixture.folder.path();
        let page = std::fs::read_to_string(home.join("wiki/hr/leave.md"))?;
        let grown = page.replace("A sabbatical", "Ask early.\n\nA sabbatical");
        std::fs::create_dir_all(home.join(folder).join("hr"))?;
        for (text, count) in [(&page, 2), (&grown, 3)] {
            std::fs::write(home.join(folder).join("hr/leave.md"), text)?;
            fixture.run(
                &dev,
                &format!("import --documents --project handbook {folder} --source wiki"),
            )?;
            let listed = admin.get("/api/graph/nodes", "project=handbook").await?;
            let nodes = listed["nodes"].as_array().context("nodes")?;
            let texts = Vec::from_iter(nodes.iter().filter_map(|node| node["content"].as_str()));
            let has = |words: &str| texts.iter().any(|text| text.contains(words));
            assert!(
                has("25 days") != erases && has("before nine") && !has("three months"),
                "{folder}: {texts:?}"
            );
            assert_eq!(texts.len(), count - usize::from(erases), "{folder}: {texts:?}");
        }
        dev.stop()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_that_is_the_first_write_after_the_upgrade_keeps_its_text_out_of_other_pages() -> Result<()> {
    let fixture = Fixture::unpack("format-7")?;
    let dev = fixture.start("data")?;
    Operator::of(&dev)?.run("erase --pattern 25.days").await?;
    let page = "# Time off\n\nEverybody has 25 days of holiday.\n\n# Parking\n\nPark behind the kiln.\n";
    std::fs::write(fixture.folder.path().join("wiki/benefits.md"), page)?;
    fixture.run(&dev, "import --documents --project handbook wiki --source wiki")?;
    let admin = fixture.person(&dev, "admin_key")?;
    let listed = admin.get("/api/graph/nodes", "project=handbook").await?.to_string();
    assert!(
        listed.contains("behind the kiln") && !listed.contains("25 days"),
        "{listed}"
    );
    dev.stop()
}
