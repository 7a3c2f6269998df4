//! Releasing held text, and where a single file goes. `node/documents/tests/held.rs` has what is held.

use anyhow::Result;
use serde_json::json;
use waggle_tests::metrics;

use super::{ALL, IMPORT, Office, attempt};

#[tokio::test(flavor = "multi_thread")]
async fn only_an_administrator_releases_what_may_be_erased_and_is_shown_it_first() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/help.md", "# Night\nCall Quist.\n# Day\nAsk the desk.\n")?;
    office.import("wiki").await?;
    office.erase("--pattern Quist", "").await?;
    office.write("wiki/help.md", "# Night\nCall Lund.\n# Day\nAsk the desk.\n")?;
    let report = office.import("wiki").await?;
    let held = json!([{"path": "help.md", "reason": "may_be_erased", "needs_administrator": true}]);
    assert_eq!(report["held_pages"], held);
    assert!(report["warnings"].to_string().contains("--release") && !report.to_string().contains("Lund"));

    for (caller, options, is_refused) in [
        (&office.cara, "--yes wiki", true),
        (&office.ben, "wiki", true),
        (&office.ben, "--yes wiki", false),
    ] {
        let (code, report, shown) =
            attempt(office.waggle(caller, &format!("{IMPORT} --release help.md {options}"))?).await?;
        assert!(shown.contains("Call Lund."), "{shown}");
        assert_eq!(code != 0, is_refused, "{report} {shown}");
        assert_eq!(office.everything().await?.contains("Lund"), !is_refused);
    }
    assert!(office.import("wiki").await?["held_pages"].is_null());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_names_the_file_and_an_import_fails_while_its_page_waits() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/a.md", "# Night\nCall Quist.\n# Day\nAsk the desk.\n")?;
    office.write("wiki/b.md", "# Pets\nDogs are welcome.\n")?;
    office.import("wiki").await?;
    let erased = office
        .ben
        .call("POST /api/admin/erasures", json!({"pattern": "Quist"}))
        .await?;
    let files = erased["files"].to_string();
    assert!(
        files.contains("a.md") && files.contains("wiki") && !files.contains("b.md"),
        "{erased}"
    );

    office.write("wiki/a.md", "# Night\nCall Lund.\n# Day\nAsk the porter.\n")?;
    office.write("wiki/b.md", "# Pets\nCats are welcome.\n")?;
    for (options, expected) in [("--no-strict wiki", 0), ("wiki", 8), ("--strict wiki", 8)] {
        let (code, report, _) = attempt(office.waggle(&office.cara, &format!("{IMPORT} {options}"))?).await?;
        assert_eq!((code, &report["held_pages"][0]["path"]), (expected, &json!("a.md")));
    }
    assert_eq!(
        office.texts().await?,
        ["a.md › Day\nAsk the desk.", "b.md › Pets\nCats are welcome."]
    );
    office.import_as(&office.ben, "--release a.md --yes wiki").await?;
    assert_eq!(
        office.texts().await?,
        [
            "a.md › Day\nAsk the porter.",
            "a.md › Night\nCall Lund.",
            "b.md › Pets\nCats are welcome."
        ]
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_only_counts_the_pages_of_a_project_that_its_caller_cannot_read() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/dismissals.md", "Call Quist.\n")?;
    office.import("wiki").await?;
    office
        .ben
        .set_members(json!({"name": "handbook", "members": ["Cara"], "confirm": true}))
        .await?;
    let erased = office
        .ben
        .call("POST /api/admin/erasures", json!({"pattern": "Quist"}))
        .await?;
    assert_eq!(erased["unreadable_files"], 1, "{erased}");
    assert!(!erased.to_string().contains("dismissals"), "{erased}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_import_after_an_export_holds_a_renamed_page_in_any_request() -> Result<()> {
    let mut office = Office::start().await?;
    // The client sends 50 files at a time.
    for number in 0..60 {
        office.write(&format!("wiki/m{number}.md"), format!("Room {number} is free."))?;
    }
    office.write("wiki/a.md", "Call Quist.")?;
    office.import("wiki").await?;
    office.erase("--pattern Quist", "").await?;
    std::fs::rename(office.path("wiki/a.md"), office.path("wiki/z.md"))?;
    let report = office.import("wiki").await?;
    assert!(!report.to_string().contains("correction_ended"), "{report}");

    let (_, export) = office.ben.send("GET /api/graph/export?format=json", &json!({})).await?;
    office.write("all.json", export)?;
    office
        .operator
        .call("POST /api/admin/tenants", json!({"tenant_id": "copy"}))
        .await?;
    let key = json!({"tenant_id": "copy", "scopes": ALL});
    office.ben = office.operator.issue("Ben", key).await?;
    office
        .ben
        .call(
            "PUT /api/admin/team/repositories",
            json!({"repositories": ["handbook"]}),
        )
        .await?;
    let (code, _, errors) = attempt(office.waggle(&office.ben, "import all.json")?).await?;
    assert_eq!(code, 0, "{errors}");

    // Neither a file that cannot be read nor a refused release may end the first import.
    office.write("wiki/z.md", b"\0\xff\x01\0\0")?;
    attempt(office.waggle(&office.ben, &format!("{IMPORT} wiki"))?).await?;
    office.write("wiki/z.md", "Call Quist at night.")?;
    let writer = office.operator.issue("Cara", json!({"tenant_id": "copy"})).await?;
    let (code, report, _) = attempt(office.waggle(&writer, &format!("{IMPORT} --release-all --yes wiki"))?).await?;
    assert_ne!(code, 0, "{report}");

    for options in ["--dry-run wiki", "wiki", "wiki"] {
        let report = office.import_as(&office.ben, options).await?;
        let held = json!([{"path": "z.md", "reason": "may_be_erased", "needs_administrator": true}]);
        assert_eq!(report["held_pages"], held);
    }
    office.write("wiki/new.md", "Dogs are welcome.")?;
    office.import_as(&office.ben, "wiki").await?;
    let all = office.everything().await?;
    // The first import has not ended while a page waits.
    assert!(!all.contains("Dogs") && !all.contains("Quist"));

    let (code, _, shown) = attempt(office.waggle(&office.ben, &format!("{IMPORT} --release-all --yes wiki"))?).await?;
    assert!(
        code == 0 && shown.contains("Call Quist at night.") && !shown.contains("m0.md"),
        "{shown}"
    );
    assert!(office.everything().await?.contains("Quist"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_file_replaces_a_page_of_another_folder_only_if_it_is_alike_or_named() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/hr/README.md", "Ask Hana about contracts.")?;
    office.write("wiki/Schlu\u{308}ssel.md", "Er liegt am Empfang.")?;
    office.import("wiki").await?;
    office.write("downloads/it/README.md", "Ask Ben about laptops.")?;
    let (code, _, errors) = attempt(office.waggle(&office.cara, &format!("{IMPORT} downloads/it/README.md"))?).await?;
    assert!(code == 2 && errors.contains("--page"), "{errors}");
    office.import("--page it/README.md downloads/it/README.md").await?;
    office.write("mail/Schl\u{fc}ssel.md", "Er liegt im Tresor.")?;
    office.import("mail/Schl\u{fc}ssel.md").await?;
    let expected = [
        "Schlu\u{308}ssel.md\nEr liegt im Tresor.",
        "hr/README.md\nAsk Hana about contracts.",
        "it/README.md\nAsk Ben about laptops.",
    ];
    assert_eq!(office.texts().await?, expected);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_under_two_names_of_a_project_is_one() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/days.md", "We have 25 days.")?;
    office.write("wiki/pets.md", "Dogs are welcome.")?;
    office.import("wiki").await?;
    let edit = json!({"node_id": office.id_of("Dogs").await?, "content": "Small dogs are welcome."});
    office.ben.tool("update_node", edit).await?;
    attempt(office.waggle(&office.cara, "import --documents --project guide --source wiki wiki")?).await?;
    let join = json!({"changes": [{"action": "rename", "name": "guide", "new_name": "handbook"}], "confirm": true});
    office.ben.call("POST /api/admin/projects", join).await?;

    office.write("wiki/days.md", "We have 28 days.")?;
    office.import("wiki").await?;
    assert_eq!(
        office.texts().await?,
        ["Small dogs are welcome.", "days.md\nWe have 28 days."]
    );
    attempt(office.waggle(&office.cara, "source remove wiki --project handbook")?).await?;
    assert!(office.texts().await?.is_empty());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn erased_text_does_not_return_as_a_whole_note_or_through_a_vault() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/help.md", "Call Quist in room 1.")?;
    office.write("wiki/pets.md", "Dogs are welcome.")?;
    office.import("wiki").await?;
    office.erase("--pattern Quist", "").await?;
    for (documents, path, text) in [
        (false, "help.md", "Call Quist in room 1."),
        (false, "help.md", "Call Quist in room 2."),
        (false, "notes/other.md", "Stay calm. Call Quist in room 1."),
        (true, "help.md", "Call Quist in room 2."),
        (true, "notes/other.md", "Stay calm. Call Quist in room 1."),
    ] {
        let route = format!("POST /api/graph/import?format=vault&folder=laptop&project=handbook&documents={documents}");
        let report = office.cara.call(&route, json!({path: text})).await?;
        assert!(
            !office.everything().await?.contains("Quist"),
            "{documents} {path}: {report}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_page_is_listed_and_imported_without_reading_its_source() -> Result<()> {
    const PAGES: usize = 40;
    const PARTS: usize = 50;
    let office = Office::start().await?;
    for page in 0..PAGES {
        let text = String::from_iter((0..PARTS).map(|part| format!("## V{part}\n{page}-{part}.\n")));
        office.write(&format!("wiki/{page}.md"), &text)?;
    }
    office.import("wiki").await?;
    let route = "/api/sources/pages?project=handbook&source=wiki";
    let listed = office.ben.get(&format!("{route}&path=7.md")).await?;
    assert_eq!(listed["pages"].as_array().map(Vec::len), Some(1));
    assert_eq!(listed["pages"][0]["sections"], PARTS);

    // The least of several, because background jobs read rows too.
    let mut least = f64::MAX;
    let rows_read = async || {
        let page = metrics::page(&office.dev.admin_url).await?;
        anyhow::Ok(metrics::sum(&page, "waggle_storage_rows_read_total", ""))
    };
    for _ in 0..3 {
        let before = rows_read().await?;
        assert_eq!(office.import("wiki/7.md").await?["page"], "7.md");
        least = least.min(rows_read().await? - before);
    }
    assert!(least < (PAGES * PARTS) as f64, "{least}");
    Ok(())
}
