//! A source's ZIP file, and the links to its pages' originals.

use std::io::{Cursor, Write as _};

use anyhow::Result;
use serde_json::json;

use super::{IMPORT, Office, attempt};

fn zip(files: &[(&str, &str)]) -> Result<Vec<u8>> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in files {
        archive.start_file(*name, zip::write::SimpleFileOptions::default())?;
        archive.write_all(text.as_bytes())?;
    }
    Ok(archive.finish()?.into_inner())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_zip_file_that_is_named_alone_is_its_folder() -> Result<()> {
    let office = Office::start().await?;
    let leave = ("export/leave.md", "Ask two weeks ahead.");
    let files = [
        leave,
        ("export/hr/desk.html", "<p>Visitors sign in."),
        ("export/old.zip", ""),
        ("__MACOSX/._a.md", "x"),
    ];
    office.write("export.zip", zip(&files)?)?;
    let report = office.import("export.zip").await?;
    assert_eq!(report["skipped"][0]["place"], "old.zip", "{report}");
    let both = ["hr/desk.html\nVisitors sign in.", "leave.md\nAsk two weeks ahead."];
    assert_eq!(office.texts().await?, both);

    let bomb = " ".repeat(64 << 20);
    for wrong in [("../out.md", "Outside."), ("export/bomb.md", bomb.as_str())] {
        office.write("export.zip", zip(&[leave, wrong])?)?;
        let (code, _, errors) = attempt(office.waggle(&office.cara, &format!("{IMPORT} export.zip"))?).await?;
        assert!(code != 0 && errors.contains("nothing was imported"), "{errors}");
    }
    assert_eq!(office.texts().await?, both);

    office.write("export.zip", zip(&[leave])?)?;
    assert_eq!(
        office.import("export.zip").await?["removed_pages"],
        json!(["hr/desk.html"])
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hit_leads_to_its_original() -> Result<()> {
    let office = Office::start().await?;
    let link = async |words: &str| -> Result<String> {
        let id = office.id_of(words).await?;
        let replay = office.ben.agent("memory_replay", json!({"memory_id": id})).await?;
        let fetch = json!({"name": "fetch", "arguments": {"id": id}});
        let fetched = office.ben.rpc("/mcp/research", "tools/call", fetch).await?;
        let node = office.ben.get(&format!("/api/graph/nodes/{id}")).await?;
        let url = node["original_url"].as_str().unwrap_or_default().to_owned();
        assert!(
            replay.contains(&url) && fetched.contains(&url),
            "{url}: {replay} {fetched}"
        );
        assert_eq!(replay.contains("Original: "), !url.is_empty(), "{replay}");
        Ok(url)
    };
    office.write("wiki/hr/Paid leave.md", "We have 25 days.")?;
    office.write("wiki/pets.md", "---\nurl: https://wiki.test/7\n---\nDogs are welcome.")?;
    office.write("wiki/desk.md", "---\nurl: javascript:alert(1)\n---\nVisitors sign in.")?;
    let report = office.import("wiki").await?;
    assert!(report["warnings"].to_string().contains("no link"), "{report}");
    assert_eq!([link("25 days").await?, link("Visitors").await?], ["", ""]);

    office.import("--base-url https://drive.test/docs wiki").await?;
    assert_eq!(link("25 days").await?, "https://drive.test/docs/hr/Paid%20leave.md");
    assert_eq!(link("Dogs").await?, "https://wiki.test/7");
    office.write("wiki/lunch.md", "Lunch is at noon.")?;
    office.import("wiki").await?;
    assert_eq!(link("noon").await?, "https://drive.test/docs/lunch.md");

    let wrong = format!("{IMPORT} --base-url file:///srv wiki");
    let (code, _, errors) = attempt(office.waggle(&office.cara, &wrong)?).await?;
    assert!(code != 0 && errors.contains("https://"), "{errors}");
    office.import("--base-url= wiki").await?;
    assert_eq!(link("noon").await?, "");
    Ok(())
}
