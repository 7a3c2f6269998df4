//! What the release of format 8 wrote (tests/fixtures/format_8.py) opens whole: a data directory, backups and a continuous archive.

use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result};
use serde_json::json;
use waggle_tests::company::{Caller, text};
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::site::Site;
use waggle_tests::workspace;

use crate::fixture::{Fixture, assert_kept};
use crate::format_7::{self, search};

/// The memories of a project, or nothing for somebody who is refused.
async fn listed(site: &Site, project: &str) -> String {
    let nodes = site.get("/api/graph/nodes", &format!("project={project}")).await;
    let nodes = nodes.unwrap_or_default();
    let all = nodes["nodes"].as_array().into_iter().flatten();
    all.map(|node| node["content"].to_string()).collect()
}

async fn assert_members(fixture: &Fixture, dev: &Dev) -> Result<()> {
    let member = fixture.person(dev, "member_key")?;
    let guest = fixture.person(dev, "guest_key")?;
    let outsider = fixture.person(dev, "writer_key")?;
    for (project, words, readers) in [
        ("payroll", "on the 25th", [true, false, false]),
        ("wages", "gets a raise", [true, false, false]),
        ("sales", "gets a raise", [false, false, false]),
        ("prices", "nine euros", [true, true, true]),
        ("example.org/lab/glaze", "cobalt", [true, true, false]),
        ("example.org/lab/clay", "grog", [true, false, false]),
    ] {
        for (reader, reads) in [&member, &guest, &outsider].into_iter().zip(readers) {
            assert_eq!(listed(reader, project).await.contains(words), reads, "{project}");
        }
    }
    // It goes to the outsider's personal memory.
    outsider.store("prices", "A mug is free").await?;
    assert!(!listed(&member, "prices").await.contains("is free"));
    Ok(())
}

async fn assert_corrections(admin: &Site) {
    let sections = listed(admin, "guides").await;
    for kept in ["250 euros", "at noon", "100 degrees", "a finger"] {
        assert!(sections.contains(kept), "{kept}: {sections}");
    }
    for gone in [
        "150 euros",
        "eight percent",
        "Alder",
        "200 degrees",
        "monthly",
        "blue pot",
    ] {
        assert!(!sections.contains(gone), "{gone}: {sections}");
    }
}

async fn assert_whole(fixture: &Fixture, dev: &Dev, has_access: bool) -> Result<()> {
    format_7::assert_whole(fixture, dev, has_access).await?;
    let admin = fixture.person(dev, "admin_key")?;
    assert_corrections(&admin).await;
    let chats = search(&admin, "sales", "door code, physiotherapist, when does the fair open").await?;
    assert!(chats.contains("opens in March"), "{chats}");
    assert!(!chats.contains("4471") && !chats.contains("on Tuesdays"), "{chats}");
    let member = fixture.person(dev, "member_key")?;
    assert!(listed(&member, ".personal").await.contains("on Tuesdays"));
    if !has_access {
        // The members of a backup count only once an administrator confirms them.
        assert!(!listed(&member, "payroll").await.contains("on the 25th"));
        Operator::of(dev)?.run("project confirm --yes").await?;
    }
    assert_members(fixture, dev).await
}

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_whole_and_its_source_keeps_its_corrections() -> Result<()> {
    let fixture = Fixture::unpack("format-8")?;
    let dev = fixture.start("data")?;
    assert_whole(&fixture, &dev, true).await?;
    let admin = fixture.person(&dev, "admin_key")?;
    let mut caller = Caller::operator(&dev)?;
    caller.key = text(&fixture.recorded, "/admin_key").to_owned();
    let projects = caller.get("/api/admin/projects").await?;
    assert_kept(&fixture.recorded["projects"], &projects["projects"]);

    assert_eq!(
        json!(fixture.run(&dev, "project list")?),
        fixture.recorded["project_table"]
    );

    fixture.run(&dev, "import --documents --project guides --source guides guides")?;
    assert_corrections(&admin).await;
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_backup_and_a_released_archive_restore_whole() -> Result<()> {
    for (location, has_access) in [("backups", false), ("archive", true)] {
        let fixture = Fixture::unpack("format-8")?;
        if !has_access {
            format_7::expect_no_names_of_peers(&fixture)?;
        }
        let dev = fixture.restore(&format!("--from {location}"))?;
        assert_whole(&fixture, &dev, has_access).await?;
        dev.stop()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_backup_has_the_names_of_a_peers_authors_unless_something_was_erased_since() -> Result<()> {
    for (only, erases) in [("", false), ("--tenant dev", false), ("", true)] {
        let fixture = Fixture::unpack("format-8")?;
        let dev = fixture.start("data")?;
        let writer = async |dev: &Dev| -> Result<_> {
            let admin = fixture.person(dev, "admin_key")?;
            let listed = admin.get("/api/graph/nodes", "project=sales").await?;
            let mut nodes = listed["nodes"].as_array().into_iter().flatten();
            let from_lyon = nodes.find(|node| node["origin_site"] == "lyon").context("no note")?;
            Ok(from_lyon["person"].clone())
        };
        let name = writer(&dev).await?;
        assert!(!name.is_null());
        let backup = format!("backup create --data data --to new {only} --json");
        let first: serde_json::Value = serde_json::from_str(&fixture.run_locally(&backup)?)?;
        if erases {
            Operator::of(&dev)?.run("erase --pattern Thursdays").await?;
            fixture.run_locally(&backup)?;
        }
        dev.stop()?;
        let dev = fixture.restore(&format!("{} --from new", first["id"].as_str().context("id")?))?;
        assert_eq!(writer(&dev).await? == name, !erases, "{only}");
        dev.stop()?;
    }
    Ok(())
}

#[test]
fn the_unencrypted_copy_of_a_drill_is_private_under_any_umask() -> Result<()> {
    let fixture = Fixture::unpack("format-8")?;
    let mut drill = Command::new("sh")
        .args(["-c", "umask 0 && exec \"$0\" backup drill --from archive"])
        .arg(workspace::binary()?)
        .env("TMPDIR", fixture.folder.path())
        .current_dir(&fixture.folder)
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()?;
    let mut modes = Vec::new();
    for line in BufReader::new(drill.stderr.take().context("stderr")?).lines() {
        if let Some((_, path)) = line?.split_once("the unencrypted copy in ") {
            modes.extend(std::fs::metadata(path).map(|copy| copy.permissions().mode() & 0o777));
        }
    }
    drill.wait()?;
    assert!(
        !modes.is_empty() && modes.iter().all(|mode| *mode == 0o700),
        "{modes:?}"
    );
    Ok(())
}
